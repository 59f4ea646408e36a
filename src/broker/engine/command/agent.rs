//! Creating and updating agent instances.
//!
//! Only the broker's own REST API sends these commands, so their values are its JSON.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value as Json, json};

use super::agent_report::{self, Report};
use super::outcome::{Outcome, Processed, Refusal};
use crate::api::access::UPDATE_INSTANCE;
use crate::api::{CommandInput, Response};
use crate::execution::transaction::Transaction;
use crate::execution::{overload, suspension};
use crate::state::{Agent, AgentChange, CommitStatus, Event, HistoryItem, JobState, Phase, State};
use beegate_model::RejectionType::{
    self, AlreadyExists, Forbidden, InvalidArgument, InvalidState, NotFound,
};
use beegate_model::intent::agent_instance as intents;
use beegate_model::{ErrorCode, Key};

/// A rejection and the end of its reason.
type Problem = (RejectionType, String);

/// AGENT_INSTANCE CREATE and UPDATE.
pub fn report(tx: &mut Transaction<'_>, command: &CommandInput) -> Processed {
    let creates = command.intent == intents::CREATE;
    let refusal = |(rejection, problem): Problem| {
        let reason = match rejection {
            AlreadyExists | Forbidden => problem,
            _ if creates => format!("Expected to create an agent instance, but {problem}."),
            _ => format!("Expected to update agent instance '{}', but {problem}.", command.key),
        };
        Refusal::Rejected(rejection, reason)
    };
    let report = agent_report::read(&command.value, creates);
    let report = report.map_err(|problem| refusal((InvalidArgument, problem)))?;
    let mut agent = addressed(tx, command, report.element_instance).map_err(refusal)?;
    check_writer(tx.state, &agent, &report, creates).map_err(refusal)?;
    if let Some(message) = overload::refuses_output(tx, command.value.len()) {
        return Ok(Outcome::Done(Response::Error { code: ErrorCode::ResourceExhausted, message }));
    }
    if creates {
        agent.key = tx.new_key();
    }
    let key = agent.key;
    let mut response = json!({"createdHistory": append(tx, agent, report, creates)});
    if creates {
        response["agentInstanceKey"] = key.to_string().into();
    }
    // An event's intent is its command's intent plus one.
    let value_type = command.value_type;
    let intent = command.intent.saturating_add(1);
    Ok(Outcome::Done(Response::Event {
        key,
        value_type,
        intent,
        value: response.to_string().into(),
    }))
}

/// The agent instance that an element instance may report to. A new one has no key yet.
fn addressed(tx: &Transaction<'_>, command: &CommandInput, key: Key) -> Result<Agent, Problem> {
    let state = &*tx.state;
    let tenants = &command.access.tenants;
    let instance =
        state.elements.get(key).filter(|found| tenants.contains(&found.definition.tenant));
    let instance = instance.ok_or((NotFound, format!("element instance '{key}' was not found")))?;
    let process_id = instance.definition.process_id();
    if !command.access.allows(UPDATE_INSTANCE, process_id) {
        return Err((Forbidden, UPDATE_INSTANCE.missing(process_id)));
    }
    if let Some(suspended) = suspension::of(state, key) {
        let problem = format!("the process instance with key '{suspended}' is suspended");
        return Err((InvalidState, problem));
    }
    let element = instance.definition.process.element(instance.element);
    let agent = match state.agents.get(command.key).map(|found| &found.agent) {
        _ if command.intent == intents::CREATE => Agent {
            key: Key::NONE,
            definition: instance.definition.clone(),
            process_instance: instance.process_instance,
            element_id: element.id.clone(),
            element_instances: Vec::new(),
            created: tx.now,
            status: "INITIALIZING".to_owned(),
            configuration: BTreeMap::new(),
            metrics: BTreeMap::new(),
        },
        Some(agent) if tenants.contains(&agent.definition.tenant) => agent.clone(),
        _ => return Err((NotFound, "it was not found".to_owned())),
    };
    if element.agent_type().is_none() {
        Err((InvalidArgument, format!("the element '{}' has no agent definition", element.id)))
    } else if (agent.process_instance, &agent.element_id)
        != (instance.process_instance, &element.id)
    {
        let problem = format!(
            "it belongs to '{}' in process instance '{}', not to '{}' in '{}'",
            agent.element_id, agent.process_instance, element.id, instance.process_instance
        );
        Err((InvalidArgument, problem))
    } else if let Some(other) = state.agents.of(key).find(|other| other.agent.key != agent.key) {
        // Connectors read the key from this text to continue after a retry.
        let reason = format!(
            "Expected to associate element instance with key '{key}' with an agent instance, but \
             it is already associated with agent instance with key '{}'.",
            other.agent.key
        );
        Err((AlreadyExists, reason))
    } else if instance.phase != Phase::Active {
        Err((InvalidState, format!("element instance '{key}' is not active")))
    } else {
        Ok(agent)
    }
}

