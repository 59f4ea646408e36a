//! The records and fields that only exporters use. They are built only while somebody reads them.

use std::sync::Arc;

use bytes::Bytes;

use super::change::{CallPath, Change, Detail, Record};
use super::trigger::TriggerStep;
use crate::state::{
    ConditionWait, Delivery, Event, MessageWait, Note, SignalWait, State, SubscriptionId,
};
use beegate_model::{Key, ValueType};
use beegate_wire::msgpack::Writer;
use beegate_wire::record::Document;

/// The longest output collection that is recorded after each result, which takes quadratic space.
const COLLECTION_ITEMS: usize = 1000;

impl CallPath {
    /// The path of an element instance.
    pub(crate) fn of(state: &State, key: Key) -> Self {
        let elements = &state.elements;
        let calls = std::iter::successors(elements.get(key), |callee| {
            elements.get(elements.get(callee.process_instance)?.caller?)
        });
        let mut path = Self::default();
        for call in Vec::from_iter(calls).into_iter().rev() {
            let mut keys: Vec<_> = elements.enclosing(call.key).map(|key| key.0).collect();
            keys.reverse();
            path.element_instances.push(keys);
            path.definitions.push(call.definition.key.0);
            if call.key != key {
                path.calling_elements.push(call.definition.process.call_number(call.element));
            }
        }
        path
    }
}

/// The additional records of an event. `state` is the state before it.
pub fn of_event(state: &State, event: &Event, earlier: &[Record]) -> Option<Detail> {
    match event {
        Event::Noted { note } => of_note(state, note, earlier),
        Event::ResourceDeleted { key } => {
            state.resources.get(*key).cloned().map(Detail::ResourceDeletion)
        }
        Event::ConditionAwaited { wait } => condition_wait(state, wait.clone(), "CREATED"),
        Event::ConditionTriggered { wait } => condition_wait(state, wait.clone(), "TRIGGERED"),
        Event::ConditionWaitEnded { process_instance, owner, event } => {
            let mut waits = state.conditions.of_owner(*process_instance, *owner).into_iter();
            condition_wait(state, waits.find(|wait| wait.event == *event)?, "DELETED")
        }
        Event::CorrelationBegun { id, message, .. } => {
            correlation(state, id, *message, "CORRELATING")
        }
        Event::CorrelationEnded { id, message } => correlation(state, id, *message, "CORRELATED"),
        Event::SignalBroadcast { key, tenant, name, variables } => Some(Detail::Signal {
            key: *key,
            tenant: Arc::clone(tenant),
            name: Arc::clone(name),
            variables: variables.clone(),
        }),
        Event::Escalated { key, thrower, code, catch_event } => Some(Detail::Escalation {
            key: *key,
            thrower: state.element_ref_of(*thrower)?,
            code: code.clone(),
            catch_event: catch_event.clone(),
        }),
        Event::SignalAwaited { wait } => signal_wait(state, wait.clone(), "CREATED"),
        Event::SignalWaitEnded { owner, key } => {
            let wait = state.signals.of_owner(*owner).into_iter().find(|wait| wait.key == *key)?;
            signal_wait(state, wait, "DELETED")
        }
        Event::MessageAwaited { wait } if state.waits.get(&wait.id).is_some() => {
            message_wait(state, wait, &["MIGRATED"], None)
        }
        Event::MessageAwaited { wait } => message_wait(state, wait, &["CREATING", "CREATED"], None),
        Event::MessageWaitEnded { id } => {
            message_wait(state, state.waits.get(id)?, &["DELETING", "DELETED"], None)
        }
        Event::MessageDelivered { id, delivery } => {
            message_wait(state, state.waits.get(id)?, &["CORRELATED"], Some(*delivery.clone()))
        }
        _ => None,
    }
}

fn of_note(state: &State, note: &Note, earlier: &[Record]) -> Option<Detail> {
    Some(match note.clone() {
        Note::Command { value_type, intent, scope: key, value } => {
            let value_type = ValueType::from_wire(value_type);
            let ended = |record: &Record| match &record.change {
                Change::ElementEnded { element_ref, .. } if element_ref.key == key => {
                    Some(element_ref.clone())
                }
                _ => None,
            };
            let scope = match value_type {
                ValueType::ConditionalEvaluation => None,
                // The command may have ended the instance.
                _ => state.element_ref_of(key).or_else(|| earlier.iter().rev().find_map(ended)),
            };
            Detail::Command { value_type, intent, key, value, scope }
        }
        Note::Canceling { process_instance } => {
            Detail::Canceling(state.element_ref_of(process_instance)?)
        }
        Note::VariableSource { .. } => return None,
    })
}

fn condition_wait(state: &State, wait: ConditionWait, intent: &'static str) -> Option<Detail> {
    Some(Detail::ConditionWait { intent, owner: state.element_ref_of(wait.owner)?, wait })
}

