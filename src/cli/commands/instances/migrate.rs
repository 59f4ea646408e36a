//! `beegate instances migrate`: moves instances to another version of their process.

use std::process::ExitCode;

use clap::Args;
use http::Method;
use serde_json::json;

use crate::client::{Client, GatewayOptions};
use crate::error::CallError;
use crate::output::{print, print_json, warn};
use beegate_operations::{Rest as _, plans};
use beegate_rest_model::Key;
use beegate_rest_model::plans::{MigrationOptions, MigrationPlan};

/// Arguments of `beegate instances migrate`.
#[derive(Args, Debug)]
pub struct MigrateArguments {
    /// The keys of the process instances.
    #[arg(required = true, value_name = "KEY")]
    keys: Vec<Key>,

    /// The target version [default: the newest].
    #[arg(long = "process-version", value_name = "NUMBER")]
    version: Option<i32>,

    /// Maps an element whose id has changed. Can be repeated.
    #[arg(long, value_name = "OLD=NEW", value_parser = mapping)]
    map: Vec<(String, String)>,

    #[command(flatten)]
    pub(crate) gateway: GatewayOptions,
}

fn mapping(given: &str) -> Result<(String, String), &'static str> {
    let (old, new) = given.split_once('=').ok_or("is not OLD=NEW")?;
    Ok((old.to_owned(), new.to_owned()))
}

/// Tries every key, even if one fails.
pub(crate) async fn run(arguments: &MigrateArguments, client: &Client) -> ExitCode {
    client.backoff.enable();
    if arguments.version.is_none() && client.searches_lag().await {
        warn("waiting for the searches to show the newest version; --process-version skips that");
    }
    let mut code = ExitCode::SUCCESS;
    let mut migrated = Vec::new();
    for key in &arguments.keys {
        match migrate(arguments, *key, client).await {
            Ok(plan) if client.json => migrated.push(json!({
                "processInstanceKey": key,
                "processDefinitionKey": plan.request.target_process_definition_key,
                "processDefinitionVersion": plan.version,
            })),
            Ok(plan) => print(format!("instance {key} is migrated to version {}", plan.version)),
            Err(error) => code = error.report_about("instance", *key),
        }
    }
    if client.json {
        print_json(&migrated);
    }
    code
}

async fn migrate(
    arguments: &MigrateArguments,
    key: Key,
    client: &Client,
) -> Result<MigrationPlan, CallError> {
    let renamed = arguments.map.iter().cloned().collect();
    let options = MigrationOptions { version: arguments.version, renamed };
    client.find_instance(key).await?;
    // The target may just have been deployed, and then the previous version passes for the newest.
    let plan = async || plans::migration(client, key, &options).await;
    let may_be_outdated = |plan: &Result<_, _>| match plan {
        Ok(_) => arguments.version.is_none(),
        Err(error) => matches!(error, CallError::NotExported(_)),
    };
    let plan = client.after_export(plan, may_be_outdated).await?;
    // The broker decides about unmapped elements, because a cluster's searches lag.
    let path = format!("process-instances/{key}/migration");
    let Err(error) = client.send(Method::POST, &path, &plan.request).await else { return Ok(plan) };
    let Some(reason) = error.rejection().filter(|_| !plan.unmapped.is_empty()) else {
        return Err(error);
    };
    let added = if plan.new_ids.is_empty() { "none".to_owned() } else { plan.new_ids.join(", ") };
    Err(CallError::Failed(format!("{reason}\npass --map OLD=NEW; the new ids are: {added}")))
}
