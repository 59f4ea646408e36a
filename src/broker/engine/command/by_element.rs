//! Translates modification instructions that name elements into ones that name element instances.

use super::outcome::{Refusal, reject};
use crate::element;
use crate::state::{ElementInstance, State};
use beegate_bpmn::{ElementIndex, Process};
use beegate_model::{Key, RejectionType};
use beegate_wire::record::{
    ActivateInstruction, ModificationByElement, MoveInstruction, ProcessInstanceModificationRecord,
    TerminateInstruction,
};

/// Rejects a modification.
pub fn refuse<T>(process: &Process, problem: &str) -> Result<T, Refusal> {
    let reason = format!("Expected to modify instance of process '{}' but {problem}", process.id);
    reject(RejectionType::InvalidArgument, reason)
}

/// Adds the translated instructions to `record`.
pub fn resolve(
    state: &State,
    instance: &ElementInstance,
    requested: ModificationByElement,
    record: &mut ProcessInstanceModificationRecord,
) -> Result<(), Refusal> {
    let process = &instance.definition.process;
    let terminate = |key: Key| TerminateInstruction { element_instance_key: key.0 };
    let ended = &mut record.terminate_instructions;
    for instruction in requested.terminate_instructions {
        if !instruction.element_id.is_empty() {
            ended.retain(|known| known.element_instance_key >= 0);
            let element = find(process, &instruction.element_id)?;
            ended.extend(instances(state, instance.key, element).into_iter().map(terminate));
        }
    }
    for requested in requested.move_instructions {
        let target = find(process, &requested.target_element_id)?;
        for source in sources(state, instance, &requested)? {
            ended.push(terminate(source));
            record.activate_instructions.push(ActivateInstruction {
                element_id: requested.target_element_id.clone(),
                ancestor_scope_key: ancestor(state, process, source, target, &requested),
                variable_instructions: requested.variable_instructions.clone(),
                ancestor_scope_keys: Vec::new(),
            });
        }
    }
    Ok(())
}

fn find(process: &Process, id: &str) -> Result<ElementIndex, Refusal> {
    match process.find(id) {
        Some(element) => Ok(element),
        None => refuse(
            process,
            &format!(
                "it contains one or more instructions for an element that could not be found: '{id}'"
            ),
        ),
    }
}

fn instances(state: &State, process_instance: Key, element: ElementIndex) -> Vec<Key> {
    let mut found = state.elements.of_process_instance(process_instance);
    found.retain(|key| state.elements.get(*key).is_some_and(|found| found.element == element));
    found
}

fn sources(
    state: &State,
    instance: &ElementInstance,
    requested: &MoveInstruction,
) -> Result<Vec<Key>, Refusal> {
    if requested.source_element_instance_key >= 0 {
        return Ok(vec![Key(requested.source_element_instance_key)]);
    }
    let element = find(&instance.definition.process, &requested.source_element_id)?;
    Ok(instances(state, instance.key, element))
}

/// The scope to activate the target in: the given one, or the nearest that encloses the source.
fn ancestor(
    state: &State,
    process: &Process,
    source: Key,
    target: ElementIndex,
    requested: &MoveInstruction,
) -> i64 {
    if !requested.infer_ancestor_scope && !requested.use_source_parent {
        return requested.ancestor_scope_key;
    }
    let scope = |key: &Key| state.elements.get(*key)?.scope;
    let around = std::iter::successors(scope(&source), scope);
    let encloses = |key: &Key| {
        let found = state.elements.get(*key);
        found.is_some_and(|found| element::scopes(process, target).any(|it| it == found.element))
    };
    around.into_iter().find(encloses).map_or(-1, |scope| scope.0)
}
