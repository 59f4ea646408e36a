//! Why a decision gave its result: the variables that it read, FEEL's warnings, and the cells of
//! its table that failed. Only the positions of cells are stored; their texts come from the model.

use std::collections::HashMap;
use std::collections::hash_map::Entry;

use roxmltree::Node;
use rusqlite::types::Value;
use rusqlite::{Connection, OptionalExtension as _};
use serde_json::{Value as Json, json};

use super::items::{array, key_of, string};
use super::reads;
use super::text::{self, VALUE_CHARS};
use crate::search::paging;
use crate::search::query::QueryResult;
use crate::search::row::Row;
use crate::search::tables::DECISION_INSTANCES;
use beegate_engine::DecisionTrace;
use beegate_model::Key;

/// Adds the traces to the rows of an evaluation. `given` are the variables of a client's request.
pub fn write(
    database: &Connection,
    evaluation: Key,
    traces: &[DecisionTrace],
    given: &[String],
) -> rusqlite::Result<()> {
    for (index, trace) in traces.iter().enumerate() {
        let id = format!("{evaluation}-{}", index + 1);
        let mut names = Vec::new();
        if trace.reads.iter().any(|read| read.value.is_none()) {
            let sql = "SELECT processInstanceKey, elementInstanceKey FROM \"decision-instances\" \
                WHERE decisionEvaluationInstanceKey = ?";
            let mut select = database.prepare_cached(sql)?;
            let scopes =
                select.query_row([&id], |row| Ok([row.get(0)?, row.get(1)?])).optional()?;
            names = reads::variable_names(database, scopes.unwrap_or_default())?;
            names.extend_from_slice(given);
        }
        let warnings = trace.warnings.iter().map(|warning| text::prefix(warning, VALUE_CHARS));
        let stored = json!({
            "cells": trace.failed_cells,
            "variables": Json::from_iter(trace.reads.iter().map(|it| reads::variable(it, &names))),
            "warnings": Json::from_iter(warnings),
        });
        Row::new(&DECISION_INSTANCES, id).set("trace", stored.to_string()).change(database)?;
    }
    Ok(())
}

/// The explained decisions of an evaluation, in the order in which they were evaluated.
///
/// # Errors
/// A database error.
pub fn of_evaluation(database: &Connection, key: i64) -> QueryResult<Vec<Json>> {
    // A range of the primary key: `.` follows `-`.
    let sql = "SELECT decisionEvaluationInstanceKey AS id FROM \"decision-instances\" \
        WHERE id > ?1 || '-' AND id < ?1 || '.' ORDER BY length(id), id";
    let mut select = database.prepare_cached(sql)?;
    let ids = select.query_map([key], |row| row.get(0))?.collect::<rusqlite::Result<_>>()?;
    explained(database, ids)
}

/// The decision instances with these ids: all fields of their lookups, and their traces.
///
/// # Errors
/// A database error.
pub fn explained(database: &Connection, ids: Vec<String>) -> QueryResult<Vec<Json>> {
    let mut stored = database.prepare_cached(
        "SELECT trace FROM \"decision-instances\" WHERE decisionEvaluationInstanceKey = ?",
    )?;
    let mut models = HashMap::new();
    let mut items = Vec::new();
    for id in ids {
        let trace: Option<String> = stored.query_row([&id], |row| row.get(0))?;
        let trace: Json = trace.and_then(|it| serde_json::from_str(&it).ok()).unwrap_or_default();
        let Some(mut item) = paging::one(database, &DECISION_INSTANCES, Value::Text(id))? else {
            continue;
        };
        let logic = match models.entry(key_of(&item["decisionDefinitionKey"])) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(place) => place.insert(Logic::read(database, &item)?),
        };
        let cells = array(&trace["cells"]).iter().filter_map(|it| failed_cell(it, &item, logic));
        item["failedCells"] = Json::from_iter(cells);
        item["expression"] = json!(logic.expression);
        item["variables"] = array(&trace["variables"]).into();
        item["warnings"] = array(&trace["warnings"]).into();
        items.push(item);
    }
    Ok(items)
}

/// A stored cell is the index of its rule and that of its input, both from 0.
fn failed_cell(cell: &Json, item: &Json, logic: &Logic) -> Option<Json> {
    let (rule, input) = (cell[0].as_u64()? as usize, cell[1].as_u64()? as usize);
    let evaluated = &item["evaluatedInputs"][input];
    let name = evaluated["inputName"].as_str().filter(|name| !name.is_empty());
    let value = text::prefix(string(&evaluated["inputValue"]), CELL_CHARS);
    Some(json!({
        "ruleIndex": rule + 1,
        "inputIndex": input + 1,
        "inputName": name.or(logic.inputs.get(input).map(String::as_str)),
        "inputValue": value,
        "test": logic.tests.get(rule).and_then(|tests| tests.get(input)),
    }))
}

/// Maximum number of characters of an input's value, which every failed cell repeats.
const CELL_CHARS: usize = 200;

/// The texts of a decision in its model. They are empty if the model is gone.
#[derive(Default)]
struct Logic {
    /// A literal expression.
    expression: Option<String>,
    /// The input expressions of a table.
    inputs: Vec<String>,
    /// The input entries of each rule.
    tests: Vec<Vec<String>>,
}

impl Logic {
    fn read(database: &Connection, item: &Json) -> rusqlite::Result<Self> {
        let sql = "SELECT r.xml FROM \"decision-definitions\" d \
            JOIN \"decision-requirements\" r USING (decisionRequirementsKey) \
            WHERE d.decisionDefinitionKey = ?";
        let key = key_of(&item["decisionDefinitionKey"]);
        let xml: Option<String> =
            database.prepare_cached(sql)?.query_row([key], |row| row.get(0)).optional()?;
        let Some(document) = xml.as_deref().and_then(|xml| beegate_xml::parse(xml).ok()) else {
            return Ok(Self::default());
        };
        let mut decisions = children(document.root_element(), "decision");
        let id = item["decisionDefinitionId"].as_str();
        Ok(decisions.find(|it| it.attribute("id") == id).map(Self::of).unwrap_or_default())
    }

    fn of(decision: Node<'_, '_>) -> Self {
        let parts =
            |name| children(decision, "decisionTable").flat_map(move |it| children(it, name));
        let inputs = parts("input").flat_map(|input| children(input, "inputExpression"));
        let tests = |rule| children(rule, "inputEntry").map(text_of).collect();
        Self {
            expression: children(decision, "literalExpression").next().map(text_of),
            inputs: inputs.map(text_of).collect(),
            tests: parts("rule").map(tests).collect(),
        }
    }
}

fn children<'a, 'input>(
    parent: Node<'a, 'input>,
    name: &'static str,
) -> impl Iterator<Item = Node<'a, 'input>> {
    parent.children().filter(move |child| child.tag_name().name() == name)
}

fn text_of(node: Node<'_, '_>) -> String {
    let parts = children(node, "text").flat_map(|text| text.children()).filter(Node::is_text);
    parts.filter_map(|part| part.text()).collect::<String>().trim().to_owned()
}
