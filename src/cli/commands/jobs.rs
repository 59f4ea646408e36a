//! `beegate jobs`: lists open jobs, or activates, completes and fails them like a worker.

use std::io::{self, IsTerminal as _};
use std::process::ExitCode;
use std::sync::Once;
use std::time::Duration;

use clap::{ArgGroup, Args};
use http::StatusCode;
use serde::Serialize;
use serde_json::{Value, json};
use tonic::Code;

use super::instance_choice::{Among, InstanceFilter};
use super::job_sources::{activate, oldest, oldest_without_incident};
use super::listing::print_list;
use super::{job_secrets, variables};
use crate::client::{Client, GatewayOptions, TenantOption, not_ended};
use crate::error::{CallError, optional};
use crate::features::did_you_mean;
use crate::output::hints::duration_option;
use crate::output::{cell, counted, json_line, print, printable, warn};
use beegate_model::{DEFAULT_TENANT, Millis, UtcTime};
use beegate_operations::job_wait::may_be_locked;
use beegate_operations::{Rest as _, if_served, stand_in};
use beegate_proto::gateway::activated_job::JobKind;
use beegate_proto::gateway::{
    ActivateJobsRequest, ActivatedJob, CompleteJobRequest, FailJobRequest, FailJobResponse,
    ThrowErrorRequest,
};
use beegate_rest_model::admin::State;
use beegate_rest_model::items::{Found, Incident, Job};
use beegate_rest_model::plans::{Answer, ToolCall};
use beegate_rest_model::{Json, Key, Object, WithRaw, object};
use beegate_runtime::clock::{wall, whole_millis};

const ACTIONS: [&str; 6] = ["complete", "fail", "throw", "response", "error", "tool"];
/// The default of `--hold`.
const HOLD: Duration = Duration::from_secs(60);
/// How many open jobs are read to say why none was activated.
const EXAMINED_MAX: usize = 1000;

/// Arguments of `beegate jobs`.
#[derive(Args, Debug)]
#[command(group(ArgGroup::new("selection").args(["job_type", "key", "instance", "business_id"]).multiple(true)))]
#[command(group(ArgGroup::new("action").args(ACTIONS).requires("selection")))]
pub struct JobsArguments {
    /// Activates jobs of this type. Without it, or with `list`, the open jobs are listed.
    job_type: Option<String>,

    /// Only the job with this key, even if a worker has activated it.
    #[arg(long, visible_alias = "job", value_name = "KEY")]
    key: Option<Key>,

    #[command(flatten)]
    instance: InstanceFilter,

    /// Only lists the open jobs. They stay available to workers.
    #[arg(long, visible_alias = "list", conflicts_with_all = ["action", "hold"])]
    peek: bool,

    /// The maximum number of jobs.
    #[arg(long, visible_alias = "limit", value_name = "NUMBER", default_value_t = 10)]
    #[arg(value_parser = clap::value_parser!(i32).range(1..))]
    max: i32,

    /// Completes each job with these variables: a JSON object, or @FILE. An agent ends with them.
    #[arg(long, value_name = "JSON")]
    complete: Option<String>,

    /// Fails each job with this error message and no retries, which raises an incident.
    #[arg(long, value_name = "MESSAGE")]
    fail: Option<String>,

    /// Throws a BPMN error with this code for each job.
    #[arg(long, value_name = "CODE")]
    throw: Option<String>,

    /// Gives each connector this response, and applies its result and error expressions.
    #[arg(long, value_name = "JSON")]
    response: Option<String>,

    /// Gives each connector an error for its error expression: {"code": "…", "message": "…"}.
    #[arg(long, value_name = "JSON")]
    error: Option<String>,

    /// Makes each agent call this element of its ad-hoc sub-process with inputs. Can be repeated.
    #[arg(long, value_name = "ID[=JSON]")]
    tool: Vec<String>,

    /// The job timeout: how long other workers cannot activate the jobs [default: 1m].
    #[arg(long, value_name = "DURATION", value_parser = duration_option, requires = "job_type")]
    #[arg(conflicts_with_all = ["key", "instance", "business_id"])]
    hold: Option<Duration>,

