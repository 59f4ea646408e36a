//! `/v2/incidents`.

use super::super::input::Input;
use super::super::problem::{Problem, Violations};
use super::process_instances::ChangeStateRequest;
use beegate_model::Command;
use beegate_wire::record::IncidentRecord;

/// 8.6 ignores the body; from 8.8 on it may have an operation reference.
pub(super) fn resolve(input: &Input<'_>) -> Result<Command, Problem> {
    let request: ChangeStateRequest<'_> =
        if input.is_exact { ChangeStateRequest::default() } else { input.optional()? };
    let mut violations = Violations::default();
    violations.operation_reference(request.operation_reference);
    violations.check()?;
    let command = input.keyed(&IncidentRecord::default());
    Ok(Command { operation_reference: request.operation_reference, ..command })
}
