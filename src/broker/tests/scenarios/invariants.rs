//! What must hold between any two commands. `history` checks the records themselves.

use std::collections::BTreeSet;

use serde_json::Value as Json;

use super::history::{History, parent};
use super::view::View;
use crate::search::Index;
use beegate_bpmn::{ElementKind, Throw, Trigger};
use beegate_engine::ElementRef;
use beegate_model::Key;
use beegate_wire::msgpack::json::msgpack_to_json;

/// The element instances that jobs, user tasks, incidents and subscriptions belong to.
fn owners(view: &View) -> impl Iterator<Item = (&'static str, Key)> {
    let jobs = view.jobs.iter().map(|it| ("job", it.element_instance));
    jobs.chain(view.tasks.iter().map(|it| ("user task", it.task.element_instance)))
        .chain(view.incidents.iter().map(|it| ("incident", it.element_instance)))
        .chain(view.subscriptions.iter().map(|it| ("message", it.id.element_instance)))
        .chain(view.timers.iter().map(|(_, owner)| ("timer", *owner)))
        .chain(view.awaited.iter().map(|(owner, _)| ("event", *owner)))
}

/// Nothing outlives the element instance or the process instance that it belongs to.
pub fn nothing_is_left(view: &View) {
    let parents = view.elements.values().filter_map(|it| Some(("element", parent(it)?)));
    for (what, owner) in owners(view).chain(parents) {
        assert!(view.elements.contains_key(&owner), "a {what} of the ended {owner} is left");
    }
}

/// Every element instance waits for something that can be named.
///
/// A scope without children has nothing that could reach a join, so it must end. Camunda makes an
/// exception: it keeps the scope while it counts a token at a join. That happens if another branch of
/// a parallel join ended elsewhere or was terminated, or if more tokens wait than a modification has
/// activated elements. An inclusive join behind such a parallel join waits too.
pub fn everything_waits(view: &View, history: &History) {
    let parents: BTreeSet<Key> = view.elements.values().filter_map(parent).collect();
    for element in view.elements.values().filter(|it| !parents.contains(&it.key)) {
        let kind = &element.element().kind;
        // The subscription of a boundary event or an event sub-process is not what it waits for.
        let is_event = !element.is_body
            && matches!(
                kind,
                ElementKind::IntermediateCatchEvent(_)
                    | ElementKind::ReceiveTask(_)
                    | ElementKind::EventBasedGateway
            );
        let has_own = owners(view).any(|(what, owner)| {
            owner == element.key && (is_event || !matches!(what, "message" | "timer"))
        });
        let is_handler =
            |it: &ElementRef| it.scope == element.scope && it.element().id.starts_with("undo");
        let compensates =
            matches!(kind, ElementKind::IntermediateThrowEvent(Throw::Compensation(_)))
                && view.elements.values().any(is_handler);
        let waits = has_own
            || compensates
            || escalates_in_vain(view, element)
            || view.suspended.contains(&element.process_instance)
            || history.tokens.get(&element.key).is_some_and(|tokens| *tokens > 0);
        assert!(waits, "{} ({}) waits for nothing", element.element_id(), element.element_type());
    }
}

/// Whether an escalation is thrown inside an event sub-process, and an interrupting one of the same
/// scope would catch it. Camunda then neither triggers that one nor completes the throw event.
fn escalates_in_vain(view: &View, thrower: &ElementRef) -> bool {
    let (ElementKind::EndEvent(Throw::Escalation(_))
    | ElementKind::IntermediateThrowEvent(Throw::Escalation(_))) = &thrower.element().kind
    else {
        return false;
    };
    let around = std::iter::successors(Some(thrower), |it| view.elements.get(&parent(it)?));
    let handlers = around.filter(|it| matches!(it.element().kind, ElementKind::EventSubProcess));
    handlers.filter_map(|handler| view.elements.get(&handler.scope?)).any(|scope| {
        let starts = scope.element().event_sub_processes.iter();
        let mut starts = starts.map(|start| scope.definition.process.element(*start));
        starts.any(|it| it.interrupts() && matches!(it.trigger(), Some(Trigger::Escalation(_))))
    })
}

