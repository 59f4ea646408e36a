//! Indexing of the choices of gateways.

use rusqlite::{Connection, params};
use serde_json::{Value as Json, json};

use super::tables::GATEWAY_EVALUATIONS;
use super::text::{self, VALUE_CHARS};
use crate::search::row::Row;
use beegate_engine::{ElementRef, FlowChoice, Read};
use beegate_model::Millis;

/// Maximum number of variable names that are compared with a misspelt one.
const NAMES_MAX: i64 = 1_000;

/// Stores a gateway's choice. The one after an incident replaces the one that raised it.
pub fn write(
    database: &Connection,
    at: Millis,
    gateway: &ElementRef,
    choices: &[FlowChoice],
) -> rusqlite::Result<()> {
    let mut reads = choices.iter().flat_map(|choice| &choice.trace).flat_map(|trace| &trace.reads);
    let names = match reads.any(|read| read.value.is_none()) {
        true => variable_names(database, gateway)?,
        false => Vec::new(),
    };
    let flows = choices.iter().map(|choice| flow(gateway, choice, &names));
    Row::new(&GATEWAY_EVALUATIONS, gateway.key)
        .at(gateway)
        .set("elementId", gateway.element_id())
        .set("elementName", gateway.element().name.as_deref())
        .set("evaluationDate", at)
        .set("flows", Json::from_iter(flows).to_string())
        .put(database)
}

fn variable_names(database: &Connection, gateway: &ElementRef) -> rusqlite::Result<Vec<String>> {
    let sql = "SELECT name FROM variables WHERE scopeKey IN (?, ?) LIMIT ?";
    let scope = gateway.scope.map(|scope| scope.0);
    let mut select = database.prepare_cached(sql)?;
    select
        .query_map(params![gateway.process_instance.0, scope, NAMES_MAX], |row| row.get(0))?
        .collect()
}

fn flow(gateway: &ElementRef, choice: &FlowChoice, names: &[String]) -> Json {
    let process = &gateway.definition.process;
    let flow = process.flow(choice.flow);
    let target = process.element(flow.target);
    let trace = choice.trace.as_ref();
    let result = trace.and_then(|trace| trace.result.as_ref().ok()).map(text::json);
    let reads = trace.iter().flat_map(|trace| &trace.reads).map(|read| variable(read, names));
    let warnings = trace.iter().flat_map(|trace| &trace.warnings);
    json!({
        "flowId": flow.id,
        "targetElementId": target.id,
        "targetElementName": target.name,
        "isDefault": choice.is_default,
        "isTaken": choice.is_taken,
        "condition": flow.condition.as_ref().filter(|_| trace.is_some()).map(|it| it.text()),
        "result": result.as_deref().map(|result| text::prefix(result, VALUE_CHARS)),
        "failure": trace.and_then(|trace| trace.result.as_ref().err()),
        "variables": Json::from_iter(reads),
        "warnings": Json::from_iter(warnings.map(|warning| text::prefix(warning, VALUE_CHARS))),
    })
}

fn variable(read: &Read, names: &[String]) -> Json {
    let Some(value) = read.value.as_ref().map(text::json) else {
        let similar = text::similar(&read.name, names.iter().map(String::as_str));
        return json!({"name": read.name, "value": null, "isTruncated": false, "similarName": similar});
    };
    let start = text::prefix(&value, VALUE_CHARS);
    let is_truncated = start.len() < value.len();
    json!({"name": read.name, "value": start, "isTruncated": is_truncated, "similarName": null})
}
