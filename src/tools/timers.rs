//! `beegate timers`: lists and fires the timers of the embedded broker.

use std::process::ExitCode;

use clap::{Args, Subcommand};
use http::Method;
use serde_json::json;

use super::connection::{Client, GatewayOptions};
use super::error::CallError;
use super::output::print_result;
use super::search::{ListOptions, Listing, Search, if_served, with_called};
use beegate_config::Loader;

/// Arguments of `beegate timers`.
pub type TimersArguments = Listing<ListArguments, Action>;

#[derive(Debug, Subcommand)]
pub enum Action {
    /// Fires a timer now, without changing the clock.
    Fire(FireArguments),
}

#[derive(Args, Debug)]
pub struct ListArguments {
    /// Only those of this process instance and of the instances that it has called.
    #[arg(long, value_name = "KEY")]
    instance: Option<i64>,

    #[command(flatten)]
    list: ListOptions,
}

#[derive(Args, Debug)]
pub struct FireArguments {
    /// The key of the timer.
    key: i64,

    #[command(flatten)]
    gateway: GatewayOptions,
}

pub(super) fn run(arguments: &TimersArguments, loader: &Loader) -> ExitCode {
    match arguments.action() {
        None => {
            let it = arguments.arguments();
            Client::run(&it.list.gateway, loader, async |c| list(it, c).await)
        }
        Some(Action::Fire(it)) => Client::run(&it.gateway, loader, async |c| fire(it.key, c).await),
    }
}

async fn list(arguments: &ListArguments, client: &Client) -> Result<ExitCode, CallError> {
    let ListArguments { instance, list } = arguments;
    let filter = json!({
        "processDefinitionId": list.process,
        "processInstanceKey": with_called(client, *instance).await?,
        "tenantId": list.tenant.named(),
    });
    let search = Search { path: "timers/search", filter, sort: "dueDate", limit: list.limit };
    let columns = [
        ("timer", "timerKey"),
        ("due", "dueDate"),
        ("name", "elementName"),
        ("process", "processDefinitionId"),
        ("instance", "processInstanceKey"),
        ("element", "elementId"),
    ];
    Ok(embedded(search.send(client).await)?.print(client, "timers", columns))
}

async fn fire(key: i64, client: &Client) -> Result<ExitCode, CallError> {
    let path = format!("/v2/timers/{key}/trigger");
    embedded(client.command(("pending timer", key), Method::POST, &path, &json!({})).await)?;
    print_result(
        client.json,
        &json!({"timerKey": key.to_string()}),
        format!("timer {key} has fired"),
    );
    Ok(ExitCode::SUCCESS)
}

fn embedded<T>(result: Result<T, CallError>) -> Result<T, CallError> {
    let problem = "only the embedded broker lists and fires timers; see `beegate clock pin`";
    if_served(result)?.ok_or_else(|| CallError::Failed(problem.to_owned()))
}
