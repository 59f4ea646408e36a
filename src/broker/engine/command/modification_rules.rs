//! The checks of a modification's instructions, in Camunda's order. A rejection lists every
//! instruction that breaks its rule.

use std::collections::BTreeSet;
use std::fmt::Display;

use super::outcome::{Refusal, reject};
use crate::element::{self, NotActivatable, Unreachable};
use crate::state::{ElementInstance, Phase, State};
use beegate_model::{Key, RejectionType};
use beegate_wire::record::{
    ActivateInstruction, ModificationByElement, MoveInstruction, ProcessInstanceModificationRecord,
};

type Checked = Result<(), Refusal>;

/// The process instance to modify.
#[derive(Clone, Copy)]
pub struct Rules<'a> {
    /// The state before the modification.
    pub state: &'a State,
    /// The process instance.
    pub instance: &'a ElementInstance,
}

/// The items, each in quotes; `None` if there are none.
fn listed(items: impl Iterator<Item = String>) -> Option<String> {
    items.map(|item| format!("'{item}'")).reduce(|list, item| list + ", " + &item)
}

/// The same without repetitions.
fn quoted<T: Display>(items: impl Iterator<Item = T>) -> Option<String> {
    let mut seen = BTreeSet::new();
    listed(items.map(|item| item.to_string()).filter(|item| seen.insert(item.clone())))
}

fn is_blank(id: &str) -> bool {
    id.trim().is_empty()
}

fn describe(instruction: &MoveInstruction) -> String {
    let target = &instruction.target_element_id;
    match (instruction.source_element_id.as_str(), instruction.source_element_instance_key) {
        (id, ..=0) => format!("({id}, {target})"),
        ("", key) => format!("({key}, {target})"),
        (id, key) => format!("({id}/{key}, {target})"),
    }
}

