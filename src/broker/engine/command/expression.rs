//! Evaluating expressions for clients.

use std::collections::BTreeSet;

use super::outcome::{Processed, check_size, event, reject};
use super::variables_scope::CommandScope;
use crate::api::CommandInput;
use crate::api::cluster_variables::ClusterVariables;
use crate::element::{self, encode};
use crate::execution::transaction::Transaction;
use crate::jobs::secrets;
use crate::state::{Event, Name, entries};
use beegate_feel::{Context, Expression, SECRET_PREFIX, Scope as _, Value};
use beegate_model::intent::expression as intents;
use beegate_model::{Key, RejectionType, ValueType};
use beegate_wire::record::{Binary, ExpressionRecord, Record, SecretReference};

/// EXPRESSION EVALUATE: with the variables of the command and, optionally, of an element instance.
pub fn evaluate(tx: &mut Transaction<'_>, command: &CommandInput) -> Processed {
    let mut record = ExpressionRecord::from_bytes(&command.value)?;
    let mut variables = entries(&record.variables)?;
    check_size(tx, &record.variables)?;
    let scope = Key(record.scope_key);
    if scope.0 >= 0 && tx.state.elements.get(scope).is_none() {
        let reason = format!(
            "Expected to evaluate an expression in the scope with key '{scope}', but no such scope \
             was found"
        );
        return reject(RejectionType::NotFound, reason);
    }
    let hides_secrets = element::hides_camunda(tx, scope)
        || variables.iter().any(|(name, _)| &*name.0 == ClusterVariables::NAME);
    // Without a scope, the command's tenant selects the cluster variables. Its own variables win.
    if scope.0 < 0 && !record.tenant_id.is_empty() {
        let of_tenant = tx.config.cluster_wide.variables.of(&record.tenant_id).cloned();
        variables.splice(..0, of_tenant.map(|all| (Name(ClusterVariables::NAME.into()), all)));
    }
    let refused = |why: String| reject(RejectionType::InvalidArgument, why);
    if record.expression.trim().is_empty() {
        return refused("The expression must not be blank or empty".to_owned());
    }
    let expression = match Expression::parse_as(&record.expression, tx.config.release) {
        Ok(expression) => expression,
        Err(error) => {
            let text = &record.expression;
            return refused(format!(
                "Failed to parse expression: failed to parse expression '{text}': {error}"
            ));
        }
    };
    let command_scope = CommandScope { tx, variables: &variables, scope };
    let tenant = tx
        .state
        .elements
        .get(scope)
        .map_or(&*record.tenant_id, |instance| &instance.definition.tenant);
    let mut secrets = secrets::of_expression(tx.config, tenant, &expression, &[]);
    secrets.retain(|_| !hides_secrets);
    if !secrets.is_empty() {
        let mut camunda = match command_scope.variable(ClusterVariables::NAME) {
            Ok(Some(Value::Context(entries))) => (*entries).clone(),
            _ => Context::new(),
        };
        secrets::add_placeholders(tx.config, &mut camunda, [&expression]);
        variables.push((Name(ClusterVariables::NAME.into()), encode(&Value::context(camunda))));
    }
    let command_scope = CommandScope { tx, variables: &variables, scope };
    let found = match expression.evaluate_within(&command_scope, tx.now, &mut tx.budget()) {
        Ok(found) => found,
        Err(error) => return refused(expression.failure(&error)),
    };
    record.result = Binary(encode(&expression.static_text().map_or(found.value, literal)));
    // A branch that was not taken leaves no placeholder.
    let text = String::from_utf8_lossy(&record.result.0);
    let mut names: BTreeSet<_> = secrets.into_iter().map(|used| used.name).collect();
    names.retain(|name| text.contains(&format!("{SECRET_PREFIX}{name}")));
    let reference = |name| SecretReference { name, ..SecretReference::default() };
    record.referenced_secrets = names.into_iter().map(reference).collect();
    record.warnings = found.warnings.into_iter().map(|warning| warning.message).collect();
    let key = tx.new_key();
    tx.emit(Event::KeyUsed { key });
    event(key, ValueType::Expression, intents::EVALUATED, &record)
}

/// The value of text without a leading `=`.
fn literal(text: &str) -> Value {
    match text {
        "null" => Value::Null,
        "true" | "false" => Value::Bool(text == "true"),
        _ => text.parse().map_or_else(|()| Value::string(text), Value::Number),
    }
}
