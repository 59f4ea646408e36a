//! The embedded broker's explanations of a process instance, as text.

use super::terminal::{cell, shortened, table};
use beegate_rest_model::explanation::{
    Decision, ExplainedDecision, Explanation, Facts, Flow, NullResult, Reads,
};
use beegate_rest_model::items::{Found, VariableChange};
use beegate_rest_model::tree::Node;
use beegate_rest_model::{Object, object};

/// Maximum number of characters of a value in the history of variables.
const VALUE_CHARS: usize = 60;
/// Maximum number of failed cells of one decision.
const CELLS_MAX: usize = 20;

/// The facts of an instance and of those that it has called.
pub(crate) fn text(explanation: &Explanation) -> String {
    let mut out = facts(&explanation.facts);
    for called in &explanation.called_instances {
        let text = facts(called);
        if !text.is_empty() {
            out += &format!("\ncalled instance {}", called.process_instance_key);
            out.extend(text.lines().map(|line| format!("  {line}").trim_end().to_owned() + "\n"));
        }
    }
    out
}

/// What is recorded about one instance. Its timers are in the tree.
fn facts(Facts { gateways, decisions, missed_messages, variable_changes, .. }: &Facts) -> String {
    let mut out = String::new();
    for gateway in &gateways.items {
        let id = cell(&gateway.element_id);
        let name = cell(&gateway.element_name);
        let name = if name == "-" || name == id { id } else { format!("{name} ({id})") };
        out += &format!("\ngateway {name} at {}\n", gateway.evaluation_date);
        out.extend(gateway.flows.iter().map(flow));
    }
    out.extend(decisions.items.iter().map(explained));
    for message in &missed_messages.items {
        let name = cell(&message.message_name);
        let key = cell(&message.correlation_key);
        let at = cell(&message.publish_date);
        let why = cell(&message.explanation);
        out += &format!("\nmessage {name} with key {key} reached nobody at {at}\n  {why}\n");
    }
    out + &table(variable_changes.items.iter().map(|item| change(item)))
        + &omitted("gateways", gateways)
        + &omitted("decisions", decisions)
        + &omitted("missedMessages", missed_messages)
        + &omitted("variableChanges", variable_changes)
}

fn omitted<T>(kind: &str, Found { items, total_items, .. }: &Found<T>) -> String {
    let note = format!("\n{kind}: the last {} of {total_items} are shown\n", items.len());
    if items.len() < *total_items { note } else { String::new() }
}

/// Why a gateway took or skipped a flow.
pub(crate) fn flow(flow: &Flow) -> String {
    let verdict = if flow.is_taken { "taken" } else { "not taken" };
    let why = match (&flow.condition, &flow.failure) {
        (None, _) if flow.is_default => "the default flow".to_owned(),
        (None, _) => "no condition".to_owned(),
        (condition, None) if !flow.is_taken && flow.result.as_deref() == Some("true") => {
            format!("{} is true, but another condition came first or failed", cell(condition))
        }
        (condition, None) => format!("{} is {}", cell(condition), cell(&flow.result)),
        (_, failure) => cell(failure),
    };
    let target = cell(&flow.target_element_id);
    format!("  to {target}, {verdict}: {why}\n{}", reads(&flow.reads, "    "))
}

/// The lines that say why the scripts and mappings of an element gave null, or missed an object.
pub(crate) fn nulls(node: &Node) -> Vec<String> {
    let mut lines = Vec::new();
    for NullResult { target, expression, result, reads: read } in &node.nulls {
        lines.push(cell(&format!("{} set {target} to {result} with {expression}", node.name)));
        lines.extend(reads(read, "  ").lines().map(str::to_owned));
    }
    lines
}

fn reads(Reads { variables, warnings }: &Reads, indent: &str) -> String {
    let variables = variables.iter().map(|read| match (&read.value, &read.similar_name) {
        (None, None) => format!("there is no variable {}", read.name),
        (None, Some(other)) => format!("there is no variable {}; did you mean {other}?", read.name),
        (Some(value), _) if read.is_truncated => format!("{} = {value}…", read.name),
        (Some(value), _) => format!("{} = {value}", read.name),
    });
    // The variables already name those that are missing.
    let others = warnings.iter().filter(|warning| !warning.starts_with("[NO_VARIABLE_FOUND]"));
    variables.chain(others.cloned()).map(|line| format!("{indent}{}\n", cell(&line))).collect()
}

/// A decision's result, its inputs, and the rules that matched.
pub(crate) fn decision(decision: &Decision) -> String {
    let outcome = match &decision.evaluation_failure {
        Some(failure) => format!("failed: {}", cell(failure)),
        None => format!("returned {}", cell(&decision.result)),
    };
    let mut out = format!("\ndecision {} {outcome}\n", cell(&decision.decision_definition_id));
    for input in &decision.evaluated_inputs {
        out += &format!("  {} = {}\n", cell(&input.input_name), cell(&input.input_value));
    }
    for rule in &decision.matched_rules {
        out += &format!("  rule {} ({}) matched\n", rule.rule_index, cell(&rule.rule_id));
    }
    out
}

/// Like [`decision`], and why the other rules did not match.
pub(crate) fn explained(explained: &ExplainedDecision) -> String {
    let mut out = decision(&explained.decision);
    for failed in explained.failed_cells.iter().take(CELLS_MAX) {
        let rule = failed.rule_index;
        let input = cell(&failed.input_name);
        let value = cell(&failed.input_value);
        let test = cell(&failed.test);
        out += &format!("  rule {rule} did not match: {input} is {value}, not {test}\n");
    }
    if let Some(more @ 1..) = explained.failed_cells.len().checked_sub(CELLS_MAX) {
        out += &format!("  {more} more cells did not match\n");
    }
    if let Some(expression) = &explained.expression {
        out += &format!("  its expression is {}\n", cell(expression));
    }
    out + &reads(&explained.reads, "  ")
}

fn change(change: &VariableChange) -> Object {
    let origin = [&change.set_by_element_id, &change.set_by_command, &change.set_by_caller];
    let origin = Vec::from_iter(origin.into_iter().flatten().map(cell)).join(", ");
    let value = shortened(cell(&change.value), VALUE_CHARS);
    object! {"set at": change.set_date, "variable": change.name, "by": origin, "value": value}
}
