//! Indexing of the choices of gateways.

use rusqlite::Connection;
use serde_json::{Value as Json, json};

use super::reads::{variable, variable_names};
use super::tables::GATEWAY_EVALUATIONS;
use super::text::{self, VALUE_CHARS};
use crate::search::row::Row;
use beegate_engine::{ElementRef, FlowChoice};
use beegate_model::Millis;

/// Stores a gateway's choice. The one after an incident replaces the one that raised it.
pub fn write(
    database: &Connection,
    at: Millis,
    gateway: &ElementRef,
    choices: &[FlowChoice],
) -> rusqlite::Result<()> {
    let mut reads = choices.iter().flat_map(|choice| &choice.trace).flat_map(|trace| &trace.reads);
    let scopes = [Some(gateway.process_instance.0), gateway.scope.map(|scope| scope.0)];
    let names = match reads.any(|read| read.value.is_none()) {
        true => variable_names(database, scopes)?,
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
