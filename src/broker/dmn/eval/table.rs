//! Evaluation of decision tables: rule matching and hit policies.

use beegate_feel::{Budget, Context, Scope, Value};

use super::decision::{Run, charged};
use super::scopes::bind;
use crate::model::{Aggregation, HitPolicy, Output, Table};
use crate::outcome::{Evaluated, EvaluatedInput, EvaluatedOutput, MatchedRule};

/// Maximum number of different rows that the violation of the hit policy ANY lists.
const MAX_LISTED: usize = 16;

/// Maximum number of rules whose failed cells are recorded.
const MAX_TRACED: usize = 200;

/// The outputs of one rule, in the order of the columns.
type Row = Vec<Value>;

impl Run<'_> {
    /// Evaluates a table, and records its inputs, matched rules and failed cells.
    pub fn table(
        &mut self,
        table: &Table,
        scope: &dyn Scope,
        record: &mut Evaluated,
    ) -> Result<Value, String> {
        let Evaluated { inputs, matched_rules: matched, trace, .. } = record;
        for input in &table.inputs {
            let value = self.expression(&input.expression, scope)?;
            charged(self.budget.read(input.id.len() + input.label.len()))?;
            let id = input.id.clone();
            let label = input.label.clone();
            inputs.push(EvaluatedInput { id, label, value });
        }
        let hits = self.hits(table, scope, inputs, &mut trace.failed_cells)?;
        if hits.is_empty() {
            self.add_later_cells(table, scope, inputs, &mut trace.failed_cells);
            return self.defaults(&table.outputs, scope);
        }
        let mut rows = Vec::with_capacity(hits.len());
        for at in hits {
            let Some(rule) = table.rules.get(at) else { continue };
            let mut row = Vec::with_capacity(rule.outputs.len());
            charged(self.budget.read(rule.id.len()))?;
            for (expression, output) in rule.outputs.iter().zip(&table.outputs) {
                let value = self.expression(expression, scope)?;
                charged(self.budget.read(output.id.len() + output.label.len()))?;
                charged(self.budget.spend(output.name.len()))?;
                row.push(self.built(value)?);
            }
            let output = |(output, value): (&Output, &Value)| EvaluatedOutput {
                id: output.id.clone(),
                label: output.label.clone(),
                value: value.clone(),
            };
            let outputs = table.outputs.iter().zip(&row).map(output).collect();
            matched.push(MatchedRule { id: rule.id.clone(), index: at + 1, outputs });
            rows.push(row);
        }
        let result = apply(table, rows, self.budget)?;
        self.built(result)
    }

    /// Returns the indices of the matching rules, and notes the first failed cell of the others.
    fn hits(
        &mut self,
        table: &Table,
        scope: &dyn Scope,
        inputs: &[EvaluatedInput],
        failed: &mut Vec<(usize, usize)>,
    ) -> Result<Vec<usize>, String> {
        let mut hits = Vec::new();
        'rules: for (at, rule) in table.rules.iter().enumerate() {
            charged(self.budget.step().and_then(|()| self.budget.visit(rule.tests.len())))?;
            for (column, (tests, input)) in rule.tests.iter().zip(inputs).enumerate() {
                let found = tests.evaluate(&input.value, scope, self.now, self.budget);
                let found = found.map_err(|error| error.to_string())?;
                if self.noted(found) != Value::Bool(true) {
                    failed.extend((at < MAX_TRACED).then_some((at, column)));
                    continue 'rules;
                }
            }
            hits.push(at);
            if table.hit_policy == HitPolicy::First {
                break;
            }
        }
        Ok(hits)
    }

    /// Tests the cells after each rule's first failed one, to show how far each is from a match.
    fn add_later_cells(
        &mut self,
        table: &Table,
        scope: &dyn Scope,
        inputs: &[EvaluatedInput],
        failed: &mut Vec<(usize, usize)>,
    ) {
        for (at, first) in std::mem::take(failed) {
            failed.push((at, first));
            let cells = table.rules.get(at).into_iter().flat_map(|rule| &rule.tests).zip(inputs);
            for (column, (tests, input)) in cells.enumerate().skip(first + 1) {
                let found = self
                    .spare
                    .step()
                    .and_then(|()| tests.evaluate(&input.value, scope, self.now, &mut self.spare));
                let Ok(found) = found else { break };
                if self.noted(found) != Value::Bool(true) {
                    failed.push((at, column));
                }
            }
        }
    }

    /// The result when no rule matches: the default outputs, or null.
    fn defaults(&mut self, outputs: &[Output], scope: &dyn Scope) -> Result<Value, String> {
        charged(self.budget.visit(outputs.len()))?;
        let mut values = Context::new();
        for output in outputs {
            if let Some(default) = &output.default {
                let value = self.expression(default, scope)?;
                charged(bind(&mut values, &output.name, value, self.budget))?;
            }
        }
        self.built(match values.len() {
            0 => Value::Null,
            1 => values.swap_remove_index(0).map(|(_, value)| value).unwrap_or_default(),
            _ => Value::context(values),
        })
    }
}

