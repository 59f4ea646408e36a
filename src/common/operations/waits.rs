//! What a running node of a tree waits for, on the embedded broker and on a cluster.

use std::collections::{HashMap, HashSet};

use crate::job_wait::{self, Attempts};
use crate::outline::{Element, Process};
use beegate_model::Millis;
use beegate_rest_model::Key;
use beegate_rest_model::items::{Job, State, Subscription, Timer, USER_TASK_JOB};
use beegate_rest_model::tree::{Node, TimerWait, Wait, WaitKind, label};

/// What is known about a node besides its jobs, user task and incidents.
pub struct Facts<'a> {
    /// Its process.
    pub process: Option<&'a Process>,
    /// Its message subscriptions, including closed ones.
    pub subscriptions: &'a [Subscription],
    /// `None` on a cluster.
    pub recorded: Option<Recorded<'a>>,
    /// Whether its process instance is suspended.
    pub is_suspended: bool,
    /// The current time.
    pub now: Millis,
}

/// What only the embedded broker knows for certain.
pub struct Recorded<'a> {
    /// The attempts at each of the node's jobs.
    pub attempts: HashMap<Key, Attempts>,
    /// The node's pending timers.
    pub timers: &'a [Timer],
    /// The signal of an intermediate event, whose name may be computed.
    pub signal: Option<String>,
    /// Whether the caller sees anything inside the node.
    pub has_children: bool,
    /// Whether something inside it is running.
    pub has_running_children: bool,
}

/// The waits of a node: first the work that it needs, then the events that it listens to.
pub fn of(node: &Node, facts: &Facts<'_>) -> Vec<Wait> {
    let Facts { process, subscriptions, recorded, is_suspended, .. } = facts;
    let mut waits = Vec::new();
    if node.state == State::Suspended {
        waits.push(wait(WaitKind::Suspended, "its resumption: it is suspended"));
    }
    let mut blocked = Vec::new();
    for incident in &node.incidents {
        let job_key = incident.job_key.filter(Key::is_set);
        let kind = WaitKind::Incident { incident_key: incident.incident_key, job_key };
        waits.push(wait(kind, "its incident to be resolved"));
        blocked.push(job_key);
    }
    let mut jobs = node.jobs.iter().filter(|job| job.end_time.is_none());
    let open = jobs.clone().filter(|job| !blocked.contains(&Some(job.job_key)));
    waits.extend(open.map(|open| job(open, facts)));
    if let Some(task) = node.user_task.as_ref().filter(|task| task.state == State::Created) {
        waits.push(user_task(task.assignee.as_ref(), Some(task.user_task_key), None));
    }
    if waits.is_empty() {
        waits.extend(recorded.as_ref().and_then(|recorded| without_work(node, recorded)));
    }
    waits.extend(subscriptions.iter().filter_map(|subscription| message(subscription, *process)));
    waits.extend(recorded.iter().flat_map(|recorded| recorded.timers).map(timer));
    // An element listens to events only between its activation and its completion.
    let is_between = !blocked.contains(&None)
        && jobs.all(|job| job.kind.as_deref() != Some("EXECUTION_LISTENER"));
    if let Some(process) = process.filter(|_| is_between) {
        let events = events(process, node).into_iter();
        waits.extend(events.filter_map(|event| from_model(event, recorded.as_ref())));
    }
    for wait in &mut waits {
        if *is_suspended && !matches!(wait.kind, WaitKind::Suspended | WaitKind::Job { .. }) {
            wait.text += ", once its instance is resumed";
        }
    }
    waits
}

/// The keys of the suspended process instances among these nodes.
pub fn suspended<'a>(nodes: impl Iterator<Item = &'a Node>) -> HashSet<Key> {
    nodes.filter(|node| node.state == State::Suspended).map(|node| node.key).collect()
}

fn wait(kind: WaitKind, text: impl Into<String>) -> Wait {
    Wait { text: text.into(), kind }
}

/// Why a node runs although the caller sees no work in it.
fn without_work(node: &Node, recorded: &Recorded<'_>) -> Option<Wait> {
    match node.r#type.as_str() {
        "CALL_ACTIVITY" if !recorded.has_children => {
            Some(wait(WaitKind::Called, "a called instance that you may not read"))
        }
        "AD_HOC_SUB_PROCESS" if !recorded.has_running_children => {
            Some(wait(WaitKind::Activation, "one of its elements to be activated"))
        }
        "USER_TASK" if node.user_task.is_none() => Some(user_task(None, None, None)),
        _ => None,
    }
}