fn correlation(
    state: &State,
    id: &SubscriptionId,
    key: Key,
    intent: &'static str,
) -> Option<Detail> {
    let subscription = state.messages.subscription(id)?.clone();
    let message = state.messages.get(key);
    let variables = message.map_or_else(Document::empty, |message| message.variables.clone());
    Some(Detail::Correlation {
        intent,
        subscription,
        delivery: Delivery { message: key, variables },
    })
}

fn signal_wait(state: &State, wait: SignalWait, intent: &'static str) -> Option<Detail> {
    let owner = state.element_ref_of(wait.owner);
    let definition = owner.as_ref().map(|owner| &owner.definition);
    let definition = Arc::clone(definition.or(state.definitions.of_any_tenant(wait.owner))?);
    Some(Detail::SignalWait { intent, wait, definition, owner })
}

fn message_wait(
    state: &State,
    wait: &MessageWait,
    intents: &'static [&'static str],
    delivery: Option<Delivery>,
) -> Option<Detail> {
    let mut owner = state.element_ref_of(wait.id.element_instance)?;
    owner.names = state.labels(owner.process_instance).cloned().map(Box::new);
    Some(Detail::MessageWait { intents, wait: wait.clone(), owner, delivery })
}

/// Adds fields to a record of an applied event, and appends the records that follow from it.
pub fn complete(state: &State, change: &mut Change, following: &mut Vec<Detail>) {
    if let Change::ElementMigrated(migrated) = change {
        let waits = state.signals.of_owner(migrated.key).into_iter();
        following.extend(waits.filter_map(|wait| signal_wait(state, wait, "MIGRATED")));
        let waits = state.conditions.of_owner(migrated.process_instance, migrated.key).into_iter();
        following.extend(waits.filter_map(|wait| condition_wait(state, wait, "MIGRATED")));
    }
    match change {
        Change::ElementBegan(element_ref)
        | Change::ElementMigrated(element_ref)
        | Change::Incident { element_ref, .. }
        | Change::IncidentMigrated { element_ref, .. } => {
            element_ref.path = Some(Arc::new(CallPath::of(state, element_ref.key)));
        }
        Change::Job { job, .. } => {
            // An activation assigns the lease.
            if let Some(stored) = state.jobs.get(job.key) {
                job.lease.clone_from(&stored.lease);
            }
        }
        Change::Trigger(step) => {
            if let TriggerStep::Timer { process_instance, root, .. } = &mut **step {
                *root = process_instance.map(|key| state.root_of(key));
            }
        }
        Change::ItemCollected { scope, name, .. } => {
            let collection = short_collection(state, *scope).zip(state.element_ref_of(*scope));
            following.extend(collection.map(|(items, scope)| Detail::Collection {
                scope,
                name: name.clone(),
                parts: parts(items),
            }));
        }
        _ => {}
    }
}

/// A MsgPack list in parts. Large items are shared with the state, and small ones are copied.
fn parts(items: &[Bytes]) -> Vec<Bytes> {
    let are_small = items.iter().map(Bytes::len).sum::<usize>() <= size_of_val(items);
    let (copied, shared) = items.split_at(if are_small { items.len() } else { 0 });
    let mut first = Writer::default();
    first.array(items.len());
    copied.iter().for_each(|item| first.raw(item));
    [&[first.finish()], shared].concat()
}

/// The items of an activity's output collection, if it is recorded after each result.
pub fn short_collection(state: &State, activity: Key) -> Option<&[Bytes]> {
    Some(state.loops.get(activity)?.output_items()).filter(|items| items.len() <= COLLECTION_ITEMS)
}

/// Adds what an event says about earlier records to them.
pub fn amend(event: &Event, records: &mut [Record]) {
    let latest = records.iter_mut().rev();
    match event {
        Event::JobVariablesReported { variables: reported } => {
            for record in latest {
                if let Change::Job { variables, .. } = &mut record.change {
                    *variables = Some(reported.clone());
                    return;
                }
            }
        }
        Event::Noted { note } => {
            let Note::VariableSource { source, after } = **note else { return };
            for record in latest.take_while(|record| record.position > after) {
                if let Change::VariablesSet { origin, .. } = &mut record.change {
                    origin.source = source;
                }
            }
        }
        _ => {}
    }
}

/// Moves the last record before the activation of its process instance, if it has the instance's
/// first variables or its creation. Camunda writes these before the instance exists.
pub fn precede_activation(records: &mut [Record]) {
    let Some((last, earlier)) = records.split_last() else { return };
    let (instance, reach) = match &last.change {
        Change::VariablesSet { scope, .. } if scope.scope.is_none() => (scope.key, 1),
        Change::Detail(detail) => match **detail {
            Detail::Command { value_type: ValueType::ProcessInstanceCreation, key, .. } => {
                (key, earlier.len())
            }
            _ => return,
        },
        _ => return,
    };
    let is_activation = |record: &Record| matches!(&record.change, Change::ElementBegan(began) if began.key == instance);
    let Some(distance) = earlier.iter().rev().take(reach).position(is_activation) else { return };
    let activation = earlier.len() - 1 - distance;
    records[activation..].rotate_right(1);
    records[activation].position = records[activation + 1].position;
}
