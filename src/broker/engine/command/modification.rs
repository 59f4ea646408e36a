//! Process instance modification: activates and terminates elements outside the normal flow.

use std::collections::{BTreeMap, BTreeSet};

use super::by_element::{self, refuse};
use super::outcome::{Processed, Refusal, check_size, event, reject};
use super::suspension;
use crate::api::CommandInput;
use crate::element::{self, NotActivatable, Unreachable};
use crate::execution::transaction::Transaction;
use crate::state::{ElementInstance, Entries, Phase, State, entries};
use beegate_bpmn::{ElementIndex, Process};
use beegate_model::intent::process_instance_modification;
use beegate_model::{Key, RejectionType, ValueType};
use beegate_wire::record::{
    ActivateInstruction, ModificationByElement, ProcessInstanceModificationRecord, Record,
};

/// A validated activate instruction.
struct Activation {
    element: ElementIndex,
    ancestor: Option<Key>,
    /// The innermost existing scope of the element.
    scope: Key,
    variables: Vec<(ElementIndex, Entries)>,
}

/// PROCESS_INSTANCE_MODIFICATION MODIFY: executes all instructions or none.
pub fn modify(tx: &mut Transaction<'_>, command: &CommandInput) -> Processed {
    let mut record = ProcessInstanceModificationRecord::from_bytes(&command.value)?;
    let key = Key(record.process_instance_key);
    let found = tx
        .state
        .elements
        .get(key)
        .filter(|instance| instance.scope.is_none() && instance.phase == Phase::Active);
    let Some(instance) = found else {
        let reason = format!(
            "Expected to modify process instance but no process instance found with key '{key}'"
        );
        return reject(RejectionType::NotFound, reason);
    };
    suspension::check(tx, key, "modify process instance")?;
    let by_element = ModificationByElement::from_bytes(&command.value)?;
    by_element::resolve(tx.state, instance, by_element, &mut record)?;
    let activations = activations(tx, instance, &record)?;
    let ended = terminations(tx, instance, &record, &activations)?;
    for (activation, instruction) in activations.into_iter().zip(&mut record.activate_instructions)
    {
        let Activation { element, ancestor, scope, variables } = activation;
        // An earlier instruction may have entered the scope, or a second instance of it.
        let found = element::target_scope(tx.state, key, ancestor, element);
        let found = found.or_else(|_| element::target_scope(tx.state, key, Some(scope), element));
        let Ok(target_scope) = found else { continue };
        let scopes = element::activate_at(tx, target_scope, element, variables);
        instruction.ancestor_scope_keys = scopes.into_iter().map(|scope| scope.0).collect();
    }
    element::terminate_by_modification(tx, &ended);
    let value_type = ValueType::ProcessInstanceModification;
    event(command.key, value_type, process_instance_modification::MODIFIED, &record)
}

fn quoted<T: std::fmt::Display>(items: impl IntoIterator<Item = T>) -> String {
    let items: Vec<String> = items.into_iter().map(|item| item.to_string()).collect();
    format!("'{}'", items.join("', '"))
}

fn activations(
    tx: &Transaction<'_>,
    instance: &ElementInstance,
    record: &ProcessInstanceModificationRecord,
) -> Result<Vec<Activation>, Refusal> {
    let process = &instance.definition.process;
    let instructions = &record.activate_instructions;
    let unknown: Vec<&str> = instructions
        .iter()
        .map(|instruction| instruction.element_id.as_str())
        .filter(|id| element::activatable(process, id) == Err(NotActivatable::Unknown))
        .collect();
    if !unknown.is_empty() {
        let problem = format!(
            "it contains one or more activate instructions with an element that could not be \
             found: {}",
            quoted(unknown)
        );
        return refuse(process, &problem);
    }
    instructions.iter().map(|i| activation(tx, instance, process, i)).collect()
}

fn activation(
    tx: &Transaction<'_>,
    instance: &ElementInstance,
    process: &Process,
    instruction: &ActivateInstruction,
) -> Result<Activation, Refusal> {
    let id = &instruction.element_id;
    let element = element::activatable(process, id).or_else(|reason| {
        let what = match reason {
            NotActivatable::Unknown => "unknown elements".to_owned(),
            NotActivatable::Type(name) => format!("elements with type '{name}'"),
            NotActivatable::AfterEventGateway => {
                "events belonging to an event-based gateway".to_owned()
            }
        };
        let problem = format!(
            "it contains one or more activate instructions for elements that are unsupported: \
             '{id}'. The activation of {what} is not supported."
        );
        refuse(process, &problem)
    })?;
    let ancestor = ancestor(tx.state, instance, process, instruction)?;
    let scope = match element::target_scope(tx.state, instance.key, ancestor, element) {
        Ok(target) => target.scope,
        Err(Unreachable::MultiInstance(repeated)) => {
            let problem = format!(
                "it contains one or more activate instructions that would result in the activation \
                 of multi-instance element '{}', which is currently unsupported.",
                process.element(repeated).id
            );
            return refuse(process, &problem);
        }
        Err(Unreachable::Ambiguous) => {
            let problem = format!(
                "it contains one or more activate instructions for an element that has a flow \
                 scope with more than one active instance: '{id}'. Can't decide in which instance \
                 of the flow scope the element should be activated. Please specify an ancestor \
                 element instance key for this activate instruction."
            );
            return refuse(process, &problem);
        }
        Err(Unreachable::NoAncestor) => {
            let problem = format!(
                "it contains one or more activate instructions with an ancestor scope key that is \
                 not an ancestor of the element to activate: '{}'",
                instruction.ancestor_scope_key
            );
            return refuse(process, &problem);
        }
    };
    let variables = variables(tx, process, element, instruction)?;
    Ok(Activation { element, ancestor, scope, variables })
}

