//! What clients and the clock did to an instance, in order.

use std::collections::HashMap;

use jiff::SignedDuration;
use serde_json::{Value as Json, json};

use super::history::{History, Unfit, time};
use beegate_bpmn::{Element, ElementKind, Throw, Timer, Trigger};
use beegate_feel::{Cycle, Interval};
use beegate_model::Millis;
use beegate_rest_model::items::{Correlation, State, USER_TASK_JOB};
use beegate_rest_model::tree::Node;
use beegate_rest_model::{Key, Object, object};

/// When something happened. Within a millisecond, keys order causes before their effects.
pub type Moment = (i64, i64);

/// One instruction that acts.
pub struct Step<'a> {
    pub moment: Moment,
    /// The element or process instance that it acts on.
    pub node: &'a Node,
    /// The instruction, without its variables.
    pub instruction: Json,
    pub variables: Object,
}

impl<'a> Step<'a> {
    pub fn new(moment: Moment, node: &'a Node, instruction: Json) -> Self {
        Self { moment, node, instruction, variables: Object::default() }
    }
}

fn moment(date: &Option<String>, key: Key) -> Moment {
    (time(date), key.0)
}

/// The steps of an instance, in order. The first one starts it.
pub fn find<'a>(history: &History<'a>) -> Result<Vec<Step<'a>>, Unfit> {
    // An incident of a job leaves no trace in the result, so the job just succeeds at once.
    if let Some(incident) = history.incidents.iter().find(|incident| incident.job_key.is_none()) {
        let element = &incident.element_id;
        return Err(format!("it needed a repair of an incident at '{element}'; run it again"));
    }
    let root = history.root();
    let mut steps = Vec::new();
    let mut timers = Vec::new();
    let mut is_started = false;
    let mut correlations: Vec<&Correlation> = history.correlations.iter().collect();
    let mut nodes: Vec<&Node> = history.nodes.iter().collect();
    nodes.sort_by_key(|node| node.key);
    for node in nodes {
        let Some(element) = history.element(node) else { continue };
        check_version(history, node)?;
        check_reached(history, node, element)?;
        check_terminated(history, node)?;
        steps.extend(work(node)?);
        if node.state != State::Completed || node.r#type == "MULTI_INSTANCE_BODY" {
            continue;
        }
        let is_start = node.r#type == "START_EVENT" && node.parent_key == Some(root.key);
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
        steps.push(Step::new(moment(&node.end_date, node.key), node, instruction));
    }
    if !is_started {
        let selector = json!({"processDefinitionId": root.process_definition_id});
        let create =
            json!({"type": "CREATE_PROCESS_INSTANCE", "processDefinitionSelector": selector});
        steps.push(Step::new(moment(&root.start_date, root.key), root, create));
    }
    check_order(history, &timers)?;
    steps.extend(clock(history, timers)?);
    steps.sort_by_key(|step| step.moment);
    Ok(steps)
}

/// The instructions of steps that have their variables.
pub fn instructions(mut steps: Vec<Step<'_>>) -> Vec<Object> {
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
        let Step { instruction, variables, .. } = &steps[index];
        let fields = instruction.as_object().into_iter().flatten();
        let all = fields.fold(object! {}, |all, (name, value)| all.with(name, value));
        if variables.0.is_empty() { all } else { all.with("variables", variables) }
    };
    order.into_iter().map(instruction).collect()
}

/// A test runs one version. Of an earlier one, it can repeat only what needs no step and still exists.
fn check_version(history: &History<'_>, node: &Node) -> Result<(), Unfit> {
    let instance = history.node(node.process_instance_key);
    let is_last =
        instance.is_some_and(|it| it.process_definition_key == node.process_definition_key);
    let needs_no_step = node.jobs.is_empty()
        && matches!(
            &*node.r#type,
            "EXCLUSIVE_GATEWAY"
                | "INCLUSIVE_GATEWAY"
                | "PARALLEL_GATEWAY"
                | "INTERMEDIATE_THROW_EVENT"
                | "END_EVENT"
                | "SUB_PROCESS"
                | "SCRIPT_TASK"
                | "BUSINESS_RULE_TASK"
                | "MANUAL_TASK"
                | "TASK"
        );
    let last = instance.and_then(|it| history.process(it));
    let still_exists = last.is_some_and(|process| process.find(&node.element_id).is_some());
    if !(is_last || node.r#type == "START_EVENT" || needs_no_step && still_exists) {
        return Err(format!("it was migrated after '{}'; run it again", node.element_id));
    }
    Ok(())
}

