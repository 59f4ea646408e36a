//! `beegate instances migrate --process`: plans the move of whole versions, and carries it out.

use std::collections::{BTreeMap, BTreeSet};
use std::process::ExitCode;

use http::Method;
use serde::Serialize;
use serde_json::json;

use super::selection::Selection;
use super::version_plan::VersionPlan;
use crate::client::{Client, not_ended};
use crate::commands::many::Verb;
use crate::error::CallError;
use crate::output::counted;
use beegate_operations::outline::Process;
use beegate_operations::{ITEMS_MAX, Rest as _, plans};
use beegate_rest_model::Key;
use beegate_rest_model::items::{Definition, ElementCounts, Instance, Item as _, Items, State};
use beegate_rest_model::plans::MigrationOptions;

pub(super) const MIGRATE: Verb = Verb { name: "migrate", doing: "migrating", done: "migrated" };

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Plan<'a> {
    process_definition_id: &'a str,
    tenant_id: &'a str,
    target_version: i32,
    versions: Vec<VersionPlan>,
    /// The number of instances that stay because they are suspended.
    suspended: usize,
    /// The number of those that stay because their version is newer than the target.
    newer: usize,
}

pub(super) async fn migrate(
    selection: &Selection<'_>,
    from_version: Option<i32>,
    options: &MigrationOptions,
) -> Result<ExitCode, CallError> {
    let Selection { process, tenant, client, .. } = selection;
    let target = plans::definition(*client, process, tenant, options.version).await?;
    let Some(target) = target.filter(|target| !target.is_deleted()) else {
        return Err(plans::not_deployed(process, options.version));
    };
    refuse_chain(&options.renamed, client).await?;
    let plan = plan(selection, from_version, &target, &options.renamed).await?;
    selection.show(&plan.text(selection));

    let obstacles = Vec::from_iter(plan.versions.iter().flat_map(VersionPlan::obstacles));
    if !obstacles.is_empty() {
        let error = CallError::Failed(format!("nothing was migrated\n{}", obstacles.join("\n")));
        return selection.report(&MIGRATE, &plan, Err(error));
    }
    if plan.versions.is_empty() && options.version.is_none() && selection.is_unsure {
        let of_target = json!({"processDefinitionKey": target.key, "endDate": not_ended()});
        if client.first::<Instance>(of_target).await?.is_some() {
            return selection.report(&MIGRATE, &plan, Err(perhaps_not_newest(&target)));
        }
    }
    let mut requests = BTreeMap::new();
    for version in &plan.versions {
        requests.extend(version.keys.iter().map(|key| (*key, &version.request)));
    }
    let keys = Vec::from_iter(requests.keys().copied());
    let send = async |key| {
        let path = format!("process-instances/{key}/migration");
        client.send(Method::POST, &path, requests[&key]).await
    };
    let is_done = |instance: &Instance| instance.process_definition_key == target.key;
    let results = selection.change(&MIGRATE, &keys, send, is_done).await;
    selection.report(&MIGRATE, &plan, results)
}

/// The error if there is nothing to do, unless a cluster's searches lack a version just deployed.
pub(super) fn perhaps_not_newest(target: &Definition) -> CallError {
    CallError::Failed(format!(
        "already on version {}, the newest that the searches show; they may lag, so name the \
         target with --process-version",
        target.version
    ))
}

/// Searches that lag can select an instance that has been migrated, and a broker would apply the
/// mappings to it again. If one leads into another, as in a swap, that moves its token twice.
async fn refuse_chain(
    renamed: &BTreeMap<String, String>,
    client: &Client,
) -> Result<(), CallError> {
    let moves_on = |id: &&String| renamed.get(*id).is_some_and(|next| next != *id);
    match renamed.values().find(moves_on) {
        Some(id) if client.searches_lag().await => Err(CallError::Failed(format!(
            "--map leads both to and from {id}, which is not safe to repeat while searches lag; \
             name the instances by their keys"
        ))),
        _ => Ok(()),
    }
}

