//! `beegate tasks`: lists user tasks.

use std::process::ExitCode;

use clap::Args;
use serde_json::json;

use super::connection::Client;
use super::error::CallError;
use super::search::{ListOptions, Search, open_tasks};

/// Arguments of `beegate tasks list`.
#[derive(Args, Debug)]
pub struct TasksArguments {
    /// Only those of this process instance.
    #[arg(long, value_name = "KEY")]
    instance: Option<i64>,

    /// Only those of this assignee.
    #[arg(long, value_name = "NAME")]
    assignee: Option<String>,

    /// Includes completed and canceled tasks.
    #[arg(long)]
    all: bool,

    #[command(flatten)]
    pub(super) list: ListOptions,
}

pub(super) async fn run(
    arguments: &TasksArguments,
    client: &Client,
) -> Result<ExitCode, CallError> {
    let TasksArguments { instance, assignee, all, list } = arguments;
    let filter = json!({
        "state": (!all).then(open_tasks),
        "assignee": assignee,
        "processDefinitionId": list.process,
        "processInstanceKey": instance.map(|key| key.to_string()),
        "tenantId": list.tenant.named(),
    });
    let search =
        Search { path: "user-tasks/search", filter, sort: "-creationDate", limit: list.limit };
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
    Ok(search.send(client).await?.print(client, "user tasks", columns))
}
