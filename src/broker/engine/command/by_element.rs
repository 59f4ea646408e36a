//! Translates modification instructions that name elements into ones that name element instances.

use std::collections::BTreeSet;

use super::outcome::{Refusal, reject};
use crate::element::{self, Unreachable};
use crate::state::{ElementInstance, Part, Phase, State};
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
    if let Some(problem) = contradiction(state, instance, &requested) {
        return refuse(process, &format!("it contains {problem}"));
    }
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
        let mut merged = BTreeSet::new();
        for source in sources(state, instance, &requested)? {
            ended.push(terminate(source));
            let ancestor_scope_key = ancestor(state, source, target, &requested);
            // The tokens of one multi-instance activity become one token in each target scope.
            if body_around(state, source).is_some_and(|it| !merged.insert((it, ancestor_scope_key)))
            {
                continue;
            }
            record.activate_instructions.push(ActivateInstruction {
                element_id: requested.target_element_id.clone(),
                ancestor_scope_key,
                variable_instructions: requested.variable_instructions.clone(),
                ancestor_scope_keys: Vec::new(),
            });
        }
    }
    Ok(())
}

/// Describes an instruction that is incomplete or ambiguous, if there is one.
fn contradiction(
    state: &State,
    instance: &ElementInstance,
    requested: &ModificationByElement,
) -> Option<String> {
    let mut terminations = requested.terminate_instructions.iter();
    if let Some(termination) = terminations.find(|termination| {
        termination.element_instance_key > 0 && !termination.element_id.is_empty()
    }) {
        return Some(format!(
            "one or more terminate instructions with both element instance key and element id, but \
             only one of them is allowed: '{}'",
            termination.element_id
        ));
    }
    let mut sources = BTreeSet::new();
    requested.move_instructions.iter().find_map(|instruction| {
        let id = &instruction.source_element_id;
        if !id.is_empty() && !sources.insert(id) {
            return Some(format!(
                "multiple move instructions with identical source element ids: '{id}'"
            ));
        }
        let problem = invalid_move(state, instance, instruction)?;
        Some(format!("one or more move instructions with {problem}"))
    })
}

fn invalid_move(
    state: &State,
    instance: &ElementInstance,
    instruction: &MoveInstruction,
) -> Option<String> {
    let MoveInstruction { source_element_id: id, target_element_id: target, .. } = instruction;
    let key = Key(instruction.source_element_instance_key);
    let has_key = key.0 > 0;
    let ancestors = [
        instruction.ancestor_scope_key > 0,
        instruction.infer_ancestor_scope,
        instruction.use_source_parent,
    ];
    let owner = state.elements.get(key).map(|source| source.process_instance);
    Some(if target.is_empty() || (id.is_empty() && !has_key) {
        format!("either or both the source or target element id missing: '({id}, {target})'")
    } else if has_key && !id.is_empty() {
        format!(
            "both source element instance key and source element id, but only one of them is \
             allowed: '{id}'"
        )
    } else if ancestors.into_iter().filter(|is_set| *is_set).count() > 1 {
        format!("multiple ancestor scope options set. Choose one for '{target}'")
    } else if has_key && owner.is_none() {
        format!("a source element instance that could not be found: '{key}'")
    } else if has_key && owner != Some(instance.key) {
        format!(
            "a source element instance that does not belong to the modified process instance: '{key}'"
        )
    } else {
        return None;
    })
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

/// The active instances of an element. Inner instances are left out: they end with their activity.
fn instances(state: &State, process_instance: Key, element: ElementIndex) -> Vec<Key> {
    let mut found = state.elements.of_process_instance(process_instance);
    found.retain(|key| {
        state.elements.get(*key).is_some_and(|found| {
            found.element == element
                && found.phase != Phase::Terminating
                && matches!(found.part, Part::Whole | Part::Body)
        })
    });
    found
}

fn sources(
    state: &State,
    instance: &ElementInstance,
    requested: &MoveInstruction,
) -> Result<Vec<Key>, Refusal> {
    if requested.source_element_instance_key > 0 {
        return Ok(vec![Key(requested.source_element_instance_key)]);
    }
    let element = find(&instance.definition.process, &requested.source_element_id)?;
    Ok(instances(state, instance.key, element))
}

/// The nearest multi-instance body that contains an element instance.
fn body_around(state: &State, key: Key) -> Option<Key> {
    let is_body = |key: &Key| state.elements.get(*key).is_some_and(|it| it.part == Part::Body);
    state.elements.enclosing(key).skip(1).find(is_body)
}

/// The scope to activate the target in: the given one, the source's parent, or the nearest scope of
/// the source that encloses the target.
fn ancestor(state: &State, source: Key, target: ElementIndex, requested: &MoveInstruction) -> i64 {
    let mut around = state.elements.enclosing(source).skip(1);
    let found = if requested.infer_ancestor_scope {
        around.find(|scope| {
            let found = element::target_scope(state, Key::NONE, Some(*scope), target);
            found != Err(Unreachable::NoAncestor)
        })
    } else if requested.use_source_parent {
        around.next()
    } else {
        return requested.ancestor_scope_key;
    };
    found.map_or(-1, |scope| scope.0)
}
