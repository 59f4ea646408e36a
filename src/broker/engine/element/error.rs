//! Errors and escalations: thrown in a scope and caught by the nearest matching event.

use super::context::{Context, Failure};
use super::{catch_event, expression};
use crate::execution::transaction::Transaction;
use crate::state::{ElementInstance, Entries, IncidentKind, Phase};
use beegate_bpmn::{ElementIndex, ElementKind, Trigger};
use beegate_feel::Expression;
use beegate_model::Key;

/// A thrown error or escalation, with its code.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Thrown<'a> {
    /// An error.
    Error(&'a str),
    /// An escalation.
    Escalation(&'a str),
}

impl Thrown<'_> {
    /// Whether an event catches this, either by its code or as a catch-all.
    fn is_caught_by(self, trigger: &Trigger, by_code: bool) -> bool {
        let (code, caught) = match (self, trigger) {
            (Self::Error(code), Trigger::Error(caught))
            | (Self::Escalation(code), Trigger::Escalation(caught)) => (code, caught),
            _ => return false,
        };
        match caught {
            Some(caught) => by_code && caught == code,
            None => !by_code,
        }
    }
}

/// A matching catch event.
#[derive(Clone, Debug, PartialEq)]
pub struct Catcher {
    /// The activity or scope that the event is attached to.
    watched: Key,
    /// A boundary event, or the start event of an event sub-process.
    event: ElementIndex,
    /// Whether the event terminates what runs there.
    pub interrupts: bool,
}

impl Catcher {
    /// The id of the catch event, unless it starts an event sub-process of an interrupted scope.
    /// Camunda's search for an escalation ends at such an event, although it cannot be triggered.
    pub fn event_id(&self, tx: &Transaction<'_>) -> Option<String> {
        let watched = tx.state.elements.get(self.watched)?;
        let event = watched.definition.process.element(self.event);
        if watched.interrupted && matches!(event.kind, ElementKind::StartEvent(_)) {
            return None;
        }
        Some(event.id.clone())
    }
}

/// The element instances whose events may catch this, nearest first.
fn searched<'a>(
    tx: &'a Transaction<'_>,
    thrower: Key,
    thrown: Thrown<'_>,
) -> impl Iterator<Item = &'a ElementInstance> {
    let elements = &tx.state.elements;
    let skips_interrupted = matches!(thrown, Thrown::Error(_));
    let around = std::iter::successors(elements.get(thrower), move |instance| {
        if instance.interrupted {
            elements.get(elements.get(instance.process_instance)?.caller?)
        } else {
            elements.get(instance.container()?)
        }
    });
    around.filter(move |instance| !(skips_interrupted && instance.interrupted))
}

/// The event nearest to `thrower` that catches this.
pub fn find_catcher(tx: &Transaction<'_>, thrower: Key, thrown: Thrown<'_>) -> Option<Catcher> {
    for instance in searched(tx, thrower, thrown).filter(|it| it.phase == Phase::Active) {
        let process = &instance.definition.process;
        let element = process.element(instance.element);
        let boundary = instance.part.boundary_events(element);
        let inside = instance.part.event_sub_processes(element);
        let catches = |event: &&ElementIndex, by_code: bool| {
            let trigger = process.element(**event).trigger();
            trigger.is_some_and(|trigger| thrown.is_caught_by(trigger, by_code))
        };
        // An event with this code takes precedence over a catch-all.
        let events = || inside.iter().chain(boundary);
        let by_code = events().find(|event| catches(event, true));
        if let Some(&event) = by_code.or_else(|| events().find(|event| catches(event, false))) {
            let interrupts = process.element(event).interrupts();
            return Some(Catcher { watched: instance.key, event, interrupts });
        }
    }
    None
}

/// Triggers the catch event.
pub fn catch(tx: &mut Transaction<'_>, catcher: &Catcher, variables: Entries) {
    catch_event::trigger(tx, catcher.watched, catcher.event, variables);
}

/// The incident message for an uncaught error. It lists the codes that would be caught, by scope.
pub fn uncaught(tx: &Transaction<'_>, thrower: Key, code: &str, message: &str) -> String {
    let mut events = Vec::new();
    for instance in searched(tx, thrower, Thrown::Error(code)) {
        let process = &instance.definition.process;
        let element = process.element(instance.element);
        let inside = instance.part.event_sub_processes(element);
        let watching = inside.iter().chain(instance.part.boundary_events(element));
        let mut codes: Vec<&str> = watching
            .filter_map(|event| match process.element(*event).trigger()? {
                Trigger::Error(code) => code.as_deref(),
                _ => None,
            })
            .collect();
        codes.sort_unstable_by(|left, right| right.cmp(left));
        events.extend(codes);
    }
    let detail =
        if message.is_empty() { String::new() } else { format!(" with message '{message}'") };
    let available = match events.as_slice() {
        [] => "No error events are available in the scope.".to_owned(),
        events => format!("Available error events are [{}]", events.join(", ")),
    };
    format!(
        "Expected to throw an error event with the code '{code}'{detail}, but it was not caught. {available}"
    )
}

/// Finds the catch event for an error end event.
pub fn prepare(
    tx: &Transaction<'_>,
    context: &Context,
    code: &Expression,
) -> Result<Catcher, Failure> {
    let code = expression::string(tx, context.key, code)?;
    find_catcher(tx, context.key, Thrown::Error(&code)).ok_or_else(|| {
        let message = uncaught(tx, context.key, &code, "");
        Failure::new(IncidentKind::UnhandledErrorEvent, message)
    })
}
