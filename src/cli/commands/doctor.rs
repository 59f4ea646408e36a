//! `beegate doctor`: the problems of a fleet, and a report for a maintainer.

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::Args;
use http::Method;
use serde_json::{Map, Value, json};

use super::team::Command;
use super::workers::Selection;
use crate::client::{AdminClient, AdminOptions, TeamOptions};
use crate::error::CallError;
use crate::output::workers::duration;
use crate::output::{counted, json, print_result, printable};
use beegate_config::Loader;
use beegate_rest_model::problems::{Problem, Problems, Severity};

/// The admin paths in a report. `/config` masks secrets, and none has variables.
const REPORTED: [&str; 11] = [
    "problems",
    "events",
    "gateway",
    "config",
    "authentication",
    "cluster",
    "partitions",
    "fleet",
    "workers",
    "history",
    "actors?without=session",
];

const OLD_INCIDENTS: &str =
    "Older incidents are not checked. If there are any, `beegate incidents --group` lists them.";

const JOINING: &str =
    "The gateway is still joining its cluster, and knows no broker yet. Ask again in five seconds.";

/// Arguments of `beegate doctor`.
#[derive(Args, Debug)]
pub struct DoctorArguments {
    #[command(flatten)]
    selection: Selection,

    /// The lowest severity that makes the exit code 1: critical, warning or notice.
    #[arg(long, value_name = "SEVERITY", default_value = "notice", value_parser = severity)]
    fail_on: Severity,

    /// Also saves the gateway's state as JSON, without secrets or variables.
    #[arg(long, value_name = "FILE")]
    report: Option<PathBuf>,

    #[command(flatten)]
    admin: AdminOptions,

    #[command(flatten)]
    team: TeamOptions,
}

fn severity(name: &str) -> Result<Severity, &'static str> {
    let known = Severity::ALL.into_iter().find(|severity| severity.name() == name);
    known.ok_or("expected critical, warning or notice")
}

/// Prints the problems, and fails if one is severe enough.
pub(crate) fn run(arguments: &DoctorArguments, loader: &Loader) -> ExitCode {
    let DoctorArguments { selection, fail_on, report, admin, team } = arguments;
    let job_type = selection.type_in_fleet().filter(|_| report.is_none());
    let command = Command { admin, team, job_type, fail_on: Some(*fail_on) };
    command.run(loader, async |client| as_operator(arguments, client).await)
}

async fn as_operator(
    arguments: &DoctorArguments,
    client: &AdminClient,
) -> Result<ExitCode, CallError> {
    let path = format!("/problems?{}", arguments.selection.query());
    let body = client.request::<Problems>(Method::GET, &path, None).await?;
    let mut paragraphs: Vec<_> = body.problems.iter().map(paragraph).collect();
    if let Some(reason) = body.without_job_counts.as_deref().map(printable) {
        paragraphs.push(format!(
            "Without job counts, beegate cannot see a dead worker's backlog: {reason}."
        ));
    }
    if body.problems.is_empty() && !body.without_searches {
        paragraphs.push(OLD_INCIDENTS.to_owned());
    }
    let problems = match (body.problems.len(), body.omitted) {
        (0, _) => "No problems".to_owned(),
        (listed, 0) => counted(listed, "problem"),
        (listed, omitted) => format!("Listed {listed} of {} problems", listed + omitted),
    };
    if !body.problems.is_empty() || !body.is_joining {
        paragraphs.push(format!("{problems} on {}.", counted(body.gateways.len(), "gateway")));
    }
    if body.is_joining {
        paragraphs.push(JOINING.to_owned());
    }
    print_result(client.json, &body, paragraphs.join("\n\n"));
    arguments.selection.warn_if_misspelt(client).await;
    if let Some(file) = &arguments.report {
        save_report(client, file).await?;
    }
    let fails = body.problems.iter().any(|problem| problem.severity <= arguments.fail_on);
    Ok(u8::from(fails).into())
}

fn paragraph(problem: &Problem) -> String {
    let Problem { kind, summary, evidence, next_step, since, .. } = problem;
    let severity = problem.severity.name().to_uppercase();
    let mut lines = vec![format!("{severity} {summary} [{kind}]"), evidence.clone()];
    lines.extend(problem.job_error.iter().map(|error| format!("One of the errors: {error}")));
    let age = duration(problem.age_ms);
    let gateways = problem.gateways.join(", ");
    lines.push(format!("Since {since} ({age}), reported by {gateways}"));
    lines.push(format!("Next: {next_step}"));
    Vec::from_iter(lines.iter().map(|line| printable(line))).join("\n  ")
}

async fn save_report(client: &AdminClient, file: &Path) -> Result<(), CallError> {
    let mut report = Map::new();
    for path in REPORTED {
        // A report is most needed when the gateway is unwell, so a part may be missing.
        let mut part = match client.request::<Value>(Method::GET, &format!("/{path}"), None).await {
            Ok(response) => response.json,
            Err(error) => json!({ "error": error.to_string() }),
        };
        remove_job_errors(&mut part);
        report.insert(path.split('?').next().unwrap_or(path).to_owned(), part);
    }
    std::fs::write(file, json(&report)).map_err(|cause| CallError::File {
        file: file.display().to_string(),
        cause: cause.to_string(),
    })
}

/// Workers' error messages may quote variables.
fn remove_job_errors(value: &mut Value) {
    match value {
        Value::Object(fields) => {
            fields.retain(|name, _| !matches!(name.as_str(), "job_error" | "job_errors"));
            fields.values_mut().for_each(remove_job_errors);
        }
        Value::Array(items) => items.iter_mut().for_each(remove_job_errors),
        _ => {}
    }
}
