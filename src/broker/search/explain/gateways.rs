//! Indexing of the choices of gateways.

use rusqlite::Connection;

use super::reads::{self, variable_names};
use super::tables::GATEWAY_EVALUATIONS;
use super::text::{self, VALUE_CHARS};
use crate::search::row::Row;
use beegate_engine::{ElementRef, FlowChoice};
use beegate_model::Millis;
use beegate_rest_model::Json;
use beegate_rest_model::explanation::Flow;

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
        .set("flows", Json::of(&Vec::from_iter(flows)).to_string())
        .put(database)
}

fn flow(gateway: &ElementRef, choice: &FlowChoice, names: &[String]) -> Flow {
    let process = &gateway.definition.process;
    let flow = process.flow(choice.flow);
    let target = process.element(flow.target);
    let trace = choice.trace.as_ref();
    let result = trace.and_then(|trace| trace.result.as_ref().ok()).map(text::json);
    let condition = flow.condition.as_ref().filter(|_| trace.is_some());
    let reads = trace.map(|trace| reads::of(&trace.reads, &trace.warnings, names));
    Flow {
        flow_id: flow.id.clone(),
        target_element_id: target.id.clone(),
        target_element_name: target.name.clone(),
        is_default: choice.is_default,
        is_taken: choice.is_taken,
        condition: condition.map(|condition| condition.text().to_owned()),
        result: result.map(|result| text::prefix(&result, VALUE_CHARS).to_owned()),
        failure: trace.and_then(|trace| trace.result.as_ref().err().cloned()),
        reads: reads.unwrap_or_default(),
    }
}
