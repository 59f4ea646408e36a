//! Evaluating expressions against the variables of a scope.

use bytes::Bytes;

use super::context::Failure;
use crate::api::cluster_variables::ClusterVariables;
use crate::execution::transaction::Transaction;
use crate::state::{IncidentKind, Name};
use crate::variables::scope;
use beegate_feel::{
    Budget, Evaluation, Expression, FeelError, Number, Scope, Value, Warning, WarningKind,
};
use beegate_model::{DEFAULT_TENANT, Key};
use beegate_wire::msgpack::{Reader, Writer};

/// Number of variable bytes whose decoding costs as much as one evaluation step.
const BYTES_PER_STEP: usize = 4;

/// The variables visible in a scope, as FEEL sees them.
struct Visible<'a> {
    tx: &'a Transaction<'a>,
    scope: Key,
    /// Values that are not in the state yet and shadow it. For a repeated name, the last one wins.
    pending: &'a [(String, Value)],
}

impl Scope for Visible<'_> {
    fn variable(&self, name: &str) -> Result<Option<Value>, FeelError> {
        if let Some((_, value)) = self.pending.iter().rfind(|(pending, _)| pending == name) {
            return Ok(Some(value.clone()));
        }
        let found = scope::lookup(self.tx.state, self.scope, &Name(name.into()));
        match found {
            Some(bytes) => self.decode(&bytes).map(Some),
            // Process variables take precedence over the engine's context.
            None if name == ClusterVariables::NAME => self.camunda(),
            None => Ok(None),
        }
    }

    fn random(&self) -> u64 {
        self.tx.random()
    }

    fn release(&self) -> Option<beegate_model::Release> {
        self.tx.config.release
    }
}

impl Visible<'_> {
    fn decode(&self, bytes: &Bytes) -> Result<Value, FeelError> {
        self.tx.spend(bytes.len() / BYTES_PER_STEP);
        Value::from_msgpack(&mut Reader::new(bytes))
    }

    /// The `camunda` context: the cluster variables and, inside an instance, `processInstance`.
    fn camunda(&self) -> Result<Option<Value>, FeelError> {
        let instance = self.tx.state.elements.get(self.scope);
        let tenant = instance.map_or(DEFAULT_TENANT, |instance| &instance.definition.tenant);
        let cluster = self.tx.config.cluster_wide.variables.of(tenant);
        let cluster = cluster.map(|bytes| self.decode(bytes)).transpose()?;
        let Some(key) = instance.map(|instance| instance.process_instance) else {
            return Ok(cluster);
        };
        let business_id = self.tx.state.labels(key).map(|labels| labels.business_id.as_str());
        let business_id =
            business_id.filter(|id| !id.is_empty()).map_or(Value::Null, Value::string);
        let fields = [("key", Value::from(Some(Number::from(key.0)))), ("businessId", business_id)];
        let fields = fields.into_iter().map(|(name, value)| (name.to_owned(), value)).collect();
        let mut context = match &cluster {
            Some(Value::Context(entries)) => (**entries).clone(),
            _ => beegate_feel::Context::default(),
        };
        context.insert("processInstance".to_owned(), Value::context(fields));
        Ok(Some(Value::context(context)))
    }
}

/// The variables that are visible in a scope.
pub fn visible<'a>(tx: &'a Transaction<'a>, scope: Key) -> impl Scope + 'a {
    Visible { tx, scope, pending: &[] }
}

fn explained(
    tx: &Transaction<'_>,
    scope: Key,
    pending: &[(String, Value)],
    expression: &Expression,
) -> Result<Evaluation, Failure> {
    let visible = Visible { tx, scope, pending };
    let mut budget = Budget::default();
    let result = expression.evaluate_within(&visible, tx.now, &mut budget);
    tx.spend(budget.used());
    result.map_err(|error| Failure::new(IncidentKind::ExtractValue, expression.failure(&error)))
}

/// Evaluates an expression as if the `pending` variables were already set.
pub fn value_after(
    tx: &Transaction<'_>,
    scope: Key,
    pending: &[(String, Value)],
    expression: &Expression,
) -> Result<Value, Failure> {
    explained(tx, scope, pending, expression).map(|evaluation| evaluation.value)
}

/// Evaluates an expression and converts the result with `read`. `types` names the accepted types
/// for the incident message.
pub fn read<T>(
    tx: &Transaction<'_>,
    scope: Key,
    expression: &Expression,
    types: &str,
    read: impl FnOnce(&Value) -> Option<T>,
) -> Result<T, Failure> {
    formatted(tx, scope, expression, types, "value", read)
}

/// Like [`read`], for results that may have the right type but an invalid format.
pub fn formatted<T>(
    tx: &Transaction<'_>,
    scope: Key,
    expression: &Expression,
    types: &str,
    format: &str,
    read: impl FnOnce(&Value) -> Option<T>,
) -> Result<T, Failure> {
    formatted_after(tx, scope, &[], expression, types, format, read)
}

