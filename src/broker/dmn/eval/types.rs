//! Checks values against the types that a model declares.

use beegate_feel::{Scope, Value};
use beegate_model::Behaviour;

/// Returns the value if it has the declared type. Null matches every type, and custom types are not
/// checked.
pub(super) fn check(
    value: Value,
    type_name: Option<&str>,
    scope: &dyn Scope,
) -> Result<Value, String> {
    let Some(declared) = type_name.map(|name| name.trim_start_matches("feel:")) else {
        return Ok(value);
    };
    let fits = match declared {
        _ if value.is_null() => true,
        "string" => matches!(value, Value::String(_)),
        "number" => matches!(value, Value::Number(_)),
        "boolean" => matches!(value, Value::Bool(_)),
        "time" => matches!(value, Value::Time(..)),
        "date" => matches!(value, Value::Date(_)),
        _ if declared.contains(" and ") && !Behaviour::FeelTypeNames.applies(scope.release()) => {
            true
        }
        "dateTime" | "date and time" => matches!(value, Value::DateTime(..)),
        "dayTimeDuration" | "days and time duration" => matches!(value, Value::Duration(_)),
        "yearMonthDuration" | "years and months duration" => matches!(value, Value::Months(_)),
        _ => true,
    };
    if fits {
        return Ok(value);
    }
    Err(format!("expected '{declared}' but found '{}'", value.quoted()))
}
