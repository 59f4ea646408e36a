//! The command that migrates a process instance to another definition.

use std::sync::Arc;

use super::outcome::{Processed, Refusal, event, reject};
use super::suspension;
use crate::api::CommandInput;
use crate::element;
use crate::state::{Definition, ElementInstance, MigrationPlan, Phase, State};
use crate::transaction::Transaction;
use beegate_bpmn::{Element, ElementIndex, ElementKind, FlowIndex, Process};
use beegate_model::intent::process_instance_migration;
use beegate_model::{Key, RejectionType, ValueType};
use beegate_wire::record::{ProcessInstanceMigrationRecord, Record};

/// PROCESS_INSTANCE_MIGRATION MIGRATE.
pub fn migrate(tx: &mut Transaction<'_>, command: &CommandInput) -> Processed {
    let record = ProcessInstanceMigrationRecord::from_bytes(&command.value)?;
    let key = Key(record.process_instance_key);
    let found = tx.state.elements.get(key).filter(|instance| {
        instance.scope.is_none()
            && instance.phase != Phase::Terminating
            && command.tenants.contains(&instance.definition.tenant)
    });
    let Some(instance) = found else {
        let reason = format!(
            "Expected to migrate process instance but no process instance found with key '{key}'"
        );
        return reject(RejectionType::NotFound, reason);
    };
    suspension::check(tx, key, "migrate process instance")?;
    let target = Key(record.target_process_definition_key);
    let Some(target) = tx.state.definitions.get(target, &instance.definition.tenant) else {
        let reason = format!(
            "Expected to migrate process instance to process definition but no process definition \
             found with key '{target}'"
        );
        return reject(RejectionType::NotFound, reason);
    };
    let target = target.clone();
    let mut plan = plan(instance, &target, &record)?;
    let instances = tx.state.elements.of_process_instance(key);
    for instance in instances.iter().filter_map(|key| tx.state.elements.get(*key)) {
        check(tx.state, key, instance, &target.process, &plan)?;
        map_flows(key, instance, &target.process, &mut plan)?;
    }
    if let Err(failure) = element::migrate(tx, key, &instances, &target, plan) {
        return refuse(key, RejectionType::InvalidState, &failure.message);
    }
    let value_type = ValueType::ProcessInstanceMigration;
    event(command.key, value_type, process_instance_migration::MIGRATED, &record)
}

fn refuse<T>(key: Key, rejection: RejectionType, problem: &str) -> Result<T, Refusal> {
    reject(rejection, format!("Expected to migrate process instance '{key}' but {problem}"))
}

fn plan(
    instance: &ElementInstance,
    target: &Arc<Definition>,
    record: &ProcessInstanceMigrationRecord,
) -> Result<MigrationPlan, Refusal> {
    let mut plan = MigrationPlan::default();
    for mapping in &record.mapping_instructions {
        let ids = [
            ("source", &mapping.source_element_id, &instance.definition.process),
            ("target", &mapping.target_element_id, &target.process),
        ];
        let mut found = [ElementIndex::PROCESS; 2];
        for (slot, (side, id, process)) in found.iter_mut().zip(ids) {
            let Some(element) = process.find(id) else {
                let problem = format!(
                    "mapping instructions contain a non-existing {side} element id '{id}'. \
                     Elements provided in mapping instructions must exist in the {side} process \
                     definition."
                );
                return refuse(instance.key, RejectionType::InvalidArgument, &problem);
            };
            *slot = element;
        }
        let [from, to] = found;
        if plan.elements.insert(from, to).is_some() {
            let id = &mapping.source_element_id;
            let problem =
                format!("the mapping instructions contain duplicate source element ids '{id}'.");
            return refuse(instance.key, RejectionType::InvalidArgument, &problem);
        }
    }
    plan.elements.insert(ElementIndex::PROCESS, ElementIndex::PROCESS);
    Ok(plan)
}

/// Checks that an element instance can be migrated to the element it is mapped to.
fn check(
    state: &State,
    key: Key,
    instance: &ElementInstance,
    target: &Process,
    plan: &MigrationPlan,
) -> Result<(), Refusal> {
    let source = instance.definition.process.element(instance.element);
    let Some(mapped) = plan.elements.get(&instance.element) else {
        let problem = format!(
            "no mapping instruction defined for active element with id '{}'. Elements cannot be \
             migrated without a mapping.",
            source.id
        );
        return refuse(key, RejectionType::InvalidState, &problem);
    };
    let mapped = target.element(*mapped);
    if !is_like(source, mapped) {
        let problem = format!(
            "active element with id '{}' and type '{}' is mapped to an element with id '{}' and \
             different type '{}'. Elements must be mapped to elements of the same type.",
            source.id,
            source.bpmn_element_type(),
            mapped.id,
            mapped.bpmn_element_type()
        );
        return refuse(key, RejectionType::InvalidState, &problem);
    }
    let scope = instance.scope.and_then(|scope| state.elements.get(scope));
    // The instances of a multi-instance activity are in its body.
    let around = scope.filter(|scope| scope.element != instance.element);
    let expected = around.and_then(|scope| plan.elements.get(&scope.element)).copied();
    if around.is_some() && expected != mapped.flow_scope {
        let problem = format!(
            "the flow scope of active element with id '{}' is changed. The flow scope of an element \
             cannot be changed during migration.",
            source.id
        );
        return refuse(key, RejectionType::InvalidState, &problem);
    }
    Ok(())
}

fn is_like(source: &Element, target: &Element) -> bool {
    let is_native = |element: &Element| match &element.kind {
        ElementKind::UserTask(task) => Some(task.native),
        _ => None,
    };
    source.bpmn_element_type() == target.bpmn_element_type()
        && source.bpmn_event_type() == target.bpmn_event_type()
        && is_native(source) == is_native(target)
        && source.multi_instance.is_some() == target.multi_instance.is_some()
}

/// Maps each flow with a token to the target's flow with the same id.
fn map_flows(
    key: Key,
    instance: &ElementInstance,
    target: &Process,
    plan: &mut MigrationPlan,
) -> Result<(), Refusal> {
    for flow in instance.tokens.keys() {
        let id = &instance.definition.process.flow(*flow).id;
        let Some(same) = target.flows.iter().position(|flow| flow.id == *id) else {
            let problem = format!(
                "the sequence flow '{id}', on which a token waits, does not exist in the target \
                 process definition."
            );
            return refuse(key, RejectionType::InvalidState, &problem);
        };
        plan.flows.insert(*flow, FlowIndex(same as u32));
    }
    Ok(())
}
