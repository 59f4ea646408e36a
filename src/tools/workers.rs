//! `beegate workers`: the job types of a fleet, and their workers.

use std::collections::BTreeSet;
use std::process::ExitCode;

use clap::Args;
use http::Method;
use serde_json::Value;

use super::connection::{AdminClient, AdminOptions};
use super::error::CallError;
use super::job_types::{duration, items, rule_effect, type_name, warn_about_gateways};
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
    let body = client.request(Method::GET, &format!("/workers?{}", query.finish()), None).await?;
    if client.json {
        print_json(&body);
    } else {
        print(text(items(&body, "job_types")));
    }
    warn_about_gateways(&body, "is missing from this list");
    if body["truncated"] == true {
        warn("there are more job types or workers than a gateway lists");
    }
    Ok(ExitCode::SUCCESS)
}

fn text(types: &[Value]) -> String {
    if types.is_empty() {
        return "No worker has asked for jobs, and no broker has announced any.".to_owned();
    }
    let mut out = String::new();
    let header = ["JOB TYPE", "STATE", "WORKERS", "IN PROGRESS", "JOBS ANNOUNCED"];
    table(&mut out, header, types.iter().map(type_row));
    let workers =
        types.iter().flat_map(|one| items(one, "workers").iter().map(move |it| (one, it)));
    let rows: Vec<_> = workers.map(|(job_type, worker)| worker_row(job_type, worker)).collect();
    if !rows.is_empty() {
        let header = [
            "JOB TYPE",
            "WORKER",
            "MODE",
            "LAST SEEN",
            "ACTIVATED",
            "COMPLETED",
            "FAILED",
            "TIMED OUT",
            "ADDRESS",
            "CALLER",
            "LIBRARY",
        ];
        table(&mut out, header, rows.into_iter());
    }
    out.trim_start().to_owned()
}

fn ago(millis: &Value) -> String {
    millis.as_u64().map_or_else(|| "-".to_owned(), |millis| format!("{} ago", duration(millis)))
}

fn type_row(job_type: &Value) -> [String; 5] {
    let workers = items(job_type, "workers");
    let connected = workers.iter().filter(|worker| worker["connected"] == true).count();
    let mut states: Vec<String> = items(job_type, "rules").iter().map(rule_effect).collect();
    states.extend((job_type["without_worker"] == true).then(|| "NO WORKER".to_owned()));
    [
        type_name(job_type),
        if states.is_empty() { "ok".to_owned() } else { states.join("; ") },
        format!("{connected} of {} connected", workers.len()),
        field(&job_type["jobs"], "in_progress"),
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
