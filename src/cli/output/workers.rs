//! Job types, their rules and their workers, as text.

use std::collections::BTreeSet;
use std::process::ExitCode;

use super::terminal::{cell, counted, json_line, table, warn};
use beegate_model::DEFAULT_PHYSICAL_TENANT;
use beegate_model::jobs::BreakerSettings;
use beegate_rest_model::admin::{Count, JobType, Member, RuleReport, State};
use beegate_rest_model::workers::{Client, JobTypeName, Retrying, WorkerReport};
use beegate_rest_model::{Object, object};

/// A table cell lists this many different values.
const LISTED_MAX: usize = 3;

/// Fails if a gateway did not confirm a change.
pub(crate) fn confirmed(gateways: &[Member]) -> ExitCode {
    warn_about(gateways, "has not confirmed the change");
    u8::from(gateways.iter().any(|gateway| gateway.error.is_some())).into()
}

/// Names the gateways that gave no response.
pub(crate) fn warn_about(gateways: &[Member], consequence: &str) {
    for Member { member_id, error, .. } in gateways.iter().filter(|member| member.error.is_some()) {
        warn(format!("gateway {} {consequence}: {}", cell(member_id), cell(error)));
    }
}

/// A table of rules, or else the sentence `none`.
pub(crate) fn rules(rules: &[RuleReport], none: &str) -> String {
    let table = table(rules.iter().map(|rule| {
        object! {
            "job type": type_name(&rule.name),
            "rule": effect(rule),
            "ends": end(rule),
            "source": rule.source,
            "reason": rule.reason,
        }
    }));
    table.strip_prefix('\n').unwrap_or(none).to_owned()
}

fn end(rule: &RuleReport) -> String {
    let survives_restart = rule.stored || rule.source == "configuration";
    match (rule.expires_in_ms, survives_restart) {
        (None, true) => "never".to_owned(),
        (Some(ms), true) => format!("in {}", duration(ms)),
        (None, false) => "when all gateways stop".to_owned(),
        (Some(ms), false) => format!("in {}, or when all gateways stop", duration(ms)),
    }
}

/// The line of `[workers]` that sets the same protection as this rule.
pub(crate) fn configuration_line(rule: &RuleReport) -> String {
    let JobTypeName { job_type, physical_tenant } = &rule.name;
    let default = BreakerSettings::default();
    let options = [
        ("grace", rule.grace_ms.map(exact_duration)),
        ("after", rule.after.filter(|after| *after != default.after).map(|it| it.to_string())),
        ("rate", rule.rate.filter(|rate| *rate != default.rate).map(|it| it.to_string())),
        ("tenant", rule.tenant.clone()),
        (
            "physical_tenant",
            Some(physical_tenant.clone()).filter(|name| name != DEFAULT_PHYSICAL_TENANT),
        ),
        ("until", rule.expires_at.clone()),
    ];
    let mut entry = job_type.clone();
    for (name, value) in options {
        if let Some(value) = value {
            entry += &format!(" {name}={value}");
        }
    }
    // A JSON string is also one in TOML.
    format!("protected = [{}]", json_line(&entry))
}

/// The tables of job types, of the jobs that are being retried, and of the workers.
pub(crate) fn text(types: &[JobType]) -> String {
    let workers = types.iter().flat_map(|JobType { report, .. }| {
        report.workers.iter().map(|worker| worker_row(&report.name, worker))
    });
    let retrying = types.iter().flat_map(|JobType { report, .. }| {
        report.retrying.iter().map(|task| retrying_row(&report.name, task))
    });
    let tables = table(types.iter().map(type_row)) + &table(retrying) + &table(workers);
    let none = "No worker has asked for jobs, and no broker has announced any.";
    tables.strip_prefix('\n').unwrap_or(none).to_owned()
}

fn type_row(JobType { report, state, backlog, rules }: &JobType) -> Object {
    let connected = report.workers.iter().filter(|worker| worker.connected).count();
    let mut states: Vec<String> = rules.iter().map(effect).collect();
    let is_unserved = report.without_worker && *state == State::Paused;
    match if is_unserved { State::NoWorker } else { *state } {
        State::NoWorker => states.push("NO WORKER".to_owned()),
        State::Held => states.push(format!("HELD for {}", cell(&report.held_ms().map(duration)))),
        State::Failing => states.push("FAILING".to_owned()),
        State::Stalled => states.push("STALLED".to_owned()),
        State::Ok | State::Paused if !states.is_empty() => {}
        state => states.push(cell(&state)),
    }
    object! {
        "job type": type_name(&report.name),
        "state": states.join("; "),
        "workers": format!("{connected} of {} connected", report.workers.len()),
        "open": open_jobs(backlog),
        "in progress": report.jobs.in_progress,
        "oldest": backlog.oldest_age_ms.map(duration),
        "jobs announced": report.announced_ms_ago.map(ago),
    }
}

