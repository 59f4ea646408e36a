//! What follows a change of a model: migrating an instance, or running it again. Planning only reads.

use std::collections::hash_map::Entry;
use std::collections::{BTreeMap, BTreeSet, HashMap};

use serde_json::json;

use crate::outline::{self, Process};
use crate::{Failure, Rest, if_served};
use beegate_model::IDEMPOTENCY_VARIABLE;
use beegate_rest_model::items::{
    Definition, Element, ElementCounts, Instance, Items, VariableChange,
};
use beegate_rest_model::plans::{
    Mapping, Migration, MigrationOptions, MigrationPlan, RerunPlan, TypeChange,
};
use beegate_rest_model::{Json, Key, Object};

/// A version of a process, by default the newest that has not been deleted.
pub async fn definition<R: Rest>(
    rest: &R,
    process: &str,
    tenant: &str,
    version: Option<i32>,
) -> Result<Option<Definition>, R::Error> {
    let filter = json!({
        "processDefinitionId": process,
        "tenantId": tenant,
        "version": version,
        "isLatestVersion": version.is_none().then_some(true),
    });
    let mut found = rest.first::<Definition>(filter).await?;
    if version.is_none() && found.as_ref().is_some_and(Definition::is_deleted) {
        let filter = json!({"processDefinitionId": process, "tenantId": tenant, "state": "ACTIVE"});
        found = rest.search(filter, "-version", 1).await?.items.pop().or(found);
    }
    Ok(found.filter(|found| found.state.as_deref() != Some("DELETED")))
}

/// The error if there is no such [`definition`].
pub fn not_deployed<E: Failure>(process: &str, version: Option<i32>) -> E {
    let version = version.map(|number| format!("version {number} of ")).unwrap_or_default();
    E::not_exported(format!("{version}{process} is not deployed, or you may not read it"))
}

/// Plans the migration of an instance to another version of its process.
pub async fn migration<R: Rest>(
    rest: &R,
    key: Key,
    options: &MigrationOptions,
) -> Result<MigrationPlan, R::Error> {
    let instance = rest.instance(key).await?;
    let mut planner = MigrationPlanner::new(rest, options);
    let target = planner.target(&instance).await?;
    if instance.process_definition_key == target.key {
        let version = target.version;
        return Err(Failure::refused(format!("instance {key} already runs version {version}")));
    }
    planner.plan(&instance, &target).await
}

/// Plans migrations, and reads each target and each model once.
pub struct MigrationPlanner<'a, R> {
    rest: &'a R,
    options: &'a MigrationOptions,
    /// By tenant and process id.
    targets: HashMap<[String; 2], Option<Definition>>,
    models: HashMap<Key, Process>,
}

impl<'a, R: Rest> MigrationPlanner<'a, R> {
    /// Nothing has been read yet.
    pub fn new(rest: &'a R, options: &'a MigrationOptions) -> Self {
        Self { rest, options, targets: HashMap::new(), models: HashMap::new() }
    }

    /// The version to which an instance is to be migrated. It may already run that.
    pub async fn target(&mut self, instance: &Instance) -> Result<Definition, R::Error> {
        let wanted = self.options.version;
        let Instance { process_definition_id: process, tenant_id: tenant, .. } = instance;
        let target = match self.targets.entry([tenant.clone(), process.clone()]) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(place) => {
                place.insert(definition(self.rest, process, tenant, wanted).await?)
            }
        };
        let Some(target) = target.clone() else { return Err(not_deployed(process, wanted)) };
        let key = instance.process_instance_key;
        let version = target.version;
        if instance.end_date.is_some() {
            return Err(Failure::refused(format!("instance {key} has ended; rerun it instead")));
        } else if wanted.is_none() && instance.process_definition_version > Some(version) {
            return Err(Failure::not_exported(format!(
                "instance {key} runs a newer version than {version}; --process-version moves it back"
            )));
        }
        Ok(target)
    }

    /// The whole plan, which depends on the instance's active elements.
    pub async fn plan(
        &mut self,
        instance: &Instance,
        target: &Definition,
    ) -> Result<MigrationPlan, R::Error> {
        let Self { rest, options, .. } = *self;
        let models = self.models(instance, target).await?;
        let active = active_elements(rest, instance.process_instance_key).await?;
        Ok(map_elements(models, &active, &options.renamed, target))
    }

    /// Only the request of [`Self::plan`]. That depends on the active elements only if one element
    /// is renamed to the id of another.
    pub async fn request(
        &mut self,
        instance: &Instance,
        target: &Definition,
    ) -> Result<Migration, R::Error> {
        let Self { rest, options, .. } = *self;
        let renamed = &options.renamed;
        let [old, new] = self.models(instance, target).await?;
        let mut active = BTreeSet::new();
        if renamed.values().any(|id| old.element(id).is_some() && !renamed.contains_key(id)) {
            active = active_elements(rest, instance.process_instance_key).await?;
        }
        Ok(map_elements([old, new], &active, renamed, target).request)
    }

    /// The models of an instance and of its target.
    async fn models(
        &mut self,
        instance: &Instance,
        target: &Definition,
    ) -> Result<[&Process; 2], R::Error> {
        let id = &target.id;
        let unreadable = || R::Error::unreadable(format!("cannot read the model of {id}"));
        let keys = [instance.process_definition_key, target.key];
        for key in keys {
            if let Entry::Vacant(place) = self.models.entry(key) {
                place.insert(self.rest.process(key, id).await?.ok_or_else(unreadable)?);
            }
        }
        Ok(keys.map(|key| &self.models[&key]))
    }
}