impl Rules<'_> {
    /// Rejects the modification.
    pub fn refuse<T>(self, problem: &str) -> Result<T, Refusal> {
        let id = self.instance.definition.process_id();
        let reason = format!("Expected to modify instance of process '{id}' but {problem}");
        reject(RejectionType::InvalidArgument, reason)
    }

    /// Rejects it because of instructions of one kind, such as `activate`.
    pub fn refuse_instructions<T>(self, kind: &str, problem: &str) -> Result<T, Refusal> {
        self.refuse(&format!("it contains one or more {kind} instructions {problem}"))
    }

    fn forbid(self, kind: &str, fault: &str, found: impl Iterator<Item: Display>) -> Checked {
        let Some(found) = quoted(found) else { return Ok(()) };
        self.refuse_instructions(kind, &format!("with {fault}: {found}"))
    }

    fn contains(self, key: Key) -> bool {
        self.state
            .elements
            .get(key)
            .is_some_and(|found| found.process_instance == self.instance.key)
    }

    /// Checks that the terminate and move instructions are complete and unambiguous.
    pub fn check_request(self, request: &ModificationByElement) -> Checked {
        for (is_given, fault) in [
            (false, "neither an element instance key nor element id"),
            (true, "both element instance key and element id, but only one of them is allowed"),
        ] {
            let found = request.terminate_instructions.iter().filter_map(|instruction| {
                let key = instruction.element_instance_key;
                let id = &instruction.element_id;
                ([key > 0, !is_blank(id)] == [is_given; 2]).then(|| format!("({key}, {id})"))
            });
            self.forbid("terminate", fault, found)?;
        }
        self.check_moves(&request.move_instructions)
    }

    fn check_moves(self, moves: &[MoveInstruction]) -> Checked {
        let forbid = |fault, has_fault: fn(&&MoveInstruction) -> bool| {
            let found = listed(moves.iter().filter(has_fault).map(describe));
            let Some(found) = found else { return Ok(()) };
            self.refuse_instructions("move", &format!("with {fault}: {found}"))
        };
        forbid("either or both the source or target element id missing", |given| {
            is_blank(&given.target_element_id)
                || (is_blank(&given.source_element_id) && given.source_element_instance_key <= 0)
        })?;
        let mut seen = BTreeSet::new();
        let ids = moves.iter().map(|given| &given.source_element_id);
        if let Some(ids) = quoted(ids.filter(|id| !is_blank(id) && !seen.insert(*id))) {
            return self.refuse(&format!(
                "it contains multiple move instructions with identical source element ids: {ids}"
            ));
        }
        forbid(
            "both source element instance key and source element id, but only one of them is allowed",
            |given| !is_blank(&given.source_element_id) && given.source_element_instance_key > 0,
        )?;
        forbid(
            "multiple ancestor scope options set. Only one of the following can be specified: \
             ancestorScopeKey, inferAncestorScopeFromSourceHierarchy, or \
             useSourceParentKeyAsAncestorScopeKey",
            |given| {
                let has_key = given.ancestor_scope_key > 0;
                let options = [has_key, given.infer_ancestor_scope, given.use_source_parent];
                options.into_iter().filter(|is_set| *is_set).count() > 1
            },
        )?;
        let keys = moves.iter().map(|given| Key(given.source_element_instance_key));
        let keys = keys.filter(|key| key.0 > 0);
        let unknown = keys.clone().filter(|key| self.state.elements.get(*key).is_none());
        self.forbid("move", "a source element instance that could not be found", unknown)?;
        let fault =
            "a source element instance that does not belong to the modified process instance";
        self.forbid("move", fault, keys.filter(|key| !self.contains(*key)))
    }

    /// Checks the elements and element instances that the instructions name.
    pub fn check_references(self, record: &ProcessInstanceModificationRecord) -> Checked {
        let activations = &record.activate_instructions;
        self.check_elements(activations)?;
        let keys =
            record.terminate_instructions.iter().map(|given| Key(given.element_instance_key));
        let unknown = keys.filter(|key| !self.contains(*key));
        self.forbid("terminate", "an element instance that could not be found", unknown)?;
        let process = &self.instance.definition.process;
        let variables = activations.iter().flat_map(|given| &given.variable_instructions);
        let scopes = variables.map(|given| &given.element_id);
        let unknown = scopes.filter(|id| !id.is_empty() && process.find(id).is_none());
        self.forbid("variable", "a scope element id that could not be found", unknown)?;
        self.check_ancestors(activations)
    }

    fn check_elements(self, activations: &[ActivateInstruction]) -> Checked {
        let mut unknown = vec![];
        let mut after_gateway = vec![];
        let mut other = vec![];
        let mut types = vec![];
        for ActivateInstruction { element_id, .. } in activations {
            match element::activatable(&self.instance.definition.process, element_id) {
                Ok(_) => {}
                Err(NotActivatable::Unknown) => unknown.push(element_id),
                Err(NotActivatable::AfterEventGateway) => after_gateway.push(element_id),
                Err(NotActivatable::Type(name)) => {
                    other.push(element_id);
                    types.push(name);
                }
            }
        }
        self.forbid("activate", "an element that could not be found", unknown.iter())?;
        let (ids, what) = if let Some(ids) = quoted(after_gateway.iter()) {
            (ids, "events belonging to an event-based gateway is not supported".to_owned())
        } else if let Some((ids, types)) = quoted(other.iter()).zip(quoted(types.iter())) {
            let supported = "Supported element types are: activities, gateways, intermediate \
                             events and end events";
            (ids, format!("elements with type {types} is not supported. {supported}"))
        } else {
            return Ok(());
        };
        let problem =
            format!("for elements that are unsupported: {ids}. The activation of {what}.");
        self.refuse_instructions("activate", &problem)
    }

    fn check_ancestors(self, activations: &[ActivateInstruction]) -> Checked {
        let Self { state, instance } = self;
        let ancestor = |given: &ActivateInstruction| ancestor_of(given).unwrap_or(instance.key);
        let keys = activations.iter().map(ancestor);
        let is_active =
            |key| state.elements.get(key).is_some_and(|found| found.phase == Phase::Active);
        let fault = "an ancestor scope key that does not exist, or is not in an active state";
        self.forbid("activate", fault, keys.clone().filter(|key| !is_active(*key)))?;
        let fault = "an ancestor scope key that does not belong to the modified process instance";
        self.forbid("activate", fault, keys.filter(|key| !self.contains(*key)))?;
        let process = &instance.definition.process;
        let unrelated = activations.iter().filter_map(|given| {
            let key = ancestor_of(given)?;
            let id = &given.element_id;
            let scope = &process.element(state.elements.get(key)?.element).id;
            let target = element::target_scope(state, instance.key, Some(key), process.find(id)?);
            (target == Err(Unreachable::NoAncestor)).then(|| {
                format!(
                    "\n- instance '{key}' of element '{scope}' is not an ancestor of element '{id}'"
                )
            })
        });
        match unrelated.collect::<String>().as_str() {
            "" => Ok(()),
            list => self.refuse_instructions("activate", &format!("{NO_ANCESTOR}:{list}")),
        }
    }
}

/// The problem of an instruction whose ancestor scope does not enclose its element.
pub const NO_ANCESTOR: &str =
    "with an ancestor scope key that is not an ancestor of the element to activate";

/// The ancestor scope of an instruction. Zero and negative keys mean none.
pub fn ancestor_of(instruction: &ActivateInstruction) -> Option<Key> {
    Some(Key(instruction.ancestor_scope_key)).filter(|key| key.0 > 0)
}
