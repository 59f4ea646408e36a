//! `beegate jobs`: lists open jobs, or activates them and completes or fails them like a worker.

use std::process::ExitCode;
use std::time::Duration;

use clap::Args;
use serde_json::{Value, json};

use super::connection::{Client, GatewayOptions, TenantOption};
use super::error::CallError;
use super::output::{json_line, print, printable, warn};
use super::search::{Search, not_ended};
use super::variables;
use beegate_config::parse_duration;
use beegate_proto::gateway::{
    ActivateJobsRequest, ActivatedJob, CompleteJobRequest, FailJobRequest,
};
use beegate_runtime::clock::whole_millis;

/// Arguments of `beegate jobs`.
#[derive(Args, Debug)]
pub struct JobsArguments {
    /// The job type. Without it, the open jobs of all types are listed, as with --peek.
    job_type: Option<String>,

    /// Only lists the open jobs. They stay available to workers.
    #[arg(long, visible_alias = "list", conflicts_with_all = ["complete", "fail", "hold"])]
    peek: bool,

    /// The maximum number of jobs.
    #[arg(long, visible_alias = "limit", value_name = "NUMBER", default_value_t = 10)]
    #[arg(value_parser = clap::value_parser!(i32).range(1..))]
    max: i32,

    /// Completes each job with these variables: a JSON object, or @FILE.
    #[arg(long, value_name = "JSON", requires = "job_type")]
    complete: Option<String>,

    /// Fails each job with this error message and no retries, which raises an incident.
    #[arg(long, value_name = "MESSAGE", requires = "job_type", conflicts_with = "complete")]
    fail: Option<String>,

    /// The job timeout: how long other workers cannot activate the jobs.
    #[arg(long, value_name = "DURATION", default_value = "1m", value_parser = parse_duration)]
    #[arg(requires = "job_type")]
    hold: Duration,

    #[command(flatten)]
    tenant: TenantOption,

    #[command(flatten)]
    pub(super) gateway: GatewayOptions,
}

pub(super) async fn run(arguments: &JobsArguments, client: &Client) -> Result<ExitCode, CallError> {
    match &arguments.job_type {
        Some(job_type) if !arguments.peek => activate(arguments, job_type, client).await,
        _ => peek(arguments, client).await,
    }
}

async fn peek(arguments: &JobsArguments, client: &Client) -> Result<ExitCode, CallError> {
    let filter = json!({
        "type": arguments.job_type,
        "endTime": not_ended(),
        "tenantId": arguments.tenant.named(),
    });
    let limit = arguments.max.unsigned_abs() as usize;
    let search = Search { path: "jobs/search", filter, sort: "jobKey", limit };
    let columns = [
        ("job", "jobKey"),
        ("type", "type"),
        ("state", "state"),
        ("retries", "retries"),
        ("worker", "worker"),
        ("process", "processDefinitionId"),
        ("instance", "processInstanceKey"),
        ("element", "elementId"),
    ];
    Ok(search.send(client).await?.print(client, "open jobs", columns))
}

/// Prints each job as a line of JSON.
async fn activate(
    arguments: &JobsArguments,
    job_type: &str,
    client: &Client,
) -> Result<ExitCode, CallError> {
    let completion = arguments.complete.as_deref().map(variables::read).transpose()?;
    let request = ActivateJobsRequest {
        r#type: job_type.to_owned(),
        worker: "beegate jobs".to_owned(),
        timeout: whole_millis(arguments.hold),
        max_jobs_to_activate: arguments.max,
        // No long polling.
        request_timeout: -1,
        tenant_ids: arguments.tenant.named().into_iter().collect(),
        ..ActivateJobsRequest::default()
    };
    let mut gateway = client.gateway().await?;
    let poll = async {
        let mut responses = gateway.activate_jobs(request).await?.into_inner();
        let mut jobs = Vec::new();
        while let Some(response) = responses.message().await? {
            jobs.extend(response.jobs);
        }
        Ok(tonic::Response::new(jobs))
    };
    let jobs = client.call(poll).await?;
    for job in &jobs {
        if let Some(variables) = completion.clone() {
            let request = CompleteJobRequest { job_key: job.key, variables, ..Default::default() };
            client.call(gateway.complete_job(request)).await?;
        } else if let Some(error_message) = arguments.fail.clone() {
            let request = FailJobRequest {
                job_key: job.key,
                retries: 0,
                error_message,
                ..Default::default()
            };
            client.call(gateway.fail_job(request)).await?;
        }
        print(json_line(&described(job)));
    }
    if jobs.is_empty() && !client.json {
        print(format!("there is no job of type {}", printable(job_type)));
    } else if !jobs.is_empty() && completion.is_none() && arguments.fail.is_none() {
        let hold = arguments.hold;
        warn(format!("workers cannot activate these jobs for {hold:?}; --peek only lists jobs"));
    }
    Ok(ExitCode::SUCCESS)
}

fn described(job: &ActivatedJob) -> Value {
    json!({
        "key": job.key.to_string(),
        "processInstanceKey": job.process_instance_key.to_string(),
        "elementId": job.element_id,
        "retries": job.retries,
        "variables": variables::parse(&job.variables),
    })
}
