//! A completed instance as a test case in the JSON format of Camunda Process Test.
//!
//! Commands are not stored, so the case is inferred from the history: [`steps`] finds what clients
//! and the clock did, and [`payloads`] the variables that each step brought.

mod history;
mod payloads;
mod steps;

use std::collections::HashSet;

use rusqlite::Connection;
use serde_json::{Value as Json, json};

use super::items::{self, array, key_of, string};
use super::tree;
use crate::search::query::QueryResult;
use beegate_model::Millis;
use history::History;
pub use history::Unfit;

const SCHEMA: &str = "https://camunda.com/json-schema/cpt-test-cases/8.9/schema.json";

/// A file with the test case of an instance; `None` if there is no such instance.
///
/// # Errors
/// A database error. The inner error says why the instance cannot be replayed.
pub fn of_instance(
    database: &Connection,
    key: i64,
    now: Millis,
) -> QueryResult<Option<Result<Json, Unfit>>> {
    let Some(tree) = tree::tree(database, key, now)? else { return Ok(None) };
    let history = History::read(database, &tree)?;
    let is_repeatable = is_repeatable(database, array(&tree["items"]))?;
    Ok(Some(history.and_then(|history| file(&history, is_repeatable))))
}

fn file(history: &History<'_>, is_repeatable: bool) -> Result<Json, Unfit> {
    let mut steps = steps::find(history)?;
    payloads::add(history, &mut steps)?;
    let mut instructions = steps::instructions(steps);
    instructions.extend(assertions(history, is_repeatable));

    let root = history.root();
    let ends = history.own_elements().filter(|node| {
        node["type"] == "END_EVENT" && node["depth"] == 1 && node["state"] == "COMPLETED"
    });
    let end = ends.last().map(|end| format!(" at {}", string(&end["name"])));
    let case = json!({
        "name": format!("{} ends{}", string(&root["name"]), end.unwrap_or_default()),
        "description": format!(
            "Recorded from the instance {}, started at {}.",
            string(&root["key"]),
            string(&root["startDate"])
        ),
        "instructions": instructions,
    });
    Ok(json!({"$schema": SCHEMA, "testCases": [case]}))
}

/// That the instance completes with the same elements and variables.
fn assertions(history: &History<'_>, is_repeatable: bool) -> Vec<Json> {
    let instance = json!({"processDefinitionId": history.root()["processDefinitionId"]});
    let mut seen = HashSet::new();
    let elements = history.own_elements().filter(|node| {
        node["state"] == "COMPLETED"
            && history.element(node).is_some()
            && seen.insert(string(&node["elementId"]))
    });
    let elements = Json::from_iter(elements.map(|node| json!({"elementId": node["elementId"]})));
    let mut assertions = vec![
        json!({
            "type": "ASSERT_PROCESS_INSTANCE",
            "processInstanceSelector": instance,
            "state": "IS_COMPLETED",
        }),
        json!({
            "type": "ASSERT_ELEMENT_INSTANCES",
            "processInstanceSelector": instance,
            "elementSelectors": elements,
            "state": "IS_COMPLETED",
        }),
    ];
    let variables = history.final_variables();
    if !variables.is_empty() {
        let mut assertion =
            json!({"type": "ASSERT_VARIABLES", "processInstanceSelector": instance});
        match is_repeatable {
            true => assertion["variables"] = variables.into(),
            false => assertion["variableNames"] = variables.keys().cloned().collect(),
        }
        assertions.push(assertion);
    }
    assertions
}

/// Whether the models of these nodes compute the same values in every run.
fn is_repeatable(database: &Connection, nodes: &[Json]) -> rusqlite::Result<bool> {
    const VARYING: [&str; 5] =
        ["now()", "today()", "uuid()", "random number()", "camunda.processInstance"];
    let keys = |field| items::list(nodes.iter().filter_map(|node| key_of(&node[field])));
    let list = items::LIST;
    let sql = format!(
        "SELECT 1 FROM (SELECT xml FROM \"process-definitions\" WHERE processDefinitionKey IN {list} \
         UNION ALL SELECT xml FROM \"decision-requirements\" WHERE decisionRequirementsKey IN \
           (SELECT decisionRequirementsKey FROM \"decision-instances\" WHERE processInstanceKey IN {list}) \
         ), json_each(?) varying WHERE instr(xml, varying.value)"
    );
    let values = [
        keys("processDefinitionKey"),
        keys("processInstanceKey"),
        json!(VARYING).to_string().into(),
    ];
    database.prepare_cached(&sql)?.exists(values).map(|varies| !varies)
}
