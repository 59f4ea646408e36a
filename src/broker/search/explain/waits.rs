//! What a running node of the tree waits for. Each wait has a `text` that completes "it waits
//! for", and the keys with which a user can end it.

use std::collections::HashMap;

use jiff::Timestamp;
use rusqlite::{Connection, OptionalExtension as _, params};
use serde_json::{Value as Json, json};

use super::items::{array, key_of, string};
use super::text;
use beegate_bpmn::{Element, ElementIndex, ElementKind, Process, Trigger};
use beegate_model::Millis;

/// The type of the jobs that stand for user tasks.
const USER_TASK_JOB: &str = "io.camunda.zeebe:userTask";

/// A running node, and what else is known about it.
pub struct Facts<'a> {
    /// The node, with its jobs, user task and incidents.
    pub node: &'a Json,
    /// Its process.
    pub process: Option<&'a Process>,
    /// Its message subscriptions, including closed ones.
    pub subscriptions: &'a [Json],
    /// Its pending timers.
    pub timers: &'a [Json],
    /// Whether the caller sees anything inside it.
    pub has_children: bool,
    /// Whether something inside it is running.
    pub has_running_children: bool,
    /// The broker's time.
    pub now: Millis,
}

/// The waits of a node: first the work that it needs, then the events that it listens to.
pub fn of(database: &Connection, facts: &Facts<'_>) -> rusqlite::Result<Vec<Json>> {
    let Facts { node, process, subscriptions, timers, has_children, has_running_children, now } =
        *facts;
    let incidents = array(&node["incidents"]);
    let has_incident = |job: &Json| incidents.iter().any(|it| it["jobKey"] == job["jobKey"]);
    let jobs = array(&node["jobs"]).iter().filter(|job| job["endTime"].is_null());

    let mut waits = Vec::new();
    if node["state"] == "SUSPENDED" {
        waits.push(json!({"kind": "SUSPENDED", "text": "its resumption: it is suspended"}));
    }
    waits.extend(incidents.iter().map(incident));
    waits.extend(jobs.clone().filter(|it| !has_incident(it)).map(|it| job(it, now)));
    if node["userTask"]["state"] == "CREATED" {
        let task = &node["userTask"];
        waits.push(user_task(&task["assignee"], &task["userTaskKey"], &Json::Null));
    }
    if node["type"] == "CALL_ACTIVITY" && !has_children && waits.is_empty() {
        waits.push(json!({"kind": "CALLED", "text": "a called instance that you may not read"}));
    }
    if node["type"] == "AD_HOC_SUB_PROCESS" && !has_running_children && waits.is_empty() {
        waits.push(json!({"kind": "ACTIVATION", "text": "one of its elements to be activated"}));
    }
    waits.extend(subscriptions.iter().filter(|it| is_open(it, process)).map(message));
    waits.extend(timers.iter().map(timer));

    let Some(process) = process else { return Ok(waits) };
    let Some(element) = find(process, &node["elementId"]) else { return Ok(waits) };
    // An element listens to events only between its activation and its completion.
    let is_between = incidents.iter().all(|it| !it["jobKey"].is_null())
        && jobs.clone().all(|job| job["kind"] != "EXECUTION_LISTENER");
    if is_between {
        for event in events(process, element, node["type"] == "MULTI_INSTANCE_BODY") {
            waits.extend(signal_or_condition(database, node, event)?);
        }
    }
    if has_children && node["type"] != "MULTI_INSTANCE_BODY" {
        waits.extend(joins(database, node, process, element)?);
    }
    Ok(waits)
}

fn find<'a>(process: &'a Process, id: &Json) -> Option<&'a Element> {
    process.find(id.as_str()?).map(|index| process.element(index))
}

fn label(element: &Element) -> String {
    text::label(element.name.as_deref(), &element.id)
}

fn incident(it: &Json) -> Json {
    json!({
        "kind": "INCIDENT",
        "text": "its incident to be resolved",
        "incidentKey": it["incidentKey"],
        "jobKey": it["jobKey"],
    })
}

fn job(it: &Json, now: Millis) -> Json {
    let job_type = string(&it["type"]);
    if job_type == USER_TASK_JOB {
        let assignee = &it["customHeaders"]["io.camunda.zeebe:assignee"];
        return user_task(assignee, &Json::Null, &it["jobKey"]);
    }
    let deadline = string(&it["deadline"]).parse::<Timestamp>();
    let is_locked = deadline.is_ok_and(|deadline| deadline.as_millisecond() > now.0);
    let listener = if string(&it["kind"]).ends_with("LISTENER") { "listener " } else { "" };
    let job = format!("its {listener}job of type '{job_type}'");
    let text = match (string(&it["worker"]), string(&it["errorMessage"])) {
        ("", _) if is_locked => format!("the worker that has {job}"),
        (worker, _) if is_locked => format!("the worker '{worker}', which has {job}"),
        (_, "") => format!("a worker for {job}"),
        (_, error) => format!("a worker for {job}; the last attempt failed: {error}"),
    };
    json!({
        "kind": "JOB",
        "text": text,
        "jobKey": it["jobKey"],
        "jobType": job_type,
        "needsWorker": !is_locked,
    })
}

fn user_task(assignee: &Json, task_key: &Json, job_key: &Json) -> Json {
    let text = format!("{} to complete it", assignee.as_str().unwrap_or("a user"));
    json!({"kind": "USER_TASK", "text": text, "userTaskKey": task_key, "jobKey": job_key})
}

