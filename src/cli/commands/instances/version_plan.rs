//! Where the tokens of one version's instances will go in a migration, and why some cannot.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;

use crate::output::{counted, table};
use beegate_operations::outline::Process;
use beegate_operations::plans::map_elements;
use beegate_rest_model::items::Definition;
use beegate_rest_model::plans::{Migration, TypeChange};
use beegate_rest_model::{Key, object};

/// The types of elements that brokers do not migrate. Only a listener or an incident keeps one active.
const IMMOVABLE: [&str; 6] =
    ["startEvent", "endEvent", "intermediateThrowEvent", "boundaryEvent", "task", "manualTask"];

#[derive(Serialize)]
pub(super) struct VersionPlan {
    version: i32,
    instances: usize,
    elements: Vec<Occupied>,
    #[serde(skip)]
    pub(super) keys: Vec<Key>,
    /// The request for each of them.
    #[serde(skip)]
    pub(super) request: Migration,
}

/// An element that is active in some instances. It has either a target or an obstacle.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Occupied {
    element_id: String,
    instances: usize,
    target: Option<String>,
    obstacle: Option<String>,
    /// The elements that `--map` can name instead, the added ones first.
    candidates: Vec<String>,
}

impl VersionPlan {
    pub(super) fn new(
        version: i32,
        keys: Vec<Key>,
        occupied: BTreeMap<String, usize>,
        models @ [old, _]: [&Process; 2],
        renamed: &BTreeMap<String, String>,
        target: &Definition,
    ) -> Self {
        let active = BTreeSet::from_iter(occupied.keys().cloned());

        // A broker refuses a mapping from an id that only another version has.
        let mut renamed = renamed.clone();
        renamed.retain(|id, _| old.element(id).is_some());
        let plan = map_elements(models, &active, &renamed, target);
        // An element has candidates only without its mapping.
        renamed.retain(|id, _| !plan.changed_types.contains_key(id));
        let mut unmapped = map_elements(models, &active, &renamed, target).unmapped;

        let mappings = plan.request.mapping_instructions.iter();
        let targets = mappings.map(|it| (&*it.source_element_id, &*it.target_element_id)).collect();
        let mut elements = Vec::new();
        for (id, instances) in occupied {
            let mut candidates = unmapped.remove(&id).unwrap_or_default();
            candidates.sort_by_key(|id| old.element(id).is_some());
            let found = match plan.changed_types.get(&id) {
                Some(TypeChange { from, to }) => {
                    Err(format!("its type would change from {from} to {to}"))
                }
                None => target_of(&id, &targets, models),
            };
            let target = found.clone().ok();
            elements.push(Occupied {
                element_id: id,
                instances: instances.min(keys.len()),
                target,
                obstacle: found.err(),
                candidates,
            });
        }
        Self { version, instances: keys.len(), elements, keys, request: plan.request }
    }

    pub(super) fn text(&self) -> String {
        let row = |it: &Occupied| {
            object! {"element": it.element_id, "instances": it.instances, "target": it.target}
        };
        let table = table(self.elements.iter().map(row));
        let table = if table.is_empty() { "\n" } else { &table };
        format!("version {} has {}{table}", self.version, counted(self.instances, "instance"))
    }

    /// A line for each element that prevents the migration.
    pub(super) fn obstacles(&self) -> impl Iterator<Item = String> {
        self.elements.iter().filter_map(|element| {
            let Occupied { element_id: id, instances, obstacle, candidates, .. } = element;
            let obstacle = obstacle.as_ref()?;
            let remedy = if candidates.is_empty() {
                "let them pass it, or change the model or --map".to_owned()
            } else {
                format!("pass --map {id}=NEW with one of: {}", candidates.join(", "))
            };
            let instances = counted(*instances, "instance");
            Some(format!(
                "{id} has {instances} of version {}, and {obstacle}; {remedy}",
                self.version
            ))
        })
    }
}

/// The target of an active element, or its obstacle. A broker keeps each token in its sub-process.
fn target_of(
    id: &str,
    targets: &BTreeMap<&str, &str>,
    [old, new]: [&Process; 2],
) -> Result<String, String> {
    let target = targets.get(id).and_then(|target| new.element(target));
    let Some((source, target)) = old.element(id).zip(target) else {
        return Err("no target".to_owned());
    };
    if IMMOVABLE.contains(&&*source.kind) {
        return Err("such an element cannot be migrated while it is active".to_owned());
    }
    let scope =
        if source.scope == old.id { Some(&*new.id) } else { targets.get(&*source.scope).copied() };
    // A sub-process without a target is an obstacle of its own.
    if scope.is_some_and(|scope| scope != target.scope) {
        return Err(format!("its scope would change from {} to {}", source.scope, target.scope));
    }
    Ok(target.id.clone())
}
