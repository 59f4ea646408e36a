//! Records for search and exporters.
//!
//! Events hold only what the state needs. A record adds the entities that an event refers to. It is
//! built before the event is applied, which may remove them.

pub mod change;
mod details;
pub mod explanation;
pub mod job;
pub mod trigger;
pub mod user_task;

use std::sync::Arc;

use self::change::{Awaited, Change, Deployment, Detail, ElementRef, JobStep, Record};
use self::explanation::Origin;
use self::trigger::TriggerStep;
use self::user_task::TaskStep;
use crate::api::EngineConfig;
use crate::state::{
    ConditionWait, Definition, ElementInstance, Entity, Event, JobState, Name, Part, Repetition,
    SignalWait, State, Timer,
};
use beegate_bpmn::{ElementIndex, ElementKind};
use beegate_model::{Key, Millis};
use beegate_wire::record::{DecisionEvaluationRecord, Record as _};

impl State {
    fn element_ref(&self, instance: &ElementInstance) -> ElementRef {
        let caller = instance.caller.map(|key| {
            let owner = self.elements.get(key).map_or(Key::NONE, |caller| caller.process_instance);
            (key, owner)
        });
        let scope = instance.scope.map(|scope| self.flow_scope(scope));
        ElementRef {
            key: instance.key,
            element: instance.element,
            definition: instance.definition.clone(),
            process_instance: instance.process_instance,
            root: self.root_of(caller.map_or(instance.process_instance, |(_, parent)| parent)),
            path: None,
            scope,
            compensates: scope != instance.scope,
            caller,
            is_body: instance.part == Part::Body,
            is_inner_instance: matches!(instance.part, Part::Flow(_)),
            first_element: instance.first_element(),
            names: instance.names.clone(),
        }
    }

    /// Compensation handlers are children of their throw event, but belong to its scope.
    pub(crate) fn flow_scope(&self, parent: Key) -> Key {
        let throw_event = self.elements.get(parent).filter(|it| {
            let kind = &it.definition.process.element(it.element).kind;
            matches!(kind, ElementKind::IntermediateThrowEvent(_) | ElementKind::EndEvent(_))
        });
        throw_event.and_then(|event| event.scope).unwrap_or(parent)
    }

    /// The origin of variables that are set now, as far as the state knows it.
    fn origin(&self) -> Box<Origin> {
        let next_key = Some(self.keys.key(self.keys.next_counter()));
        Box::new(Origin { next_key, ..Origin::default() })
    }

    pub(crate) fn element_ref_of(&self, key: Key) -> Option<ElementRef> {
        Some(self.element_ref(self.elements.get(key)?))
    }
}

/// Applies an event and appends its records.
pub fn apply(
    config: &EngineConfig,
    state: &mut State,
    at: Millis,
    event: Event,
    records: &mut Vec<Record>,
) {
    if !config.keep_details {
        return apply_for_search(state, at, event, records);
    }
    details::amend(&event, records);
    let first = records.len();
    let mut added = Vec::from_iter(details::of_event(state, &event, records));
    let (deleted, begins) = match &event {
        Event::DefinitionDeleted { key } => (state.definitions.of_any_tenant(*key).cloned(), true),
        other => (left_definition(state, other).cloned(), false),
    };
    apply_for_search(state, at, event, records);
    for record in &mut records[first..] {
        details::complete(state, &mut record.change, &mut added);
    }
    added.extend(deleted.map(|definition| {
        let ends = state.elements.instances_of(definition.key).is_none();
        Detail::ProcessDeletion { definition, begins, ends }
    }));
    let record = |change| Record::new(state.position, at, change);
    records.extend(added.into_iter().map(Arc::new).map(Change::Detail).map(record));
    if records.len() > first {
        details::precede_activation(records);
    }
}

fn apply_for_search(state: &mut State, at: Millis, event: Event, records: &mut Vec<Record>) {
    let position = state.position + 1;
    let mut push = |change| records.push(Record::new(position, at, change));
    change(state, &event).into_iter().for_each(&mut push);
    job::changes(state, &event, &mut push);
    TriggerStep::all_of(state, &event, |step| push(Change::Trigger(Box::new(step))));
    let collection = changed_collection(state, &event);
    let migrated = match &event {
        Event::InstanceMigrated { process_instance, .. } => Some(*process_instance),
        _ => None,
    };
    let left = left_definition(state, &event).map(|definition| definition.key);
    state.apply(event);
    if let Some(change) = collection.and_then(|(key, is_new)| collection_set(state, key, is_new)) {
        push(change);
    }
    for key in migrated.iter().flat_map(|key| state.elements.of_process_instance(*key)) {
        migration(state, key, &mut push);
    }
    if let Some(key) = left.filter(|key| state.elements.instances_of(*key).is_none()) {
        push(Change::ProcessDeleted(key));
    }
}

