//! `beegate job-types`: pauses, resumes and throttles job types.

use std::process::ExitCode;

use clap::{ArgGroup, Args, Subcommand};
use http::Method;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::{Value, json};

use super::connection::{AdminClient, AdminOptions};
use super::error::CallError;
use super::output::{field, print, print_json, table, warn};
use beegate_model::DEFAULT_GROUP;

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
    /// Lists the pauses and limits; the default.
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
    /// Limits the jobs per second of a type, its jobs in progress, or both, over all workers.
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
        #[command(flatten)]
        terms: Terms,
    },
    /// Removes the limits of a type.
    Unlimit {
        #[command(flatten)]
        target: Target,
        /// Only the limit on jobs per second.
        #[arg(long, conflicts_with = "concurrent")]
        rate: bool,
        /// Only the limit on jobs in progress.
        #[arg(long)]
        concurrent: bool,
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
    pub(super) fn admin(&self) -> &AdminOptions {
        match &self.action {
            None => &self.admin,
            Some(Action::List(admin)) => admin,
            Some(
                Action::Pause { target, .. }
                | Action::Limit { target, .. }
                | Action::Resume(target)
                | Action::Unlimit { target, .. },
            ) => &target.admin,
        }
    }
}

/// Lists or changes rules. Fails if a gateway of the fleet did not confirm a change.
pub(super) async fn run(
    arguments: &JobTypesArguments,
    client: &AdminClient,
) -> Result<ExitCode, CallError> {
    let none = Terms::default();
    let (method, action, target, terms, mut options) = match &arguments.action {
        None | Some(Action::List(_)) => {
            let body = client.request(Method::GET, "/job-types", None).await?;
            print_rules(&body, client, "No job type is paused or limited.");
            return Ok(ExitCode::SUCCESS);
        }
        Some(Action::Pause { target, terms }) => (Method::POST, "pause", target, terms, json!({})),
        Some(Action::Resume(target)) => (Method::POST, "resume", target, &none, json!({})),
        Some(Action::Limit { target, jobs_per_second, concurrent, terms }) => {
            let mut limits = json!({ "jobs_per_second": jobs_per_second });
            // Older gateways reject an option that they do not know, even if it is null.
            if let Some(jobs) = concurrent {
                limits["concurrent"] = json!(jobs);
            }
            (Method::PUT, "limit", target, terms, limits)
        }
        Some(Action::Unlimit { target, rate, concurrent }) => {
            let only = rate.then_some("jobs_per_second").or(concurrent.then_some("concurrent"));
            let options = only.map_or_else(|| json!({}), |limit| json!({ "only": limit }));
            (Method::DELETE, "limit", target, &none, options)
        }
    };
    options["tenant"] = json!(target.tenant);
    options["physical_tenant"] = json!(target.physical_tenant);
    options["duration"] = json!(terms.duration);
    options["reason"] = json!(terms.reason);
    let job_type = utf8_percent_encode(&target.job_type, NON_ALPHANUMERIC);
    let body =
        client.request(method, &format!("/job-types/{job_type}/{action}"), Some(&options)).await?;
    print_rules(
        &body,
        client,
        &format!("{} is neither paused nor limited.", field(&body, "job_type")),
    );
    if let Some(warning) = body["warning"].as_str() {
        warn(warning);
    }
    Ok(confirmed(&body))
}

/// Fails if a gateway did not confirm a change.
pub(super) fn confirmed(body: &Value) -> ExitCode {
    let is_complete = warn_about_gateways(body, "has not confirmed the change");
    if is_complete { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

fn print_rules(body: &Value, client: &AdminClient, none: &str) {
    let rules = items(body, "rules");
    if client.json {
        return print_json(body);
    }
    let row = |rule: &Value| {
        let ends = rule["expires_in_ms"].as_u64().map(|millis| format!("in {}", duration(millis)));
        let ends = ends.unwrap_or_else(|| "never".to_owned());
        [type_name(rule), rule_effect(rule), ends, field(rule, "source"), field(rule, "reason")]
    };
    let mut out = String::new();
    table(&mut out, ["job type", "rule", "ends", "source", "reason"], rules.iter().map(row));
    print(if rules.is_empty() { none } else { out.trim_start() });
}

/// Names the gateways that gave no response. Returns whether all did.
pub(super) fn warn_about_gateways(body: &Value, consequence: &str) -> bool {
    let failed: Vec<_> =
        items(body, "gateways").iter().filter(|it| !it["error"].is_null()).collect();
    for gateway in &failed {
        warn(format!(
            "gateway {} {consequence}: {}",
            field(gateway, "member_id"),
            field(gateway, "error")
        ));
    }
    failed.is_empty()
}

pub(super) fn items<'a>(object: &'a Value, name: &str) -> &'a [Value] {
    object[name].as_array().map_or(&[], Vec::as_slice)
}

pub(super) fn type_name(object: &Value) -> String {
    match field(object, "physical_tenant") {
        group if group == DEFAULT_GROUP => field(object, "job_type"),
        group => format!("{} ({group})", field(object, "job_type")),
    }
}

pub(super) fn rule_effect(rule: &Value) -> String {
    let limit = rule["jobs_per_second"].as_f64().map(|rate| format!("limited to {rate}/s"));
    let concurrent = rule["concurrent"].as_u64().map(|jobs| format!("limited to {jobs} at once"));
    let effect = limit.or(concurrent).unwrap_or_else(|| "paused".to_owned());
    match rule["tenant"].is_null() {
        true => effect,
        false => format!("{effect} for tenant {}", field(rule, "tenant")),
    }
}

/// A duration in its largest unit that keeps two digits.
pub(super) fn duration(millis: u64) -> String {
    match millis.saturating_add(500) / 1000 {
        seconds @ ..120 => format!("{seconds}s"),
        seconds @ ..7200 => format!("{}m", (seconds + 30) / 60),
        seconds => format!("{}h", seconds / 3600),
    }
}
