//! `beegate jobs`: lists open jobs, or activates, completes and fails them like a worker.

use std::process::ExitCode;
use std::time::Duration;

use clap::{ArgGroup, Args};
use jiff::Timestamp;
use serde_json::{Value, json};

use super::connection::{Client, GatewayOptions, TenantOption};
use super::error::CallError;
use super::features::did_you_mean;
use super::output::{counted, field, json_line, print, printable, warn};
use super::search::{self, Found, Search, not_ended, with_called};
use super::{tree, variables};
use beegate_config::parse_duration;
use beegate_proto::gateway::{
    ActivateJobsRequest, ActivatedJob, CompleteJobRequest, FailJobRequest, ThrowErrorRequest,
};
use beegate_runtime::clock::whole_millis;

/// The default of `--hold`.
const HOLD: Duration = Duration::from_secs(60);
/// How many open jobs are read to say why none was activated.
const EXAMINED_MAX: usize = 1000;

/// Arguments of `beegate jobs`.
#[derive(Args, Debug)]
#[command(group(ArgGroup::new("selection").args(["job_type", "key", "instance"]).multiple(true)))]
#[command(group(ArgGroup::new("action").args(["complete", "fail", "throw"]).requires("selection")))]
pub struct JobsArguments {
    /// Activates jobs of this type. Without it, or with `list`, the open jobs are listed.
    job_type: Option<String>,

    /// Only the job with this key, even if a worker has activated it.
    #[arg(long, visible_alias = "job", value_name = "KEY")]
    key: Option<i64>,

    /// Only the jobs of this process instance and of the instances that it has called.
    #[arg(long, value_name = "KEY")]
    instance: Option<i64>,

    /// Only lists the open jobs. They stay available to workers.
    #[arg(long, visible_alias = "list", conflicts_with_all = ["action", "hold"])]
    peek: bool,

    /// The maximum number of jobs.
    #[arg(long, visible_alias = "limit", value_name = "NUMBER", default_value_t = 10)]
    #[arg(value_parser = clap::value_parser!(i32).range(1..))]
    max: i32,

    /// Completes each job with these variables: a JSON object, or @FILE.
    #[arg(long, value_name = "JSON")]
    complete: Option<String>,

    /// Fails each job with this error message and no retries, which raises an incident.
    #[arg(long, value_name = "MESSAGE")]
    fail: Option<String>,

    /// Throws a BPMN error with this code for each job.
    #[arg(long, value_name = "CODE")]
    throw: Option<String>,

    /// The job timeout: how long other workers cannot activate the jobs [default: 1m].
    #[arg(long, value_name = "DURATION", value_parser = parse_duration, requires = "job_type")]
    #[arg(conflicts_with_all = ["key", "instance"])]
    hold: Option<Duration>,

    #[command(flatten)]
    tenant: TenantOption,

    #[command(flatten)]
    pub(super) gateway: GatewayOptions,
}

/// What to do with each job.
enum Action {
    Complete { variables: String },
    Fail { message: String },
    Throw { code: String },
}

pub(super) async fn run(arguments: &JobsArguments, client: &Client) -> Result<ExitCode, CallError> {
    let JobsArguments { job_type, key, instance, peek, complete, fail, throw, hold, .. } =
        arguments;
    let action = match (complete, fail.clone(), throw.clone()) {
        (Some(given), ..) => Some(Action::Complete { variables: variables::read(given)? }),
        (_, Some(message), _) => Some(Action::Fail { message }),
        (_, _, code) => code.map(|code| Action::Throw { code }),
    };
    // With any option of a type, `list` is a type.
    let is_bare = action.is_none() && hold.is_none() && !peek;
    let job_type = job_type.as_deref().filter(|it| !(is_bare && matches!(*it, "list" | "ls")));
    match (job_type, &action) {
        (Some(job_type), _) if !peek && key.is_none() && instance.is_none() => {
            work(arguments, job_type, action.as_ref(), client).await
        }
        (_, Some(action)) => work_on_selected(arguments, action, client).await,
        (_, None) => {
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
            let limit = arguments.max.unsigned_abs() as usize;
            Ok(open(arguments, job_type, limit, client).await?.print(client, "open jobs", columns))
        }
    }
}

/// The oldest open jobs that the arguments select.
async fn open(
    arguments: &JobsArguments,
    job_type: Option<&str>,
    limit: usize,
    client: &Client,
) -> Result<Found, CallError> {
    let filter = json!({
        "type": job_type,
        "jobKey": arguments.key.map(|key| key.to_string()),
        "processInstanceKey": with_called(client, arguments.instance).await?,
        "endTime": not_ended(),
        "tenantId": arguments.tenant.named(),
    });
    Search { path: "jobs/search", filter, sort: "jobKey", limit }.send(client).await
}

/// Acts on jobs without activating them, because an activation cannot select any.
async fn work_on_selected(
    arguments: &JobsArguments,
    action: &Action,
    client: &Client,
) -> Result<ExitCode, CallError> {
    let (job_type, limit) = (arguments.job_type.as_deref(), arguments.max.unsigned_abs() as usize);
    let found = open(arguments, job_type, limit, client).await?;
    if found.items.is_empty() {
        let selection = [
            job_type.map(|job_type| format!(" of type {job_type}")),
            arguments.key.map(|key| format!(" with the key {key}")),
            arguments.instance.map(|key| format!(" in instance {key}")),
        ];
        warn(format!("there is no open job{}", String::from_iter(selection.into_iter().flatten())));
        return Ok(ExitCode::FAILURE);
    }
    for item in &found.items {
        let job = json!({
            "key": field(item, "jobKey"),
            "processInstanceKey": field(item, "processInstanceKey"),
            "elementId": item["elementId"],
            "retries": item["retries"],
        });
        action.apply(&job, &field(item, "type"), client).await?;
    }
    if found.total > found.items.len() as u64 {
        warn(format!("these were {limit} of {} jobs; --max takes more", found.total));
    }
    Ok(ExitCode::SUCCESS)
}

