//! Processes and embedded sub-processes.

use std::sync::Arc;

use super::context::Context;
use super::{jump, lifecycle, message_start};
use crate::api::Response;
use crate::state::{
    Definition, ElementInstance, Entries, Entry, Event, Labels, Occurrence, Phase, Step,
};
use crate::variables::scope;

use crate::execution::transaction::Transaction;
use beegate_bpmn::{ElementIndex, ElementKind};
use beegate_model::intent::{process_instance_creation, process_instance_result};
use beegate_model::{EmbeddedError, Key, RejectionType, ValueType};
use beegate_wire::record::{
    ProcessInstanceCreationRecord, ProcessInstanceResultRecord, Record, property_bytes,
    with_properties,
};
use bytes::Bytes;

/// The options with which a process instance is created.
pub struct Launch {
    /// The elements to start at.
    pub starts: Vec<ElementIndex>,
    /// The elements after which it is terminated.
    pub ends_after: Vec<ElementIndex>,
    /// Its tags and business id.
    pub names: Option<Box<Labels>>,
}

/// Starts a process instance and returns its key.
pub fn start(
    tx: &mut Transaction<'_>,
    definition: &Arc<Definition>,
    variables: Entries,
    launch: Launch,
) -> Key {
    let Launch { starts, ends_after, names } = launch;
    let entry = Entry::Elements(starts);
    let new = ElementInstance::process(Key::NONE, definition.clone());
    create(tx, ElementInstance { entry, ends_after: ends_after.into(), names, ..new }, variables)
}

/// Encodes the record of a process instance together with its tags and business id.
pub fn labelled(record: &impl Record, names: Option<&Labels>) -> Bytes {
    let plain = record.to_bytes();
    let Some(Labels { tags, business_id, .. }) = names else { return plain };
    let more = [("tags", property_bytes(tags)), ("businessId", property_bytes(business_id))];
    // A record is always a map.
    with_properties(&plain, &more).unwrap_or(plain)
}

/// Whether an active process instance must be terminated after this element.
pub fn ends_after(tx: &Transaction<'_>, process_instance: Key, element: ElementIndex) -> bool {
    let process = tx.state.elements.get(process_instance);
    process.is_some_and(|process| {
        process.phase == Phase::Active && process.ends_after.contains(&element)
    })
}

/// Starts a process instance at a start event that was triggered with these variables.
pub fn start_by_event(
    tx: &mut Transaction<'_>,
    definition: &Arc<Definition>,
    event: ElementIndex,
    carried: Entries,
    names: Option<Box<Labels>>,
) -> Key {
    let entry = Entry::Event(Box::new(Occurrence { event, variables: carried }));
    let new = ElementInstance::process(Key::NONE, definition.clone());
    create(tx, ElementInstance { entry, names, ..new }, Entries::new())
}

/// Starts a process that a call activity calls, `depth` calls deep.
pub fn start_called(
    tx: &mut Transaction<'_>,
    definition: &Arc<Definition>,
    variables: Entries,
    caller: Key,
    depth: usize,
    business_id: String,
) {
    let names = Labels::new(Vec::new(), business_id);
    let new = ElementInstance::process(Key::NONE, definition.clone());
    create(tx, ElementInstance { caller: Some(caller), depth, names, ..new }, variables);
}

fn create(tx: &mut Transaction<'_>, instance: ElementInstance, variables: Entries) -> Key {
    lifecycle::begin(tx, Box::new(instance), Vec::new(), variables)
}

/// Whether an activating scope begins at a start event, and not at the elements of start
/// instructions.
pub fn has_start_event_ahead(tx: &Transaction<'_>, context: &Context) -> bool {
    let is_start = |element: &ElementIndex| {
        matches!(context.definition.process.element(*element).kind, ElementKind::StartEvent(_))
    };
    match tx.state.elements.get(context.key).map(|instance| &instance.entry) {
        Some(Entry::Elements(elements)) => elements.iter().any(is_start),
        _ => true,
    }
}

/// Activates a scope and starts its content.
pub fn enter(tx: &mut Transaction<'_>, context: &Context) {
    let Some(instance) = tx.state.elements.get(context.key) else { return };
    let entry = instance.entry.clone();
    tx.emit(Event::ElementActivated { key: context.key });
    match entry {
        Entry::Start => {
            let start = match context.element().kind {
                // A modification or a start instruction activated it without its trigger.
                ElementKind::EventSubProcess => context.element().starts.first().copied(),
                _ => context.definition.process.none_start(context.index),
            };
            if let Some(element) = start {
                begin(tx, element, context.key);
            }
        }
        Entry::Elements(elements) => {
            for element in elements {
                let process = &context.definition.process;
                let inside = process.element(element).flow_scope != Some(context.index);
                match jump::target_scope(tx.state, context.key, None, element) {
                    // A nested element needs its enclosing sub-processes activated.
                    Ok(target_scope) if inside => {
                        if let Some(key) = jump::begin(tx, target_scope, element, Vec::new()) {
                            lifecycle::prepare(tx, key);
                        }
                    }
                    _ => begin(tx, element, context.key),
                }
            }
        }
        Entry::Event(occurrence) => {
            let Occurrence { event, variables } = *occurrence;
            lifecycle::activate(tx, event, context.key, Vec::new(), Some(variables));
        }
    }
}