/// The deleted definition that an event takes a process instance from.
fn left_definition<'a>(state: &'a State, event: &Event) -> Option<&'a Arc<Definition>> {
    let (Event::ElementCompleted { key }
    | Event::ElementTerminated { key }
    | Event::InstanceMigrated { process_instance: key, .. }) = event
    else {
        return None;
    };
    let definition =
        &state.elements.get(*key).filter(|instance| instance.scope.is_none())?.definition;
    state.definitions.of_any_tenant(definition.key).is_none().then_some(definition)
}

/// The records of a migrated element instance and of what belongs to it.
fn migration(state: &State, key: Key, mut push: impl FnMut(Change)) {
    let Some(instance) = state.elements.get(key) else { return };
    let element_ref = state.element_ref(instance);
    push(Change::ElementMigrated(element_ref.clone()));
    if let Some(job) = instance.job.and_then(|job| state.jobs.get(job)) {
        push(job::step(state, job.clone(), JobStep::Migrated));
    }
    let incidents = state.incidents.of_element_instance(key).into_iter();
    for incident in incidents.filter_map(|incident| state.incidents.get(incident)) {
        let incident = Box::new(incident.clone());
        let element_ref = element_ref.clone();
        push(Change::IncidentMigrated { incident, element_ref });
    }
    if let Some(task) = state.user_tasks.at(key) {
        push(Change::UserTask(Box::new(TaskStep::new(state, task, "MIGRATED"))));
    }
    let output = state.loops.get(key).and_then(|it| it.output_name());
    let names = state.variables.local(key).map(|(name, _)| Name(name.into()));
    let names: Vec<_> = names.chain(output.cloned()).collect();
    if !names.is_empty() {
        push(Change::VariablesMigrated { scope: element_ref, names });
    }
    let timers = state.timers.of_owner(key).into_iter().filter_map(|key| state.timers.get(key));
    for step in timers.filter_map(|timer| TriggerStep::timer(state, timer, "MIGRATED")) {
        push(Change::Trigger(Box::new(step)));
    }
}

/// The record of an item of an output collection. Recording the whole list for each item would take
/// quadratic time and space.
fn item_collected(state: &State, scope: Key, index: usize, value: &bytes::Bytes) -> Option<Change> {
    let found = state.loops.get(scope)?;
    let name = found.output_name()?.clone();
    let index = index.min(found.output_len());
    Some(Change::ItemCollected { scope, name, index, value: value.clone() })
}

/// The activity whose output collection is recorded as a whole after an event, and whether it is new.
fn changed_collection(state: &State, event: &Event) -> Option<(Key, bool)> {
    match event {
        Event::LoopBegun { key, .. } | Event::AdHocBegun { key, .. } => Some((*key, true)),
        Event::ElementCompleting { key } | Event::ElementTerminating { key, .. } => {
            let found = state.loops.get(*key).filter(|found| found.output_len() > 0)?;
            let is_overwritten = state.variables.get(*key, found.output_name()?).is_some();
            (!is_overwritten).then_some((*key, false))
        }
        _ => None,
    }
}

/// An output collection as a local variable of its activity.
fn collection_set(state: &State, key: Key, is_new: bool) -> Option<Change> {
    let (name, value) = state.loops.get(key)?.output()?;
    let entries = vec![(name.clone(), value)];
    let scope = state.element_ref_of(key)?;
    let mut origin = state.origin();
    origin.is_exported = !is_new && details::short_collection(state, key).is_some();
    Some(Change::VariablesSet { scope, entries, are_new: vec![is_new], origin })
}