async fn active_elements<R: Rest>(rest: &R, instance: Key) -> Result<BTreeSet<String>, R::Error> {
    let path = format!("process-instances/{instance}/statistics/element-instances");
    let counts = rest.get::<Items<ElementCounts>>(&path).await?.items.into_iter();
    let active = counts.filter(|counts| counts.active > 0 || counts.incidents > 0);
    Ok(active.map(|counts| counts.element_id).collect())
}

/// The type of an element in words, such as "timer boundary event".
fn type_of(element: &outline::Element) -> String {
    let mut words = Vec::from_iter(element.is_sequential.then_some("sequential"));
    words.extend(element.is_multi_instance.then_some("multi-instance"));
    words.extend((element.kind == "userTask" && !element.is_native_task).then_some("job-based"));
    words.extend(element.event.as_deref());
    words.push(&element.kind);
    let mut name = String::new();
    for letter in words.join(" ").chars() {
        name.extend(letter.is_ascii_uppercase().then_some(' '));
        name.push(letter.to_ascii_lowercase());
    }
    name
}

/// Maps the renamed elements, and those that kept their id and type. A broker refuses a mapping that
/// changes the type of an element, or moves an event to another activity.
pub fn map_elements(
    [old, new]: [&Process; 2],
    active: &BTreeSet<String>,
    renamed: &BTreeMap<String, String>,
    target: &Definition,
) -> MigrationPlan {
    let has_same_type = |old: &outline::Element, new: &outline::Element| {
        old.kind == new.kind
            && old.event == new.event
            && old.is_multi_instance == new.is_multi_instance
            && old.is_sequential == new.is_sequential
            // Newer brokers turn a job into a user task, but none does the opposite.
            && (new.is_native_task || !old.is_native_task)
    };
    let is_alike = |old: &outline::Element, new: &outline::Element| {
        let host = old.host.as_ref().map(|host| renamed.get(host).unwrap_or(host));
        has_same_type(old, new) && host == new.host.as_ref()
    };
    let mut changed_types = BTreeMap::new();
    for id in active {
        if let Some((from, to)) = old.element(id).zip(new.element(renamed.get(id).unwrap_or(id)))
            && !has_same_type(from, to)
        {
            changed_types.insert(id.clone(), TypeChange { from: type_of(from), to: type_of(to) });
        }
    }
    let new_names = BTreeSet::from_iter(renamed.values());
    let mut mappings = renamed.clone();
    let mut unmapped = BTreeMap::new();
    for element in old.elements.iter().filter(|element| !renamed.contains_key(&element.id)) {
        let id = &element.id;
        let is_replaced = !active.contains(id) && new_names.contains(id);
        if !is_replaced && new.element(id).is_some_and(|namesake| is_alike(element, namesake)) {
            mappings.insert(id.clone(), id.clone());
        } else if active.contains(id) {
            // If its id is still there, only an added element can have taken over its work.
            let is_possible =
                |other: &str| !changed_types.contains_key(id) || old.element(other).is_none();
            let candidates = new
                .elements
                .iter()
                .filter(|other| is_alike(element, other) && is_possible(&other.id));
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
        changed_types,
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
    let process = &instance.process_definition_id;
    let Some(newest) = definition(rest, process, &instance.tenant_id, None).await? else {
        return Err(not_deployed(process, None));
    };
    let mut variables = rest.variables(key).await?;
    let changes = if_served(rest.all(json!({"scopeKey": key, "revision": {"$lte": 2}})).await)?;
    if let Some(changes) = &changes {
        let mut lost = rewind(&mut variables, changes);
        // The variables of a message or a signal are local to the start event, before its mappings.
        let start = json!({"processInstanceKey": key, "elementInstanceScopeKey": key, "type": "START_EVENT"});
        let carried = match rest.first::<Element>(start).await? {
            Some(start) => rest.variables(start.element_instance_key).await?,
            None => Object::default(),
        };
        lost.retain(|name| !given.0.contains_key(name) && !carried.0.contains_key(name));
        variables.0.extend(carried.0);
        if !lost.is_empty() {
            return Err(Failure::refused(format!(
                "the first value of {} is no longer known; pass it with \
                 `beegate instances rerun {key} --variables JSON`",
                lost.join(", ")
            )));
        }
    }
    // With the first run's key, the new one would count as its retry.
    variables.0.retain(|name, _| name != IDEMPOTENCY_VARIABLE);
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

/// The id of the event at which an instance began, if a plain start of the `newest` version would
/// take another path.
pub async fn other_start<R: Rest>(
    rest: &R,
    instance: &Instance,
    newest: Key,
) -> Result<Option<String>, R::Error> {
    let id = &instance.process_definition_id;
    let is_triggered =
        |it: &outline::Element| it.kind == "startEvent" && it.scope == *id && it.event.is_some();
    let new = rest.process(newest, id).await?;
    let Some(new) = new.filter(|process| process.elements.iter().any(is_triggered)) else {
        return Ok(None);
    };
    let start = json!({"processInstanceKey": instance.process_instance_key, "type": "START_EVENT"});
    let Some(start) = rest.first::<Element>(start).await? else { return Ok(None) };
    let old = rest.process(start.process_definition_key, id).await?;
    let was_triggered =
        old.is_some_and(|it| it.element(&start.element_id).is_some_and(is_triggered));
    let differs = was_triggered && !is_like_plain_start(&new, &start.element_id);
    Ok(differs.then_some(start.element_id))
}

/// Whether the plain start event does the same as the start event with this id.
fn is_like_plain_start(process: &Process, id: &str) -> bool {
    let is_plain = |it: &&outline::Element| {
        it.kind == "startEvent" && it.scope == process.id && it.event.is_none()
    };
    let Some((event, plain)) = process.element(id).zip(process.elements.iter().find(is_plain))
    else {
        return false;
    };
    let next = |start: &outline::Element| {
        let outgoing = process.flows().filter(|[_, source, _]| source.id == start.id);
        BTreeSet::from_iter(outgoing.map(|[.., target]| &target.id))
    };
    event.id == plain.id || (!event.has_effects && !plain.has_effects && next(event) == next(plain))
}

/// Turns the current variables into those of the creation. Returns the names for which that fails.
fn rewind(variables: &mut Object, changes: &[VariableChange]) -> Vec<String> {
    // A value that was indexed from the log has no origin, so it may be a worker's.
    let recorded = changes
        .iter()
        .filter(|change| change.set_by_element_id.is_some() || change.set_by_command.is_some());
    let revisions: BTreeMap<_, _> =
        recorded.map(|change| ((change.name.clone(), change.revision), change)).collect();
    let mut lost = Vec::new();
    variables.0.retain(|name, value| {
        match revisions.get(&(name.clone(), 1)) {
            Some(first) if is_set_later(first) => return false,
            Some(_) if !revisions.contains_key(&(name.clone(), 2)) => {}
            Some(first) if !first.is_truncated => *value = Json::from_text(&first.value),
            _ => lost.push(name.clone()),
        }
        true
    });
    lost
}

/// Whether a value did not come with the creation.
fn is_set_later(change: &VariableChange) -> bool {
    let is_other = |command: &String| !command.starts_with("CreateProcessInstance");
    change.set_by_element_id.is_some() || change.set_by_command.as_ref().is_some_and(is_other)
}