fn apply(table: &Table, mut rows: Vec<Row>, budget: &mut Budget) -> Result<Value, String> {
    let outputs = &table.outputs;
    match table.hit_policy {
        HitPolicy::First => {}
        HitPolicy::Unique if rows.len() > 1 => {
            let found = format_rows(outputs, &rows);
            return Err(format!(
                "multiple values aren't allowed for UNIQUE hit policy. found: '{found}'"
            ));
        }
        HitPolicy::Unique => {}
        HitPolicy::Any => {
            let mut distinct: Vec<Row> = Vec::new();
            for row in &rows {
                if distinct.len() < MAX_LISTED && !distinct.contains(row) {
                    distinct.push(row.clone());
                }
            }
            if distinct.len() > 1 {
                let found = format_rows(outputs, &distinct);
                return Err(format!(
                    "different values aren't allowed for ANY hit policy. found: '{found}'"
                ));
            }
        }
        HitPolicy::Priority => sort_by_priority(outputs, &mut rows, budget)?,
        HitPolicy::OutputOrder => {
            sort_by_priority(outputs, &mut rows, budget)?;
            return Ok(all(outputs, rows));
        }
        HitPolicy::RuleOrder | HitPolicy::Collect(None) => return Ok(all(outputs, rows)),
        HitPolicy::Collect(Some(aggregation)) => return aggregate(aggregation, &rows),
    }
    Ok(rows.into_iter().next().map(|row| single(outputs, row)).unwrap_or_default())
}

/// The value of one output, or a context of several.
fn single(outputs: &[Output], mut row: Row) -> Value {
    match row.len() {
        1 => row.pop().unwrap_or_default(),
        _ => Value::context(outputs.iter().map(|output| output.name.clone()).zip(row).collect()),
    }
}

fn all(outputs: &[Output], rows: Vec<Row>) -> Value {
    Value::list(rows.into_iter().map(|row| single(outputs, row)).collect())
}

/// Formats rows as the JVM engine does in its messages.
fn format_rows(outputs: &[Output], rows: &[Row]) -> String {
    let row = |row: &Row| {
        let entry =
            |(output, value): (&Output, &Value)| format!("{} -> {}", output.name, value.quoted());
        let entries: Vec<String> = outputs.iter().zip(row).map(entry).collect();
        format!("Map({})", entries.join(", "))
    };
    let rows: Vec<String> = rows.iter().map(row).collect();
    format!("List({})", rows.join(", "))
}

/// Orders rows by the position of their values among the allowed values, column by column.
/// Camunda joins the positions and compares them as text, so 10 comes before 2.
fn sort_by_priority(
    outputs: &[Output],
    rows: &mut [Row],
    budget: &mut Budget,
) -> Result<(), String> {
    let allowed: usize = outputs.iter().map(|output| output.values.len()).sum();
    charged(budget.visit(rows.len() * allowed))?;
    let rank = |(output, value): (&Output, &Value)| {
        let has_rank = matches!(value, Value::String(_) | Value::Number(_));
        let text = has_rank.then(|| value.to_string());
        let position = output.values.iter().rposition(|known| Some(known) == text.as_ref());
        position.map_or_else(|| "_".to_owned(), |position| position.to_string())
    };
    rows.sort_by_cached_key(|row| outputs.iter().zip(row).map(rank).collect::<String>());
    Ok(())
}

fn aggregate(aggregation: Aggregation, rows: &[Row]) -> Result<Value, String> {
    if aggregation == Aggregation::Count {
        return Ok(rows.len().into());
    }
    let mut result = None;
    for value in rows.iter().flatten() {
        let Value::Number(number) = value else {
            return Err(format!("expected number but found '{}'", value.quoted()));
        };
        result = Some(match (aggregation, result) {
            (_, None) => *number,
            (Aggregation::Min, Some(before)) => (*number).min(before),
            (Aggregation::Max, Some(before)) => (*number).max(before),
            (_, Some(before)) => {
                number.checked_add(before).ok_or("the sum is out of the range of numbers")?
            }
        });
    }
    Ok(result.into())
}
