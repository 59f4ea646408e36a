//! `beegate workers`: the job types of a fleet, their backlog and their workers.

use std::collections::BTreeSet;
use std::process::ExitCode;

use clap::Args;
use clap::builder::NonEmptyStringValueParser;
use http::Method;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};

use super::team::Command;
use crate::client::{AdminClient, AdminOptions, TeamOptions};
use crate::error::{CallError, optional};
use crate::features::did_you_mean;
use crate::output::workers::{confirmed, text, warn_about};
use crate::output::{cell, counted, print_result, warn};
use beegate_config::Loader;
use beegate_rest_model::admin::{Disconnection, JobType, Workers};

#[derive(Args, Debug)]
pub(crate) struct Selection {
    /// Only this job type.
    #[arg(value_name = "TYPE")]
    job_type: Option<String>,

    /// Only this gateway, not its fleet.
    #[arg(long)]
    local: bool,
}

impl Selection {
    const fn scope(&self) -> &'static str {
        if self.local { "local" } else { "fleet" }
    }

    /// The job type, if the REST port can show what is selected.
    pub(crate) fn type_in_fleet(&self) -> Option<&str> {
        self.job_type.as_deref().filter(|_| !self.local)
    }

    pub(crate) fn query(&self) -> String {
        let mut query = form_urlencoded::Serializer::new(String::new());
        query.append_pair("scope", self.scope());
        query.extend_pairs(self.job_type.iter().map(|job_type| ("job_type", job_type)));
        query.finish()
    }

    /// Warns if the gateways do not know the job type, or workers may have misspelt it.
    /// A misspelt type has no problems.
    pub(crate) async fn warn_if_misspelt(&self, client: &AdminClient) {
        let Some(job_type) = &self.job_type else { return };
        let path = format!("/workers?scope={}", self.scope());
        let listed = client.request::<Workers>(Method::GET, &path, None).await;
        let Some(listed) = optional(listed, "cannot list the job types") else { return };
        let known =
            Vec::from_iter(listed.job_types.iter().map(|it| it.report.name.job_type.clone()));
        if !known.contains(job_type) {
            let suggestion = did_you_mean(job_type, &known);
            warn(format!("no worker or job of the type {job_type} is known{suggestion}"));
        }
        for selected in listed.job_types.iter().filter(|it| it.report.name.job_type == *job_type) {
            for other in &listed.job_types {
                warn_of_typo(selected, other);
                warn_of_typo(other, selected);
            }
        }
    }
}

fn warn_of_typo(asked: &JobType, meant: &JobType) {
    // Similar names are common, such as `step-1` and `step-2`, and fine while both have workers.
    if meant.report.is_unserved() && asked.may_misspell(meant) {
        let typo = cell(&asked.report.name.job_type);
        let name = cell(&meant.report.name.job_type);
        warn(format!("workers ask for {typo}, but only the similar type {name} has had jobs"));
    }
}

/// Arguments of `beegate workers`.
#[derive(Args, Debug)]
pub struct WorkersArguments {
    #[command(flatten)]
    selection: Selection,

    /// Closes the connections on which this worker polls or streams. It may reconnect.
    #[arg(long, value_name = "worker", value_parser = NonEmptyStringValueParser::new())]
    disconnect: Option<String>,

    #[command(flatten)]
    admin: AdminOptions,

    #[command(flatten)]
    team: TeamOptions,
}

/// Prints the job types and their workers.
pub(crate) fn run(arguments: &WorkersArguments, loader: &Loader) -> ExitCode {
    let WorkersArguments { selection, disconnect, admin, team } = arguments;
    let job_type = selection.type_in_fleet().filter(|_| disconnect.is_none());
    let command = Command { admin, team, job_type, fail_on: None };
    command.run(loader, async |client| as_operator(arguments, client).await)
}

async fn as_operator(
    arguments: &WorkersArguments,
    client: &AdminClient,
) -> Result<ExitCode, CallError> {
    let query = arguments.selection.query();
    if let Some(worker) = &arguments.disconnect {
        arguments.selection.warn_if_misspelt(client).await;
        let path = format!("/workers/{}?{query}", utf8_percent_encode(worker, NON_ALPHANUMERIC));
        let body = client.request::<Disconnection>(Method::DELETE, &path, None).await?;
        let worker = cell(&body.worker);
        let calls = body.open_calls;
        let sentence = format!("Disconnected {worker}. Its open polls and streams: {calls}.");
        print_result(client.json, &body, sentence);
        return Ok(confirmed(&body.gateways));
    }
    let body = client.request::<Workers>(Method::GET, &format!("/workers?{query}"), None).await?;
    let is_unknown = body.job_types.is_empty() && arguments.selection.job_type.is_some();
    if client.json || !is_unknown {
        print_result(client.json, &body, text(&body.job_types));
    }
    // The check asks the fleet again, for all types.
    let gets_jobs = |it: &JobType| it.report.jobs.activated > 0 && !it.report.is_unserved();
    if !body.job_types.iter().any(gets_jobs) {
        arguments.selection.warn_if_misspelt(client).await;
    }
    warn_about(&body.gateways, "is missing from this list");
    if body.truncated {
        warn("there are more job types or workers than a gateway lists");
    }
    for JobType { report, .. } in body.job_types.iter().filter(|it| it.report.jobs.uncertain > 0) {
        let results = counted(report.jobs.uncertain as usize, "result");
        let job_type = cell(&report.name.job_type);
        warn(format!(
            "at least {results} of {job_type} may be from another worker, which had timed out"
        ));
    }
    let errors = body.job_types.iter().filter_map(|job_type| job_type.backlog.error.as_ref());
    for error in errors.collect::<BTreeSet<_>>() {
        warn(format!("open jobs are not counted: {error}"));
    }
    Ok(ExitCode::SUCCESS)
}
