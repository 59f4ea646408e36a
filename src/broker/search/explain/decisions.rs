//! Why a decision gave its result: the variables that it read, FEEL's warnings, and the cells of
//! its table that failed. Only the positions of cells are stored; their texts come from the model.

use std::collections::HashMap;
use std::collections::hash_map::Entry;

use rusqlite::types::Value;
use rusqlite::{Connection, OptionalExtension as _};
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::{items, reads, text};
use crate::search::query::QueryResult;
use crate::search::row::Row;
use crate::search::tables::DECISION_INSTANCES;
use crate::search::{lookups, paging};
use beegate_engine::DecisionTrace;
use beegate_model::Key;
use beegate_operations::outline::{self, Outline};
use beegate_rest_model::WithRaw;
use beegate_rest_model::explanation::{Decision, ExplainedDecision, FailedCell, Reads};

/// Maximum number of characters of an input's value, which every failed cell repeats.
const CELL_CHARS: usize = 200;

/// A trace as it is stored.
#[derive(Default, Deserialize, Serialize)]
struct Stored {
    /// The index of each failed cell's rule and that of its input, both from 0.
    cells: Vec<(usize, usize)>,
    #[serde(flatten)]
    reads: Reads,
}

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
        let reads = reads::of(&trace.reads, &trace.warnings, &names);
        let stored = json!(Stored { cells: trace.failed_cells.clone(), reads });
        Row::new(&DECISION_INSTANCES, id).set("trace", stored.to_string()).change(database)?;
    }
    Ok(())
}

/// The explained decisions of an evaluation, in the order in which they were evaluated.
pub fn of_evaluation(database: &Connection, key: i64) -> QueryResult<Vec<ExplainedDecision>> {
    // A range of the primary key: `.` follows `-`.
    let sql = "SELECT decisionEvaluationInstanceKey AS id FROM \"decision-instances\" \
        WHERE id > ?1 || '-' AND id < ?1 || '.' ORDER BY length(id), id";
    let mut select = database.prepare_cached(sql)?;
    let ids = select.query_map([key], |row| row.get(0))?.collect::<rusqlite::Result<_>>()?;
    explained(database, ids, &mut Models::default())
}

/// The decision instances with these ids: all fields of their lookups, and their traces.
pub fn explained(
    database: &Connection,
    ids: Vec<String>,
    models: &mut Models,
) -> QueryResult<Vec<ExplainedDecision>> {
    let mut stored = database.prepare_cached(
        "SELECT trace FROM \"decision-instances\" WHERE decisionEvaluationInstanceKey = ?",
    )?;
    let unknown = outline::Decision::default();
    let mut items = Vec::new();
    for id in ids {
        let trace: Option<String> = stored.query_row([&id], |row| row.get(0))?;
        let trace = trace.and_then(|trace| serde_json::from_str(&trace).ok());
        let Stored { cells, reads } = trace.unwrap_or_default();
        let Some(row) = paging::one(database, &DECISION_INSTANCES, Value::Text(id))? else {
            continue;
        };
        let decision: WithRaw<Decision> = items::typed(row)?;
        let key = decision.decision_definition_key.map(|key| key.0);
        let logic =
            models.logic(database, key, &decision.decision_definition_id)?.unwrap_or(&unknown);
        let failed_cells = cells.iter().map(|cell| failed_cell(*cell, &decision, logic)).collect();
        let expression = logic.expression.clone();
        items.push(ExplainedDecision { failed_cells, expression, reads, decision });
    }
    Ok(items)
}

fn failed_cell(cell: (usize, usize), decision: &Decision, logic: &outline::Decision) -> FailedCell {
    let (rule, input) = cell;
    let evaluated = decision.evaluated_inputs.get(input);
    let name = evaluated.and_then(|input| input.input_name.as_ref());
    let value = evaluated.and_then(|input| input.input_value.as_deref()).unwrap_or_default();
    FailedCell {
        rule_index: rule + 1,
        input_index: input + 1,
        input_name: name.filter(|name| !name.is_empty()).or(logic.inputs.get(input)).cloned(),
        input_value: text::prefix(value, CELL_CHARS).to_owned(),
        test: logic.rules.get(rule).and_then(|tests| tests.get(input)).cloned(),
    }
}

/// The decisions of the DMN files that a request has parsed: by the key of the file, then by id.
#[derive(Default)]
pub struct Models(HashMap<i64, HashMap<String, outline::Decision>>);

impl Models {
    /// The texts of a decision in its model; `None` if the model is gone.
    fn logic(
        &mut self,
        database: &Connection,
        key: Option<i64>,
        id: &str,
    ) -> QueryResult<Option<&outline::Decision>> {
        let sql = "SELECT decisionRequirementsKey FROM \"decision-definitions\" \
            WHERE decisionDefinitionKey = ?";
        let file = database.prepare_cached(sql)?.query_row([key], |row| row.get(0)).optional()?;
        let Some(file) = file else { return Ok(None) };
        if let Entry::Vacant(place) = self.0.entry(file) {
            let xml = lookups::requirements_xml(database, file)?.unwrap_or_default();
            let all = Outline::parse(&xml).decisions.into_iter();
            place.insert(all.map(|logic| (logic.id.clone(), logic)).collect());
        }
        Ok(self.0[&file].get(id))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::search::schema::prepare;

    #[test]
    fn a_file_is_read_once_for_all_its_decisions() {
        let database = Connection::open_in_memory().unwrap();
        prepare(&database).unwrap().unwrap();
        let rows = r#"
            INSERT INTO "decision-definitions" (decisionDefinitionKey, decisionRequirementsKey)
                VALUES (1, 9), (2, 9);
            INSERT INTO "decision-requirements" (decisionRequirementsKey, xml) VALUES (9,
                '<definitions><decision id="a" name="A"/><decision id="b" name="B"/></definitions>');"#;
        database.execute_batch(rows).unwrap();
        let mut models = Models::default();
        for (key, id, name) in [(1, "a", "A"), (2, "b", "B")] {
            let logic = models.logic(&database, Some(key), id).unwrap().unwrap();
            assert_eq!(logic.name.as_deref(), Some(name));
            database.execute_batch("DELETE FROM \"decision-requirements\"").unwrap();
        }
    }
}
