//! Every value that the table writes fits Camunda's secondary storage.
//!
//! An exporter repeats a failed write for ever, so one value that its database refuses stops the
//! history of a whole partition. The bounds are the narrowest of the relational schema of 8.9 and
//! 8.10 (`db/rdbms-schema` in Camunda's source) and of the index templates (`webapps-schema`).

use jiff::Timestamp;
use serde_json::{Value, json};

use super::{MODELS, TABLE};

/// The end of `TIMESTAMP` in MySQL and MariaDB, in seconds. It begins after the epoch.
const LAST_SECOND: i64 = i32::MAX as i64;
/// A duration is added to the broker's clock, and stored as such a timestamp.
const LONGEST_MILLISECONDS: i64 = 24 * 60 * 60 * 1000;
/// The `VARCHAR` of job types, error codes and decision ids.
const LONGEST_TEXT: usize = 255;
/// More than the length of `$id`: the run's id, the scenario, the API and the gateway.
const ID_LENGTH: usize = 80;

/// Why a database would refuse this value of a field, if one would.
fn refusal(field: &str, value: &Value) -> Option<&'static str> {
    let number_in = |first, last| value.as_i64().is_some_and(|it| (first..=last).contains(&it));
    match (field.split('@').next().expect("a name"), value) {
        (_, Value::Object(fields)) => fields.iter().find_map(|(name, value)| refusal(name, value)),
        (_, Value::Array(items)) => items.iter().find_map(|item| refusal(field, item)),
        (name, Value::String(text)) if name.ends_with("Date") => {
            let second = text.parse::<Timestamp>().map_or(0, Timestamp::as_second);
            (!(1..=LAST_SECOND).contains(&second)).then_some("a TIMESTAMP is from 1970 to 2038")
        }
        (_, Value::String(text)) => text_refusal(text),
        ("timeout" | "retryBackOff" | "timeToLive", _) => {
            (!number_in(0, LONGEST_MILLISECONDS)).then_some("a deadline must be a TIMESTAMP")
        }
        ("retries" | "processDefinitionVersion", _) => {
            (!number_in(0, i16::MAX.into())).then_some("it is a SMALLINT")
        }
        ("priority", _) => (!number_in(0, 100)).then_some("a priority is from 0 to 100"),
        (_, Value::Number(number)) => {
            (number.is_u64() && !number.is_i64()).then_some("a whole number is a BIGINT")
        }
        (_, Value::Bool(_) | Value::Null) => None,
    }
}

fn text_refusal(text: &str) -> Option<&'static str> {
    // `NVARCHAR` has three bytes for a character in MySQL and MariaDB, and PostgreSQL has no NUL.
    if text.chars().any(|it| it.len_utf8() > 3 || it.is_control()) {
        return Some("a character is not in every database");
    }
    let length = text.len() + text.matches('$').count() * ID_LENGTH;
    (length > LONGEST_TEXT).then_some("the text is longer than its column")
}

#[test]
fn every_row_sends_values_that_each_database_stores() {
    let scenarios = TABLE.scenarios.iter().chain([&TABLE.cancellation]);
    let rows = scenarios.flat_map(|scenario| &scenario.rows);
    for row in rows.flat_map(|row| row.meanwhile.iter().chain([row])) {
        let sent = json!([TABLE.calls[&row.call].send, row.send]);
        assert_eq!(refusal("", &sent), None, "{}: {sent}", row.call);
    }
}

#[test]
fn every_model_has_values_that_each_database_stores() {
    for (name, model) in MODELS.into_iter().chain([("main", include_str!("../process.bpmn"))]) {
        assert!(model.is_ascii(), "{name}");
        let parts: Vec<&str> = model.split('"').collect();
        for [before, text] in parts.as_chunks().0 {
            let attribute = before.trim_end_matches('=').rsplit(' ').next().expect("a name");
            let value = text.parse::<i64>().map_or_else(|_| json!(text), Value::from);
            assert_eq!(refusal(attribute, &value), None, "{name}: {attribute}={value}");
        }
        // Each header of a user task becomes a field of the tasks' index, and stays in its mapping.
        assert!(!(model.contains("<userTask") && model.contains("taskHeaders")), "{name}");
        // Their dates would be computed by the broker, where this test cannot see them.
        assert!(!model.contains("timeDate") && !model.contains("taskSchedule"), "{name}");
    }
}

#[test]
fn values_beyond_the_bounds_are_noticed() {
    for refused in [
        json!({"changeset": {"dueDate": "2091-01-02T12:00:00Z"}}),
        json!({"followUpDate": "1969-12-31T12:00:00Z"}),
        json!({"variables": {"a": [1, "🐝"]}}),
        json!({"variables": {"a": u64::MAX}}),
        json!({"tags@8.8": ["a\0"]}),
        json!({"errorCode": "x".repeat(256)}),
        json!({"retries": 40_000}),
        json!({"timeout": i64::MAX}),
    ] {
        assert!(refusal("", &refused).is_some(), "{refused}");
    }
}
