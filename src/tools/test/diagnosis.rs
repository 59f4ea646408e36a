//! Describes the broker's state after a failure: where each instance is, what it waits for, and
//! why it got there.

use std::collections::BTreeSet;

use jiff::{SignedDuration, Span, SpanRound, Timestamp, Unit};
use serde_json::{Value, json};

use super::broker::{Broker, parse};
use super::failure::listed;
use super::items::{Evaluation, Incident, Instance, PublishedMessage, State, TreeNode};
use super::project::ModelFile;
use crate::error::CallError;
use crate::explanation;
use crate::output::printable;
use beegate_broker::similar;

/// Maximum number of instances, and of lines of each kind.
const SHOWN_MAX: usize = 10;
/// Maximum number of elements in a path.
const PATH_MAX: usize = 20;

/// Which instances to describe.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Extent {
    /// All, with their gateways and decisions.
    All,
    /// Those that are active. Only those with an incident get their gateways and decisions.
    Open,
}

/// Describes the instances, including called ones, and the messages that reached none.
pub(super) async fn describe(broker: &Broker, extent: Extent) -> Result<Vec<String>, CallError> {
    let filter = json!({"state": (extent == Extent::Open).then_some("ACTIVE")});
    let mut instances: Vec<Instance> = broker.search(filter).await?;
    let incidents: Vec<Instance> = broker.search(json!({"hasIncident": true})).await?;
    let stuck: BTreeSet<_> =
        incidents.iter().map(|instance| &instance.process_instance_key).collect();
    // The limit must not hide the instances that matter.
    instances.sort_by_key(|instance| {
        (!stuck.contains(&instance.process_instance_key), instance.state != State::Active)
    });
    let (now, mut lines) = (broker.now().await?, Vec::new());
    for instance in instances.iter().take(SHOWN_MAX) {
        let Instance { process_instance_key: key, process_definition_id: id, state, .. } = instance;
        let caller = instances.iter().find(|other| {
            Some(&other.process_instance_key) == instance.parent_process_instance_key.as_ref()
        });
        let called =
            caller.map(|caller| format!(", called by `{}`,", caller.process_definition_id));
        lines.push(format!("`{id}`{} is {state}", called.unwrap_or_default()));
        let mut all =
            broker.client.get(&format!("/v2/process-instances/{key}/explanation")).await?;
        let mut details = position(parse(all["tree"]["items"].take())?, key, now);
        if extent == Extent::All || stuck.contains(key) {
            details.extend(reasons(&all));
        }
        lines.extend(details.iter().map(|line| format!("  {line}")));
    }
    if instances.len() > SHOWN_MAX {
        lines.push(format!("and {} more instances", instances.len() - SHOWN_MAX));
    }
    if extent == Extent::All {
        lines.extend(decisions_without_instance(broker).await?);
    }
    let messages: Vec<PublishedMessage> = broker.search(json!({})).await?;
    lines.extend(limited(messages.into_iter().filter_map(|message| {
        let (name, key) = (message.message_name, with_key(message.correlation_key.as_deref()));
        Some(format!("message `{name}`{key} reached no instance: {}", message.explanation?))
    })));
    Ok(lines.iter().map(|line| printable(line)).collect())
}

/// The path of an instance, its incidents and what it waits for.
fn position(mut nodes: Vec<TreeNode>, key: &str, now: Timestamp) -> Vec<String> {
    nodes.retain(|node| node.process_instance_key == key);
    // The keys of one instance have equal length, and order its elements in time.
    nodes.sort_by(|left, right| left.key.cmp(&right.key));
    let elements = nodes.get(1..).unwrap_or_default();
    let shown = &elements[elements.len().saturating_sub(PATH_MAX)..];
    let path = shown.iter().map(|element| match element.state {
        State::Completed => element.element_id.clone(),
        state => format!("{} ({state})", element.element_id),
    });
    let omitted: usize = nodes.iter().map(|node| node.omitted_children).sum();
    let start = match elements.len() - shown.len() + omitted {
        0 => String::new(),
        skipped => format!("{skipped} more, "),
    };
    let mut lines = vec![format!("path: {start}{}", listed(path, "nothing yet"))];
    lines.extend(limited(nodes.iter().flat_map(|node| {
        node.incidents.iter().map(move |Incident { error_type, error_message, .. }| {
            format!("incident{}, {error_type}: {}", place(node), error_message.replace('\n', " "))
        })
    })));
    lines.extend(limited(nodes.iter().flat_map(|node| {
        node.waits.iter().filter(|wait| wait.kind != "INCIDENT").map(move |wait| {
            let due = wait.due_date.map(|due| format!(", due in {}", remaining(now, due)));
            format!("waits{} for {}{}", place(node), wait.text, due.unwrap_or_default())
        })
    })));
    lines
}

