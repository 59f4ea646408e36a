//! `beegate job-types`: pauses, throttles and protects job types.

use std::process::ExitCode;

use clap::{ArgGroup, Args, Subcommand};
use http::Method;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::json;

use crate::client::{AdminClient, AdminOptions};
use crate::error::CallError;
use crate::output::workers::{configuration_line, confirmed, rules};
use crate::output::{cell, print_result, warn};
use beegate_config::JobRule;
use beegate_model::{DEFAULT_PHYSICAL_TENANT, Millis};
use beegate_rest_model::admin::{RuleChange, RuleReport, Rules};

const WITHOUT_GRACE: &str = "without a grace period, such as --grace 1h, jobs still become incidents \
                             if only some of a task's jobs fail, or few arrive; an earlier --grace \
                             is not kept";

/// Arguments of `beegate job-types`.
#[derive(Args, Debug)]
#[command(args_conflicts_with_subcommands = true)]
pub struct JobTypesArguments {
    #[command(subcommand)]
    action: Option<Action>,

    #[command(flatten)]
    admin: AdminOptions,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Lists the rules; the default.
    #[command(visible_alias = "ls")]
    List(AdminOptions),
    /// Stops handing out jobs of a type. Workers keep waiting, and jobs keep their retries.
    Pause {
        #[command(flatten)]
        target: Target,
        #[command(flatten)]
        terms: Terms,
    },
    /// Ends a pause.
    Resume(Target),
    /// Limits the jobs per second of a type and its jobs in progress, over all workers, or the timeouts of each job.
    #[command(visible_alias = "throttle", group = ArgGroup::new("limits").required(true).multiple(true))]
    Limit {
        #[command(flatten)]
        target: Target,
        /// The rate, such as 20 or 0.5.
        #[arg(value_parser = rate, group = "limits")]
        jobs_per_second: Option<f64>,
        /// The number of jobs that workers may have at once.
        #[arg(long, value_name = "N", group = "limits")]
        concurrent: Option<u32>,
        /// A job that has timed out this often becomes an incident, and gets no further attempt.
        #[arg(long, value_name = "N", group = "limits")]
        timeouts: Option<u32>,
        #[command(flatten)]
        terms: Terms,
    },
    /// Keeps failing jobs from becoming incidents, with a circuit breaker and a grace period.
    ///
    /// It tries jobs again without using up their retries. So a job may run more often than its
    /// model says, and must be safe to repeat. The rule ends when all gateways stop, unless they
    /// have a folder for state or you add it to `workers.protected`.
    Protect {
        #[command(flatten)]
        target: Target,
        /// A failing job gets no incident for at least this long, such as 1h.
        #[arg(long, value_name = "DURATION")]
        grace: Option<String>,
        /// The breaker opens when this many different jobs have failed since one was completed [default: 3].
        #[arg(long, value_name = "N")]
        after: Option<u32>,
        /// The most waiting jobs per second that come back, for each gateway [default: 50].
        #[arg(long, value_name = "N")]
        rate: Option<u32>,
        #[command(flatten)]
        terms: Terms,
    },
    /// Removes the circuit breaker and the grace period of a type.
    Unprotect(Target),
    /// Removes the limits of a type.
    Unlimit {
        #[command(flatten)]
        target: Target,
        /// Only the limit on jobs per second.
        #[arg(long, group = "only")]
        rate: bool,
        /// Only the limit on jobs in progress.
        #[arg(long, group = "only")]
        concurrent: bool,
        /// Only the limit on timeouts.
        #[arg(long, group = "only")]
        timeouts: bool,
    },
}

#[derive(Args, Debug)]
struct Target {
    /// The job type.
    #[arg(value_name = "TYPE")]
    job_type: String,

    /// Only the jobs of this tenant [default: all tenants].
    #[arg(long, value_name = "ID")]
    tenant: Option<String>,

    /// The physical tenant [default: default].
    #[arg(long, value_name = "NAME")]
    physical_tenant: Option<String>,

    #[command(flatten)]
    admin: AdminOptions,
}

#[derive(Args, Debug, Default)]
struct Terms {
    /// Ends the rule after this time, such as 15m.
    #[arg(long = "for", visible_alias = "duration", value_name = "DURATION")]
    duration: Option<String>,

    /// A note for other operators and the audit log.
    #[arg(long, value_name = "TEXT")]
    reason: Option<String>,
}

fn rate(text: &str) -> Result<f64, &'static str> {
    text.parse().ok().filter(|rate: &f64| rate.is_finite()).ok_or("expected a number")
}