    /// Prints variables as a worker gets them, with the values of secrets.
    #[arg(long)]
    show_secrets: bool,

    #[command(flatten)]
    tenant: TenantOption,

    #[command(flatten)]
    pub(crate) gateway: GatewayOptions,
}

/// A job as it is printed. Only an activated one has its variables.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Line {
    element_id: Option<String>,
    key: Key,
    process_instance_key: Key,
    retries: i32,
    #[serde(skip_serializing_if = "Option::is_none")]
    variables: Option<Json>,
    #[serde(skip)]
    is_agent: bool,
}

/// What to do with each job.
enum Action {
    Complete { variables: Object },
    Fail { message: String },
    Throw { code: String },
}

pub(crate) async fn run(arguments: &JobsArguments, client: &Client) -> Result<ExitCode, CallError> {
    let JobsArguments { job_type, key, instance, peek, complete, fail, throw, hold, .. } =
        arguments;
    client.backoff.enable();
    if let Some(answer) = answer(arguments)? {
        return work_on_selected(arguments, client, async |job| give(&answer, job, client).await)
            .await;
    }
    let action = match (complete, fail.clone(), throw.clone()) {
        (Some(given), ..) => Some(Action::Complete { variables: variables::object(given)? }),
        (_, Some(message), _) => Some(Action::Fail { message }),
        (_, _, code) => code.map(|code| Action::Throw { code }),
    };
    // With any option of a type, `list` is a type.
    let is_bare = action.is_none() && hold.is_none() && !peek;
    let job_type = job_type.as_deref().filter(|it| !(is_bare && matches!(*it, "list" | "ls")));
    match (job_type, &action) {
        (Some(job_type), _) if !peek && key.is_none() && instance.name().is_none() => {
            work(arguments, job_type, action.as_ref(), client).await
        }
        (_, Some(action)) => {
            let apply = async |job: &Job| action.apply(&found_line(job), &job.r#type, client).await;
            work_on_selected(arguments, client, apply).await
        }
        (_, None) => {
            let limit = arguments.max.unsigned_abs() as usize;
            let found = open(arguments, job_type, limit, client).await?;
            if let Some(job_type) = job_type.filter(|_| found.items.is_empty()) {
                let suggestion = suggestion(arguments, job_type, client).await;
                if !suggestion.is_empty() {
                    warn(format!("there is no open job of type {job_type}{suggestion}"));
                }
            }
            if found.items.is_empty() {
                suggest_instance(arguments, client).await;
            }
            Ok(print_list(client, &found, "open jobs", |job| {
                object! {
                    "job": job.job_key,
                    "type": job.r#type,
                    "state": job.state,
                    "retries": job.retries,
                    "worker": job.worker,
                    "process": job.process_definition_id,
                    "instance": job.process_instance_key,
                    "element": job.element_id,
                }
            }))
        }
    }
}

/// What the arguments give in place of a connector or an agent.
fn answer(arguments: &JobsArguments) -> Result<Option<Answer>, CallError> {
    let call = |given: &String| {
        let (id, inputs) = given.split_once('=').unwrap_or((given, "{}"));
        variables::object(inputs).map(|inputs| ToolCall { element_id: id.to_owned(), inputs })
    };
    Ok(Some(match (&arguments.response, &arguments.error, &arguments.tool[..]) {
        (Some(response), ..) => Answer::Response(variables::value(response)?),
        (_, Some(error), _) => Answer::Error(variables::object(error)?),
        (.., []) => return Ok(None),
        (.., tools) => Answer::Tools(tools.iter().map(call).collect::<Result<_, _>>()?),
    }))
}

async fn give(answer: &Answer, job: &Job, client: &Client) -> Result<(), CallError> {
    let outcome = stand_in::answer(client, job, answer).await?;
    outcome.warnings.iter().for_each(|warning| warn(format!("warning: {}", cell(warning))));
    report(&found_line(job), &job.r#type, &outcome.text, client);
    report_incident(job.job_key, client).await;
    Ok(())
}

/// The oldest open jobs that the arguments select.
async fn open(
    arguments: &JobsArguments,
    job_type: Option<&str>,
    limit: usize,
    client: &Client,
) -> Result<Found<WithRaw<Job>>, CallError> {
    oldest(filter_of(arguments, job_type, Among::All, client).await?, limit, client).await
}

async fn filter_of(
    arguments: &JobsArguments,
    job_type: Option<&str>,
    among: Among,
    client: &Client,
) -> Result<Value, CallError> {
    let instance = arguments.instance.key(among, &arguments.tenant, client).await?;
    Ok(json!({
        "type": job_type,
        "jobKey": arguments.key,
        "processInstanceKey": client.with_called(instance).await?,
        "endTime": not_ended(),
        "tenantId": arguments.tenant.named(),
    }))
}

/// The end of a message about a type without jobs, if it resembles that of an open job.
async fn suggestion(arguments: &JobsArguments, job_type: &str, client: &Client) -> String {
    let others = open(arguments, None, EXAMINED_MAX, client).await;
    let others = optional(others, "cannot search for similar job types");
    let types = others.iter().flat_map(|found| &found.items).map(|job| job.r#type.clone());
    did_you_mean(job_type, &Vec::from_iter(types))
}

/// Names `--instance` if `--key`, which has selected no job, is that of an instance with jobs.
async fn suggest_instance(arguments: &JobsArguments, client: &Client) {
    let Some(key) = arguments.key else { return };
    let filter = json!({"processInstanceKey": key, "endTime": not_ended()});
    let jobs = client.search::<Job>(filter, "jobKey", 1).await;
    if optional(jobs, "cannot search for an instance's jobs").is_some_and(|it| !it.items.is_empty())
    {
        warn(format!("{key} is the key of a process instance; --instance {key} selects its jobs"));
    }
}

/// Acts on jobs without activating them, because an activation cannot select any.
async fn work_on_selected(
    arguments: &JobsArguments,
    client: &Client,
    act: impl AsyncFn(&Job) -> Result<(), CallError>,
) -> Result<ExitCode, CallError> {
    let job_type = arguments.job_type.as_deref();
    let limit = arguments.max.unsigned_abs() as usize;
    let is_by_type = arguments.key.is_none() && arguments.instance.name().is_none();
    let search = async || {
        let filter = filter_of(arguments, job_type, Among::ActiveOfTenant, client).await?;
        if is_by_type {
            let found = oldest_without_incident(filter.clone(), limit, client).await?;
            // If all have an incident, the broker's rejections say so.
            if !found.items.is_empty() {
                return Ok(found);
            }
        }
        oldest(filter, limit, client).await
    };
    let is_empty = |found: &Result<Found<_>, _>| found.as_ref().is_ok_and(|it| it.items.is_empty());
    let found = client.after_export(search, is_empty).await?;
    if found.items.is_empty() {
        let selection = [
            job_type.map(|job_type| format!(" of type {job_type}")),
            arguments.key.map(|key| format!(" with the key {key}")),
            arguments.instance.name().map(|name| format!(" in instance {name}")),
        ];
        let mut details = String::from_iter(selection.into_iter().flatten());
        if let Some(job_type) = job_type {
            details += &suggestion(arguments, job_type, client).await;
        }
        warn(format!("there is no open job{details}"));
        suggest_instance(arguments, client).await;
        return Ok(ExitCode::FAILURE);
    }
    // Like an activation, a type alone must not reach the jobs of every tenant.
    if is_by_type
        && arguments.tenant.named().is_none()
        && let Some(job) = found.items.iter().find(|job| job.tenant_id != DEFAULT_TENANT)
    {
        return Err(CallError::Failed(format!(
            "job {} belongs to the tenant {}; name a tenant with --tenant",
            job.job_key,
            printable(&job.tenant_id)
        )));
    }
    let mut code = ExitCode::SUCCESS;
    // An agent has a job while its tools have theirs, and one answer is not meant for both.
    let is_meant = |job: &WithRaw<Job>| job.is_agent() != arguments.tool.is_empty();
    let is_any_meant = found.items.iter().any(is_meant);
    let mut now = wall();
    if is_by_type && let Some(job) = found.items.iter().find(|job| job.deadline.is_some()) {
        now = time_of_locks(job, client).await;
    }
    for job in &found.items {
        if is_any_meant && !is_meant(job) {
            warn(format!(
                "job {0} at {1} stays open; --key {0} selects it",
                job.job_key,
                cell(&job.element_id)
            ));
        } else if is_by_type && may_be_locked(job, now) {
            warn(format!("a worker has job {0}; --key {0} selects it anyway", job.job_key));
            code = ExitCode::FAILURE;
        } else if let Err(error) = act(job).await {
            code = error.report_about("job", job.job_key);
        }
    }
    if found.is_partial() {
        warn(format!("these were {limit} of {} jobs; --max takes more", found.total()));
    }
    Ok(code)
}

/// The time by which the locks of a job's tenant end: that of the brokers, whose clock may have been
/// moved.
async fn time_of_locks(job: &Job, client: &Client) -> Millis {
    let tenant = Some(job.tenant_id.as_str()).filter(|tenant| *tenant != DEFAULT_TENANT);
    let now = if_served(client.brokers_time(tenant).await);
    let now = optional(now, "cannot read the brokers' clock").flatten();
    now.map_or_else(wall, UtcTime::millis)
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
    let mut jobs = activate(&request, client).await?;
    if jobs.is_empty() {
        let reason = why_none(arguments, job_type, client).await;
        let reason = optional(reason, "cannot search for open jobs")
            .unwrap_or_else(|| format!("no job of type {job_type} is available"));
        if action.is_some() {
            warn(reason);
            return Ok(ExitCode::FAILURE);
        } else if !client.json {
            print(printable(&reason));
        }
        return Ok(ExitCode::SUCCESS);
    }
    if !arguments.show_secrets {
        job_secrets::hide(&mut jobs, client).await;
    }
    let Some(action) = action else {
        jobs.iter().for_each(|job| print(json_line(&line(job))));
        warn(format!("workers cannot activate these jobs for {hold:?}; --peek only lists jobs"));
        return Ok(ExitCode::SUCCESS);
    };
    let mut code = ExitCode::SUCCESS;
    for job in &jobs {
        let Err(error) = action.apply(&line(job), job_type, client).await else { continue };
        code = error.report_about("job", Key(job.key));
        if matches!(
            error,
            CallError::Rejected { code: Code::InvalidArgument, .. }
                | CallError::Status { status: StatusCode::BAD_REQUEST, .. }
        ) {
            // The job goes back with its retries, so that the corrected command finds it.
            let request =
                FailJobRequest { job_key: job.key, retries: job.retries, ..Default::default() };
            optional(fail_job(request, client).await, &format!("job {} stays locked", job.key));
        }
    }
    // An activation does not say how many jobs it has left.
    if jobs.len() >= arguments.max.unsigned_abs() as usize && jobs.len() > 1 {
        warn(format!("these were {} jobs, and more may be open; --max takes more", jobs.len()));
    }
    Ok(code)
}

async fn fail_job(request: FailJobRequest, client: &Client) -> Result<FailJobResponse, CallError> {
    client.call_until_admitted(async |mut gateway| gateway.fail_job(request.clone()).await).await
}

/// Says why an activation returned no job.
async fn why_none(
    arguments: &JobsArguments,
    job_type: &str,
    client: &Client,
) -> Result<String, CallError> {
    let jobs = open(arguments, Some(job_type), EXAMINED_MAX, client).await?.items;
    let Some(oldest) = jobs.first() else {
        let suggestion = suggestion(arguments, job_type, client).await;
        return Ok(format!("there is no job of type {job_type}{suggestion}"));
    };
    let statuses = client.job_statuses(&[job_type], &oldest.tenant_id).await;
    let rule = statuses
        .iter()
        .find(|rule| rule.is_limited || matches!(rule.state, State::Paused | State::Held));
    let Job { job_key: key, process_instance_key: instance, .. } = oldest.known;
    let [worker, deadline] = [&oldest.worker, &oldest.deadline].map(cell);
    let reason = match rule {
        Some(rule) => cell(&rule.reason),
        None if oldest.retries == 0 || oldest.state == "ERROR_THROWN" => {
            format!("job {key} has an incident; see `beegate incidents --instance {instance}`")
        }
        None if oldest.deadline.is_some()
            && may_be_locked(oldest, time_of_locks(oldest, client).await) =>
        {
            format!(
                "job {key} is locked by the worker '{worker}' until {deadline}; --key {key} selects it anyway"
            )
        }
        None => format!("see `beegate instances describe {instance}` for job {key}"),
    };
    Ok(format!(
        "{} of type {job_type} cannot be activated: {reason}",
        counted(jobs.len(), "open job")
    ))
}

impl Action {
    /// Sends the command for a job, and prints the result.
    async fn apply(&self, job: &Line, job_type: &str, client: &Client) -> Result<(), CallError> {
        let job_key = job.key.0;
        let result = match self {
            Self::Complete { variables } if job.is_agent => {
                stand_in::end_agent(client, job.key, variables).await?
            }
            Self::Complete { variables } => {
                let variables = Json::of(variables).to_string();
                let request = CompleteJobRequest { job_key, variables, ..Default::default() };
                client
                    .call_until_admitted(async |mut gateway| {
                        gateway.complete_job(request.clone()).await
                    })
                    .await?;
                "is completed".to_owned()
            }
            Self::Fail { message } => {
                let error_message = message.clone();
                let request =
                    FailJobRequest { job_key, retries: 0, error_message, ..Default::default() };
                fail_job(request, client).await?;
                "has failed, which raises an incident".to_owned()
            }
            Self::Throw { code } => {
                let error_code = code.clone();
                let request = ThrowErrorRequest { job_key, error_code, ..Default::default() };
                client
                    .call_until_admitted(async |mut gateway| {
                        gateway.throw_error(request.clone()).await
                    })
                    .await?;
                format!("has thrown {}", printable(code))
            }
        };
        report(job, job_type, &result, client);
        if matches!(self, Self::Throw { .. }) {
            report_incident(job.key, client).await;
        }
        Ok(())
    }
}

fn report(job: &Line, job_type: &str, result: &str, client: &Client) {
    // Scripts read the JSON without passing `--json`.
    if client.json || !io::stdout().is_terminal() {
        print(json_line(job));
    }
    if !client.json {
        let place = format!("{} in instance {}", cell(&job.element_id), job.process_instance_key);
        warn(printable(&format!("job {} of type {job_type} at {place} {result}", job.key)));
    }
}

async fn report_incident(job: Key, client: &Client) {
    let found = client.search(json!({"jobKey": job}), "-incidentKey", 1).await;
    let found = found.map(|mut newest| newest.items.pop().filter(Incident::is_open));
    let unknown = format!("cannot check whether job {job} has an incident");
    let Some(found) = optional(found, &unknown) else { return };
    if let Some(Incident { incident_key, error_message, .. }) = found {
        warn(format!("that raised incident {incident_key}: {}", cell(&error_message)));
    } else if client.searches_lag().await {
        static WARNING: Once = Once::new();
        WARNING.call_once(|| {
            warn("cannot check yet whether that raised an incident; see `beegate incidents` later");
        });
    }
}

fn found_line(job: &Job) -> Line {
    let Job { job_key: key, process_instance_key, retries, .. } = *job;
    let element_id = job.element_id.clone();
    let is_agent = job.is_agent();
    Line { element_id, key, process_instance_key, retries, variables: None, is_agent }
}

fn line(job: &ActivatedJob) -> Line {
    Line {
        element_id: Some(job.element_id.clone()),
        key: Key(job.key),
        process_instance_key: Key(job.process_instance_key),
        retries: job.retries,
        variables: Some(Json::from_text(&job.variables)),
        is_agent: job.kind() == JobKind::AdHocSubProcess,
    }
}