fn job(job: &Job, facts: &Facts<'_>) -> Wait {
    if job.r#type == USER_TASK_JOB {
        return user_task(job.task_header("assignee"), None, Some(job.job_key));
    }
    let attempts = facts.recorded.as_ref().and_then(|recorded| recorded.attempts.get(&job.job_key));
    job_wait::of(job, job.worker.as_deref(), attempts, facts.is_suspended, facts.now)
}

fn user_task(assignee: Option<&String>, user_task_key: Option<Key>, job_key: Option<Key>) -> Wait {
    let user = assignee.filter(|name| !name.is_empty()).map_or("a user", String::as_str);
    wait(WaitKind::UserTask { user_task_key, job_key }, format!("{user} to complete it"))
}

/// Whether a subscription of this process waits for a message.
pub fn is_open(subscription: &Subscription, process: Option<&Process>) -> bool {
    match subscription.message_subscription_state.as_str() {
        // The subscription of a non-interrupting event stays open after a message.
        "CORRELATED" => {
            let id = subscription.element_id.as_deref().unwrap_or_default();
            process.and_then(|process| process.element(id)).is_some_and(|event| !event.interrupts)
        }
        state => state != "DELETED",
    }
}

fn message(subscription: &Subscription, process: Option<&Process>) -> Option<Wait> {
    if !is_open(subscription, process) {
        return None;
    }
    let element_id = subscription.element_id.clone();
    let message_name = subscription.message_name.clone();
    let correlation_key = subscription.correlation_key.clone().unwrap_or_default();
    let text = format!("the message '{message_name}' with the key '{correlation_key}'");
    Some(wait(WaitKind::Message { message_name, correlation_key, element_id }, text))
}

fn timer(timer: &Timer) -> Wait {
    let kind = WaitKind::Timer(TimerWait {
        element_id: timer.element_id.clone(),
        timer_key: Some(timer.timer_key),
        due_date: Some(timer.due_date.clone()),
        repetitions: timer.repetitions,
    });
    wait(kind, format!("the timer '{}'", label(timer.element_name.as_deref(), &timer.element_id)))
}

/// The catch events that a node listens to.
fn events<'a>(process: &'a Process, node: &Node) -> Vec<&'a Element> {
    let id = &node.element_id;
    let is_body = node.r#type == "MULTI_INSTANCE_BODY";
    let repeats = process.element(id).is_some_and(|element| element.is_multi_instance);
    // The boundary events of a multi-instance activity belong to its body.
    let is_own = |event: &&Element| {
        event.host.as_ref() == Some(id) && is_body == (repeats && event.kind == "boundaryEvent")
    };
    let outgoing = process.flows().filter(|[_, source, _]| source.id == *id);
    match node.r#type.as_str() {
        "INTERMEDIATE_CATCH_EVENT" => Vec::from_iter(process.element(id)),
        "EVENT_BASED_GATEWAY" => outgoing.map(|[.., target]| target).collect(),
        _ => process.elements.iter().filter(is_own).collect(),
    }
}

/// The wait for an event whose subscription no search shows.
fn from_model(event: &Element, recorded: Option<&Recorded<'_>>) -> Option<Wait> {
    let Element { label, trigger, .. } = event;
    let element_id = event.id.clone();
    match event.event.as_deref()? {
        "signal" => {
            let name = recorded.and_then(|recorded| recorded.signal.as_ref()).unwrap_or(trigger);
            let text = format!("the signal '{name}'");
            Some(wait(WaitKind::Signal { signal_name: name.clone(), element_id }, text))
        }
        "conditional" => {
            let expression = trigger.trim_prefix('=').to_owned();
            let text = format!("the condition {expression}");
            Some(wait(WaitKind::Condition { expression, element_id }, text))
        }
        "timer" if recorded.is_none() => {
            let unless = if event.interrupts { "" } else { ", unless it has fired already" };
            let kind = WaitKind::Timer(TimerWait { element_id, ..TimerWait::default() });
            Some(wait(kind, format!("the timer '{label}' ({trigger}){unless}")))
        }
        _ => None,
    }
}