fn retrying_row(job_type: &JobTypeName, task: &Retrying) -> Object {
    object! {
        "job type": type_name(job_type),
        "retrying": task.jobs,
        "for": duration(task.longest_ms),
        "process": task.process_id,
        "task": task.element_id,
        "tenant": task.tenant,
        "error": task.job_error,
    }
}

fn worker_row(job_type: &JobTypeName, worker: &WorkerReport) -> Object {
    let distinct = |property: fn(&Client) -> String| {
        let values = worker.clients.iter().map(|report| property(&report.client));
        let mut values = Vec::from_iter(values.collect::<BTreeSet<_>>());
        if values.len() > LISTED_MAX {
            let more = values.split_off(LISTED_MAX).len();
            values.push(format!("{more} more"));
        }
        values.join(", ")
    };
    object! {
        "job type": type_name(job_type),
        "worker": worker.name,
        "mode": distinct(|client| cell(&client.mode)),
        "last seen": if worker.connected { "now".to_owned() } else { ago(worker.last_seen_ms_ago) },
        "activated": worker.jobs.activated,
        "completed": worker.jobs.completed,
        "failed": worker.jobs.failed,
        "timed out": worker.jobs.timed_out,
        "address": distinct(|client| cell(&client.address)),
        "caller": distinct(|client| cell(&client.caller)),
        "library": distinct(|client| cell(&client.library)),
    }
}

fn open_jobs(backlog: &Count) -> String {
    let Some(open) = backlog.open else { return "?".to_owned() };
    let more = if backlog.capped { "+" } else { "" };
    let stale = format!(" (stale: {})", cell(&backlog.counted_ms_ago.map(ago)));
    format!("{open}{more}{}", if backlog.stale { &stale } else { "" })
}

fn type_name(JobTypeName { job_type, physical_tenant: tenant }: &JobTypeName) -> String {
    if tenant == DEFAULT_PHYSICAL_TENANT {
        job_type.clone()
    } else {
        format!("{job_type} ({tenant})")
    }
}

fn effect(rule: &RuleReport) -> String {
    let limit = rule.jobs_per_second.map(|rate| format!("limited to {rate}/s"));
    let concurrent = rule.concurrent.map(|jobs| format!("limited to {jobs} at once"));
    let timeouts =
        rule.timeouts.map(|count| format!("limited to {}", counted(count as usize, "timeout")));
    let grace =
        rule.grace_ms.map(|ms| format!("grace={} ", exact_duration(ms))).unwrap_or_default();
    let settings = rule.after.zip(rule.rate);
    let breaker =
        settings.map(|(after, rate)| format!("protected ({grace}after={after} rate={rate})"));
    let tenant = rule.tenant.as_ref().map(|tenant| format!(" for tenant {tenant}"));
    let other = if rule.kind == "pause" { "paused" } else { &rule.kind };
    limit.or(concurrent).or(timeouts).or(breaker).unwrap_or_else(|| other.to_owned())
        + &tenant.unwrap_or_default()
}

/// A duration in the largest unit that needs no rounding.
fn exact_duration(millis: i64) -> String {
    let mut units = [(3_600_000, "h"), (60_000, "m"), (1_000, "s")].into_iter();
    let (size, unit) = units.find(|(size, _)| millis % size == 0).unwrap_or((1, "ms"));
    format!("{}{unit}", millis / size)
}

fn ago(millis: i64) -> String {
    format!("{} ago", duration(millis))
}

/// A duration in its largest unit that keeps two digits.
pub(crate) fn duration(millis: i64) -> String {
    match millis.saturating_add(500) / 1000 {
        seconds @ ..120 => format!("{seconds}s"),
        seconds @ ..7200 => format!("{}m", (seconds + 30) / 60),
        seconds => format!("{}h", seconds / 3600),
    }
}
