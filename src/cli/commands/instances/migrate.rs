//! `beegate instances migrate`: moves instances to another version of their process.

use std::collections::{BTreeMap, BTreeSet};
use std::process::ExitCode;

use clap::Args;
use http::Method;
use serde_json::json;

use crate::client::{Client, GatewayOptions};
use crate::commands::instance_choice::SomeInstances;
use crate::error::{CallError, optional};
use crate::output::{print, print_json, warn};
use beegate_operations::Rest as _;
use beegate_operations::plans::MigrationPlanner;
use beegate_rest_model::Key;
use beegate_rest_model::items::{Definition, Instance};
use beegate_rest_model::plans::{MigrationOptions, TypeChange};

/// Arguments of `beegate instances migrate`.
#[derive(Args, Debug)]
pub struct MigrateArguments {
    #[command(flatten)]
    instances: SomeInstances,

    /// The target version [default: the newest].
    #[arg(long = "process-version", value_name = "NUMBER")]
    version: Option<i32>,

    /// Maps an element whose id has changed. Can be repeated.
    #[arg(long, value_name = "OLD=NEW", value_parser = mapping)]
    map: Vec<(String, String)>,

    #[command(flatten)]
    pub(crate) gateway: GatewayOptions,
}

/// An instance with its target, or why it cannot be migrated.
type Candidate = Result<(Instance, Definition), CallError>;

fn mapping(given: &str) -> Result<(String, String), &'static str> {
    let (old, new) = given.split_once('=').ok_or("is not OLD=NEW")?;
    Ok((old.to_owned(), new.to_owned()))
}

/// Tries every key, even if one fails.
pub(crate) async fn run(
    arguments: &MigrateArguments,
    client: &Client,
) -> Result<ExitCode, CallError> {
    client.backoff.enable();
    let mut keys = arguments.instances.keys(client).await?;
    if arguments.version.is_none() && client.searches_lag().await {
        warn("waiting for the searches to show the newest version; --process-version skips that");
    }
    let renamed = arguments.map.iter().cloned().collect();
    let options = MigrationOptions { version: arguments.version, renamed };
    let mut seen = BTreeSet::new();
    keys.retain(|key| seen.insert(*key));
    // The target may just have been deployed, and then the previous version passes for the newest.
    let may_be_outdated = |candidate: &Candidate| match candidate {
        Ok(_) => arguments.version.is_none(),
        Err(error) => matches!(error, CallError::NotExported(_)),
    };
    let find = async || candidates(&keys, &options, client).await;
    let found = client.after_export(find, |found| found.iter().any(may_be_outdated)).await;
    let mut planner = MigrationPlanner::new(client, &options);
    let mut code = ExitCode::SUCCESS;
    let mut migrated = Vec::new();
    for (key, candidate) in keys.iter().zip(found) {
        match migrate(candidate, &mut planner, client).await {
            Ok(target) if client.json => migrated.push(json!({
                "processInstanceKey": key,
                "processDefinitionKey": target.key,
                "processDefinitionVersion": target.version,
            })),
            Ok(target) => {
                print(format!("instance {key} is migrated to version {}", target.version))
            }
            Err(error) => code = error.report_about("instance", *key),
        }
    }
    if client.json {
        print_json(&migrated);
    }
    Ok(code)
}

/// The candidate of each key.
async fn candidates(keys: &[Key], options: &MigrationOptions, client: &Client) -> Vec<Candidate> {
    // What the search does not find is looked up, which gives each key its own error.
    let search = client.all::<Instance>(json!({"processInstanceKey": {"$in": keys}})).await;
    let mut found = BTreeMap::new();
    for instance in search.unwrap_or_default() {
        found.insert(instance.process_instance_key, instance);
    }
    let mut planner = MigrationPlanner::new(client, options);
    let mut candidates = Vec::new();
    for key in keys {
        let candidate = async {
            let instance = match found.remove(key) {
                Some(instance) => instance,
                None => client.find_instance(*key).await?.known,
            };
            let target = planner.target(&instance).await?;
            Ok((instance, target))
        };
        candidates.push(candidate.await);
    }
    candidates
}

/// Migrates an instance, and returns its target.
async fn migrate(
    candidate: Candidate,
    planner: &mut MigrationPlanner<'_, Client>,
    client: &Client,
) -> Result<Definition, CallError> {
    let (instance, target) = candidate?;
    let request = planner.request(&instance, &target).await?;
    // The broker decides about unmapped elements, because a cluster's searches lag.
    let path = format!("process-instances/{}/migration", instance.process_instance_key);
    let Err(error) = client.send(Method::POST, &path, &request).await else { return Ok(target) };
    let Some(reason) = error.rejection() else { return Err(error) };
    let plan = planner.plan(&instance, &target).await;
    let plan = optional(plan, "cannot determine which elements need --map");
    let Some(plan) = plan.filter(|plan| !plan.unmapped.is_empty()) else { return Err(error) };
    let mut reason = reason.to_string();
    for (id, TypeChange { from, to }) in &plan.changed_types {
        reason += &format!("\nthe type of {id} has changed from {from} to {to}");
    }
    let added = if plan.new_ids.is_empty() { "none".to_owned() } else { plan.new_ids.join(", ") };
    Err(CallError::Failed(format!("{reason}\npass --map OLD=NEW; the new ids are: {added}")))
}
