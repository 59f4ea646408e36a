//! `beegate workers`: the job types of a fleet, their backlog and their workers.

use std::collections::BTreeSet;
use std::process::ExitCode;

use clap::Args;
use clap::builder::NonEmptyStringValueParser;
use http::Method;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::Value;

use super::connection::{AdminClient, AdminOptions};
use super::error::CallError;
use super::job_types::{confirmed, duration, items, rule_effect, type_name, warn_about_gateways};
use super::output::{field, print, print_json, table, warn};

/// A table cell lists this many different values.
const LISTED_MAX: usize = 3;

/// Arguments of `beegate workers`.
#[derive(Args, Debug)]
pub struct WorkersArguments {
    /// Only this job type.
    #[arg(value_name = "TYPE")]
    job_type: Option<String>,

    /// Only the workers of this gateway, not those of its fleet.
    #[arg(long)]
    local: bool,

    /// Closes the connections on which this worker polls or streams. It may reconnect.
    #[arg(long, value_name = "worker", value_parser = NonEmptyStringValueParser::new())]
    disconnect: Option<String>,

    #[command(flatten)]
    pub(super) admin: AdminOptions,
}

/// Prints the job types and their workers.
pub(super) async fn run(
    arguments: &WorkersArguments,
    client: &AdminClient,
) -> Result<ExitCode, CallError> {
    let mut query = form_urlencoded::Serializer::new(String::new());
    query.append_pair("scope", if arguments.local { "local" } else { "fleet" });
    query.extend_pairs(arguments.job_type.iter().map(|job_type| ("job_type", job_type)));
    let query = query.finish();
    if let Some(worker) = &arguments.disconnect {
        return disconnect(worker, &query, client).await;
    }
    let body = client.request(Method::GET, &format!("/workers?{query}"), None).await?;
    if client.json {
        print_json(&body);
    } else {
        print(text(items(&body, "job_types")));
    }
    warn_about_gateways(&body, "is missing from this list");
    if body["truncated"] == true {
        warn("there are more job types or workers than a gateway lists");
    }
    let errors = items(&body, "job_types")
        .iter()
        .filter_map(|job_type| job_type["backlog"]["error"].as_str());
    for error in errors.collect::<BTreeSet<_>>() {
        warn(format!("open jobs are not counted: {error}"));
    }
    Ok(ExitCode::SUCCESS)
}

async fn disconnect(
    worker: &str,
    query: &str,
    client: &AdminClient,
) -> Result<ExitCode, CallError> {
    let path = format!("/workers/{}?{query}", utf8_percent_encode(worker, NON_ALPHANUMERIC));
    let body = client.request(Method::DELETE, &path, None).await?;
    if client.json {
        print_json(&body);
    } else {
        let (worker, calls) = (field(&body, "worker"), field(&body, "open_calls"));
        print(format!("Disconnected {worker}. Its open polls and streams: {calls}."));
    }
    Ok(confirmed(&body))
}

fn text(types: &[Value]) -> String {
    if types.is_empty() {
        return "No worker has asked for jobs, and no broker has announced any.".to_owned();
    }
    let mut out = String::new();
    let header =
        ["job type", "state", "workers", "open", "in progress", "oldest", "jobs announced"];
    table(&mut out, header, types.iter().map(type_row));
    let workers =
        types.iter().flat_map(|one| items(one, "workers").iter().map(move |it| (one, it)));
    let rows: Vec<_> = workers.map(|(job_type, worker)| worker_row(job_type, worker)).collect();
    if !rows.is_empty() {
        let header = [
            "job type",
            "worker",
            "mode",
            "last seen",
            "activated",
            "completed",
            "failed",
            "timed out",
            "address",
            "caller",
            "library",
        ];
        table(&mut out, header, rows.into_iter());
    }
    out.trim_start().to_owned()
}

fn ago(millis: &Value) -> String {
    millis.as_u64().map_or_else(|| "-".to_owned(), |millis| format!("{} ago", duration(millis)))
}

fn open_jobs(backlog: &Value) -> String {
    let Some(open) = backlog["open"].as_u64() else { return "?".to_owned() };
    let more = if backlog["capped"] == true { "+" } else { "" };
    if backlog["stale"] == true {
        return format!("{open}{more} (stale: {})", ago(&backlog["counted_ms_ago"]));
    }
    format!("{open}{more}")
}

fn type_row(job_type: &Value) -> [String; 7] {
    let workers = items(job_type, "workers");
    let connected = workers.iter().filter(|worker| worker["connected"] == true).count();
    let mut states: Vec<String> = items(job_type, "rules").iter().map(rule_effect).collect();
    // Older gateways report no state.
    let without_worker = (job_type["without_worker"] == true).then_some("no_worker");
    match job_type["state"].as_str().filter(|state| *state != "paused").or(without_worker) {
        Some("no_worker") => states.push("NO WORKER".to_owned()),
        Some("stalled") => states.push("STALLED".to_owned()),
        Some("ok" | "unknown") | None if !states.is_empty() => {}
        state => states.push(state.unwrap_or("unknown").to_owned()),
    }
    [
        type_name(job_type),
        states.join("; "),
        format!("{connected} of {} connected", workers.len()),
        open_jobs(&job_type["backlog"]),
        field(&job_type["jobs"], "in_progress"),
        job_type["backlog"]["oldest_age_ms"].as_u64().map_or_else(|| "-".to_owned(), duration),
        ago(&job_type["announced_ms_ago"]),
    ]
}

fn worker_row(job_type: &Value, worker: &Value) -> [String; 11] {
    let distinct = |name: &str| {
        let values = items(worker, "clients").iter().map(|client| field(client, name));
        let mut values: Vec<String> = values.collect::<BTreeSet<_>>().into_iter().collect();
        if values.len() > LISTED_MAX {
            let more = values.split_off(LISTED_MAX).len();
            values.push(format!("{more} more"));
        }
        if values.is_empty() { "-".to_owned() } else { values.join(", ") }
    };
    let (jobs, is_connected) = (&worker["jobs"], worker["connected"] == true);
    [
        type_name(job_type),
        field(worker, "name"),
        distinct("mode"),
        if is_connected { "now".to_owned() } else { ago(&worker["last_seen_ms_ago"]) },
        field(jobs, "activated"),
        field(jobs, "completed"),
        field(jobs, "failed"),
        field(jobs, "timed_out"),
        distinct("address"),
        distinct("caller"),
        distinct("library"),
    ]
}
