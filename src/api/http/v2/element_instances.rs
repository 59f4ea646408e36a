//! `/v2/element-instances`.

use super::super::input::Input;
use super::super::json::{Variables, document, request};
use super::super::problem::{Problem, Violations};
use crate::call::is_blank;
use beegate_model::{Command, Route};
use beegate_wire::record::{
    ActivateElement, AdHocInstructionRecord, Symbol, VariableDocumentRecord,
};

request! {
    struct SetVariablesRequest<'a> {
        variables: Variables<'a> = "variables", Required, NotEmpty;
        /// Set the variables in this scope instead of propagating them.
        local: bool = "local" or false;
        operation_reference: i64 = "operationReference";
    }

    struct ActivateRequest<'a> {
        elements: Vec<Element<'a>> = "elements" or Vec::new(), Required;
        cancel_remaining_instances: bool = "cancelRemainingInstances" or false;
    }

    struct Element<'a> {
        element_id: String = "elementId", Required;
        variables: Variables<'a> = "variables";
    }
}

/// Activates elements of an ad-hoc sub-process (8.8).
pub(super) fn activate_ad_hoc(input: &Input<'_>) -> Result<Command, Problem> {
    let request: ActivateRequest<'_> = input.required()?;
    let elements = request.elements.unwrap_or_default();
    let mut violations = Violations::default();
    if elements.is_empty() {
        violations.missing("elements");
    }
    if elements.iter().any(|one| one.element_id.as_deref().is_none_or(is_blank)) {
        violations.missing("elementId");
    }
    violations.check()?;
    let elements = elements.into_iter().map(|one| {
        let variables = document(one.variables)?;
        Ok(ActivateElement { element_id: one.element_id.unwrap_or_default(), variables })
    });
    let record = AdHocInstructionRecord {
        ad_hoc_sub_process_instance_key: input.key.0,
        activate_elements: elements.collect::<Result<_, Problem>>()?,
        cancel_remaining_instances: request.cancel_remaining_instances.unwrap_or_default(),
    };
    Ok(input.keyed(&record))
}

/// The key only chooses the partition; the command itself names the scope in its record
/// (command-api §2.7).
pub(super) fn set_variables(input: &Input<'_>) -> Result<Command, Problem> {
    let request: SetVariablesRequest<'_> = input.required()?;
    let mut violations = Violations::default();
    if request.variables.as_ref().is_none_or(|variables| variables.is_empty()) {
        violations.missing("variables");
    }
    violations.operation_reference(request.operation_reference);
    violations.check()?;
    let local = request.local.ok_or_else(|| Problem::null("local"))?;
    let record = VariableDocumentRecord {
        scope_key: input.key.0,
        update_semantics: Symbol::Borrowed(if local { "LOCAL" } else { "PROPAGATE" }),
        variables: document(request.variables)?,
    };
    let command = input.unkeyed(Route::Key(input.key), &record);
    Ok(Command { operation_reference: request.operation_reference, ..command })
}
