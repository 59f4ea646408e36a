//! Describes the broker's state after a failure: where each instance is, what it waits for, and
//! why it got there.

use std::collections::BTreeSet;

use jiff::{SignedDuration, Span, SpanRound, Unit};
use serde_json::json;

use super::broker::Broker;
use super::cases;
use super::failure::listed;
use super::project::{self, ModelFile};
use super::workers::Workers;
use crate::error::CallError;
use crate::output::explanation;
use crate::output::printable;
use beegate_broker::similar;
use beegate_model::UtcTime;
use beegate_operations::Rest as _;
use beegate_rest_model::explanation::{Explanation, Facts};
use beegate_rest_model::items::{Evaluation, Incident, Instance, Items, PublishedMessage, State};
use beegate_rest_model::tree::{Node, WaitKind};
use beegate_rest_model::{Json, Key, object};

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
pub(super) async fn describe(
    broker: &Broker,
    extent: Extent,
    workers: Option<&Workers>,
) -> Result<Vec<String>, CallError> {
    let filter = json!({"state": (extent == Extent::Open).then_some("ACTIVE")});
    let mut instances: Vec<Instance> = broker.client.all(filter).await?;
    let incidents: Vec<Instance> = broker.client.all(json!({"hasIncident": true})).await?;
    let stuck: BTreeSet<_> =
        incidents.iter().map(|instance| &instance.process_instance_key).collect();
    // The limit must not hide the instances that matter.
    instances.sort_by_key(|instance| {
        (!stuck.contains(&instance.process_instance_key), instance.state != State::Active)
    });
    let now = broker.now().await?;
    let mut lines = Vec::new();
    for instance in instances.iter().take(SHOWN_MAX) {
        let Instance { process_instance_key: key, process_definition_id: id, state, .. } = instance;
        let caller = instances.iter().find(|other| {
            Some(&other.process_instance_key) == instance.parent_process_instance_key.as_ref()
        });
        let called =
            caller.map(|caller| format!(", called by `{}`,", caller.process_definition_id));
        lines.push(format!("`{id}`{} is {state}", called.unwrap_or_default()));
        let Explanation { facts, tree, .. } =
            broker.client.get(&format!("process-instances/{key}/explanation")).await?;
        let mut nodes = tree.items;
        nodes.retain(|node| node.process_instance_key == *key);
        // The keys of one instance order its elements in time.
        nodes.sort_by_key(|node| node.key);
        let mut details = position(&nodes, now);
        if extent == Extent::All {
            let advice = BTreeSet::from_iter(nodes.iter().filter_map(|node| advice(node, workers)));
            details.extend(limited(advice.into_iter()));
        }
        if extent == Extent::All || stuck.contains(key) {
            details.extend(reasons(&facts));
        }
        lines.extend(details.iter().map(|line| format!("  {line}")));
    }
    if instances.len() > SHOWN_MAX {
        lines.push(format!("and {} more instances", instances.len() - SHOWN_MAX));
    }
    if extent == Extent::All {
        lines.extend(decisions_without_instance(broker).await?);
    }
    let messages: Vec<PublishedMessage> = broker.client.all(json!({})).await?;
    lines.extend(limited(messages.into_iter().filter_map(|message| {
        let name = message.message_name;
        let key = with_key(message.correlation_key.as_deref());
        Some(format!("message `{name}`{key} reached no instance: {}", message.explanation?))
    })));
    Ok(lines.iter().map(|line| printable(line)).collect())
}

/// The path of an instance, its incidents and what it waits for.
fn position(nodes: &[Node], now: UtcTime) -> Vec<String> {
    let elements = nodes.get(1..).unwrap_or_default();
    let shown = &elements[elements.len().saturating_sub(PATH_MAX)..];
    let path = shown.iter().map(|element| match element.state {
        State::Completed => format!("{}{}", element.element_id, name(element)),
        state => format!("{}{} ({state})", element.element_id, name(element)),
    });
    let omitted: usize = nodes.iter().map(|node| node.omitted_children).sum();
    let start = match elements.len() - shown.len() + omitted {
        0 => String::new(),
        skipped => format!("{skipped} more, "),
    };
    let mut lines = vec![format!("path: {start}{}", listed(path, "nothing yet"))];
    lines.extend(limited(nodes.iter().flat_map(|node| {
        node.incidents.iter().map(move |incident| {
            let Incident { error_type, error_message, .. } = &incident.known;
            format!("incident{}, {error_type}: {}", place(node), error_message.replace('\n', " "))
        })
    })));
    lines.extend(limited(nodes.iter().flat_map(|node| {
        node.waits.iter().filter_map(move |wait| {
            let due = match &wait.kind {
                WaitKind::Incident { .. } => return None,
                WaitKind::Timer(timer) => timer.due_date.as_deref().and_then(UtcTime::parse),
                _ => None,
            };
            let due = due.map(|due| format!(", due in {}", remaining(now, due)));
            Some(format!("waits{} for {}{}", place(node), wait.text, due.unwrap_or_default()))
        })
    })));
    lines.extend(limited(nodes.iter().flat_map(explanation::nulls)));
    lines
}

