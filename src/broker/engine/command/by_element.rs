//! Translates modification instructions that name elements into ones that name element instances.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use crate::element::{self, Unreachable};
use crate::state::{ElementInstance, Part, State};
use beegate_model::Key;
use beegate_wire::record::{
    ActivateInstruction, ModificationByElement, MoveInstruction, ProcessInstanceModificationRecord,
    TerminateInstruction,
};

/// Adds the translated instructions to `record`. An id without instances has no effect, and neither
/// has one inside a scope that is itself moved or terminated.
pub fn resolve(
    state: &State,
    process_instance: Key,
    request: &ModificationByElement,
    record: &mut ProcessInstanceModificationRecord,
) {
    record.terminate_instructions.retain(|given| given.element_instance_key > 0);
    let terminations = request.terminate_instructions.iter();
    let (ended_keys, ended_ids): (BTreeSet<_>, BTreeSet<_>) =
        terminations.map(|given| (given.element_instance_key, &given.element_id)).unzip();
    let mut moves = BTreeMap::new();
    for instruction in &request.move_instructions {
        if let Some(source) = state.elements.get(Key(instruction.source_element_instance_key)) {
            end(state, source, Some(instruction), record);
        } else {
            moves.insert(&instruction.source_element_id, instruction);
        }
    }
    let mut pending = VecDeque::from(state.elements.children(process_instance));
    while let Some(key) = pending.pop_front() {
        let found = state.elements.get(key).filter(|found| found.scope.is_some());
        let Some(found) = found else { continue };
        let mut id = found.definition.process.element(found.element).id.clone();
        if let Part::Flow(_) = found.part {
            id.push_str("#innerInstance");
        }
        if moves.contains_key(&id) || ended_ids.contains(&id) {
            end(state, found, moves.get(&id).copied(), record);
        } else if !ended_keys.contains(&key.0) {
            pending.extend(state.elements.children(key));
        }
    }
}

/// Adds the termination of an element instance, and the activation of its target if it is moved.
fn end(
    state: &State,
    source: &ElementInstance,
    moved: Option<&MoveInstruction>,
    record: &mut ProcessInstanceModificationRecord,
) {
    record.terminate_instructions.push(TerminateInstruction { element_instance_key: source.key.0 });
    record.activate_instructions.extend(moved.map(|instruction| ActivateInstruction {
        element_id: instruction.target_element_id.clone(),
        ancestor_scope_key: ancestor(state, source, instruction).unwrap_or(Key::NONE).0,
        variable_instructions: instruction.variable_instructions.clone(),
        ancestor_scope_keys: Vec::new(),
    }));
}

/// The scope to activate the target in: the given one, the source's parent, or the nearest scope of
/// the source that encloses the target.
fn ancestor(state: &State, source: &ElementInstance, instruction: &MoveInstruction) -> Option<Key> {
    if instruction.infer_ancestor_scope {
        let target = source.definition.process.find(&instruction.target_element_id)?;
        state.elements.enclosing(source.scope?).find(|scope| {
            let found = element::target_scope(state, Key::NONE, Some(*scope), target);
            found != Err(Unreachable::NoAncestor)
        })
    } else if instruction.use_source_parent {
        source.scope.map(|parent| state.flow_scope(parent))
    } else {
        Some(Key(instruction.ancestor_scope_key))
    }
}
