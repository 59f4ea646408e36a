//! The command that migrates a process instance to another definition.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::migration_rules::Rules;
use super::outcome::{Processed, Refusal, event, reject};
use super::suspension;
use crate::api::CommandInput;
use crate::element;
use crate::execution::agents;
use crate::execution::transaction::Transaction;
use crate::state::{Definition, ElementInstance, Entry, MigrationPlan, Phase};
use beegate_bpmn::{ElementIndex, ElementKind, Process};
use beegate_model::intent::process_instance_migration;
use beegate_model::{Key, RejectionType, ValueType};
use beegate_wire::record::{ProcessInstanceMigrationRecord, Record};

/// PROCESS_INSTANCE_MIGRATION MIGRATE.
pub fn migrate(tx: &mut Transaction<'_>, command: &CommandInput) -> Processed {
    let record = ProcessInstanceMigrationRecord::from_bytes(&command.value)?;
    let key = Key(record.process_instance_key);
    let found = tx
        .state
        .elements
        .get(key)
        .filter(|instance| instance.scope.is_none() && instance.phase != Phase::Terminating);
    let Some(instance) = found else {
        let reason = format!(
            "Expected to migrate process instance but no process instance found with key '{key}'"
        );
        return reject(RejectionType::NotFound, reason);
    };
    suspension::check(tx, key)?;
    let target = Key(record.target_process_definition_key);
    let tenant = &instance.definition.tenant;
    if tx.state.draining().any(|draining| draining.key == target && draining.tenant == *tenant) {
        let reason = format!(
            "Expected to migrate process instance to process definition with key '{target}' but it \
             is being deleted"
        );
        return reject(RejectionType::InvalidState, reason);
    }
    let Some(target) = tx.state.definitions.get(target, tenant) else {
        let reason = format!(
            "Expected to migrate process instance to process definition but no process definition \
             found with key '{target}'"
        );
        return reject(RejectionType::NotFound, reason);
    };
    let target = target.clone();
    if has_pending_start_instructions(instance) {
        let problem = "its start instructions have not been applied yet. Retry after its start \
                       listeners have completed.";
        return refuse(key, RejectionType::InvalidState, problem);
    }
    if awaits_none_start(instance) && target.process.none_start(ElementIndex::PROCESS).is_none() {
        let problem = "it has not reached its none start event yet, and the target has no such \
                       event. Retry after its start listeners have completed.";
        return refuse(key, RejectionType::InvalidState, problem);
    }
    let plan = plan(instance, &target, &record)?;
    let instances = tx.state.elements.of_process_instance(key);
    let rules = Rules { state: tx.state, target: &target, plan: &plan, release: tx.config.release };
    for instance in instances.iter().filter_map(|key| tx.state.elements.get(*key)) {
        if let Err((rejection, problem)) = rules.check(instance) {
            return refuse(key, rejection, &problem);
        }
    }
    if let Some(problem) = agents::migration_problem(tx.state, key, &target, &plan) {
        return refuse(key, RejectionType::InvalidState, &problem);
    }
    if let Err((rejection, problem)) = element::migrate(tx, key, &instances, &target, plan) {
        return refuse(key, rejection, &problem);
    }
    let value_type = ValueType::ProcessInstanceMigration;
    event(command.key, value_type, process_instance_migration::MIGRATED, &record)
}

/// Whether the instance will start elsewhere than at its start event. A migration would drop that.
fn has_pending_start_instructions(instance: &ElementInstance) -> bool {
    let Entry::Elements(starts) = &instance.entry else { return false };
    let start_event = instance.definition.process.none_start(ElementIndex::PROCESS);
    starts.iter().any(|start| Some(*start) != start_event)
}

/// Whether a start listener holds back an instance that no event has started.
fn awaits_none_start(instance: &ElementInstance) -> bool {
    instance.phase == Phase::Activating && !matches!(instance.entry, Entry::Event(_))
}

fn refuse<T>(key: Key, rejection: RejectionType, problem: &str) -> Result<T, Refusal> {
    reject(rejection, format!("Expected to migrate process instance '{key}' but {problem}"))
}

/// Whether it is the id that searches show for the inner instances of an ad-hoc sub-process. A plan
/// may list them, although they always follow their sub-process.
fn names_inner_instances(process: &Process, id: &str) -> bool {
    let outer = id.strip_suffix("#innerInstance").and_then(|outer| process.find(outer));
    outer
        .is_some_and(|outer| matches!(process.element(outer).kind, ElementKind::AdHocSubProcess(_)))
}

fn plan(
    instance: &ElementInstance,
    target: &Arc<Definition>,
    record: &ProcessInstanceMigrationRecord,
) -> Result<MigrationPlan, Refusal> {
    let source = &instance.definition.process;
    let mut plan = MigrationPlan::default();
    let mut mapped = BTreeSet::new();
    for mapping in &record.mapping_instructions {
        let from = &mapping.source_element_id;
        let to = &mapping.target_element_id;
        for (side, id, process) in [("source", from, source), ("target", to, &target.process)] {
            if process.find(id).is_none()
                && process.find_flow(id).is_none()
                && !names_inner_instances(process, id)
            {
                let problem = format!(
                    "mapping instructions contain a non-existing {side} element id '{id}'. \
                     Elements provided in mapping instructions must exist in the {side} process \
                     definition."
                );
                return refuse(instance.key, RejectionType::InvalidArgument, &problem);
            }
        }
        if !mapped.insert(from) {
            let problem = format!(
                "the mapping instructions contain duplicate source element ids '[{from}]'."
            );
            return refuse(instance.key, RejectionType::InvalidArgument, &problem);
        }
        // An element that is mapped to a flow, or the reverse, counts as unmapped.
        plan.elements.extend(source.find(from).zip(target.process.find(to)));
        plan.flows.extend(source.find_flow(from).zip(target.process.find_flow(to)));
    }
    plan.elements.insert(ElementIndex::PROCESS, ElementIndex::PROCESS);
    Ok(plan)
}
