//! Direct activation of an element, for start instructions and modifications.
//!
//! Enclosing sub-processes are activated too if they have no instance yet, without their start
//! events and input mappings.

use super::context::{Context, Failure};
use super::{lifecycle, subscriptions};
use crate::incident;
use crate::scope;
use crate::state::{ElementInstance, Entries, Event, Phase, State};
use crate::transaction::Transaction;
use beegate_bpmn::{ElementIndex, ElementKind, Process};
use beegate_model::Key;

/// Checks that an element can be activated directly.
///
/// # Errors
/// The reason, as a sentence.
pub fn can_activate(process: &Process, index: ElementIndex) -> Result<(), &'static str> {
    let element = process.element(index);
    let after_event_gateway = element.incoming.iter().any(|flow| {
        matches!(process.element(process.flow(*flow).source).kind, ElementKind::EventBasedGateway)
    });
    match &element.kind {
        ElementKind::Process => Err("The process itself cannot be activated"),
        ElementKind::StartEvent(_) => {
            Err("The activation of elements with type 'START_EVENT' is not supported")
        }
        ElementKind::BoundaryEvent(_) => {
            Err("The activation of elements with type 'BOUNDARY_EVENT' is not supported")
        }
        _ if after_event_gateway => {
            Err("The activation of events belonging to an event-based gateway is not supported")
        }
        _ if scopes(process, index).any(|scope| {
            matches!(process.element(scope).kind, ElementKind::AdHocSubProcess(_))
        }) =>
        {
            Err("The activation of elements inside an ad-hoc sub-process is not supported")
        }
        _ if scopes(process, index)
            .any(|scope| process.element(scope).multi_instance.is_some()) =>
        {
            Err("The activation of elements inside a multi-instance subprocess is not supported")
        }
        _ => Ok(()),
    }
}

/// The enclosing scopes of an element, innermost first, ending with the process.
pub fn scopes(process: &Process, index: ElementIndex) -> impl Iterator<Item = ElementIndex> + '_ {
    std::iter::successors(process.element(index).flow_scope, |scope| {
        process.element(*scope).flow_scope
    })
}

/// The scope in which an element will be activated.
#[derive(Clone, Debug, PartialEq)]
pub struct Target {
    /// The innermost existing scope.
    pub scope: Key,
    /// The scopes that must be activated inside it, outermost first.
    pub missing: Vec<ElementIndex>,
}

/// Finds the scope for an element in a process instance, or below `ancestor` if that is given.
///
/// # Errors
/// A scope has several instances, so the target is ambiguous.
pub fn target_scope(
    state: &State,
    process_instance: Key,
    ancestor: Option<Key>,
    element: ElementIndex,
) -> Result<Target, Ambiguous> {
    let root = ancestor.unwrap_or(process_instance);
    let Some(from) = state.elements.get(root) else { return Err(Ambiguous) };
    let (start, process) = (from.element, &from.definition.process);
    let mut missing: Vec<ElementIndex> =
        scopes(process, element).take_while(|scope| *scope != start).collect();
    let mut scope = root;
    while let Some(next) = missing.last().copied() {
        let is_next = |key: &Key| {
            let found = state.elements.get(*key);
            found.is_some_and(|found| found.element == next && found.phase == Phase::Active)
        };
        let mut found = state.elements.children(scope).into_iter().filter(is_next);
        match (found.next(), found.next()) {
            (Some(only), None) => {
                scope = only;
                missing.pop();
            }
            (None, _) => break,
            (Some(_), Some(_)) => return Err(Ambiguous),
        }
    }
    missing.reverse();
    Ok(Target { scope, missing })
}

/// A scope has more than one active instance.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Ambiguous;

/// Activates an element after setting `variables`, which are keyed by the element of their scope.
/// Returns the keys of its scopes, innermost first.
pub fn begin(
    tx: &mut Transaction<'_>,
    target_scope: Target,
    element: ElementIndex,
    variables: Vec<(ElementIndex, Entries)>,
) -> Vec<Key> {
    let Target { mut scope, missing } = target_scope;
    for next in missing {
        match enter(tx, next, scope) {
            Some(entered) => scope = entered,
            None => return Vec::new(),
        }
    }
    let around = |key: &Key| tx.state.elements.get(*key)?.scope;
    let scopes: Vec<Key> = std::iter::successors(Some(scope), around).collect();
    let mut own = Entries::new();
    for (target, entries) in variables {
        let is_target =
            |key: &&Key| tx.state.elements.get(**key).is_some_and(|found| found.element == target);
        match scopes.iter().find(is_target).copied() {
            Some(key) => scope::set_local(tx, key, entries),
            None => own.extend(entries),
        }
    }
    if let Some(container) = tx.state.elements.get(scope) {
        let instance = Box::new(ElementInstance::inside(container, element));
        lifecycle::begin(tx, instance, Vec::new(), own);
    }
    scopes
}

/// Activates a sub-process without starting anything in it.
fn enter(tx: &mut Transaction<'_>, element: ElementIndex, scope: Key) -> Option<Key> {
    let new = ElementInstance::inside(tx.state.elements.get(scope)?, element);
    let key = tx.new_key();
    let instance = Box::new(ElementInstance { key, ..new });
    let context = Context::of(&instance);
    tx.emit(Event::ElementActivating { instance, consumed: Vec::new() });
    let subscribed = subscriptions::subscribe(tx, &context);
    tx.emit(Event::ElementActivated { key });
    if let Err(Failure { kind, message }) = subscribed {
        incident::raise(tx, key, kind, message, None);
    }
    Some(key)
}