/// How a case can end an element's wait for a job.
fn advice(node: &Node, workers: Option<&Workers>) -> Option<String> {
    node.waits.iter().find_map(|wait| match &wait.kind {
        WaitKind::UserTask { job_key: Some(_), .. } => {
            Some(format!("the user task `{}` runs as a job: use COMPLETE_JOB", node.element_id))
        }
        WaitKind::Job { job_type, .. } if workers.is_some() => workers?.why_not_given(job_type),
        WaitKind::Job { .. } if node.r#type == "AD_HOC_SUB_PROCESS" => {
            Some("add COMPLETE_JOB_AD_HOC_SUB_PROCESS, or run a --worker".to_owned())
        }
        WaitKind::Job { job_type, .. } => {
            let mock = object! {"type": "MOCK_JOB_WORKER_COMPLETE_JOB", "jobType": job_type};
            Some(format!("the job has no mock: add {}, or run a --worker", Json::of(&mock)))
        }
        _ => None,
    })
}

/// The name that follows the id of an element.
fn name(node: &Node) -> String {
    if node.name == node.element_id { String::new() } else { format!(" \"{}\"", node.name) }
}

/// Names an element, with its item if it is an iteration. The instance itself needs no name.
fn place(node: &Node) -> String {
    match node.iteration.as_ref().and_then(|iteration| iteration.item.as_ref()) {
        _ if node.key == node.process_instance_key => String::new(),
        Some(item) => format!(" at `{}`{} of {item}", node.element_id, name(node)),
        None => format!(" at `{}`{}", node.element_id, name(node)),
    }
}

/// The latest gateways and decisions in the explanation of an instance.
fn reasons(Facts { gateways, decisions, .. }: &Facts) -> Vec<String> {
    let mut text = String::new();
    for gateway in gateways.items.iter().rev().take(SHOWN_MAX).rev() {
        let name = gateway.element_name.as_ref().map(|name| format!(" {name:?}"));
        text += &format!("gateway `{}`{}\n", gateway.element_id, name.unwrap_or_default());
        text.extend(gateway.flows.iter().map(explanation::flow));
    }
    text.extend(decisions.items.iter().rev().take(SHOWN_MAX).rev().map(explanation::explained));
    lines_of(&text)
}

async fn decisions_without_instance(broker: &Broker) -> Result<Vec<String>, CallError> {
    let evaluations: Vec<Evaluation> = broker.client.all(json!({})).await?;
    let is_direct =
        |evaluation: &&Evaluation| evaluation.process_instance_key.filter(Key::is_set).is_none();
    let mut text = String::new();
    let keys = evaluations.iter().filter(is_direct).map(|direct| &direct.decision_evaluation_key);
    for key in BTreeSet::from_iter(keys).into_iter().take(SHOWN_MAX) {
        let Items { items } =
            broker.client.get(&format!("decision-evaluations/{key}/explanation")).await?;
        text.extend(items.iter().map(explanation::explained));
    }
    Ok(lines_of(&text))
}

/// Points out the names in these steps that no model has. A misspelt mock fails a later step.
pub(super) fn misspellings(steps: &[Json], models: &[&ModelFile]) -> Vec<String> {
    let used = cases::names(steps).into_iter().filter(|(field, _)| *field != "type");
    let hint = |(field, name): (&str, String)| {
        let names = models.iter().flat_map(|model| &model.outline.names);
        let known: Vec<&str> =
            names.filter(|(kind, _)| *kind == field).map(|(_, name)| name.as_str()).collect();
        // An expression can result in any name.
        let is_open = known.iter().any(|known| known.starts_with('='));
        let missing = format!("no model has the {field} `{name}`");
        match similar(&name, known.iter().copied()) {
            _ if known.contains(&name.as_str()) => None,
            Some(other) => Some(format!("{missing}; did you mean `{other}`?")),
            None => (!is_open).then_some(missing),
        }
    };
    used.filter_map(hint).map(|line| printable(&line.replace('\n', "\\n"))).collect()
}

/// Points out the mocks in these steps that a caller cannot reach.
pub(super) fn bypassed_mocks(steps: &[Json], models: &[&ModelFile]) -> Vec<String> {
    let references = || models.iter().flat_map(|file| &file.outline.references);
    let mocked = cases::names_in("MOCK_", steps).into_iter().filter_map(project::definition);
    mocked
        .filter(|(kind, id)| references().any(|to| to.is_bound && to.kind == *kind && to.id == *id))
        .map(|(_, id)| format!("the mock of `{id}` has no effect on a `deployment` binding"))
        .collect()
}

fn with_key(key: Option<&str>) -> String {
    key.filter(|key| !key.is_empty()).map(|key| format!(" with key `{key}`")).unwrap_or_default()
}

/// The time until `due`, as `INCREASE_TIME` takes it.
fn remaining(now: UtcTime, due: UtcTime) -> String {
    let duration: SignedDuration = due.0.duration_since(now.0);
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
