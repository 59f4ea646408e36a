//! `/v2/expression` (8.9).

use super::super::input::Input;
use super::super::json::{Object, Variables, document, request};
use super::super::problem::{Problem, Violations};
use crate::call::fields::SCOPE_KEY;
use beegate_model::{Command, Key, Reply, Route};
use beegate_wire::DecodeError;
use beegate_wire::record::{ExpressionRecord, Record as _};

request! {
    struct EvaluateRequest<'a> {
        expression: String = "expression" or String::new(), Required;
        tenant_id: String = "tenantId";
        scope_key: i64 = SCOPE_KEY;
        variables: Variables<'a> = "variables";
    }
}

/// With a scope, the command goes to the partition that has the scope's variables.
pub(super) fn evaluate(input: &Input<'_>) -> Result<Command, Problem> {
    let request: EvaluateRequest<'_> = input.required()?;
    let expression = request.expression.unwrap_or_default();
    let mut violations = Violations::default();
    if expression.trim().is_empty() {
        violations.missing("expression");
    }
    violations.check()?;
    let named = request.tenant_id.is_some();
    let tenant_id = match input.caller.tenant("Expression Evaluation", request.tenant_id) {
        // The tenant is optional even with multi-tenancy: only its variables need it.
        Err(_) if !named => String::new(),
        checked => checked?,
    };
    let variables = document(request.variables)?;
    let record = ExpressionRecord { expression, tenant_id, variables, ..Default::default() };
    let mut fields = input.versioned();
    fields.value(&SCOPE_KEY, request.scope_key);
    let route = request.scope_key.map_or(Route::RoundRobin, |key| Route::Key(Key(key)));
    input.with(fields, input.unkeyed(route, &record))
}

pub(super) fn evaluated(reply: &Reply, out: &mut Object<'_>) -> Result<(), DecodeError> {
    let record = ExpressionRecord::from_bytes(&reply.value)?;
    out.string("expression", &record.expression);
    out.msgpack("result", &record.result.0)?;
    out.array("warnings", |warnings| {
        record.warnings.iter().try_for_each(|message| {
            warnings.object(|o| {
                o.string("message", message);
                Ok(())
            })
        })
    })?;
    out.array("referencedSecrets", |secrets| {
        record.referenced_secrets.iter().try_for_each(|secret| {
            secrets.object(|o| {
                o.string("storeId", &secret.store_id);
                o.string("secretName", &secret.name);
                Ok(())
            })
        })
    })
}
