//! A completed instance as a test case in the JSON format of Camunda Process Test.
//!
//! Commands are not stored, so the case is inferred from the history: [`steps`] finds what clients
//! and the clock did, and [`payloads`] the variables that each step brought.

mod history;
mod payloads;
mod steps;

use std::collections::HashSet;

use rusqlite::Connection;
use serde_json::json;

use super::items;
use crate::search::query::QueryResult;
use beegate_rest_model::items::State;
use beegate_rest_model::tree::{Node, Tree};
use beegate_rest_model::{Json, Object, object};
use history::History;
pub use history::Unfit;

const SCHEMA: &str = "https://camunda.com/json-schema/cpt-test-cases/8.9/schema.json";

/// A file with the test case of an instance.
///
/// # Errors
/// A database error. The inner error says why the instance cannot be replayed.
pub fn of_instance(database: &Connection, tree: &Tree) -> QueryResult<Result<Json, Unfit>> {
    let is_repeatable = is_repeatable(database, &tree.items)?;
    Ok(History::read(database, tree)?.and_then(|history| file(&history, is_repeatable)))
}

fn file(history: &History<'_>, is_repeatable: bool) -> Result<Json, Unfit> {
    let mut steps = steps::find(history)?;
    let omitted = payloads::add(history, &mut steps)?;
    let mut instructions = steps::instructions(steps);
    instructions.extend(assertions(history, is_repeatable, &omitted));

    let root = history.root();
    let ends = history.own_elements().filter(|node| {
        node.r#type == "END_EVENT" && node.depth == 1 && node.state == State::Completed
    });
    let end = ends.last().map(|end| format!(" at {}", end.name));
    let started = root.start_date.as_deref().unwrap_or_default();
    let case = object! {
        "name": format!("{} ends{}", root.name, end.unwrap_or_default()),
        "description": format!("Recorded from the instance {}, started at {started}.", root.key),
        "instructions": instructions,
    };
    Ok(Json::of(&object! {"$schema": SCHEMA, "testCases": [case]}))
}

/// That the instance completes with the same elements and variables.
fn assertions(history: &History<'_>, is_repeatable: bool, omitted: &[String]) -> Vec<Object> {
    let instance = json!({"processDefinitionId": history.root().process_definition_id});
    let mut seen = HashSet::new();
    let elements = history.own_elements().filter(|node| {
        node.state == State::Completed
            && history.element(node).is_some()
            && seen.insert(&node.element_id)
    });
    let elements = Vec::from_iter(elements.map(|node| json!({"elementId": node.element_id})));
    let assert = |kind| object! {"type": kind, "processInstanceSelector": instance};
    let completed = |kind| assert(kind).with("state", "IS_COMPLETED");
    let mut assertions = vec![
        completed("ASSERT_PROCESS_INSTANCE"),
        completed("ASSERT_ELEMENT_INSTANCES").with("elementSelectors", &elements),
    ];
    let variables = history.final_variables();
    // The Java library cannot read a null variable, so only its name is asserted.
    let values = if is_repeatable { variables.clone().without_nulls() } else { Object::default() };
    let mut names = Vec::from_iter(variables.0.keys());
    names.retain(|name| !values.0.contains_key(*name) && !omitted.contains(name));
    if !names.is_empty() {
        assertions.push(assert("ASSERT_VARIABLES").with("variableNames", &names));
    }
    if !values.0.is_empty() {
        assertions.push(assert("ASSERT_VARIABLES").with("variables", &values));
    }
    assertions
}

/// Whether the models of these nodes compute the same values in every run.
fn is_repeatable(database: &Connection, nodes: &[Node]) -> rusqlite::Result<bool> {
    const VARYING: [&str; 5] =
        ["now()", "today()", "uuid()", "random number()", "camunda.processInstance"];
    let list = items::LIST;
    let sql = format!(
        "SELECT 1 FROM (SELECT xml FROM \"process-definitions\" WHERE processDefinitionKey IN {list} \
         UNION ALL SELECT xml FROM \"decision-requirements\" WHERE decisionRequirementsKey IN \
           (SELECT decisionRequirementsKey FROM \"decision-instances\" WHERE processInstanceKey IN {list}) \
         ), json_each(?) varying WHERE instr(xml, varying.value)"
    );
    let values = [
        items::list(nodes.iter().map(|node| node.process_definition_key.0)),
        items::list(nodes.iter().map(|node| node.process_instance_key.0)),
        json!(VARYING).to_string().into(),
    ];
    database.prepare_cached(&sql)?.exists(values).map(|varies| !varies)
}
