//! `beegate tasks`: lists and completes user tasks, both those of the engine and those that run as
//! jobs.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::process::ExitCode;

use clap::{Args, Subcommand};
use http::Method;
use serde_json::{Value, json};

use super::definitions::PROCESSES;
use super::instance_choice::{Among, InstanceFilter};
use super::listing::{ListOptions, Listing, print_list};
use super::variables;
use crate::client::{Client, GatewayOptions, not_ended, open_tasks};
use crate::error::{CallError, optional};
use crate::output::{print_result, warn};
use beegate_config::Loader;
use beegate_model::UtcTime;
use beegate_operations::{Rest as _, if_served};
use beegate_rest_model::items::{Element, Found, Job, USER_TASK_JOB, UserTask};
use beegate_rest_model::{Key, WithRaw, object};

/// How many jobs are read to find those of an assignee, by whom jobs cannot be searched.
const JOBS_MAX: usize = 1000;

/// Arguments of `beegate tasks`.
pub type TasksArguments = Listing<ListArguments, Action>;

#[derive(Debug, Subcommand)]
pub enum Action {
    /// Completes a user task.
    Complete(CompleteArguments),
}

#[derive(Args, Debug)]
pub struct ListArguments {
    #[command(flatten)]
    instance: InstanceFilter,

    /// Only those of this assignee.
    #[arg(long, value_name = "NAME")]
    assignee: Option<String>,

    /// Includes completed and canceled tasks.
    #[arg(long)]
    all: bool,

    #[command(flatten)]
    list: ListOptions,
}

#[derive(Args, Debug)]
pub struct CompleteArguments {
    /// The key of the task, as `beegate tasks` shows it.
    key: Key,

    /// A JSON object, or @FILE to read it from a file.
    #[arg(long, value_name = "JSON", default_value = "{}")]
    variables: String,

    #[command(flatten)]
    gateway: GatewayOptions,
}

pub(crate) fn run(arguments: &TasksArguments, loader: &Loader) -> ExitCode {
    match arguments.action() {
        None => {
            let args = arguments.arguments();
            args.list.gateway.run(loader, args, list)
        }
        Some(Action::Complete(args)) => args.gateway.run(loader, args, complete),
    }
}

async fn list(arguments: &ListArguments, client: &Client) -> Result<ExitCode, CallError> {
    let ListArguments { instance, assignee, all, list } = arguments;
    client.backoff.enable();
    let instance = instance.key(Among::All, &list.tenant, client).await?;
    let instances = client.with_called(instance).await?;
    let filter = json!({
        "state": (!all).then(open_tasks),
        "assignee": assignee,
        "processDefinitionId": list.process,
        "processInstanceKey": instances,
        "tenantId": list.tenant.named(),
    });
    let mut found =
        client.search::<WithRaw<UserTask>>(filter, "-creationDate", list.limit()).await?;
    let jobs = jobs(arguments, &instances, client).await;
    if let Some(jobs) = optional(jobs, "user tasks that run as jobs are not listed") {
        found.extend(jobs);
    }
    let created = |task: &UserTask| UtcTime::parse(task.creation_date.as_ref()?);
    found.items.sort_by_key(|task| Reverse(created(task)));
    found.items.truncate(list.limit());
    PROCESSES.explain_empty(client, list, &found.items).await;
    Ok(print_list(client, &found, "user tasks", |task| {
        object! {
            "task": task.user_task_key,
            // A job has more states than a task.
            "state": task.json["state"],
            "name": task.name,
            "assignee": task.assignee,
            "process": task.process_definition_id,
            "instance": task.process_instance_key,
            "element": task.element_id,
            "due": task.due_date,
        }
    }))
}

/// The jobs of user tasks, with the fields of a task added. The job's key is also the task's.
async fn jobs(
    arguments: &ListArguments,
    instances: &Value,
    client: &Client,
) -> Result<Found<WithRaw<UserTask>>, CallError> {
    let ListArguments { assignee, all, list, .. } = arguments;
    let filter = json!({
        "type": USER_TASK_JOB,
        "endTime": (!all).then(not_ended),
        "processDefinitionId": list.process,
        "processInstanceKey": instances,
        "tenantId": list.tenant.named(),
    });
    let limit = if assignee.is_some() { JOBS_MAX.max(list.limit()) } else { list.limit() };
    let Found { mut items, mut total_items, mut is_capped } =
        client.search::<WithRaw<Job>>(filter, "-jobKey", limit).await?;
    if assignee.is_some() {
        if is_capped || total_items > limit {
            warn(format!("only the newest {limit} tasks that run as jobs are searched"));
        }
        items.retain(|job| job.task_header("assignee") == assignee.as_ref());
        (total_items, is_capped) = (items.len(), false);
    }
    let mut elements = BTreeMap::<_, Element>::new();
    let mut tasks = Vec::new();
    for WithRaw { known: job, mut json } in items.into_iter().take(list.limit()) {
        let id = (job.process_definition_key, job.element_id.clone());
        if !elements.contains_key(&id) {
            let path = format!("element-instances/{}", job.element_instance_key);
            elements.insert(id.clone(), client.get(&path).await?);
        }
        json["name"] = json!(elements[&id].element_name);
        json["elementId"] = json!(elements[&id].element_id);
        json["userTaskKey"] = json!(job.job_key);
        json["creationDate"] = json!(job.creation_time);
        json["assignee"] = json!(job.task_header("assignee"));
        json["dueDate"] = json!(job.task_header("dueDate"));
        tasks.push(serde_json::from_value(json).map_err(std::io::Error::from)?);
    }
    Ok(Found { items: tasks, total_items, is_capped })
}

async fn complete(arguments: &CompleteArguments, client: &Client) -> Result<ExitCode, CallError> {
    let key = arguments.key;
    let request = object! {"variables": variables::object(&arguments.variables)?};
    // Without searches, only a task of the engine can be completed.
    let job = if_served(client.first::<Job>(json!({"jobKey": key, "type": USER_TASK_JOB})).await);
    let is_job = matches!(job, Ok(Some(Some(_))));
    let path = format!("{}/{key}/completion", if is_job { "jobs" } else { "user-tasks" });
    if let Err(error) = client.send(Method::POST, &path, request).await {
        return Err(match job {
            // It may be a job, which the search would have found.
            Err(failure) if error.is_not_found() => failure,
            _ => client.unknown_key(error, "open user task", key).await,
        });
    }
    let result = json!({"userTaskKey": key});
    print_result(client.json, &result, format!("user task {key} is completed"));
    Ok(ExitCode::SUCCESS)
}