/// The format cannot remove a token, so an event in its scope must have terminated an element.
/// One that a modification has only restarted is replayed as its later run.
fn check_terminated(history: &History<'_>, node: &Node) -> Result<(), Unfit> {
    // The other scopes have completion conditions.
    let is_plain = |scope: &Node| {
        scope.state == State::Completed
            && matches!(&*scope.r#type, "PROCESS" | "SUB_PROCESS" | "EVENT_SUB_PROCESS")
    };
    if node.state != State::Terminated || !history.parent(node).is_some_and(is_plain) {
        return Ok(());
    }
    let is_explained = history.siblings(node).any(|other| {
        let kind = history.element(other).map(|element| &element.kind);
        matches!(kind, Some(ElementKind::EndEvent(Throw::Terminate)))
            || matches!(&*other.r#type, "BOUNDARY_EVENT" | "EVENT_SUB_PROCESS")
            || other.element_id == node.element_id && other.key > node.key
    });
    if !is_explained {
        return Err(format!("a token was removed from '{}'", node.element_id));
    }
    Ok(())
}

/// The format cannot move tokens, or stand in for a called instance that is not there.
fn check_reached(history: &History<'_>, node: &Node, element: &Element) -> Result<(), Unfit> {
    let Some(process) = history.process(node) else { return Ok(()) };
    let incoming = element.incoming.iter().map(|flow| process.flow(*flow));
    // The engine takes no flow after an event-based gateway or a link.
    let is_reached = incoming.clone().any(|flow| {
        history.flows.contains(&(node.process_instance_key, flow.id.clone()))
            || matches!(process.element(flow.source).kind, ElementKind::EventBasedGateway)
            || matches!(element.trigger(), Some(Trigger::Link))
    });
    // A token that is moved back finds its flow taken, but runs more often than its sources did.
    let runs = |id: &str| {
        history
            .siblings(node)
            .filter(|it| it.element_id == id && it.state == State::Completed)
            .count()
    };
    let tokens: usize = incoming.map(|flow| runs(&process.element(flow.source).id)).sum();
    let is_iteration = history.parent(node).is_some_and(|it| it.r#type == "MULTI_INSTANCE_BODY");
    let is_repeated = !is_iteration && runs(&element.id) > tokens.max(1);
    if (!is_reached || is_repeated) && !element.incoming.is_empty() {
        return Err(format!("a token was put on '{}' without a sequence flow", element.id));
    }
    let has_child = || history.nodes.iter().any(|other| other.parent_key == Some(node.key));
    if node.r#type == "CALL_ACTIVITY" && node.state == State::Completed && !has_child() {
        return Err(format!(
            "the instance that '{}' called is gone, or hidden from you",
            element.id
        ));
    }
    Ok(())
}

/// The steps that ended the jobs and the user task of a node.
fn work(node: &Node) -> Result<Vec<Step<'_>>, Unfit> {
    let element = &node.element_id;
    let process = &node.process_definition_id;
    let selector = json!({"elementId": element, "processDefinitionId": process});
    let mut steps = Vec::new();
    for job in node.jobs.iter().filter(|job| job.state != "CANCELED") {
        if matches!(job.kind.as_deref(), Some("TASK_LISTENER" | "AD_HOC_SUB_PROCESS")) {
            return Err(format!("the results of the jobs of '{element}' are not stored"));
        }
        let mut instruction = json!({"type": "COMPLETE_JOB", "jobSelector": selector});
        if job.state != "COMPLETED" {
            instruction["type"] = "THROW_BPMN_ERROR_FROM_JOB".into();
            instruction["errorCode"] = json!(job.error_code);
        }
        steps.push(Step::new(moment(&job.end_time, job.job_key), node, instruction));
    }
    let has_task =
        node.user_task.is_some() || node.jobs.iter().any(|job| job.r#type == USER_TASK_JOB);
    if node.r#type == "USER_TASK" && node.state == State::Completed && !has_task {
        return Err(format!("the user task of '{element}' is hidden from you"));
    }
    if let Some(task) = node.user_task.as_ref().filter(|task| task.state == State::Completed) {
        let instruction = json!({"type": "COMPLETE_USER_TASK", "userTaskSelector": selector});
        steps.push(Step::new(moment(&task.completion_date, task.user_task_key), node, instruction));
    }
    Ok(steps)
}

/// Takes the oldest of the remaining correlations to this element.
fn message(correlations: &mut Vec<&Correlation>, node: &Node) -> Result<Json, Unfit> {
    let index = correlations.iter().position(|message| {
        message.process_instance_key == node.process_instance_key
            && message.element_id.as_ref() == Some(&node.element_id)
    });
    let missing = || format!("the message of '{}' is not stored", node.element_id);
    let it = correlations.remove(index.ok_or_else(missing)?);
    Ok(json!({
        "type": "PUBLISH_MESSAGE",
        "name": it.message_name,
        "correlationKey": it.correlation_key,
    }))
}

fn throws_signal(history: &History<'_>, name: &str) -> bool {
    history.nodes.iter().filter_map(|node| history.element(node)).any(|element| {
        matches!(&element.kind,
            ElementKind::EndEvent(Throw::Signal(own))
            | ElementKind::IntermediateThrowEvent(Throw::Signal(own)) if own.static_text() == Some(name))
    })
}

/// A test can fire a timer only by the clock, and so only together with all that are due before it.
fn check_order(history: &History<'_>, fired: &[(&Node, &Timer)]) -> Result<(), Unfit> {
    for early in &history.early_timers {
        let has_fired = |element: &String| {
            fired.iter().any(|(event, _)| {
                event.process_instance_key == early.instance && event.element_id == *element
            })
        };
        if let Some(shorter) = early.overtaken.iter().find(|element| !has_fired(element)) {
            return Err(format!(
                "the timer '{}' was fired ahead of '{shorter}', which was due before it",
                early.element
            ));
        }
    }
    Ok(())
}

/// The steps that make timers fire. The test's clock moves only by them, so a timer is due at its
/// duration after the time that this clock showed when the timer was set.
fn clock<'a>(
    history: &History<'a>,
    mut timers: Vec<(&'a Node, &Timer)>,
) -> Result<Vec<Step<'a>>, Unfit> {
    let fired = |event: &Node| moment(&event.end_date, event.key);
    timers.sort_by_key(|(event, _)| fired(event));
    // The readings of the test's clock after each timer, in milliseconds from its start.
    let mut readings: Vec<(Moment, i64)> = Vec::new();
    let mut last_due = HashMap::new();
    let mut steps = Vec::new();
    for (event, timer) in timers {
        let owner = owner(history, event).unwrap_or(event);
        let set = moment(&owner.start_date, owner.key);
        let start = readings.iter().rfind(|(at, _)| *at < set).map_or(0, |(_, reading)| *reading);
        let cycle = (&owner.key, &event.element_id);
        let mut early = history.early_timers.iter();
        let early = early.find(|it| it.owner == owner.key && it.element == event.element_id);
        let due = match (duration(timer), early) {
            (Some(duration), _) => last_due.get(&cycle).unwrap_or(&start) + duration,
            (None, None) => start + fired(event).0 - set.0,
            (None, Some(early)) if matches!(timer, Timer::Cycle(_)) => {
                return Err(format!(
                    "the timer '{}' was fired early, and its cycle is computed",
                    early.element
                ));
            }
            (None, Some(early)) => start + early.due - set.0,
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
    Ok(steps)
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
fn owner<'a>(history: &History<'a>, event: &Node) -> Option<&'a Node> {
    let process = history.process(event)?;
    let element = history.element(event)?;
    let source = match &element.kind {
        ElementKind::StartEvent(_) => return history.parent(history.parent(event)?),
        ElementKind::BoundaryEvent(boundary) => process.element(boundary.attached_to),
        _ => Some(process.element(process.flow(*element.incoming.first()?).source))
            .filter(|source| matches!(source.kind, ElementKind::EventBasedGateway))?,
    };
    history.nodes.iter().rfind(|node| {
        node.parent_key == event.parent_key && node.element_id == source.id && node.key < event.key
    })
}