async fn plan<'a>(
    selection: &'a Selection<'_>,
    from_version: Option<i32>,
    target: &Definition,
    renamed: &BTreeMap<String, String>,
) -> Result<Plan<'a>, CallError> {
    let mut plan = Plan {
        process_definition_id: selection.process,
        tenant_id: &selection.tenant,
        target_version: target.version,
        versions: Vec::new(),
        suspended: 0,
        newer: 0,
    };
    let versions = from_version.map_or(json!({"$neq": target.version}), |version| json!(version));
    let mut by_version = BTreeMap::<_, Vec<Key>>::new();
    for instance in selection.running(versions).await? {
        let version = instance.process_definition_version.unwrap_or_default();
        if instance.process_definition_key == target.key {
            continue;
        } else if from_version.is_none() && version > target.version {
            plan.newer += 1;
        } else if instance.state == State::Suspended {
            plan.suspended += 1;
        } else {
            let keys = by_version.entry((version, instance.process_definition_key)).or_default();
            keys.push(instance.process_instance_key);
        }
    }
    if by_version.is_empty() {
        selection.check_version(from_version).await?;
        return Ok(plan);
    }

    let new = model(selection, target.key).await?;
    if let Some(id) = renamed.values().find(|id| new.element(id).is_none()) {
        let version = target.version;
        return Err(CallError::Failed(format!("--map names {id}, which version {version} lacks")));
    }
    let mut unused = BTreeSet::from_iter(renamed.keys());
    for ((version, definition), keys) in by_version {
        let old = model(selection, definition).await?;
        unused.retain(|id| old.element(id).is_none());
        let occupied = occupied(selection.client, definition, &old).await?;
        let models = [&old, &new];
        plan.versions.push(VersionPlan::new(version, keys, occupied, models, renamed, target));
    }
    refuse_unknown(selection, unused).await?;
    Ok(plan)
}

/// The active elements of a version, each with the number of its active process instances.
async fn occupied(
    client: &Client,
    definition: Key,
    model: &Process,
) -> Result<BTreeMap<String, usize>, CallError> {
    let path = format!("process-definitions/{definition}/statistics/element-instances");
    let counts: Items<ElementCounts> =
        client.post(&path, json!({"filter": {"state": "ACTIVE"}})).await?;
    let mut occupied = BTreeMap::new();
    for ElementCounts { element_id, active, incidents } in counts.items {
        let mut instances = (active + incidents) as usize;
        // The statistics also count the process itself, and the inner instances of ad-hoc ones.
        if instances == 0 || model.element(&element_id).is_none() {
            continue;
        }
        // An instance is in both numbers if only some of its tokens there have an incident.
        if active > 0 && incidents > 0 {
            let filter = json!({
                "processDefinitionKey": definition,
                "state": "ACTIVE",
                "elementId": element_id,
                "elementInstanceState": "ACTIVE",
            });
            let found = client.search::<Instance>(filter, Instance::ORDER, 1).await?;
            if !found.is_capped {
                instances = found.total_items;
            }
        }
        occupied.insert(element_id, instances);
    }
    Ok(occupied)
}

async fn model(selection: &Selection<'_>, definition: Key) -> Result<Process, CallError> {
    let id = selection.process;
    let model = selection.client.process(definition, id).await?;
    model.ok_or_else(|| CallError::Failed(format!("cannot read the model of {id}")))
}

/// Refuses an old id of `--map` that no version has, because a typing error could send tokens to
/// the wrong element. One that only another version has may be left from an earlier run.
async fn refuse_unknown(
    selection: &Selection<'_>,
    mut ids: BTreeSet<&String>,
) -> Result<(), CallError> {
    if ids.is_empty() {
        return Ok(());
    }
    let Selection { process, tenant, client, .. } = selection;
    let filter = json!({"processDefinitionId": process, "tenantId": tenant});
    for version in client.search::<Definition>(filter, "-version", ITEMS_MAX).await?.items {
        if !ids.is_empty() && version.state.as_deref() != Some("DELETED") {
            let model = model(selection, version.key).await?;
            ids.retain(|id| model.element(id).is_none());
        }
    }
    let Some(id) = ids.first() else { return Ok(()) };
    Err(CallError::Failed(format!("--map names {id}, which no version of {process} has")))
}

impl Plan<'_> {
    fn text(&self, selection: &Selection<'_>) -> String {
        let total = self.versions.iter().map(|version| version.keys.len()).sum();
        let headline = selection.headline(&MIGRATE, total);
        let mut text = format!("{headline} to version {}\n", self.target_version);
        if self.suspended > 0 {
            text += &format!("leave {}\n", counted(self.suspended, "suspended instance"));
        }
        if self.newer > 0 {
            let newer = counted(self.newer, "instance");
            text +=
                &format!("leave {newer} of newer versions, which only --from-version selects\n");
        }
        for version in &self.versions {
            text += &format!("\n{}", version.text());
        }
        text
    }
}
