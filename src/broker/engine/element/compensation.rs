//! Compensation of completed activities.
//!
//! The handlers run as children of the throw event: it completes when they do, and they are
//! terminated with it.

use super::context::Context;
use super::lifecycle;
use crate::execution::transaction::Transaction;
use crate::state::{Compensation, ElementInstance, Event, Part, Step};
use beegate_bpmn::{ElementIndex, ElementKind, Trigger};
use beegate_model::Key;

/// Registers the compensation handlers of a completed activity.
pub fn register(tx: &mut Transaction<'_>, context: &Context) {
    let Some(scope) = context.scope else { return };
    let process = &context.definition.process;
    // What an event sub-process did cannot be compensated once it has ended.
    let is_sub_process =
        matches!(context.element().kind, ElementKind::SubProcess | ElementKind::AdHocSubProcess(_));
    if is_sub_process && !tx.state.compensations.of_scope(context.key).is_empty() {
        tx.emit(Event::CompensationsMoved {
            from: context.key,
            to: scope,
            activity: context.index,
        });
    }
    for event in &context.element().boundary_events {
        if let ElementKind::BoundaryEvent(boundary) = &process.element(*event).kind
            && let Trigger::Compensation(handler) = boundary.trigger
        {
            let compensation = Compensation { done: context.key, activity: context.index, handler };
            tx.emit(Event::CompensationAdded { scope, compensation });
        }
    }
}

/// Passes the compensations of a completed inner instance on to its multi-instance body or ad-hoc
/// sub-process. The activity's own handler is registered once, when the whole activity completes.
pub fn register_inner(tx: &mut Transaction<'_>, context: &Context) {
    let Some(scope) = context.scope else { return };
    let mut done = tx.state.compensations.of_scope(context.key).to_vec();
    if !matches!(context.part, Part::Flow(_)) {
        done.iter_mut().for_each(|compensation| compensation.activity = context.index);
    }
    for compensation in done {
        tx.emit(Event::CompensationAdded { scope, compensation });
    }
}

/// Compensates one activity, or all completed activities in the scope of the throw event.
pub fn begin(tx: &mut Transaction<'_>, context: &Context, activity: Option<ElementIndex>) {
    let mut handlers = Vec::new();
    for scope in scopes(tx, context) {
        let done = tx.state.compensations.of_scope(scope);
        let wanted = |done: &&Compensation| activity.is_none_or(|wanted| wanted == done.activity);
        let before = handlers.len();
        handlers.extend(done.iter().filter(wanted).map(|done| done.handler));
        if handlers.len() > before {
            tx.emit(Event::CompensationsTaken { scope, activity });
        }
    }
    if handlers.is_empty() {
        return tx.push(Step::Complete { key: context.key });
    }
    for handler in handlers {
        pass_boundary_event(tx, context, handler);
        let Some(event) = tx.state.elements.get(context.key) else { return };
        let instance = ElementInstance::inside(event, handler);
        lifecycle::begin(tx, Box::new(instance), Vec::new(), Vec::new());
    }
}

/// Activates and completes the boundary event that leads to a handler. It has no behaviour.
fn pass_boundary_event(tx: &mut Transaction<'_>, context: &Context, handler: ElementIndex) {
    let process = &context.definition.process;
    let leads_there = |event: &ElementIndex| match &process.element(*event).kind {
        ElementKind::BoundaryEvent(boundary) => {
            matches!(boundary.trigger, Trigger::Compensation(target) if target == handler)
        }
        _ => false,
    };
    let key = tx.new_key();
    let throw_event = tx.state.elements.get(context.key);
    let Some((throw_event, event)) = throw_event.zip(process.indices().find(leads_there)) else {
        return;
    };
    let instance = Box::new(ElementInstance { key, ..ElementInstance::inside(throw_event, event) });
    tx.emit(Event::ElementActivating { instance, consumed: Vec::new() });
    tx.emit(Event::ElementActivated { key });
    tx.emit(Event::ElementCompleting { key });
    tx.emit(Event::ElementCompleted { key });
}

/// The scopes to compensate: that of the event and, for an event sub-process, the enclosing one
/// too.
fn scopes(tx: &Transaction<'_>, context: &Context) -> Vec<Key> {
    let mut scopes = Vec::new();
    let mut current = context.scope.and_then(|scope| tx.state.elements.get(scope));
    while let Some(instance) = current {
        scopes.push(instance.key);
        let element = instance.definition.process.element(instance.element);
        let outer = instance.scope.filter(|_| matches!(element.kind, ElementKind::EventSubProcess));
        current = outer.and_then(|scope| tx.state.elements.get(scope));
    }
    scopes
}