fn change(state: &State, event: &Event) -> Option<Change> {
    Some(match event {
        Event::ElementActivating { instance, .. } => {
            Change::ElementBegan(state.element_ref(instance))
        }
        Event::ElementActivated { key } => stepped(state, *key, "ELEMENT_ACTIVATED")?,
        Event::ElementCompleting { key } => stepped(state, *key, "ELEMENT_COMPLETING")?,
        Event::ElementTerminating { key, .. } => stepped(state, *key, "ELEMENT_TERMINATING")?,
        Event::BusinessIdAssigned { process_instance, business_id } => {
            let mut element_ref = state.element_ref_of(*process_instance)?;
            let labels = element_ref.names.get_or_insert_default();
            labels.business_id.clone_from(business_id);
            labels.business_id_since = Some(state.keys.peek());
            Change::BusinessIdAssigned(element_ref)
        }
        Event::InstanceSuspended { process_instance } => Change::Suspended {
            element_ref: state.element_ref_of(*process_instance)?,
            resumed: false,
        },
        Event::InstanceResumed { process_instance, .. } => Change::Suspended {
            element_ref: state.element_ref_of(*process_instance)?,
            resumed: true,
        },
        Event::ElementCompleted { key } => {
            Change::ElementEnded { element_ref: state.element_ref_of(*key)?, completed: true }
        }
        Event::ElementTerminated { key } => {
            Change::ElementEnded { element_ref: state.element_ref_of(*key)?, completed: false }
        }
        Event::FlowTaken { scope, flow, key } => Change::FlowTaken {
            scope: state.element_ref_of(*scope)?,
            flow: *flow,
            key: key.unwrap_or(*scope),
        },
        Event::LoopCollected { key, index, value } => item_collected(state, *key, *index, value)?,
        Event::VariablesSet { scope, entries } => {
            let is_new = |(name, _): &_| !state.has_local(*scope, name);
            Change::VariablesSet {
                scope: state.element_ref_of(*scope)?,
                entries: entries.clone(),
                are_new: entries.iter().map(is_new).collect(),
                origin: state.origin(),
            }
        }
        Event::UserTaskCreated { .. }
        | Event::UserTaskChanged { .. }
        | Event::UserTaskChangeDenied { .. }
        | Event::UserTaskRemoved { .. } => Change::UserTask(Box::new(TaskStep::of(state, event)?)),
        Event::IncidentCreated { incident } => Change::Incident {
            element_ref: state.element_ref_of(incident.element_instance)?,
            incident: incident.clone(),
            resolved: false,
        },
        Event::IncidentRemoved { key } => {
            let incident = Box::new(state.incidents.get(*key)?.clone());
            let element_ref = state.element_ref_of(incident.element_instance)?;
            Change::Incident { incident, element_ref, resolved: true }
        }
        other => return subscription_change(state, other),
    })
}

fn subscription_change(state: &State, event: &Event) -> Option<Change> {
    Some(match event {
        Event::MessageAwaited { wait } => Change::MessageAwaited {
            element_ref: state.element_ref_of(wait.id.element_instance)?,
            wait: wait.clone(),
        },
        Event::TimerCreated { timer } => awaits_time(state, timer)?,
        Event::SignalAwaited { wait } => awaits_signal(state, wait)?,
        Event::ConditionAwaited { wait } => awaits_condition(state, wait)?,
        Event::SubscriptionOpened { subscription } => Change::Subscription {
            subscription: subscription.clone(),
            state: "CREATED",
            message: None,
        },
        Event::SubscriptionClosed { id } => Change::Subscription {
            subscription: Box::new(state.messages.subscription(id)?.clone()),
            state: "DELETED",
            message: None,
        },
        Event::CorrelationEnded { id, message } => Change::Subscription {
            subscription: Box::new(state.messages.subscription(id)?.clone()),
            state: "CORRELATED",
            message: Some(*message),
        },
        Event::SubscriptionMigrated { id, process_id, interrupting } => {
            let mut subscription = Box::new(state.messages.subscription(id)?.clone());
            (subscription.process_id, subscription.interrupting) =
                (process_id.clone(), *interrupting);
            Change::Subscription { subscription, state: "MIGRATED", message: None }
        }
        other => return deployment_change(state, other),
    })
}

fn stepped(state: &State, key: Key, intent: &'static str) -> Option<Change> {
    Some(Change::ElementStepped { element_ref: state.element_ref_of(key)?, intent })
}

/// The owner, if it is the catch event itself and not an activity with a boundary event.
fn catch_event(state: &State, owner: Key, event: ElementIndex) -> Option<ElementRef> {
    state.element_ref_of(owner).filter(|element_ref| element_ref.element == event)
}

fn awaits_time(state: &State, timer: &Timer) -> Option<Change> {
    let element_ref = catch_event(state, timer.owner, timer.event)?;
    let left = |repetition: Repetition| repetition.left.map_or(-1, i64::from);
    let what = Awaited::Timer { due: timer.due, repetitions: timer.repetition.map_or(0, left) };
    Some(Change::Awaited { element_ref, what })
}

fn awaits_signal(state: &State, wait: &SignalWait) -> Option<Change> {
    let element_ref = catch_event(state, wait.owner, wait.event)?;
    Some(Change::Awaited { element_ref, what: Awaited::Signal(wait.name.clone()) })
}

