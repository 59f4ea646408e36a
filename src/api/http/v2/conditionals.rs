//! `/v2/conditionals` (8.9).

use super::super::input::Input;
use super::super::json::{Object, Variables, document, request};
use super::super::problem::{Problem, Violations};
use beegate_model::{Command, Reply, Route};
use beegate_wire::DecodeError;
use beegate_wire::record::{ConditionalEvaluationRecord, Record as _};

request! {
    struct EvaluateRequest<'a> {
        process_definition_key: i64 = "processDefinitionKey" or -1;
        variables: Variables<'a> = "variables", Required, NotEmpty;
        tenant_id: String = "tenantId";
    }
}

pub(super) fn evaluate(input: &Input<'_>) -> Result<Command, Problem> {
    let request: EvaluateRequest<'_> = input.required()?;
    let tenant_id = input.caller.tenant("Evaluate Conditional", request.tenant_id)?;
    let mut violations = Violations::default();
    if request.variables.as_ref().is_none_or(Variables::is_empty) {
        violations.missing("variables");
    }
    violations.check()?;
    let record = ConditionalEvaluationRecord {
        process_definition_key: request.process_definition_key.unwrap_or(-1),
        variables: document(request.variables)?,
        tenant_id,
        ..ConditionalEvaluationRecord::default()
    };
    Ok(input.unkeyed(Route::RoundRobin, &record))
}

pub(super) fn evaluated(reply: &Reply, out: &mut Object<'_>) -> Result<(), DecodeError> {
    let record = ConditionalEvaluationRecord::from_bytes(&reply.value)?;
    out.key("conditionalEvaluationKey", reply.key.0);
    out.string("tenantId", &record.tenant_id);
    out.array("processInstances", |started| {
        record.started_process_instances.iter().try_for_each(|instance| {
            started.object(|one| {
                one.key("processDefinitionKey", instance.process_definition_key);
                one.key("processInstanceKey", instance.process_instance_key);
                Ok(())
            })
        })
    })
}