/// The searches find exactly what the engine has.
pub fn searches_match(view: &View, index: &Index) {
    let compare = |collection: &str, condition: &str, fields: &str, expected: Vec<String>| {
        let text = |it: &Json| it.as_str().map_or_else(|| it.to_string(), str::to_owned);
        let line =
            |item: &Json| fields.split(' ').map(|it| text(&item[it])).collect::<Vec<_>>().join(" ");
        let mut found: Vec<String> = index.items(collection, condition).iter().map(line).collect();
        let mut expected = expected;
        found.sort();
        expected.sort();
        assert_eq!(found, expected, "{collection}: {fields}");
    };
    // The position of an element instance, as the rows of its jobs and incidents show it too.
    let place = |key: Key| {
        let it = &view.elements[&key];
        format!(
            "{key} {} {} {} {}",
            it.element_id(),
            it.definition.key,
            it.root,
            it.definition.tenant
        )
    };
    let fields = |more: &str| {
        format!(
            "elementInstanceKey elementId processDefinitionKey rootProcessInstanceKey tenantId {more}"
        )
    };
    let (processes, elements): (Vec<_>, Vec<_>) =
        view.elements.values().partition(|it| it.scope.is_none());
    let process = |it: &ElementRef| {
        let state = if view.suspended.contains(&it.key) { "SUSPENDED" } else { "ACTIVE" };
        format!("{} {} {state}", it.key, it.definition.key)
    };
    let columns = "processInstanceKey processDefinitionKey state";
    compare(
        "process-instances",
        "endDate IS NULL",
        columns,
        processes.into_iter().map(process).collect(),
    );
    let elements = elements.iter().map(|it| format!("{} {}", place(it.key), it.element_type()));
    compare("element-instances", "state = 'ACTIVE'", &fields("type"), elements.collect());
    let jobs = view
        .jobs
        .iter()
        .map(|it| format!("{} {} {}", place(it.element_instance), it.key, it.retries));
    compare("jobs", "endTime IS NULL", &fields("jobKey retries"), jobs.collect());
    let tasks =
        view.tasks.iter().map(|it| format!("{} {}", place(it.task.element_instance), it.state));
    compare("user-tasks", "completionDate IS NULL", &fields("state"), tasks.collect());
    let incidents =
        view.incidents.iter().map(|it| format!("{} {}", place(it.element_instance), it.key));
    compare("incidents", "state = 'ACTIVE'", &fields("incidentKey"), incidents.collect());
    let timers = view
        .timers
        .iter()
        .map(|(key, owner)| format!("{key} {}", view.elements[owner].definition.key));
    compare(
        "timers",
        "processInstanceKey IS NOT NULL",
        "timerKey processDefinitionKey",
        timers.collect(),
    );

    // A subscription that stays open after a message keeps the state `CORRELATED`.
    let keys: Vec<String> = view.subscriptions.iter().map(|it| it.key.to_string()).collect();
    let open = format!(
        "startEventId IS NULL AND (messageSubscriptionState = 'CREATED' OR \
         messageSubscriptionState = 'CORRELATED' AND messageSubscriptionKey IN ({}))",
        keys.join(", ")
    );
    let subscriptions = view.subscriptions.iter().map(|it| {
        let definition = &view.elements[&it.id.element_instance].definition;
        format!("{} {} {}", it.key, definition.process_id(), definition.key)
    });
    let columns = "messageSubscriptionKey processDefinitionId processDefinitionKey";
    compare("message-subscriptions", &open, columns, subscriptions.collect());

    let scopes: Vec<String> = view.elements.keys().map(Key::to_string).collect();
    let variables = view.variables.iter();
    let variables = variables
        .map(|(scope, name, it)| format!("{scope} {name} {}", msgpack_to_json(it).unwrap()));
    compare(
        "variables",
        &format!("scopeKey IN ({})", scopes.join(", ")),
        "scopeKey name value",
        variables.collect(),
    );
}