/// Names an element, with its item if it is an iteration. The instance itself needs no name.
fn place(node: &TreeNode) -> String {
    match node.iteration.as_ref().and_then(|iteration| iteration.item.as_ref()) {
        _ if node.key == node.process_instance_key => String::new(),
        Some(item) => format!(" at `{}` of {item}", node.element_id),
        None => format!(" at `{}`", node.element_id),
    }
}

/// The latest gateways and decisions in the explanation of an instance.
fn reasons(all: &Value) -> Vec<String> {
    let latest = |kind: &str| {
        let items = all[kind]["items"].as_array().map_or(&[][..], Vec::as_slice);
        &items[items.len().saturating_sub(SHOWN_MAX)..]
    };
    let mut text = String::new();
    for gateway in latest("gateways") {
        text.push_str(&format!(
            "gateway `{}`\n",
            gateway["elementId"].as_str().unwrap_or_default()
        ));
        explanation::flows(&mut text, gateway);
    }
    latest("decisions").iter().for_each(|decision| explanation::decision(&mut text, decision));
    lines_of(&text)
}

async fn decisions_without_instance(broker: &Broker) -> Result<Vec<String>, CallError> {
    let evaluations: Vec<Evaluation> = broker.search(json!({})).await?;
    let is_direct = |evaluation: &&Evaluation| {
        evaluation.process_instance_key.as_ref().is_none_or(|key| key.starts_with('-'))
    };
    let mut text = String::new();
    let keys = evaluations.iter().filter(is_direct).map(|it| &it.decision_evaluation_key);
    for key in BTreeSet::from_iter(keys).into_iter().take(SHOWN_MAX) {
        let all = broker.client.get(&format!("/v2/decision-evaluations/{key}/explanation")).await?;
        let decisions = all["items"].as_array().into_iter().flatten();
        decisions.for_each(|decision| explanation::decision(&mut text, decision));
    }
    Ok(lines_of(&text))
}

/// Points out the names in these steps that no model has. A misspelt mock fails a later step.
pub(super) fn misspellings(steps: &[Value], models: &[&ModelFile]) -> Vec<String> {
    let mut used = BTreeSet::new();
    steps.iter().for_each(|step| collect_names(step, &mut used));
    let hint = |(field, name): (&str, &str)| {
        let names = models.iter().flat_map(|model| &model.outline.names);
        let known: Vec<&str> =
            names.filter(|(kind, _)| *kind == field).map(|(_, name)| name.as_str()).collect();
        // An expression can result in any name.
        let is_open = known.iter().any(|known| known.starts_with('='));
        let missing = format!("no model has the {field} `{name}`");
        match similar(name, known.iter().copied()) {
            _ if known.contains(&name) => None,
            Some(other) => Some(format!("{missing}; did you mean `{other}`?")),
            None => (!is_open).then_some(missing),
        }
    };
    used.into_iter().filter_map(hint).map(|line| printable(&line)).collect()
}

/// Collects the names that a step refers to, each with its field in [`super::outline`].
fn collect_names<'a>(part: &'a Value, names: &mut BTreeSet<(&'a str, &'a str)>) {
    part.as_array().into_iter().flatten().for_each(|item| collect_names(item, names));
    let is_message = part["type"].as_str().is_some_and(|kind| kind.ends_with("_MESSAGE"));
    for (field, value) in part.as_object().into_iter().flatten() {
        let field = match field.as_str() {
            "variables" | "output" | "decisionOutput" => continue,
            "name" if is_message => "messageName",
            "taskName" => "elementName",
            "afterElementId" => "elementId",
            field @ ("elementId"
            | "elementName"
            | "jobType"
            | "messageName"
            | "signalName"
            | "processDefinitionId"
            | "decisionDefinitionId"
            | "decisionDefinitionName") => field,
            _ => {
                collect_names(value, names);
                continue;
            }
        };
        names.extend(value.as_str().map(|name| (field, name)));
    }
}

fn with_key(key: Option<&str>) -> String {
    key.filter(|key| !key.is_empty()).map(|key| format!(" with key `{key}`")).unwrap_or_default()
}

/// The time until `due`, as `INCREASE_TIME` takes it.
fn remaining(now: Timestamp, due: Timestamp) -> String {
    let duration: SignedDuration = due.duration_since(now);
    let days = SpanRound::new().largest(Unit::Day).days_are_24_hours();
    let span = Span::try_from(duration).and_then(|span| span.round(days));
    span.map_or_else(|_| duration.to_string(), |span| span.to_string())
}

fn limited(lines: impl Iterator<Item = String>) -> Vec<String> {
    let mut lines: Vec<String> = lines.collect();
    if lines.len() > SHOWN_MAX {
        let more = format!("and {} more", lines.len() - SHOWN_MAX);
        lines.splice(SHOWN_MAX.., [more]);
    }
    lines
}

fn lines_of(text: &str) -> Vec<String> {
    text.lines().filter(|line| !line.is_empty()).map(str::to_owned).collect()
}
