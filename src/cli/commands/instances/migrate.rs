//! `beegate instances migrate`: moves instances to another version of their process.

use std::collections::{BTreeMap, BTreeSet};
use std::process::ExitCode;

use clap::Args;
use http::Method;
use serde_json::json;
use tokio::sync::Mutex;

use super::changes::{Fate, change_all};
use super::selection::Selection;
use super::versions::{self, MIGRATE, perhaps_not_newest};
use crate::client::{Client, Export, GatewayOptions};
use crate::commands::instance_choice::SomeInstances;
use crate::error::{CALL_FAILED, CallError, optional};
use crate::output::{print, print_json};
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

    /// With --process, only the instances of this version, even a newer one [default: all older].
    #[arg(long, value_name = "NUMBER", conflicts_with_all = ["keys", "business_id"])]
    from_version: Option<i32>,

    /// The target version [default: the newest].
    #[arg(long = "process-version", value_name = "NUMBER")]
    version: Option<i32>,

    /// Maps an element whose id has changed. Can be repeated.
    #[arg(long, value_name = "OLD=NEW", value_parser = mapping)]
    map: Vec<(String, String)>,

    #[command(flatten)]
    pub(crate) gateway: GatewayOptions,
}

/// Without searches, keys do not help this command.
const WITHOUT_SEARCHES: &str = "it also reads the models from them, so name keys and mappings in \
    the API instead: POST /v2/process-instances/KEY/migration";

/// An instance with its target, or why it cannot be migrated.
type Candidate = Result<(Instance, Definition), CallError>;

fn mapping(given: &str) -> Result<(String, String), &'static str> {
    let (old, new) = given.split_once('=').ok_or("is not OLD=NEW")?;
    Ok((old.to_owned(), new.to_owned()))
}

pub(crate) async fn run(
    arguments: &MigrateArguments,
    client: &Client,
) -> Result<ExitCode, CallError> {
    let MigrateArguments { instances, from_version, version, map, .. } = arguments;
    client.backoff.enable();
    let options = MigrationOptions { version: *version, renamed: map.iter().cloned().collect() };
    if let Some((old, _)) = map.iter().find(|(old, new)| options.renamed[old] != *new) {
        return Err(CallError::Failed(format!("--map gives {old} two targets")));
    }
    match Selection::of(instances, WITHOUT_SEARCHES, client).await? {
        Some(selection) => versions::migrate(&selection, *from_version, &options).await,
        None => migrate_named(instances.keys(client).await?, &options, client).await,
    }
}

/// Tries every key, even if one fails.
async fn migrate_named(
    mut keys: Vec<Key>,
    options: &MigrationOptions,
    client: &Client,
) -> Result<ExitCode, CallError> {
    let mut seen = BTreeSet::new();
    keys.retain(|key| seen.insert(*key));
    // Under lag, the previous version passes for the newest. And an instance that has just been
    // migrated would be mapped again, which moves its token twice if two ids have been swapped.
    let mut is_target_unsure = false;
    if options.version.is_none() || !options.renamed.is_empty() {
        let export = client.await_export().await?;
        is_target_unsure = options.version.is_none() && export == Export::Presumed;
    }
    let is_outdated = |candidate: &Candidate| match candidate {
        Ok((instance, target)) => instance.process_definition_key == target.key,
        Err(error) => matches!(error, CallError::NotExported(_)),
    };
    let find = async || candidates(&keys, options, client).await;
    let found = client.after_export(find, |found| found.iter().any(is_outdated)).await;

    let mut code = ExitCode::SUCCESS;
    let mut migrated = Vec::new();
    let mut report = |key: Key, state: &str, target: &Definition| {
        if client.json {
            migrated.push(json!({
                "processInstanceKey": key,
                "processDefinitionKey": target.key,
                "processDefinitionVersion": target.version,
            }));
        } else {
            print(format!("instance {key} {state} version {}", target.version));
        }
    };
    let mut pending = BTreeMap::new();
    for (&key, candidate) in keys.iter().zip(found) {
        match candidate {
            Ok((instance, target)) if instance.process_definition_key == target.key => {
                if is_target_unsure {
                    code = perhaps_not_newest(&target).report_about("instance", key);
                } else {
                    report(key, "already runs", &target);
                }
            }
            Ok(candidate) => drop(pending.insert(key, candidate)),
            Err(error) => code = error.report_about("instance", key),
        }
    }
    keys.retain(|key| pending.contains_key(key));

    let planner = Mutex::new(MigrationPlanner::new(client, options));
    let send = async |key| migrate(&pending[&key], &planner, client).await;
    let is_done = |it: &Instance| {
        let candidate = pending.get(&it.process_instance_key);
        candidate.is_some_and(|(_, target)| it.process_definition_key == target.key)
    };
    let fates = change_all(&MIGRATE, &keys, send, is_done, client).await?;
    for (&key, fate) in keys.iter().zip(fates) {
        match fate {
            Fate::Done => report(key, "is migrated to", &pending[&key].1),
            Fate::Ended(error) | Fate::Failed(error) => code = error.report_about("instance", key),
            Fate::Untried => code = CALL_FAILED.into(),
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

/// Migrates an instance, and explains a rejection.
async fn migrate(
    (instance, target): &(Instance, Definition),
    planner: &Mutex<MigrationPlanner<'_, Client>>,
    client: &Client,
) -> Result<(), CallError> {
    let request = planner.lock().await.request(instance, target).await?;
    // The broker decides about unmapped elements, because a cluster's searches lag.
    let path = format!("process-instances/{}/migration", instance.process_instance_key);
    let Err(error) = client.send(Method::POST, &path, &request).await else { return Ok(()) };
    let Some(reason) = error.rejection() else { return Err(error) };
    let plan = planner.lock().await.plan(instance, target).await;
    let plan = optional(plan, "cannot determine which elements need --map");
    let Some(plan) = plan.filter(|plan| !plan.unmapped.is_empty()) else { return Err(error) };
    let mut reason = reason.to_string();
    for (id, TypeChange { from, to }) in &plan.changed_types {
        reason += &format!("\nthe type of {id} has changed from {from} to {to}");
    }
    let added = if plan.new_ids.is_empty() { "none".to_owned() } else { plan.new_ids.join(", ") };
    Err(CallError::Failed(format!("{reason}\npass --map OLD=NEW; the new ids are: {added}")))
}
