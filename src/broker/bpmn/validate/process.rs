//! Validation of a linked process: its sequence flows, and which events may share a scope.

use std::collections::BTreeSet;

use crate::error::Findings;
use crate::model::{
    Boundary, Branching, Element, ElementIndex, ElementKind, Process, Throw, Trigger,
};

/// Validates a process.
pub(crate) fn process(process: &Process, findings: &mut Findings) {
    // Elements that failed to parse are skipped, to avoid follow-up findings.
    let id = |(path, _): (&str, &[String])| path.split(" > ").next().unwrap_or(path).to_owned();
    let invalid: BTreeSet<String> = findings.iter().map(id).collect();
    for index in process.indices() {
        let element = process.element(index);
        if invalid.contains(&element.id) {
            continue;
        }
        if element.is_activity() {
            distinct(process, &element.boundary_events, &element.id, findings);
        }
        match &element.kind {
            ElementKind::Process | ElementKind::SubProcess | ElementKind::EventSubProcess => {
                scope(process, element, findings);
            }
            ElementKind::EndEvent(throw) => {
                if !element.outgoing.is_empty() {
                    let text =
                        "End events must not have outgoing sequence flows to other elements.";
                    findings.add(&element.id, text);
                }
                check_compensation(process, element, throw, findings);
            }
            ElementKind::IntermediateThrowEvent(throw) => {
                check_compensation(process, element, throw, findings);
            }
            ElementKind::BoundaryEvent(boundary) => {
                check_boundary(process, element, boundary, findings);
            }
            ElementKind::ReceiveTask(message) => {
                let awaited = message.name.static_text();
                let names = triggers(process, &element.boundary_events).filter_map(message_name);
                if awaited.is_some() && names.into_iter().any(|name| Some(name) == awaited) {
                    let text = "Cannot reference the same message name as a boundary event";
                    findings.add(&element.id, text);
                }
            }
            ElementKind::ExclusiveGateway(branching) => {
                let text = "Must have a condition or be default flow";
                gateway(process, index, branching, text, findings);
            }
            ElementKind::InclusiveGateway(branching) => {
                gateway(process, index, branching, "Must have a condition", findings);
            }
            ElementKind::EventBasedGateway => event_gateway(process, element, findings),
            _ => {}
        }
        let is_branching = matches!(
            element.kind,
            ElementKind::ExclusiveGateway(_) | ElementKind::InclusiveGateway(_)
        );
        if !is_branching
            && element.outgoing.iter().any(|flow| process.flow(*flow).condition.is_some())
        {
            let text =
                "Conditional sequence flows are only supported at exclusive or inclusive gateway";
            findings.add(&element.id, text);
        }
    }
}

fn scope(process: &Process, scope: &Element, findings: &mut Findings) {
    if !matches!(scope.kind, ElementKind::Process) {
        if scope.starts.len() != 1 {
            findings.add(&scope.id, "Must have exactly one start event");
        }
    } else if scope.starts.is_empty() {
        findings.add(&scope.id, "Must have at least one start event");
    } else if scope.starts.len() - triggers(process, &scope.starts).count() > 1 {
        findings.add(&scope.id, "Multiple none start events are not allowed");
    }
    if matches!(scope.kind, ElementKind::Process) {
        let signals = triggers(process, &scope.starts).filter_map(signal_name);
        unique_names(signals.collect(), "signal", &scope.id, findings);
    }
    distinct(process, &scope.event_sub_processes, &scope.id, findings);
}

/// Returns the triggers of these events.
pub(super) fn triggers<'a>(
    process: &'a Process,
    events: &'a [ElementIndex],
) -> impl Iterator<Item = &'a Trigger> {
    events.iter().filter_map(|index| match &process.element(*index).kind {
        ElementKind::StartEvent(start) => start.trigger.as_ref(),
        ElementKind::BoundaryEvent(boundary) => Some(&boundary.trigger),
        ElementKind::IntermediateCatchEvent(trigger) => Some(trigger),
        _ => None,
    })
}

pub(super) fn message_name(trigger: &Trigger) -> Option<&str> {
    match trigger {
        Trigger::Message(message) => Some(message.name.text()),
        _ => None,
    }
}

fn signal_name(trigger: &Trigger) -> Option<&str> {
    match trigger {
        Trigger::Signal(name) => Some(name.text()),
        _ => None,
    }
}

/// Returns each name that occurs more than once.
pub(super) fn duplicates<T: Ord + Copy>(mut names: Vec<T>) -> Vec<T> {
    names.sort_unstable();
    let mut found: Vec<T> =
        names.windows(2).filter(|pair| pair[0] == pair[1]).map(|pair| pair[0]).collect();
    found.dedup();
    found
}

pub(super) fn unique_names(names: Vec<&str>, what: &str, id: &str, findings: &mut Findings) {
    for name in duplicates(names) {
        let text = format!(
            "Multiple {what} event definitions with the same name '{name}' are not allowed."
        );
        findings.add(id, text);
    }
}