/// The ancestor scope of an instruction. Zero and negative keys mean none.
fn ancestor(
    state: &State,
    instance: &ElementInstance,
    process: &Process,
    instruction: &ActivateInstruction,
) -> Result<Option<Key>, Refusal> {
    let key = Key(instruction.ancestor_scope_key);
    if key.0 <= 0 {
        return Ok(None);
    }
    let problem = match state.elements.get(key).filter(|scope| scope.phase == Phase::Active) {
        Some(scope) if scope.process_instance == instance.key => return Ok(Some(key)),
        Some(_) => "does not belong to the modified process instance",
        None => "does not exist, or is not in an active state",
    };
    let problem = format!(
        "it contains one or more activate instructions with an ancestor scope key that {problem}: \
         '{key}'"
    );
    refuse(process, &problem)
}

fn variables(
    tx: &Transaction<'_>,
    process: &Process,
    element: ElementIndex,
    instruction: &ActivateInstruction,
) -> Result<Vec<(ElementIndex, Entries)>, Refusal> {
    let mut variables = Vec::new();
    for instruction in &instruction.variable_instructions {
        let scope = match instruction.element_id.as_str() {
            "" => Some(ElementIndex::PROCESS),
            id if process.find(id).is_none() => {
                let problem = format!(
                    "it contains one or more variable instructions with a scope element id that \
                     could not be found: '{id}'"
                );
                return refuse(process, &problem);
            }
            id => process.find(id).filter(|scope| {
                *scope == element || element::scopes(process, element).any(|known| known == *scope)
            }),
        };
        let Some(scope) = scope else {
            return refuse(
                process,
                "it contains one or more variable instructions with a scope element that doesn't \
                 belong to the activating element's flow scope. These variables should be set \
                 before or after the modification.",
            );
        };
        check_size(tx, &instruction.variables)?;
        variables.push((scope, entries(&instruction.variables)?));
    }
    Ok(variables)
}

/// The element instances to terminate, with their descendants and the scopes that would be left
/// empty. Parents come first.
fn terminations(
    tx: &Transaction<'_>,
    instance: &ElementInstance,
    record: &ProcessInstanceModificationRecord,
    activations: &[Activation],
) -> Result<Vec<Key>, Refusal> {
    let state = &tx.state;
    let process = &instance.definition.process;
    let keys = record.terminate_instructions.iter().map(|i| Key(i.element_instance_key));
    let keys: BTreeSet<Key> = keys.collect();
    let is_active = |key: &Key| {
        let found = state.elements.get(*key);
        found.is_some_and(|found| {
            found.process_instance == instance.key && found.phase != Phase::Terminating
        })
    };
    let unknown: Vec<&Key> = keys.iter().filter(|key| !is_active(key)).collect();
    if !unknown.is_empty() {
        let problem = format!(
            "it contains one or more terminate instructions with an element instance that could \
             not be found: {}",
            quoted(unknown)
        );
        return refuse(process, &problem);
    }
    let retained: BTreeSet<Key> = activations.iter().map(|activation| activation.scope).collect();
    let required = retained.iter().flat_map(|scope| state.elements.enclosing(*scope));
    let required: BTreeSet<Key> = required.filter(|scope| keys.contains(scope)).collect();
    if !required.is_empty() {
        let problem = format!(
            "it contains one or more activate instructions for elements whose required flow scope \
             instance is also being terminated: {}",
            quoted(required)
        );
        return refuse(process, &problem);
    }
    let ended = with_emptied_scopes(state, keys, &retained);
    if ended.contains(&instance.key) && instance.caller.is_some() {
        return refuse(
            process,
            "the given instructions would terminate the instance. The instance was created by a \
             call activity in the parent process. To terminate this instance please modify the \
             parent process instead.",
        );
    }
    let mut all = state.elements.of_process_instance(instance.key);
    all.retain(|key| state.elements.enclosing(*key).any(|scope| ended.contains(&scope)));
    Ok(all)
}

fn with_emptied_scopes(
    state: &State,
    ended: BTreeSet<Key>,
    retained: &BTreeSet<Key>,
) -> BTreeSet<Key> {
    let scope_of = |key: &Key| state.elements.get(*key).and_then(|found| found.scope);
    let mut all = ended.clone();
    let mut pending: Vec<Key> = ended.into_iter().collect();
    let mut ended_in: BTreeMap<Key, usize> = BTreeMap::new();
    while let Some(key) = pending.pop() {
        let Some(scope) = scope_of(&key) else { continue };
        let count = ended_in.entry(scope).or_default();
        *count += 1;
        let empty = state
            .elements
            .get(scope)
            .is_some_and(|found| found.children == *count && found.tokens.is_empty());
        if empty && !retained.contains(&scope) && all.insert(scope) {
            pending.push(scope);
        }
    }
    all
}