/// Activates jobs of a type. Without an action, it prints each as a line of JSON.
async fn work(
    arguments: &JobsArguments,
    job_type: &str,
    action: Option<&Action>,
    client: &Client,
) -> Result<ExitCode, CallError> {
    let hold = arguments.hold.unwrap_or(HOLD);
    let request = ActivateJobsRequest {
        r#type: job_type.to_owned(),
        worker: "beegate jobs".to_owned(),
        timeout: whole_millis(hold),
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
    if jobs.is_empty() {
        // The reason is an extra, for which a cluster may have no searches.
        let reason = why_none(arguments, job_type, client).await;
        let reason = reason.unwrap_or_else(|_| format!("no job of type {job_type} is available"));
        if action.is_some() {
            warn(reason);
            return Ok(ExitCode::FAILURE);
        } else if !client.json {
            print(printable(&reason));
        }
        return Ok(ExitCode::SUCCESS);
    }
    for job in jobs.iter().map(described) {
        match action {
            Some(action) => action.apply(&job, &printable(job_type), client).await?,
            None => print(json_line(&job)),
        }
    }
    if action.is_none() {
        warn(format!("workers cannot activate these jobs for {hold:?}; --peek only lists jobs"));
    }
    Ok(ExitCode::SUCCESS)
}

/// Says why an activation returned no job.
async fn why_none(
    arguments: &JobsArguments,
    job_type: &str,
    client: &Client,
) -> Result<String, CallError> {
    let jobs = open(arguments, Some(job_type), EXAMINED_MAX, client).await?.items;
    let Some(oldest) = jobs.first() else {
        let others = open(arguments, None, EXAMINED_MAX, client).await?.items;
        let types: Vec<String> = others.iter().map(|job| field(job, "type")).collect();
        return Ok(format!("there is no job of type {job_type}{}", did_you_mean(job_type, &types)));
    };
    let statuses = tree::job_statuses(client, &[job_type], &oldest["tenantId"]).await;
    let rule = statuses.iter().find(|it| it["state"] == "PAUSED" || it["state"] == "LIMITED");
    let [key, worker, deadline, instance] =
        ["jobKey", "worker", "deadline", "processInstanceKey"].map(|name| field(oldest, name));
    let is_locked = deadline.parse().is_ok_and(|deadline: Timestamp| deadline > Timestamp::now());
    let reason = match rule {
        Some(rule) => field(rule, "reason"),
        None if oldest["retries"] == 0 || oldest["state"] == "ERROR_THROWN" => {
            format!("job {key} has an incident; see `beegate incidents --instance {instance}`")
        }
        None if is_locked && oldest["state"] != "FAILED" => format!(
            "job {key} is locked by the worker '{worker}' until {deadline}; --key {key} selects it anyway"
        ),
        None => format!("see `beegate instances describe {instance}` for job {key}"),
    };
    Ok(format!(
        "{} of type {job_type} cannot be activated: {reason}",
        counted(jobs.len(), "open job")
    ))
}

impl Action {
    /// Sends the command for a job as [`described`], and prints the result.
    async fn apply(&self, job: &Value, job_type: &str, client: &Client) -> Result<(), CallError> {
        let job_key = search::key(&job["key"]).unwrap_or_default();
        let mut gateway = client.gateway().await?;
        let result = match self {
            Self::Complete { variables } => {
                let variables = variables.clone();
                let request = CompleteJobRequest { job_key, variables, ..Default::default() };
                client.call(gateway.complete_job(request)).await?;
                "is completed".to_owned()
            }
            Self::Fail { message } => {
                let error_message = message.clone();
                let request =
                    FailJobRequest { job_key, retries: 0, error_message, ..Default::default() };
                client.call(gateway.fail_job(request)).await?;
                "has failed, which raises an incident".to_owned()
            }
            Self::Throw { code } => {
                let error_code = code.clone();
                let request = ThrowErrorRequest { job_key, error_code, ..Default::default() };
                client.call(gateway.throw_error(request)).await?;
                format!("has thrown {}", printable(code))
            }
        };
        let [element, instance] = ["elementId", "processInstanceKey"].map(|name| field(job, name));
        print(match client.json {
            true => json_line(job),
            false => {
                format!(
                    "job {job_key} of type {job_type} at {element} in instance {instance} {result}"
                )
            }
        });
        if matches!(self, Self::Throw { .. }) {
            report_uncaught(job_key, client).await;
        }
        Ok(())
    }
}

/// Notes the incident of an error that nothing has caught.
async fn report_uncaught(job_key: i64, client: &Client) {
    let filter = json!({"jobKey": job_key.to_string(), "state": "ACTIVE"});
    let search = Search { path: "incidents/search", filter, sort: "creationTime", limit: 1 };
    // The error is thrown, so a failed search must not fail the command.
    let incidents = match search.send(client).await {
        Ok(found) => found.items,
        Err(error) => {
            return warn(format!("cannot check whether job {job_key} has an incident: {error}"));
        }
    };
    for incident in incidents {
        let [key, message] = ["incidentKey", "errorMessage"].map(|name| field(&incident, name));
        warn(format!("that raised incident {key}: {message}"));
    }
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