impl JobTypesArguments {
    pub(crate) fn admin(&self) -> &AdminOptions {
        match &self.action {
            None => &self.admin,
            Some(Action::List(admin)) => admin,
            Some(
                Action::Pause { target, .. }
                | Action::Limit { target, .. }
                | Action::Protect { target, .. }
                | Action::Unprotect(target)
                | Action::Resume(target)
                | Action::Unlimit { target, .. },
            ) => &target.admin,
        }
    }
}

/// Lists or changes rules. Fails if a gateway of the fleet did not confirm a change.
pub(crate) async fn run(
    arguments: &JobTypesArguments,
    client: &AdminClient,
) -> Result<ExitCode, CallError> {
    let none = Terms::default();
    let (method, action, target, terms, mut options) = match &arguments.action {
        None | Some(Action::List(_)) => {
            let body = client.request::<Rules>(Method::GET, "/job-types", None).await?;
            print_result(
                client.json,
                &body,
                rules(&body.rules, "No job type is protected, paused or limited."),
            );
            return Ok(ExitCode::SUCCESS);
        }
        Some(Action::Pause { target, terms }) => (Method::POST, "pause", target, terms, json!({})),
        Some(Action::Resume(target)) => (Method::POST, "resume", target, &none, json!({})),
        Some(Action::Protect { target, grace, after, rate, terms }) => {
            let settings = json!({ "after": after, "rate": rate, "grace": grace });
            (Method::POST, "protect", target, terms, settings)
        }
        Some(Action::Unprotect(target)) => (Method::POST, "unprotect", target, &none, json!({})),
        Some(Action::Limit { target, jobs_per_second, concurrent, timeouts, terms }) => {
            let mut limits =
                json!({ "jobs_per_second": jobs_per_second, "concurrent": concurrent });
            // A gateway refuses an option that it does not know, even if it is null.
            if let Some(timeouts) = timeouts {
                limits["timeouts"] = json!(timeouts);
            }
            (Method::PUT, "limit", target, terms, limits)
        }
        Some(Action::Unlimit { target, rate, concurrent, timeouts }) => {
            let flags =
                [(rate, "jobs_per_second"), (concurrent, "concurrent"), (timeouts, "timeouts")];
            let only = flags.into_iter().find_map(|(is_set, limit)| is_set.then_some(limit));
            (Method::DELETE, "limit", target, &none, json!({ "only": only }))
        }
    };
    options["tenant"] = json!(target.tenant);
    options["physical_tenant"] = json!(target.physical_tenant);
    options["duration"] = json!(terms.duration);
    options["reason"] = json!(terms.reason);
    let job_type = utf8_percent_encode(&target.job_type, NON_ALPHANUMERIC);
    let path = format!("/job-types/{job_type}/{action}");
    let change = client.request::<RuleChange>(method, &path, Some(&options)).await?;
    let state = if action == "unprotect" { "not protected" } else { "neither paused nor limited" };
    let none = format!("{} is {state}.", cell(&change.job_type));
    print_result(client.json, &change, rules(&change.rules, &none));
    change.warning.iter().for_each(warn);
    match &arguments.action {
        Some(Action::Protect { grace, .. }) => {
            explain_protection(&change.rules, target, grace.as_deref());
        }
        Some(Action::Unprotect(_)) => warn("waiting jobs that fail again may now become incidents"),
        _ => {}
    }
    Ok(confirmed(&change.gateways))
}

/// Says where the new rule differs from what its operator may expect, and how to keep it.
fn explain_protection(rules: &[RuleReport], target: &Target, grace: Option<&str>) {
    let physical_tenant = target.physical_tenant.as_deref().unwrap_or(DEFAULT_PHYSICAL_TENANT);
    let Some(rule) = rules.iter().find(|rule| {
        rule.is_breaker()
            && rule.tenant == target.tenant
            && rule.name.physical_tenant == physical_tenant
    }) else {
        return;
    };
    let requested = grace.and_then(|grace| JobRule::parse_grace(grace).ok()).map(Millis::from);
    match (rule.grace_ms, requested) {
        (None, _) => warn(WITHOUT_GRACE),
        (Some(applied), Some(requested)) if applied > requested.0 => {
            warn("the longer grace period of workers.protected applies");
        }
        _ => {}
    }
    if rule.stored {
        return;
    }
    warn(format!(
        "this rule is only in memory, so a restart of the only gateway, or of all at once, loses \
         it.\nTo keep it, add it to the configuration, beside any others in this list:\n[workers]\n{}",
        configuration_line(rule)
    ));
}
