//! `beegate instances`: its actions, of which this file has `list`, `test-case` and the changes of state.

use std::process::ExitCode;

use clap::{Args, Subcommand, ValueEnum};
use http::Method;
use serde_json::json;

use super::connection::{Client, GatewayOptions};
use super::error::CallError;
use super::output::{print, print_json};
use super::search::{ListOptions, Listing, Search, if_served};
use super::{describe, migrate, modify, rerun};
use beegate_config::Loader;

/// Arguments of `beegate instances`.
pub type InstancesArguments = Listing<ListArguments, Action>;

#[derive(Debug, Subcommand)]
pub enum Action {
    /// Shows an instance and those that it has called: elements, waits, incidents and variables.
    #[command(visible_alias = "get")]
    Describe(InstanceArguments),
    /// Sets variables of an instance or of one of its elements.
    Set(modify::SetArguments),
    /// Terminates an active element and continues at another, or adds a token.
    Move(modify::MoveArguments),
    /// Runs the newest version with the variables that an instance was started with.
    Rerun(rerun::RerunArguments),
    /// Moves instances to the newest version of their process, mapping elements by id.
    Migrate(migrate::MigrateArguments),
    /// Prints a completed instance as a JSON test case for `beegate test`.
    TestCase(InstanceArguments),
    /// Cancels instances, with the processes that they have called.
    Cancel(KeysArguments),
    /// Stops instances until they are resumed.
    Suspend(KeysArguments),
    /// Continues suspended instances.
    Resume(KeysArguments),
}

#[derive(Args, Debug)]
pub struct InstanceArguments {
    /// The key of the process instance.
    key: i64,

    #[command(flatten)]
    gateway: GatewayOptions,
}

#[derive(Args, Debug)]
pub struct ListArguments {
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
pub struct KeysArguments {
    /// The keys of the process instances.
    #[arg(required = true, value_name = "KEY")]
    keys: Vec<i64>,

    #[command(flatten)]
    gateway: GatewayOptions,
}

pub(super) fn run(arguments: &InstancesArguments, loader: &Loader) -> ExitCode {
    match arguments.action() {
        None => {
            let it = arguments.arguments();
            Client::run(&it.list.gateway, loader, async |c| list(it, c).await)
        }
        Some(Action::Describe(it)) => {
            Client::run(&it.gateway, loader, async |c| describe::run(it.key, c).await)
        }
        Some(Action::Set(it)) => {
            Client::run(&it.gateway, loader, async |c| modify::set(it, c).await)
        }
        Some(Action::Move(it)) => {
            Client::run(&it.gateway, loader, async |c| modify::move_token(it, c).await)
        }
        Some(Action::Rerun(it)) => {
            Client::run(&it.gateway, loader, async |c| rerun::run(it, c).await)
        }
        Some(Action::Migrate(it)) => {
            Client::run(&it.gateway, loader, async |c| Ok(migrate::run(it, c).await))
        }
        Some(Action::TestCase(it)) => {
            Client::run(&it.gateway, loader, async |c| test_case(it.key, c).await)
        }
        Some(Action::Cancel(it)) => change_state(it, "cancellation", "canceled", loader),
        Some(Action::Suspend(it)) => change_state(it, "suspension", "suspended", loader),
        Some(Action::Resume(it)) => change_state(it, "resumption", "resumed", loader),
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

async fn test_case(key: i64, client: &Client) -> Result<ExitCode, CallError> {
    describe::instance(client, key).await?;
    let file = if_served(client.get(&format!("/v2/process-instances/{key}/test-case")).await)?;
    let missing = || CallError::Failed("only the embedded broker writes test cases".to_owned());
    print_json(&file.ok_or_else(missing)?);
    Ok(ExitCode::SUCCESS)
}

/// Tries every key, even if one fails.
fn change_state(
    arguments: &KeysArguments,
    operation: &str,
    state: &str,
    loader: &Loader,
) -> ExitCode {
    Client::run(&arguments.gateway, loader, async |client| {
        let (mut code, mut changed) = (ExitCode::SUCCESS, Vec::new());
        for key in &arguments.keys {
            let path = format!("/v2/process-instances/{key}/{operation}");
            match client.command(("active instance", *key), Method::POST, &path, &json!({})).await {
                Ok(_) if client.json => {
                    changed.push(json!({"processInstanceKey": key.to_string()}))
                }
                Ok(_) => print(format!("instance {key} is {state}")),
                Err(error) => code = error.report(),
            }
        }
        if client.json {
            print_json(&changed);
        }
        Ok(code)
    })
}