/// The subscription of a non-interrupting event stays open after a message.
fn is_open(subscription: &Json, process: Option<&Process>) -> bool {
    let event = process.and_then(|process| find(process, &subscription["elementId"]));
    match (string(&subscription["messageSubscriptionState"]), event.map(|it| &it.kind)) {
        ("CORRELATED", Some(ElementKind::BoundaryEvent(event))) => !event.interrupting,
        ("CORRELATED", Some(ElementKind::StartEvent(event))) => !event.interrupting,
        (state, _) => !matches!(state, "CORRELATED" | "DELETED"),
    }
}

fn message(it: &Json) -> Json {
    let (name, key) = (string(&it["messageName"]), string(&it["correlationKey"]));
    json!({
        "kind": "MESSAGE",
        "text": format!("the message '{name}' with the key '{key}'"),
        "messageName": name,
        "correlationKey": key,
        "elementId": it["elementId"],
    })
}

fn timer(it: &Json) -> Json {
    let name = text::label(it["elementName"].as_str(), string(&it["elementId"]));
    json!({
        "kind": "TIMER",
        "text": format!("the timer '{name}'"),
        "timerKey": it["timerKey"],
        "dueDate": it["dueDate"],
        "repetitions": it["repetitions"],
        "elementId": it["elementId"],
    })
}

/// The catch events that an instance of an element listens to.
fn events<'a>(process: &'a Process, element: &'a Element, is_body: bool) -> Vec<&'a Element> {
    let mut indices = Vec::<&ElementIndex>::new();
    // The boundary events of a multi-instance activity belong to its body.
    if is_body == element.multi_instance.is_some() {
        indices.extend(&element.boundary_events);
    }
    if !is_body {
        indices.extend(&element.event_sub_processes);
    }
    match element.kind {
        ElementKind::IntermediateCatchEvent(_) => return vec![element],
        ElementKind::EventBasedGateway => {
            indices.extend(element.outgoing.iter().map(|flow| &process.flow(*flow).target));
        }
        _ => {}
    }
    indices.into_iter().map(|index| process.element(*index)).collect()
}

/// These subscriptions have no table, so they come from the model.
fn signal_or_condition(
    database: &Connection,
    node: &Json,
    event: &Element,
) -> rusqlite::Result<Option<Json>> {
    Ok(match event.trigger() {
        Some(Trigger::Signal(name)) => {
            // Only an intermediate event has the result of its expression stored.
            let sql = "SELECT details ->> 'signalName' FROM awaited WHERE elementInstanceKey = ?";
            let mut select = database.prepare_cached(sql)?;
            let stored = select.query_row([key_of(&node["key"])], |row| row.get(0)).optional()?;
            let name: String = stored.flatten().unwrap_or_else(|| match name.static_text() {
                Some(name) => name.to_owned(),
                None => format!("={}", name.text()),
            });
            let text = format!("the signal '{name}'");
            Some(json!({"kind": "SIGNAL", "text": text, "signalName": name, "elementId": event.id}))
        }
        Some(Trigger::Condition(condition)) => {
            let expression = condition.expression.text();
            Some(json!({
                "kind": "CONDITION",
                "text": format!("the condition {expression}"),
                "expression": expression,
                "elementId": event.id,
            }))
        }
        _ => None,
    })
}

/// The joining gateways of a scope that have some of their tokens. A gateway has no element
/// instance until it has all, so the tokens are inferred: a flow has one if it was taken, and its
/// source has completed more often than the gateway has started.
fn joins(
    database: &Connection,
    node: &Json,
    process: &Process,
    scope: &Element,
) -> rusqlite::Result<Vec<Json>> {
    let is_join = |it: &&Element| {
        matches!(it.kind, ElementKind::ParallelGateway | ElementKind::InclusiveGateway(_))
            && it.incoming.len() > 1
            && it.flow_scope.is_some_and(|index| process.element(index).id == scope.id)
    };
    let gateways: Vec<&Element> = process.elements.iter().filter(is_join).collect();
    if gateways.is_empty() {
        return Ok(Vec::new());
    }
    let instance = key_of(&node["processInstanceKey"]);
    let sql = "SELECT elementId, count(*) FROM \"element-instances\" WHERE processInstanceKey = ? \
        AND elementInstanceScopeKey = ? AND (state = 'COMPLETED' OR type GLOB '*_GATEWAY') GROUP BY 1";
    let runs: HashMap<String, i64> = database
        .prepare_cached(sql)?
        .query_map([instance, key_of(&node["key"])], |row| Ok((row.get(0)?, row.get(1)?)))?
        .collect::<rusqlite::Result<_>>()?;
    let runs = |element: &Element| runs.get(&element.id).copied().unwrap_or(0);
    let mut taken = database.prepare_cached(
        "SELECT 1 FROM \"sequence-flows\" WHERE processInstanceKey = ? AND elementId = ?",
    )?;
    let mut waits = Vec::new();
    for gateway in gateways {
        let mut missing = Vec::new();
        for flow in gateway.incoming.iter().map(|flow| process.flow(*flow)) {
            let source = process.element(flow.source);
            if runs(source) <= runs(gateway) || !taken.exists(params![instance, flow.id])? {
                missing.push(format!("'{}'", label(source)));
            }
        }
        if missing.is_empty() || missing.len() == gateway.incoming.len() {
            continue;
        }
        let token = match gateway.kind {
            ElementKind::ParallelGateway => "a token",
            _ => "any token that can still arrive",
        };
        let text =
            format!("{token} from {} at the gateway '{}'", missing.join(", "), label(gateway));
        waits.push(json!({"kind": "JOIN", "text": text, "elementId": gateway.id}));
    }
    Ok(waits)
}