fn begin(tx: &mut Transaction<'_>, element: ElementIndex, scope: Key) {
    tx.push(Step::Activate { element, scope, consumed: Vec::new() });
}

/// Completes a process instance and responds to the request that awaits its result.
pub fn completed(tx: &mut Transaction<'_>, context: &Context) {
    let key = context.key;
    if let Some(awaiting) = tx.state.requests.get(key) {
        let request = awaiting.request;
        let record = ProcessInstanceResultRecord {
            bpmn_process_id: context.definition.process_id().to_owned(),
            process_definition_key: context.definition.key.0,
            process_instance_key: key.0,
            version: context.definition.version,
            tenant_id: context.definition.tenant.to_string(),
            variables: scope::collect(tx.state, key, &awaiting.fetch_variables),
        };
        tx.emit(Event::ResultSent { process_instance: key });
        let names = tx.state.elements.get(key).and_then(|process| process.names.as_deref());
        let response = Response::Event {
            key,
            value_type: ValueType::ProcessInstanceResult,
            intent: process_instance_result::COMPLETED,
            value: labelled(&record, names),
        };
        tx.reply(request, response);
    }
    let caller = tx.state.elements.get(key).and_then(|process| process.caller);
    if let Some(caller) = caller {
        tx.push(if tx.state.is_ending(caller) {
            // It was interrupted just now, and waits for this instance to end.
            Step::CheckScope { key: caller }
        } else {
            Step::CompleteWith { key: caller, variables: scope::visible(tx.state, key) }
        });
    }
    remove(tx, key, Event::ElementCompleted { key });
}

/// Removes a canceled process instance. A request that awaits its result is rejected; a JVM broker
/// would never respond to it.
pub fn terminated(tx: &mut Transaction<'_>, key: Key) {
    if let Some(awaiting) = tx.state.requests.get(key) {
        let request = awaiting.request;
        let process_instance_key = key.0;
        let mut record =
            ProcessInstanceCreationRecord { process_instance_key, ..Default::default() };
        if let Some(instance) = tx.state.elements.get(key) {
            instance.definition.process_id().clone_into(&mut record.bpmn_process_id);
            record.process_definition_key = instance.definition.key.0;
            record.version = instance.definition.version;
        }
        tx.emit(Event::ResultSent { process_instance: key });
        let response = Response::Rejection {
            rejection: RejectionType::InvalidState,
            reason: format!(
                "{} of process instance '{key}', but it was cancelled",
                EmbeddedError::ResultCancelled.marker()
            ),
            value: record.to_bytes(),
            key: Key::NONE,
            value_type: ValueType::ProcessInstanceCreation,
            intent: process_instance_creation::CREATE_WITH_AWAITING_RESULT,
        };
        tx.reply(request, response);
    }
    if let Some(caller) = tx.state.elements.get(key).and_then(|process| process.caller) {
        tx.push(Step::CheckScope { key: caller });
    }
    remove(tx, key, Event::ElementTerminated { key });
}

/// Emits the end of a process instance, and starts the instances that had to wait for it.
fn remove(tx: &mut Transaction<'_>, key: Key, end: Event) {
    let business_id = tx.state.business_id(key);
    let freed = (tx.config.options.unique_business_ids && !business_id.is_empty())
        .then(|| Some((tx.state.elements.get(key)?.definition.clone(), business_id.to_owned())));
    tx.emit(end);
    message_start::instance_ended(tx, key);
    if let Some((definition, business_id)) = freed.flatten() {
        message_start::business_id_freed(tx, definition.process_id(), &business_id);
    }
}

/// Whether business ids must be unique, and a running root instance of the process has this one.
pub fn is_business_id_taken(
    tx: &Transaction<'_>,
    tenant: &str,
    process_id: &str,
    id: &str,
) -> bool {
    tx.config.options.unique_business_ids
        && tx.state.elements.with_business_id(id).any(|ElementInstance { definition, .. }| {
            *definition.tenant == *tenant && definition.process_id() == process_id
        })
}
