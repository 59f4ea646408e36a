//! What clients and the clock did to an instance, in order.

use std::collections::HashMap;

use jiff::SignedDuration;
use serde_json::{Map, Value as Json, json};

use super::super::items::{array, key_of, string};
use super::history::{History, Unfit, time};
use beegate_bpmn::{Element, ElementKind, Throw, Timer, Trigger};
use beegate_feel::{Cycle, Interval};
use beegate_model::Millis;

/// When something happened. Within a millisecond, keys order causes before their effects.
pub type Moment = (i64, i64);

/// One instruction that acts.
pub struct Step<'a> {
    pub moment: Moment,
    /// The element or process instance that it acts on.
    pub node: &'a Json,
    /// The instruction, without its variables.
    pub instruction: Json,
    pub variables: Map<String, Json>,
}

impl<'a> Step<'a> {
    pub fn new(moment: Moment, node: &'a Json, instruction: Json) -> Self {
        Self { moment, node, instruction, variables: Map::new() }
    }
}

fn moment(date: &Json, key: &Json) -> Moment {
    (time(date), key_of(key).unwrap_or_default())
}

/// The steps of an instance, in order. The first one starts it.
pub fn find<'a>(history: &History<'a>) -> Result<Vec<Step<'a>>, Unfit> {
    // An incident of a job leaves no trace in the result, so the job just succeeds at once.
    if let Some(incident) = history.incidents.iter().find(|it| it["jobKey"].is_null()) {
        let element = string(&incident["elementId"]);
        return Err(format!("it needed a repair of an incident at '{element}'; run it again"));
    }
    let root = history.root();
    let (mut steps, mut timers, mut is_started) = (Vec::new(), Vec::new(), false);
    let mut correlations: Vec<&Json> = history.correlations.iter().collect();
    let mut nodes: Vec<&Json> = history.nodes.iter().collect();
    nodes.sort_by_key(|node| key_of(&node["key"]));
    for node in nodes {
        let Some(element) = history.element(node) else { continue };
        check_reached(history, node, element)?;
        steps.extend(work(node)?);
        if node["state"] != "COMPLETED" || node["type"] == "MULTI_INSTANCE_BODY" {
            continue;
        }
        let is_start = node["type"] == "START_EVENT" && node["parentKey"] == root["key"];
        let instruction = match (&element.kind, element.trigger()) {
            (ElementKind::ReceiveTask(_), _) | (_, Some(Trigger::Message(_))) => {
                message(&mut correlations, node)?
            }
            (_, Some(Trigger::Signal(name))) => match name.static_text() {
                Some(name) if !is_start && throws_signal(history, name) => continue,
                Some(name) => json!({"type": "BROADCAST_SIGNAL", "signalName": name}),
                None => return Err(format!("the signal of '{}' has a computed name", element.id)),
            },
            (_, Some(Trigger::Condition(_))) if is_start => {
                json!({"type": "EVALUATE_CONDITIONAL_START_EVENT", "variables": {}})
            }
            (_, Some(Trigger::Timer(_))) if is_start => {
                return Err("a timer started it".to_owned());
            }
            (_, Some(Trigger::Timer(timer))) => {
                timers.push((node, timer));
                continue;
            }
            _ => continue,
        };
        is_started |= is_start;
        steps.push(Step::new(moment(&node["endDate"], &node["key"]), node, instruction));
    }
    if !is_started {
        let selector = json!({"processDefinitionId": root["processDefinitionId"]});
        let create =
            json!({"type": "CREATE_PROCESS_INSTANCE", "processDefinitionSelector": selector});
        steps.push(Step::new(moment(&root["startDate"], &root["key"]), root, create));
    }
    steps.extend(clock(history, timers));
    steps.sort_by_key(|step| step.moment);
    Ok(steps)
}

/// The instructions of steps that have their variables.
pub fn instructions(mut steps: Vec<Step<'_>>) -> Vec<Json> {
    steps.sort_by_key(|step| step.moment);
    // A selector finds the oldest job or task of an element, so those that ran in parallel are
    // completed in the order of their creation.
    let mut by_selector = HashMap::<String, Vec<usize>>::new();
    for (index, Step { instruction, .. }) in steps.iter().enumerate() {
        if let Some(selector) =
            instruction.get("jobSelector").or(instruction.get("userTaskSelector"))
        {
            by_selector.entry(selector.to_string()).or_default().push(index);
        }
    }
    let mut order: Vec<usize> = (0..steps.len()).collect();
    for places in by_selector.into_values() {
        let mut oldest_first = places.clone();
        oldest_first.sort_by_key(|index| steps[*index].moment.1);
        places.into_iter().zip(oldest_first).for_each(|(place, index)| order[place] = index);
    }
    let instruction = |index: usize| {
        let Step { instruction, variables, .. } = &mut steps[index];
        if !variables.is_empty() {
            instruction["variables"] = std::mem::take(variables).into();
        }
        instruction.take()
    };
    order.into_iter().map(instruction).collect()
}

/// The format cannot move tokens, or stand in for a called instance that is not there.
fn check_reached(history: &History<'_>, node: &Json, element: &Element) -> Result<(), Unfit> {
    let Some(process) = history.process(node) else { return Ok(()) };
    let instance = string(&node["processInstanceKey"]);
    let mut incoming = element.incoming.iter().map(|flow| process.flow(*flow));
    // The engine takes no flow after an event-based gateway or a link.
    let is_reached = incoming.any(|flow| {
        history.flows.contains(&(instance.to_owned(), flow.id.clone()))
            || matches!(process.element(flow.source).kind, ElementKind::EventBasedGateway)
            || matches!(element.trigger(), Some(Trigger::Link))
    });
    if !is_reached && !element.incoming.is_empty() {
        return Err(format!("a token was put on '{}' without a sequence flow", element.id));
    }
    let has_child = || history.nodes.iter().any(|other| other["parentKey"] == node["key"]);
    if node["type"] == "CALL_ACTIVITY" && node["state"] == "COMPLETED" && !has_child() {
        return Err(format!(
            "the instance that '{}' called is gone, or hidden from you",
            element.id
        ));
    }
    Ok(())
}