fn awaits_condition(state: &State, wait: &ConditionWait) -> Option<Change> {
    let element_ref = catch_event(state, wait.owner, wait.event)?;
    if !matches!(element_ref.element().kind, ElementKind::IntermediateCatchEvent(_)) {
        return None;
    }
    let condition = wait.condition(&state.elements.get(wait.owner)?.definition.process)?;
    let events = match (condition.on_create, condition.on_update) {
        (true, false) => vec!["create"],
        (false, true) => vec!["update"],
        _ => Vec::new(),
    };
    let expression = format!("={}", condition.expression.text());
    Some(Change::Awaited { element_ref, what: Awaited::Condition { expression, events } })
}

fn deployment_change(state: &State, event: &Event) -> Option<Change> {
    Some(match event {
        Event::DefinitionAdded { definition } => Change::ProcessDeployed(definition.clone()),
        Event::DecisionEvaluated { key, record } => {
            let record = Box::new(DecisionEvaluationRecord::from_bytes(record).ok()?);
            Change::DecisionEvaluated { key: *key, record }
        }
        Event::AgentChanged { change } => Change::Agent(change.clone()),
        Event::DefinitionDeleted { key } => Change::ProcessDeleted(*key),
        Event::ResourceAdded { resource } => Change::ResourceDeployed(resource.clone()),
        Event::ResourceDeleted { key } => Change::ResourceDeleted(*key),
        Event::Deployed { key, tenant, resources, is_duplicate } => {
            let keys = || resources.iter().copied();
            Change::Deployed(Box::new(Deployment {
                key: *key,
                tenant: tenant.clone(),
                definitions: keys()
                    .filter_map(|key| state.definitions.of_any_tenant(key).cloned())
                    .collect(),
                resources: keys().filter_map(|key| state.resources.get(key).cloned()).collect(),
                is_duplicate: *is_duplicate,
            }))
        }
        _ => return None,
    })
}

/// Appends records that describe the whole state, for a consumer that has none yet.
pub fn all(state: &State, at: Millis, records: &mut Vec<Record>) {
    let change = |entity| {
        Some(match entity {
            Entity::Definition(it) | Entity::DeletedDefinition(it) => Change::ProcessDeployed(it),
            Entity::Resource(it) => Change::ResourceDeployed(it),
            Entity::Element(it) => Change::ElementBegan(state.element_ref(&it)),
            Entity::Variables(scope, entries) => {
                let are_new = vec![true; entries.len()];
                let scope = state.element_ref_of(scope)?;
                Change::VariablesSet { scope, entries, are_new, origin: Box::default() }
            }
            Entity::Agent(agent) => Change::Agent(agent),
            Entity::Loop(key, _) => collection_set(state, key, true)?,
            Entity::Job(job) => job::step(state, *job, JobStep::Created),
            Entity::UserTask(task) => {
                Change::UserTask(Box::new(TaskStep::new(state, &task, "CREATED")))
            }
            Entity::Incident(incident) => Change::Incident {
                element_ref: state.element_ref_of(incident.element_instance)?,
                incident,
                resolved: false,
            },
            Entity::MessageWait(wait) => Change::MessageAwaited {
                element_ref: state.element_ref_of(wait.id.element_instance)?,
                wait,
            },
            Entity::Timer(timer) => awaits_time(state, &timer)?,
            Entity::SignalWait(wait) => awaits_signal(state, &wait)?,
            Entity::ConditionWait(wait) => awaits_condition(state, &wait)?,
            Entity::Subscription(subscription) => {
                Change::Subscription { subscription, state: "CREATED", message: None }
            }
            Entity::Suspension(key, _) => {
                Change::Suspended { element_ref: state.element_ref_of(key)?, resumed: false }
            }
            _ => return None,
        })
    };
    let position = state.position;
    let triggers = TriggerStep::pending(state).map(|step| Change::Trigger(Box::new(step)));
    let changes = state.entities().filter_map(change).chain(triggers).chain(later_states(state));
    records.extend(changes.map(|change| Record::new(position, at, change)));
}

/// The changes that follow the creation of an entity in [`all`], to reach its current state.
fn later_states(state: &State) -> impl Iterator<Item = Change> + '_ {
    state.entities().filter_map(|entity| match entity {
        Entity::DeletedDefinition(it) => Some(Change::ProcessDeleted(it.key)),
        Entity::Job(job) => {
            let step = match job.state {
                JobState::Failed => JobStep::Failed,
                JobState::ErrorThrown => JobStep::ErrorThrown,
                _ => return None,
            };
            Some(job::step(state, *job, step))
        }
        _ => None,
    })
}
