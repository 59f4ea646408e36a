//! `beegate tasks`: lists and completes user tasks, both those of the engine and those that run as
//! jobs.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::process::ExitCode;

use clap::{Args, Subcommand};
use http::Method;
use jiff::Timestamp;
use serde_json::{Value, json};

use super::connection::{Client, GatewayOptions};
use super::error::CallError;
use super::output::{field, print_result, warn};
use super::search::{Found, ListOptions, Listing, Search, not_ended, open_tasks, with_called};
use super::variables;
use beegate_config::Loader;

/// The type of the job of a user task.
const JOB_TYPE: &str = "io.camunda.zeebe:userTask";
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
    /// Only those of this process instance and of the instances that it has called.
    #[arg(long, value_name = "KEY")]
    instance: Option<i64>,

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
    key: i64,

    /// A JSON object, or @FILE to read it from a file.
    #[arg(long, value_name = "JSON", default_value = "{}")]
    variables: String,

    #[command(flatten)]
    gateway: GatewayOptions,
}

pub(super) fn run(arguments: &TasksArguments, loader: &Loader) -> ExitCode {
    match arguments.action() {
        None => {
            let it = arguments.arguments();
            Client::run(&it.list.gateway, loader, async |c| list(it, c).await)
        }
        Some(Action::Complete(it)) => {
            Client::run(&it.gateway, loader, async |c| complete(it, c).await)
        }
    }
}

async fn list(arguments: &ListArguments, client: &Client) -> Result<ExitCode, CallError> {
    let ListArguments { instance, assignee, all, list } = arguments;
    let instances = with_called(client, *instance).await?;
    let filter = json!({
        "state": (!all).then(open_tasks),
        "assignee": assignee,
        "processDefinitionId": list.process,
        "processInstanceKey": instances,
        "tenantId": list.tenant.named(),
    });
    let (path, limit) = ("user-tasks/search", list.limit);
    let mut found = Search { path, filter, sort: "-creationDate", limit }.send(client).await?;
    match jobs(arguments, &instances, client).await {
        Ok(jobs) => {
            found.total += jobs.total;
            found.items.extend(jobs.items);
        }
        Err(error) => warn(format!("user tasks that run as jobs are not listed: {error}")),
    }
    found.items.sort_by_key(|task| Reverse(field(task, "creationDate").parse::<Timestamp>().ok()));
    found.items.truncate(limit);
    let columns = [
        ("task", "userTaskKey"),
        ("state", "state"),
        ("name", "name"),
        ("assignee", "assignee"),
        ("process", "processDefinitionId"),
        ("instance", "processInstanceKey"),
        ("element", "elementId"),
        ("due", "dueDate"),
    ];
    Ok(found.print(client, "user tasks", columns))
}

/// The jobs of user tasks, with the fields of a task added. The job's key is also the task's.
async fn jobs(
    arguments: &ListArguments,
    instances: &Value,
    client: &Client,
) -> Result<Found, CallError> {
    let ListArguments { assignee, all, list, .. } = arguments;
    let filter = json!({
        "type": JOB_TYPE,
        "endTime": (!all).then(not_ended),
        "processDefinitionId": list.process,
        "processInstanceKey": instances,
        "tenantId": list.tenant.named(),
    });
    let limit = if assignee.is_some() { JOBS_MAX.max(list.limit) } else { list.limit };
    let mut found =
        Search { path: "jobs/search", filter, sort: "-jobKey", limit }.send(client).await?;
    let header =
        |job: &Value, name| job["customHeaders"][format!("io.camunda.zeebe:{name}")].clone();
    if let Some(assignee) = assignee {
        if found.total > limit as u64 {
            warn(format!("only the newest {limit} tasks that run as jobs are searched"));
        }
        found.items.retain(|job| header(job, "assignee") == **assignee);
        found.total = found.items.len() as u64;
        found.items.truncate(list.limit);
    }
    let mut names = BTreeMap::new();
    for job in found.items.iter_mut().filter(|job| job.is_object()) {
        let element = ["processDefinitionKey", "elementId"].map(|name| field(job, name));
        if !names.contains_key(&element) {
            let path = format!("/v2/element-instances/{}", field(job, "elementInstanceKey"));
            names.insert(element.clone(), client.get(&path).await?["elementName"].clone());
        }
        job["name"] = names[&element].clone();
        job["userTaskKey"] = job["jobKey"].clone();
        job["creationDate"] = job["creationTime"].clone();
        job["assignee"] = header(job, "assignee");
        job["dueDate"] = header(job, "dueDate");
    }
    Ok(found)
}

async fn complete(arguments: &CompleteArguments, client: &Client) -> Result<ExitCode, CallError> {
    let key = arguments.key;
    let request = json!({"variables": variables::object(&arguments.variables)?});
    let filter = json!({"jobKey": key.to_string(), "type": JOB_TYPE});
    let search = Search { path: "jobs/search", filter, sort: "jobKey", limit: 1 };
    // Without searches, only a task of the engine can be completed.
    let is_job = search.send(client).await.is_ok_and(|found| !found.items.is_empty());
    let path = format!("/v2/{}/{key}/completion", if is_job { "jobs" } else { "user-tasks" });
    client.command(("open user task", key), Method::POST, &path, &request).await?;
    let result = json!({"userTaskKey": key.to_string()});
    print_result(client.json, &result, format!("user task {key} is completed"));
    Ok(ExitCode::SUCCESS)
}