/// The steps that ended the jobs and the user task of a node.
fn work(node: &Json) -> Result<Vec<Step<'_>>, Unfit> {
    let (element, process) = (&node["elementId"], &node["processDefinitionId"]);
    let selector = json!({"elementId": element, "processDefinitionId": process});
    let mut steps = Vec::new();
    for job in array(&node["jobs"]).iter().filter(|job| job["state"] != "CANCELED") {
        if matches!(string(&job["kind"]), "TASK_LISTENER" | "AD_HOC_SUB_PROCESS") {
            return Err(format!("the results of the jobs of '{}' are not stored", string(element)));
        }
        let mut instruction = json!({"type": "COMPLETE_JOB", "jobSelector": selector});
        if job["state"] != "COMPLETED" {
            instruction["type"] = "THROW_BPMN_ERROR_FROM_JOB".into();
            instruction["errorCode"] = job["errorCode"].clone();
        }
        steps.push(Step::new(moment(&job["endTime"], &job["jobKey"]), node, instruction));
    }
    let task = &node["userTask"];
    if task["state"] == "COMPLETED" {
        let instruction = json!({"type": "COMPLETE_USER_TASK", "userTaskSelector": selector});
        steps.push(Step::new(
            moment(&task["completionDate"], &task["userTaskKey"]),
            node,
            instruction,
        ));
    }
    Ok(steps)
}

/// Takes the oldest of the remaining correlations to this element.
fn message(correlations: &mut Vec<&Json>, node: &Json) -> Result<Json, Unfit> {
    let is_own =
        |it: &&Json| ["processInstanceKey", "elementId"].iter().all(|id| it[id] == node[id]);
    let index = correlations.iter().position(is_own);
    let missing = || format!("the message of '{}' is not stored", string(&node["elementId"]));
    let it = correlations.remove(index.ok_or_else(missing)?);
    Ok(json!({
        "type": "PUBLISH_MESSAGE",
        "name": it["messageName"],
        "correlationKey": it["correlationKey"],
    }))
}

fn throws_signal(history: &History<'_>, name: &str) -> bool {
    history.nodes.iter().filter_map(|node| history.element(node)).any(|element| {
        matches!(&element.kind,
            ElementKind::EndEvent(Throw::Signal(own))
            | ElementKind::IntermediateThrowEvent(Throw::Signal(own)) if own.static_text() == Some(name))
    })
}

/// The steps that make timers fire. The test's clock moves only by them, so a timer is due at its
/// duration after the time that this clock showed when the timer was set.
fn clock<'a>(history: &History<'a>, mut timers: Vec<(&'a Json, &Timer)>) -> Vec<Step<'a>> {
    let fired = |event: &Json| moment(&event["endDate"], &event["key"]);
    timers.sort_by_key(|(event, _)| fired(event));
    // The readings of the test's clock after each timer, in milliseconds from its start.
    let mut readings: Vec<(Moment, i64)> = Vec::new();
    let mut last_due = HashMap::new();
    let mut steps = Vec::new();
    for (event, timer) in timers {
        let owner = owner(history, event).unwrap_or(event);
        let set = moment(&owner["startDate"], &owner["key"]);
        let start = readings.iter().rfind(|(at, _)| *at < set).map_or(0, |(_, reading)| *reading);
        let cycle = (string(&owner["key"]), string(&event["elementId"]));
        let due = match duration(timer) {
            Some(duration) => last_due.get(&cycle).unwrap_or(&start) + duration,
            None => start + fired(event).0 - set.0,
        };
        last_due.insert(cycle, due);
        let now = readings.last().map_or(0, |(_, reading)| *reading);
        if due > now {
            let increase = SignedDuration::from_secs((due - now + 999) / 1000);
            readings.push((fired(event), now + increase.as_secs() * 1000));
            let instruction = json!({"type": "INCREASE_TIME", "duration": increase.to_string()});
            steps.push(Step::new(fired(event), event, instruction));
        }
    }
    steps
}

/// The milliseconds that a timer waits, if the model states them. Months count as the longest.
fn duration(timer: &Timer) -> Option<i64> {
    /// 1 July 1971, which two months of 31 days and a leap day follow.
    const JULY: Millis = Millis(47_174_400_000);
    let due = match timer {
        Timer::Duration(it) => Interval::parse(it.static_text()?).ok()?.after(JULY),
        Timer::Cycle(it) => Cycle::parse(it.static_text()?).ok()?.after(JULY),
        Timer::Date(_) => None,
    };
    due.map(|due| due.0 - JULY.0)
}

/// The element instance whose start set the timer of an event, unless that is the event itself.
fn owner<'a>(history: &History<'a>, event: &Json) -> Option<&'a Json> {
    let (process, element) = (history.process(event)?, history.element(event)?);
    let source = match &element.kind {
        ElementKind::StartEvent(_) => return history.parent(history.parent(event)?),
        ElementKind::BoundaryEvent(boundary) => process.element(boundary.attached_to),
        _ => Some(process.element(process.flow(*element.incoming.first()?).source))
            .filter(|source| matches!(source.kind, ElementKind::EventBasedGateway))?,
    };
    history.nodes.iter().rfind(|node| {
        node["parentKey"] == event["parentKey"]
            && node["elementId"] == source.id
            && key_of(&node["key"]) < key_of(&event["key"])
    })
}
