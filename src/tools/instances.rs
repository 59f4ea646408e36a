//! `beegate instances`: lists, describes and cancels process instances.

use std::process::ExitCode;

use clap::{Args, Subcommand, ValueEnum};
use serde_json::json;

use super::connection::{Client, GatewayOptions};
use super::describe::{self, DescribeArguments};
use super::error::CallError;
use super::output::{print, print_json};
use super::search::{ListOptions, Search};

/// Arguments of `beegate instances`.
#[derive(Args, Debug)]
#[command(args_conflicts_with_subcommands = true)]
pub struct InstancesArguments {
    #[command(subcommand)]
    action: Option<Action>,

    #[command(flatten)]
    list: ListArguments,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Lists process instances, newest first; the default.
    #[command(visible_alias = "ls")]
    List(ListArguments),
    /// Shows an instance: its elements, what it waits for, its incidents and variables.
    #[command(visible_alias = "get")]
    Describe(DescribeArguments),
    /// Cancels instances, with the processes that they have called.
    Cancel(CancelArguments),
}

#[derive(Args, Debug)]
struct ListArguments {
    /// Only those in this state.
    #[arg(long, ignore_case = true)]
    state: Option<State>,

    /// Only those with an incident.
    #[arg(long)]
    with_incident: bool,

    #[command(flatten)]
    list: ListOptions,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum State {
    Active,
    Suspended,
    Completed,
    #[value(alias = "canceled", alias = "cancelled")]
    Terminated,
}

#[derive(Args, Debug)]
struct CancelArguments {
    /// The keys of the process instances.
    #[arg(required = true, value_name = "KEY")]
    keys: Vec<i64>,

    #[command(flatten)]
    gateway: GatewayOptions,
}

impl InstancesArguments {
    pub(super) fn gateway(&self) -> &GatewayOptions {
        match &self.action {
            None => &self.list.list.gateway,
            Some(Action::List(arguments)) => &arguments.list.gateway,
            Some(Action::Describe(arguments)) => &arguments.gateway,
            Some(Action::Cancel(arguments)) => &arguments.gateway,
        }
    }
}

pub(super) async fn run(
    arguments: &InstancesArguments,
    client: &Client,
) -> Result<ExitCode, CallError> {
    match &arguments.action {
        None => list(&arguments.list, client).await,
        Some(Action::List(arguments)) => list(arguments, client).await,
        Some(Action::Describe(arguments)) => describe::run(arguments, client).await,
        Some(Action::Cancel(arguments)) => Ok(cancel(arguments, client).await),
    }
}

async fn list(arguments: &ListArguments, client: &Client) -> Result<ExitCode, CallError> {
    let ListArguments { state, with_incident, list } = arguments;
    let filter = json!({
        "state": state.map(|state| format!("{state:?}").to_uppercase()),
        "hasIncident": with_incident.then_some(true),
        "processDefinitionId": list.process,
        "tenantId": list.tenant.named(),
    });
    let search =
        Search { path: "process-instances/search", filter, sort: "-startDate", limit: list.limit };
    let columns = [
        ("instance", "processInstanceKey"),
        ("process", "processDefinitionId"),
        ("version", "processDefinitionVersion"),
        ("state", "state"),
        ("incident", "hasIncident"),
        ("started", "startDate"),
        ("ended", "endDate"),
    ];
    Ok(search.send(client).await?.print(client, "process instances", columns))
}

/// Tries every key, even if one fails.
async fn cancel(arguments: &CancelArguments, client: &Client) -> ExitCode {
    let mut code = ExitCode::SUCCESS;
    let mut canceled = Vec::new();
    for key in &arguments.keys {
        match client.post(&format!("/v2/process-instances/{key}/cancellation"), &json!({})).await {
            Ok(_) if client.json => canceled.push(json!({"processInstanceKey": key.to_string()})),
            Ok(_) => print(format!("instance {key} is canceled")),
            Err(error) => code = error.report(),
        }
    }
    if client.json {
        print_json(&canceled);
    }
    code
}
