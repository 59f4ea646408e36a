//! `beegate timers`: lists and fires the timers of the embedded broker.

use std::process::ExitCode;

use clap::{Args, Subcommand};
use http::Method;
use serde_json::json;

use super::definitions::PROCESSES;
use super::instance_choice::{Among, InstanceFilter};
use super::listing::{ListOptions, Listing, print_list};
use crate::client::{Client, GatewayOptions};
use crate::error::{CallError, optional};
use crate::output::{print_result, warn};
use beegate_config::Loader;
use beegate_operations::{Rest as _, if_served};
use beegate_rest_model::items::Timer;
use beegate_rest_model::tree::ClockStatus;
use beegate_rest_model::{Key, WithRaw, object};

/// Arguments of `beegate timers`.
pub type TimersArguments = Listing<ListArguments, Action>;

#[derive(Debug, Subcommand)]
pub enum Action {
    /// Fires a timer now, without changing the clock.
    Fire(FireArguments),
}

#[derive(Args, Debug)]
pub struct ListArguments {
    #[command(flatten)]
    instance: InstanceFilter,

    #[command(flatten)]
    list: ListOptions,
}

#[derive(Args, Debug)]
pub struct FireArguments {
    /// The key of the timer.
    key: Key,

    #[command(flatten)]
    gateway: GatewayOptions,
}

pub(crate) fn run(arguments: &TimersArguments, loader: &Loader) -> ExitCode {
    match arguments.action() {
        None => {
            let args = arguments.arguments();
            args.list.gateway.run(loader, args, list)
        }
        Some(Action::Fire(args)) => args.gateway.run(loader, args.key, fire),
    }
}

async fn list(arguments: &ListArguments, client: &Client) -> Result<ExitCode, CallError> {
    let ListArguments { instance, list } = arguments;
    let instance = instance.key(Among::All, &list.tenant, client).await?;
    let filter = json!({
        "processDefinitionId": list.process,
        "processInstanceKey": client.with_called(instance).await?,
        "tenantId": list.tenant.named(),
    });
    let found = embedded(client.search(filter, "dueDate", list.limit()).await)?;
    PROCESSES.explain_empty(client, list, &found.items).await;
    let clock = optional(client.get("clock/status").await, "cannot read the clock");
    if let Some(ClockStatus { stopped_clock: Some(notice), .. }) = clock {
        warn(notice);
    }
    Ok(print_list(client, &found, "timers", |timer: &WithRaw<Timer>| {
        object! {
            "timer": timer.timer_key,
            "due": timer.due_date,
            "name": timer.element_name,
            "process": timer.process_definition_id,
            "instance": timer.process_instance_key,
            "element": timer.element_id,
        }
    }))
}

async fn fire(key: Key, client: &Client) -> Result<ExitCode, CallError> {
    let path = format!("timers/{key}/trigger");
    embedded(client.command(("pending timer", key), Method::POST, &path, &json!({})).await)?;
    print_result(client.json, &json!({"timerKey": key}), format!("timer {key} has fired"));
    Ok(ExitCode::SUCCESS)
}

fn embedded<T>(result: Result<T, CallError>) -> Result<T, CallError> {
    let problem = "only the embedded broker lists and fires timers, and not with --brokers; \
                   see `beegate clock pin`";
    if_served(result)?.ok_or_else(|| CallError::Failed(problem.to_owned()))
}
