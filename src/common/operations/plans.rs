//! What follows a change of a model: migrating an instance, or running it again. Planning only reads.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::json;

use crate::outline::{self, Process};
use crate::{Failure, Rest, if_served};
use beegate_rest_model::items::{
    Definition, Element, ElementCounts, Instance, Items, VariableChange,
};
use beegate_rest_model::plans::{Mapping, Migration, MigrationOptions, MigrationPlan, RerunPlan};
use beegate_rest_model::{Json, Key, Object};

/// A version of an instance's process, by default the newest that has not been deleted.
async fn definition<R: Rest>(
    rest: &R,
    instance: &Instance,
    version: Option<i32>,
) -> Result<Definition, R::Error> {
    let process = &instance.process_definition_id;
    let filter = json!({
        "processDefinitionId": process,
        "tenantId": instance.tenant_id,
        "version": version,
        "isLatestVersion": version.is_none().then_some(true),
    });
    let mut found = rest.first::<Definition>(filter).await?;
    if version.is_none() && found.as_ref().is_some_and(Definition::is_deleted) {
        let tenant = &instance.tenant_id;
        let filter = json!({"processDefinitionId": process, "tenantId": tenant, "state": "ACTIVE"});
        found = rest.search(filter, "-version", 1).await?.items.pop().or(found);
    }
    let found = found.filter(|found| found.state.as_deref() != Some("DELETED"));
    let version = version.map(|number| format!("version {number} of ")).unwrap_or_default();
    let missing = format!("{version}{process} is not deployed, or you may not read it");
    found.ok_or_else(|| Failure::not_exported(missing))
}

/// Plans the migration of an instance to another version of its process.
pub async fn migration<R: Rest>(
    rest: &R,
    key: Key,
    options: &MigrationOptions,
) -> Result<MigrationPlan, R::Error> {
    let instance = rest.instance(key).await?;
    let target = definition(rest, &instance, options.version).await?;
    let Definition { id, version, .. } = &target;
    if instance.end_date.is_some() {
        return Err(Failure::refused(format!("instance {key} has ended; rerun it instead")));
    } else if instance.process_definition_key == target.key {
        return Err(Failure::not_exported(format!(
            "instance {key} already runs version {version}"
        )));
    } else if options.version.is_none() && instance.process_definition_version > Some(*version) {
        return Err(Failure::not_exported(format!(
            "instance {key} runs a newer version than {version}; --process-version moves it back"
        )));
    }
    let unreadable = || R::Error::unreadable(format!("cannot read the model of {id}"));
    let old = rest.process(instance.process_definition_key, id).await?.ok_or_else(unreadable)?;
    let new = rest.process(target.key, id).await?.ok_or_else(unreadable)?;
    let path = format!("process-instances/{key}/statistics/element-instances");
    let counts = rest.get::<Items<ElementCounts>>(&path).await?.items.into_iter();
    let active = counts.filter(|counts| counts.active > 0 || counts.incidents > 0);
    let active = active.map(|counts| counts.element_id).collect();
    Ok(map_elements([&old, &new], &active, &options.renamed, &target))
}

/// Maps the renamed elements, and those that kept their id and kind. A broker refuses a mapping that
/// changes the type of an event or moves it to another activity.
fn map_elements(
    [old, new]: [&Process; 2],
    active: &BTreeSet<String>,
    renamed: &BTreeMap<String, String>,
    target: &Definition,
) -> MigrationPlan {
    let is_alike = |old: &outline::Element, new: &outline::Element| {
        let host = old.host.as_ref().map(|host| renamed.get(host).unwrap_or(host));
        old.kind == new.kind && old.event == new.event && host == new.host.as_ref()
    };
    let mut mappings = renamed.clone();
    let mut unmapped = BTreeMap::new();
    for element in old.elements.iter().filter(|element| !renamed.contains_key(&element.id)) {
        let id = &element.id;
        let is_replaced = !active.contains(id) && renamed.values().any(|target| target == id);
        if !is_replaced && new.element(id).is_some_and(|namesake| is_alike(element, namesake)) {
            mappings.insert(id.clone(), id.clone());
        } else if active.contains(id) {
            let candidates = new.elements.iter().filter(|other| is_alike(element, other));
            unmapped.insert(id.clone(), candidates.map(|other| other.id.clone()).collect());
        }
    }
    let mapping = |(old, new)| Mapping { source_element_id: old, target_element_id: new };
    let mapping_instructions = mappings.into_iter().map(mapping).collect();
    let ids = new.elements.iter().map(|element| element.id.clone());
    MigrationPlan {
        version: target.version,
        request: Migration { target_process_definition_key: target.key, mapping_instructions },
        unmapped,
        new_ids: ids.filter(|id| old.element(id).is_none()).collect(),
    }
}

/// Plans a run of the newest version with the variables that an instance was started with, and with
/// those `given`. It refuses if a first value is needed and no longer known.
pub async fn rerun<R: Rest>(
    rest: &R,
    instance: &Instance,
    given: Object,
) -> Result<RerunPlan, R::Error> {
    let key = instance.process_instance_key;
    if let Some(parent) = instance.parent_process_instance_key.filter(Key::is_set) {
        return Err(Failure::refused(format!("instance {key} was called by {parent}; rerun that")));
    }
    let newest = definition(rest, instance, None).await?;
    let mut variables = rest.variables(key).await?;
    let changes = if_served(rest.all(json!({"scopeKey": key, "revision": {"$lte": 2}})).await)?;
    if let Some(changes) = &changes {
        let start = rest.first(json!({"processInstanceKey": key, "type": "START_EVENT"})).await?;
        let mut lost = rewind(&mut variables, changes, start.as_ref());
        lost.retain(|name| !given.0.contains_key(name));
        if !lost.is_empty() {
            return Err(Failure::refused(format!(
                "the first value of {} is no longer known; pass it with \
                 `beegate instances rerun {key} --variables JSON`",
                lost.join(", ")
            )));
        }
    }
    variables.0.extend(given.0);
    Ok(RerunPlan {
        process_definition_key: newest.key,
        version: newest.version,
        variables: Json::of(&variables).to_string(),
        is_current: changes.is_none(),
        business_id: instance.business_id.clone().filter(|id| !id.is_empty()),
        tags: instance.tags.clone().unwrap_or_default(),
    })
}

/// Turns the current variables into those of the start. Returns the names for which that fails.
fn rewind(
    variables: &mut Object,
    changes: &[VariableChange],
    start: Option<&Element>,
) -> Vec<String> {
    // A value that was indexed from the log has no origin, so it may be a worker's.
    let recorded = changes
        .iter()
        .filter(|change| change.set_by_element_id.is_some() || change.set_by_command.is_some());
    let revisions: BTreeMap<_, _> =
        recorded.map(|change| ((change.name.clone(), change.revision), change)).collect();
    let mut lost = Vec::new();
    variables.0.retain(|name, value| {
        match revisions.get(&(name.clone(), 1)) {
            Some(first) if is_set_later(first, start) => return false,
            Some(_) if !revisions.contains_key(&(name.clone(), 2)) => {}
            Some(first) if !first.is_truncated => *value = Json::from_text(&first.value),
            _ => lost.push(name.clone()),
        }
        true
    });
    lost
}

/// Whether a value came neither with the creation nor with the message or signal of the start event.
fn is_set_later(change: &VariableChange, start: Option<&Element>) -> bool {
    match (&change.set_by_element_id, &change.set_by_command) {
        (Some(element), _) => start.is_none_or(|start| start.element_id != *element),
        (None, Some(command)) => !command.starts_with("CreateProcessInstance"),
        (None, None) => false,
    }
}
