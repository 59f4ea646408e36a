//! What the end of a job, the end of a process instance and a migration do to agent instances.

use crate::state::{
    Agent, AgentChange, CommitStatus, Definition, Event, HistoryItem, JobState, MigrationPlan,
    State,
};
use beegate_bpmn::Element;
use beegate_model::Key;

/// The changes that an event implies. `state` is the state before it.
pub fn implied(state: &State, event: &Event) -> Vec<AgentChange> {
    let change = |agent| AgentChange { agent, items: Vec::new() };
    let agents = |key: Key| {
        let all = state.agents.of(key).map(|found| &found.agent);
        all.filter(move |agent| agent.process_instance == key).cloned()
    };
    match event {
        Event::JobRemoved { key, element_instance }
        | Event::JobCanceled { key, element_instance } => {
            let is_completed =
                matches!(event, Event::JobRemoved { .. }) && !state.is_ending(*element_instance);
            let job = state.jobs.get(*key).filter(|job| job.state != JobState::ErrorThrown);
            let lease = job.filter(|_| is_completed).map(|job| job.lease.as_str());
            state
                .agents
                .of(*element_instance)
                .filter_map(|found| settle(found, *key, lease))
                .collect()
        }
        Event::ElementCompleted { key } | Event::ElementTerminated { key } => {
            let completed = |agent| change(Agent { status: Agent::COMPLETED.to_owned(), ..agent });
            agents(*key).map(completed).collect()
        }
        Event::InstanceMigrated { process_instance, definition, plan } => {
            let migrated = |agent| {
                let element_id = counterpart(&agent, definition, plan)?.id.clone();
                Some(change(Agent { definition: definition.clone(), element_id, ..agent }))
            };
            agents(*process_instance).filter_map(migrated).collect()
        }
        _ => Vec::new(),
    }
}

/// Commits the pending items of a job that have this lease, and discards its others.
fn settle(found: &AgentChange, job: Key, lease: Option<&str>) -> Option<AgentChange> {
    let is_pending = |item: &&HistoryItem| item.job == job && item.status == CommitStatus::Pending;
    let mut items: Vec<_> = found.items.iter().filter(is_pending).cloned().collect();
    let mut agent = found.agent.clone();
    for item in &mut items {
        let configuration = std::mem::take(&mut item.configuration);
        item.status = CommitStatus::Discarded;
        if lease == Some(&item.lease) {
            item.status = CommitStatus::Committed;
            agent.configuration.extend(configuration);
        }
    }
    (!items.is_empty()).then_some(AgentChange { agent, items })
}

/// The element of an agent instance after a migration, if it defines an agent of the same type.
fn counterpart<'a>(
    agent: &Agent,
    target: &'a Definition,
    plan: &MigrationPlan,
) -> Option<&'a Element> {
    let source = agent.definition.process.find(&agent.element_id)?;
    let index = plan.elements.get(&source).copied().or(target.process.find(&agent.element_id))?;
    let agent_type = agent.definition.process.element(source).agent_type();
    Some(target.process.element(index)).filter(|element| element.agent_type() == agent_type)
}

/// Why the agent instances of a process instance cannot be migrated, if that is so.
pub fn migration_problem(
    state: &State,
    process_instance: Key,
    target: &Definition,
    plan: &MigrationPlan,
) -> Option<String> {
    let mut agents = state.agents.of(process_instance).map(|found| &found.agent);
    let id = &agents.find(|agent| counterpart(agent, target, plan).is_none())?.element_id;
    Some(format!(
        "the element '{id}' has an agent instance, and its target is no agent of that type"
    ))
}
