//! The embedded broker's explanations of a process instance, as text.

use http::StatusCode;
use serde_json::Value;

use super::connection::Client;
use super::error::CallError;
use super::output::{field, field_table, table};

/// Maximum number of characters of a value in the history of variables.
const VALUE_CHARS: usize = 60;

/// The explanations of an instance; `None` in front of a cluster, which has none.
pub(super) async fn fetch(client: &Client, key: i64) -> Result<Option<Value>, CallError> {
    const UNKNOWN_PATH: [StatusCode; 2] = [StatusCode::NOT_FOUND, StatusCode::NOT_IMPLEMENTED];
    match client.get(&format!("/v2/process-instances/{key}/explanation")).await {
        Err(CallError::Status { status, .. }) if UNKNOWN_PATH.contains(&status) => Ok(None),
        found => found.map(Some),
    }
}

/// Appends the explanations.
pub(super) fn write(out: &mut String, explanation: Option<&Value>) {
    let Some(all) = explanation else {
        out.push_str("\nOnly the embedded broker explains gateways, messages and variables.\n");
        return;
    };
    let of = |kind: &str| list(&all[kind]["items"]);
    field_table(
        out,
        [("timer", "timerKey"), ("element", "elementId"), ("due", "dueDate")],
        of("timers"),
    );
    of("gateways").iter().for_each(|it| gateway(out, it));
    of("decisions").iter().for_each(|it| decision(out, it));
    for message in of("missedMessages") {
        let [name, key, at, why] = ["messageName", "correlationKey", "publishDate", "explanation"]
            .map(|it| field(message, it));
        out.push_str(&format!("\nmessage {name} with key {key} reached nobody at {at}\n  {why}\n"));
    }
    if !of("variableChanges").is_empty() {
        table(out, ["set at", "variable", "by", "value"], of("variableChanges").iter().map(change));
    }
    for kind in ["timers", "gateways", "decisions", "missedMessages", "variableChanges"] {
        let (shown, total) = (of(kind).len() as u64, all[kind]["totalItems"].as_u64().unwrap_or(0));
        if shown < total {
            out.push_str(&format!("\n{kind}: the last {shown} of {total} are shown\n"));
        }
    }
}

fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

fn gateway(out: &mut String, it: &Value) {
    out.push_str(&format!(
        "\ngateway {} at {}\n",
        field(it, "elementId"),
        field(it, "evaluationDate")
    ));
    flows(out, it);
}

/// Appends why a gateway took or skipped each flow.
pub(super) fn flows(out: &mut String, it: &Value) {
    for flow in list(&it["flows"]) {
        let verdict = if flow["isTaken"] == true { "taken" } else { "not taken" };
        let why = match (&flow["condition"], &flow["failure"]) {
            (Value::Null, _) if flow["isDefault"] == true => "the default flow".to_owned(),
            (Value::Null, _) => "no condition".to_owned(),
            (_, Value::Null) => {
                format!("{} is {}", field(flow, "condition"), field(flow, "result"))
            }
            _ => field(flow, "failure"),
        };
        out.push_str(&format!("  to {}, {verdict}: {why}\n", field(flow, "targetElementId")));
        for read in list(&flow["variables"]) {
            let name = field(read, "name");
            let line = match (&read["value"], &read["similarName"]) {
                (Value::Null, Value::Null) => format!("there is no variable {name}"),
                (Value::Null, _) => {
                    format!(
                        "there is no variable {name}; did you mean {}?",
                        field(read, "similarName")
                    )
                }
                _ => format!("{name} = {}", field(read, "value")),
            };
            out.push_str(&format!("    {line}\n"));
        }
        for warning in list(&flow["warnings"]).iter().filter_map(Value::as_str) {
            out.push_str(&format!("    {}\n", warning.replace('\n', " ")));
        }
    }
}

/// Appends a decision's result, inputs and matched rules.
pub(super) fn decision(out: &mut String, it: &Value) {
    let outcome = match it["evaluationFailure"].is_string() {
        true => format!("failed: {}", field(it, "evaluationFailure")),
        false => format!("returned {}", field(it, "result")),
    };
    out.push_str(&format!("\ndecision {} {outcome}\n", field(it, "decisionDefinitionId")));
    for input in list(&it["evaluatedInputs"]) {
        out.push_str(&format!(
            "  {} = {}\n",
            field(input, "inputName"),
            field(input, "inputValue")
        ));
    }
    for rule in list(&it["matchedRules"]) {
        out.push_str(&format!(
            "  rule {} ({}) matched\n",
            field(rule, "ruleIndex"),
            field(rule, "ruleId")
        ));
    }
}

fn change(it: &Value) -> [String; 4] {
    let origin = ["setByElementId", "setByCommand", "setByCaller"].into_iter();
    let origin: Vec<String> =
        origin.filter(|name| it[name].is_string()).map(|name| field(it, name)).collect();
    let mut value = field(it, "value");
    if let Some((end, _)) = value.char_indices().nth(VALUE_CHARS) {
        value.replace_range(end.., "…");
    }
    let origin = if origin.is_empty() { "-".to_owned() } else { origin.join(", ") };
    [field(it, "setDate"), field(it, "name"), origin, value]
}
