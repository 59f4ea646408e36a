//! The embedded broker's explanations of a process instance, as text.

use serde_json::Value;

use super::connection::Client;
use super::error::CallError;
use super::output::{field, list, table};
use super::search::if_served;

/// Maximum number of characters of a value in the history of variables.
const VALUE_CHARS: usize = 60;
/// Maximum number of failed cells of one decision.
const CELLS_MAX: usize = 20;

/// The explanations of an instance; `None` in front of a cluster, which has none.
pub(super) async fn fetch(client: &Client, key: i64) -> Result<Option<Value>, CallError> {
    if_served(client.get(&format!("/v2/process-instances/{key}/explanation")).await)
}

/// Appends the explanations.
pub(super) fn write(out: &mut String, explanation: Option<&Value>) {
    let Some(all) = explanation else {
        out.push_str("\nOnly the embedded broker explains gateways, messages and variables.\n");
        return;
    };
    facts(out, all);
    for called in list(&all["calledInstances"]) {
        let mut text = String::new();
        facts(&mut text, called);
        if !text.is_empty() {
            out.push_str(&format!("\ncalled instance {}", field(called, "processInstanceKey")));
            out.extend(text.lines().map(|line| format!("  {line}").trim_end().to_owned() + "\n"));
        }
    }
}

/// Appends what is recorded about one instance. Its timers are in the tree.
fn facts(out: &mut String, all: &Value) {
    let of = |kind: &str| list(&all[kind]["items"]);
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
    for kind in ["gateways", "decisions", "missedMessages", "variableChanges"] {
        let (shown, total) = (of(kind).len() as u64, all[kind]["totalItems"].as_u64().unwrap_or(0));
        if shown < total {
            out.push_str(&format!("\n{kind}: the last {shown} of {total} are shown\n"));
        }
    }
}

fn gateway(out: &mut String, it: &Value) {
    let [id, name, at] = ["elementId", "elementName", "evaluationDate"].map(|name| field(it, name));
    let name = if name == "-" || name == id { id } else { format!("{name} ({id})") };
    out.push_str(&format!("\ngateway {name} at {at}\n"));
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
        reads(out, flow, "    ");
    }
}

/// Appends the variables that an expression has read, and its warnings.
fn reads(out: &mut String, it: &Value, indent: &str) {
    for read in list(&it["variables"]) {
        let name = field(read, "name");
        let line = match (&read["value"], &read["similarName"]) {
            (Value::Null, Value::Null) => format!("there is no variable {name}"),
            (Value::Null, _) => {
                format!("there is no variable {name}; did you mean {}?", field(read, "similarName"))
            }
            _ => format!("{name} = {}", field(read, "value")),
        };
        out.push_str(&format!("{indent}{line}\n"));
    }
    for warning in list(&it["warnings"]).iter().filter_map(Value::as_str) {
        out.push_str(&format!("{indent}{}\n", warning.replace('\n', " ")));
    }
}

/// Appends a decision's result, its inputs, and why rules matched or did not.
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
    for cell in list(&it["failedCells"]).iter().take(CELLS_MAX) {
        let [rule, input, value, test] =
            ["ruleIndex", "inputName", "inputValue", "test"].map(|name| field(cell, name));
        out.push_str(&format!("  rule {rule} did not match: {input} is {value}, not {test}\n"));
    }
    if let Some(more @ 1..) = list(&it["failedCells"]).len().checked_sub(CELLS_MAX) {
        out.push_str(&format!("  {more} more cells did not match\n"));
    }
    if it["expression"].is_string() {
        out.push_str(&format!("  its expression is {}\n", field(it, "expression")));
    }
    reads(out, it, "  ");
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
