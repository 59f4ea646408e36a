//! `beegate instances migrate`: moves instances to another version of their process.

use std::collections::{BTreeMap, BTreeSet};
use std::process::ExitCode;

use clap::Args;
use serde_json::{Value, json};

use super::connection::{Client, GatewayOptions};
use super::describe;
use super::error::CallError;
use super::output::{field, print, print_json};
use super::search::Search;

/// Arguments of `beegate instances migrate`.
#[derive(Args, Debug)]
pub struct MigrateArguments {
    /// The keys of the process instances.
    #[arg(required = true, value_name = "KEY")]
    keys: Vec<i64>,

    /// The target version [default: the newest].
    #[arg(long = "process-version", value_name = "NUMBER")]
    version: Option<i32>,

    /// Maps an element whose id has changed. Can be repeated.
    #[arg(long, value_name = "OLD=NEW", value_parser = mapping)]
    map: Vec<(String, String)>,

    #[command(flatten)]
    pub(super) gateway: GatewayOptions,
}

fn mapping(given: &str) -> Result<(String, String), &'static str> {
    let (old, new) = given.split_once('=').ok_or("is not OLD=NEW")?;
    Ok((old.to_owned(), new.to_owned()))
}

/// Tries every key, even if one fails.
pub(super) async fn run(arguments: &MigrateArguments, client: &Client) -> ExitCode {
    let (mut code, mut migrated) = (ExitCode::SUCCESS, Vec::new());
    for key in &arguments.keys {
        match migrate(arguments, *key, client).await {
            Ok(target) if client.json => migrated.push(json!({
                "processInstanceKey": key.to_string(),
                "processDefinitionKey": field(&target, "processDefinitionKey"),
                "processDefinitionVersion": target["version"],
            })),
            Ok(target) => {
                print(format!("instance {key} is migrated to version {}", target["version"]))
            }
            Err(error) => code = error.report(),
        }
    }
    if client.json {
        print_json(&migrated);
    }
    code
}

/// Returns the definition that the instance has now.
async fn migrate(
    arguments: &MigrateArguments,
    key: i64,
    client: &Client,
) -> Result<Value, CallError> {
    let instance = describe::instance(client, key).await?;
    let process = field(&instance, "processDefinitionId");
    let target = definition(client, &instance, arguments.version).await?;
    let [old_key, new_key] = [&instance, &target].map(|it| field(it, "processDefinitionKey"));
    if !instance["endDate"].is_null() {
        return Err(CallError::Failed(format!(
            "instance {key} has ended; see `beegate instances rerun`"
        )));
    } else if old_key == new_key {
        let version = &target["version"];
        return Err(CallError::Failed(format!("instance {key} already runs version {version}")));
    }
    let ids = async |definition: &str| {
        let xml = client.xml(&format!("/v2/process-definitions/{definition}/xml")).await?;
        element_ids(&String::from_utf8_lossy(&xml), &process).map_err(CallError::Failed)
    };
    let (old, new) = (ids(&old_key).await?, ids(&new_key).await?);
    let given = arguments.map.iter().map(|(old, new)| (old, new));
    // An element that `--map` names as a target is not also the target of its namesake.
    let same = old.intersection(&new).filter(|id| given.clone().all(|(_, new)| new != *id));
    let mappings: BTreeMap<_, _> = same.map(|id| (id, id)).chain(given.clone()).collect();
    let mappings =
        mappings.iter().map(|(old, new)| json!({"sourceElementId": old, "targetElementId": new}));
    let request = json!({
        "targetProcessDefinitionKey": new_key,
        "mappingInstructions": Value::from_iter(mappings),
    });
    let path = format!("/v2/process-instances/{key}/migration");
    let Err(error) = client.post(&path, &request).await else { return Ok(target) };
    let Some(reason) = error.rejection().filter(|it| it.contains("no mapping instruction")) else {
        return Err(error);
    };
    let added: Vec<&str> = new.difference(&old).map(String::as_str).collect();
    let added = if added.is_empty() { "none".to_owned() } else { added.join(", ") };
    Err(CallError::Failed(format!("{reason}\npass --map OLD=NEW; the new ids are: {added}")))
}

/// A version of an instance's process, by default the newest.
pub(super) async fn definition(
    client: &Client,
    instance: &Value,
    version: Option<i32>,
) -> Result<Value, CallError> {
    let filter = json!({
        "processDefinitionId": instance["processDefinitionId"],
        "tenantId": instance["tenantId"],
        "version": version,
        "isLatestVersion": version.is_none().then_some(true),
    });
    let (path, sort) = ("process-definitions/search", "processDefinitionId");
    let found = Search { path, filter, sort, limit: 1 }.send(client).await?.items.pop();
    let version = version.map(|number| format!("version {number} of ")).unwrap_or_default();
    let process = field(instance, "processDefinitionId");
    found.ok_or_else(|| CallError::Failed(format!("{version}{process} is not deployed")))
}

#[cfg(feature = "broker")]
fn element_ids(xml: &str, process: &str) -> Result<BTreeSet<String>, String> {
    super::references::element_ids(xml, process)
}

#[cfg(not(feature = "broker"))]
fn element_ids(_xml: &str, _process: &str) -> Result<BTreeSet<String>, String> {
    Err(super::features::needs_broker("reading a model's elements"))
}
