//! Checks values against the types that a model declares.

use beegate_feel::Value;

/// Returns the value if it has the declared type. Null matches every type, and custom types are not
/// checked.
pub(super) fn check(value: Value, type_name: Option<&str>) -> Result<Value, String> {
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
        "dateTime" => matches!(value, Value::DateTime(..)),
        "dayTimeDuration" => matches!(value, Value::Duration(_)),
        "yearMonthDuration" => matches!(value, Value::Months(_)),
        _ => true,
    };
    if fits {
        return Ok(value);
    }
    Err(format!("expected '{declared}' but found '{}'", value.quoted()))
}