fn formatted_after<T>(
    tx: &Transaction<'_>,
    scope: Key,
    pending: &[(String, Value)],
    expression: &Expression,
    types: &str,
    format: &str,
    read: impl FnOnce(&Value) -> Option<T>,
) -> Result<T, Failure> {
    let Evaluation { value, warnings } = explained(tx, scope, pending, expression)?;
    read(&value).ok_or_else(|| {
        let (text, found) = (expression.text(), result_type(&value));
        if types.contains(found) {
            let message = format!("Invalid {format} format '{value}' for expression '{text}'");
            return Failure::new(IncidentKind::ExtractValue, message);
        }
        let message =
            format!("Expected result of the expression '{text}' to be {types}, but was '{found}'.");
        Failure::new(IncidentKind::ExtractValue, explain(message, &warnings))
    })
}

fn explain(mut message: String, warnings: &[Warning]) -> String {
    if !warnings.is_empty() {
        let warnings: Vec<String> = warnings.iter().map(Warning::to_string).collect();
        message.push_str(" The evaluation reported the following warnings:\n");
        message.push_str(&warnings.join("; \n"));
    }
    message
}

/// The name of a result's type in incident messages.
fn result_type(value: &Value) -> &'static str {
    match value.type_name() {
        "null" => "NULL",
        "boolean" => "BOOLEAN",
        "number" => "NUMBER",
        "string" => "STRING",
        "list" => "ARRAY",
        "context" => "OBJECT",
        "date" => "DATE",
        "date and time" => "DATE_TIME",
        "days and time duration" => "DURATION",
        "years and months duration" => "PERIOD",
        other => other,
    }
}

/// Whether a condition is true. A non-boolean result or a failed evaluation counts as false.
pub fn holds(tx: &Transaction<'_>, scope: Key, condition: &Expression) -> bool {
    value_after(tx, scope, &[], condition).is_ok_and(|value| value.as_bool() == Some(true))
}

/// Evaluates to a string.
pub fn string(
    tx: &Transaction<'_>,
    scope: Key,
    expression: &Expression,
) -> Result<String, Failure> {
    if let Some(text) = expression.static_text() {
        return Ok(text.to_owned());
    }
    read(tx, scope, expression, "'STRING'", |value| value.as_str().map(str::to_owned))
}

/// Evaluates to a string, or to the empty string for null. A null that comes from a missing variable
/// is an error.
pub fn string_or_null(
    tx: &Transaction<'_>,
    scope: Key,
    expression: &Expression,
) -> Result<String, Failure> {
    let Evaluation { value, warnings } = explained(tx, scope, &[], expression)?;
    let is_missing = warnings.iter().any(|warning| warning.kind == WarningKind::NoVariableFound);
    match value {
        Value::Null if !is_missing => Ok(String::new()),
        Value::String(text) => Ok(text.to_string()),
        _ => string(tx, scope, expression),
    }
}

/// Evaluates a correlation key: a string, or a number converted to a string.
pub fn correlation_key(
    tx: &Transaction<'_>,
    scope: Key,
    expression: &Expression,
) -> Result<String, Failure> {
    let Evaluation { value, warnings } = explained(tx, scope, &[], expression)?;
    let number = value.as_number().map(|number| number.to_string());
    number.or_else(|| value.as_str().map(str::to_owned)).ok_or_else(|| {
        let message = format!(
            "Failed to extract the correlation key for '{}': The value must be either a string or a \
             number, but was '{}'.",
            expression.text(),
            result_type(&value)
        );
        Failure::new(IncidentKind::ExtractValue, explain(message, &warnings))
    })
}

/// Evaluates to a boolean, as if the `pending` variables were set.
pub fn boolean_after(
    tx: &Transaction<'_>,
    scope: Key,
    pending: &[(String, Value)],
    expression: &Expression,
) -> Result<bool, Failure> {
    formatted_after(tx, scope, pending, expression, "'BOOLEAN'", "boolean", Value::as_bool)
}

/// Evaluates to an integer, such as a number of retries.
pub fn integer(tx: &Transaction<'_>, scope: Key, expression: &Expression) -> Result<i32, Failure> {
    read(tx, scope, expression, "'NUMBER'", |value| {
        let number = match value {
            Value::String(text) => text.trim().parse().ok(),
            other => other.as_number().and_then(|number| number.as_i64()),
        };
        number.and_then(|number| i32::try_from(number).ok())
    })
}

/// Encodes a value as MsgPack.
pub fn bytes(value: &Value) -> Bytes {
    let mut out = Writer::default();
    value.to_msgpack(&mut out);
    out.finish()
}