/// Checks the job of a report. An outdated activation may still add items, which are discarded later.
fn check_writer(
    state: &State,
    agent: &Agent,
    report: &Report,
    creates: bool,
) -> Result<(), Problem> {
    let activated = |key| state.jobs.get(key).filter(|job| job.state == JobState::Activated);
    let job = activated(report.job).filter(|job| job.definition.tenant == agent.definition.tenant);
    let Some(job) = job.filter(|job| job.needs_lease() && (!creates || job.lease == report.lease))
    else {
        return Err((NotFound, format!("job '{}' is not activated with this lease", report.job)));
    };
    if job.element_instance != report.element_instance {
        return Err((InvalidArgument, "the job belongs to another element instance".to_owned()));
    }
    let others = agent.element_instances.iter().filter(|key| **key != report.element_instance);
    match others.filter_map(|key| state.elements.get(*key)?.job).find_map(activated) {
        Some(other) => Err((InvalidState, format!("job '{}' still reports to it", other.key))),
        None => Ok(()),
    }
}

/// Applies a report, and returns the result for each of its items.
fn append(tx: &mut Transaction<'_>, mut agent: Agent, report: Report, creates: bool) -> Vec<Json> {
    let Report { element_instance, job, lease, status, items: reported } = report;
    // Unlike items, the status of an outdated activation could not be discarded later.
    let is_current = tx.state.jobs.get(job).is_some_and(|job| job.lease == lease);
    agent.status = status.filter(|_| is_current).unwrap_or(agent.status);
    if !agent.element_instances.contains(&element_instance) {
        agent.element_instances.push(element_instance);
    }
    // For each repeated id, the item that makes it a duplicate, if one does.
    let mut repeated: BTreeMap<String, Option<Key>> = BTreeMap::new();
    let ids: BTreeSet<_> = reported.iter().map(|item| &item.id).collect();
    let known = tx.state.agents.get(agent.key).into_iter().flat_map(|found| &found.items);
    for item in known.filter(|item| ids.contains(&item.id)) {
        let original = repeated.entry(item.id.clone()).or_default();
        if item.status == CommitStatus::Committed || (item.job, &item.lease) == (job, &lease) {
            *original = Some(item.key);
        }
    }
    let mut items = Vec::new();
    let mut results = Vec::new();
    for agent_report::ReportedItem { id, mut configuration, content, metrics } in reported {
        let original = repeated.get(&id).copied().flatten();
        let key = original.unwrap_or_else(|| tx.new_key());
        results.push(json!({
            "historyItemId": id,
            "historyItemKey": key.to_string(),
            "isDuplicate": original.is_some(),
        }));
        // Tokens were spent even if the item is discarded, so they count at once.
        for (name, count) in metrics.into_iter().filter(|_| !repeated.contains_key(&id)) {
            let sum = agent.metrics.entry(name.to_owned()).or_default();
            *sum = sum.saturating_add(count);
        }
        let mut status = CommitStatus::Pending;
        if creates && !configuration.is_empty() {
            status = CommitStatus::Committed;
            agent.configuration.append(&mut configuration);
        }
        if original.is_none() {
            let lease = lease.clone();
            items.push(HistoryItem { key, id, job, lease, status, configuration, content });
        }
    }
    tx.emit(Event::AgentChanged { change: Box::new(AgentChange { agent, items }) });
    results
}
