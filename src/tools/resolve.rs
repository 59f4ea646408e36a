//! `beegate resolve`: resolves an incident.

use std::process::ExitCode;

use clap::Args;
use serde_json::json;

use super::connection::{Client, GatewayOptions};
use super::error::CallError;
use super::output::{print, print_json};
use beegate_proto::gateway::{ResolveIncidentRequest, UpdateJobRetriesRequest};

/// Arguments of `beegate resolve`.
#[derive(Args, Debug)]
pub struct ResolveArguments {
    /// The incident key.
    incident: i64,

    /// The key of the incident's job, whose retries are set first.
    #[arg(long, value_name = "KEY")]
    job: Option<i64>,

    /// The job's new number of retries.
    #[arg(long, value_name = "NUMBER", default_value_t = 1, requires = "job")]
    retries: i32,

    #[command(flatten)]
    pub(super) gateway: GatewayOptions,
}

pub(super) async fn run(
    arguments: &ResolveArguments,
    client: &Client,
) -> Result<ExitCode, CallError> {
    let ResolveArguments { incident: incident_key, retries, .. } = *arguments;
    let mut gateway = client.gateway().await?;
    if let Some(job_key) = arguments.job {
        let request = UpdateJobRetriesRequest { job_key, retries, ..Default::default() };
        client.call(gateway.update_job_retries(request)).await?;
    }
    let request = ResolveIncidentRequest { incident_key, ..Default::default() };
    client.call(gateway.resolve_incident(request)).await?;
    match client.json {
        true => print_json(&json!({"incidentKey": incident_key.to_string()})),
        false => print(format!("incident {incident_key} is resolved")),
    }
    Ok(ExitCode::SUCCESS)
}