/// The catch events of one scope must have distinct triggers.
fn distinct(process: &Process, events: &[ElementIndex], id: &str, findings: &mut Findings) {
    unique_names(
        triggers(process, events).filter_map(message_name).collect(),
        "message",
        id,
        findings,
    );
    unique_names(
        triggers(process, events).filter_map(signal_name).collect(),
        "signal",
        id,
        findings,
    );
    let errors = triggers(process, events).filter_map(|trigger| match trigger {
        Trigger::Error(code) => Some(code.as_deref()),
        _ => None,
    });
    unique_codes(errors.collect(), "error", id, findings);
    let escalations = triggers(process, events).filter_map(|trigger| match trigger {
        Trigger::Escalation(code) => Some(code.as_deref()),
        _ => None,
    });
    unique_codes(escalations.collect(), "escalation", id, findings);
}

fn unique_codes(codes: Vec<Option<&str>>, what: &str, id: &str, findings: &mut Findings) {
    for code in duplicates(codes) {
        let text = match code {
            Some(code) => format!(
                "Multiple {what} catch events with the same {what} code '{code}' are not supported on the same scope."
            ),
            None => format!(
                "The same scope can not contain more than one {what} catch event without {what} code. An {what} catch event without {what} code catches all {what}s."
            ),
        };
        findings.add(id, text);
    }
}

fn check_boundary(
    process: &Process,
    event: &Element,
    boundary: &Boundary,
    findings: &mut Findings,
) {
    let activity = process.element(boundary.attached_to);
    if !activity.is_activity() || activity.flow_scope != event.flow_scope {
        findings.add(&event.id, "Must be attached to an activity");
    }
    if !event.incoming.is_empty() {
        findings.add(&event.id, "Cannot have incoming sequence flows");
    }
    match &boundary.trigger {
        Trigger::Compensation(handler) => check_handler(process.element(*handler), findings),
        Trigger::Escalation(_)
            if !matches!(
                activity.bpmn_element_type(),
                "SUB_PROCESS" | "AD_HOC_SUB_PROCESS" | "CALL_ACTIVITY"
            ) =>
        {
            let text = "An escalation boundary event should only be attached to a subprocess, or a call activity.";
            findings.add(&event.id, text);
        }
        _ => {}
    }
}

fn check_handler(handler: &Element, findings: &mut Findings) {
    let mut reject = |has: bool, what: &str| {
        if has {
            findings.add(&handler.id, format!("A compensation handler should have no {what}"));
        }
    };
    reject(!handler.incoming.is_empty(), "incoming sequence flows");
    reject(!handler.outgoing.is_empty(), "outgoing sequence flows");
    reject(!handler.boundary_events.is_empty(), "boundary events");
}

/// The activity that a compensation throw event references must be compensable and in its scope.
fn check_compensation(process: &Process, event: &Element, throw: &Throw, findings: &mut Findings) {
    let Throw::Compensation(Some(activity)) = throw else { return };
    let activity = process.element(*activity);
    let compensable = matches!(activity.kind, ElementKind::SubProcess)
        || triggers(process, &activity.boundary_events)
            .any(|trigger| matches!(trigger, Trigger::Compensation(_)));
    if !compensable {
        let text = format!(
            "The referenced compensation activity '{}' must have either a compensation boundary event or be a subprocess",
            activity.id
        );
        findings.add(&event.id, text);
    }
    let scope = event.flow_scope.map(|scope| process.element(scope));
    let outer = scope.filter(|scope| matches!(scope.kind, ElementKind::EventSubProcess));
    if activity.flow_scope != event.flow_scope
        && outer.is_none_or(|scope| scope.flow_scope != activity.flow_scope)
    {
        let text = format!(
            "The referenced compensation activity '{}' must be in the same scope as the compensation throw event",
            activity.id
        );
        findings.add(&event.id, text);
    }
}

fn gateway(
    process: &Process,
    index: ElementIndex,
    branching: &Branching,
    no_condition: &str,
    findings: &mut Findings,
) {
    let element = process.element(index);
    if branching.default.is_some_and(|default| process.flow(default).source != index) {
        findings.add(&element.id, "Default flow must start at gateway");
    }
    // A joining gateway has one outgoing flow, which needs no condition.
    if element.outgoing.len() < 2 {
        return;
    }
    for index in &element.outgoing {
        let flow = process.flow(*index);
        if flow.condition.is_none() && branching.default != Some(*index) {
            findings.add(&flow.id, no_condition);
        }
    }
}

fn event_gateway(process: &Process, gateway: &Element, findings: &mut Findings) {
    if gateway.outgoing.len() < 2 {
        let text = "Event-based gateway must have at least 2 outgoing sequence flows.";
        findings.add(&gateway.id, text);
    }
    let target = |flow| process.flow(flow).target;
    let events: Vec<ElementIndex> = gateway.outgoing.iter().copied().map(target).collect();
    let awaited = triggers(process, &events).filter(|trigger| {
        matches!(
            trigger,
            Trigger::Message(_) | Trigger::Timer(_) | Trigger::Signal(_) | Trigger::Condition(_)
        )
    });
    if awaited.count() < events.len() {
        let text = "Event-based gateway must not have an outgoing sequence flow to other elements than message/timer/signal/conditional intermediate catch events.";
        findings.add(&gateway.id, text);
    }
    if events.iter().any(|event| process.element(*event).incoming.len() > 1) {
        let text = "Target elements of an event gateway must not have any additional incoming sequence flows other than that from the event gateway.";
        findings.add(&gateway.id, text);
    }
    distinct(process, &events, &gateway.id, findings);
}
