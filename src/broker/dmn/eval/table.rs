//! Evaluation of decision tables: rule matching and hit policies.

use std::cmp::Ordering;

use beegate_feel::{Context, Scope, Value};

use super::decision::Run;
use crate::model::{Aggregation, HitPolicy, Output, Table};
use crate::outcome::{EvaluatedInput, EvaluatedOutput, MatchedRule};

/// The outputs of one rule, in the order of the columns.
type Row = Vec<Value>;

impl Run<'_> {
    /// Evaluates a table, and records its inputs and matched rules.
    pub fn table(
        &mut self,
        table: &Table,
        scope: &dyn Scope,
        inputs: &mut Vec<EvaluatedInput>,
        matched: &mut Vec<MatchedRule>,
    ) -> Result<Value, String> {
        for input in &table.inputs {
            let value = self.expression(&input.expression, scope)?;
            let (id, label) = (input.id.clone(), input.label.clone());
            inputs.push(EvaluatedInput { id, label, value });
        }
        let hits = self.hits(table, scope, inputs)?;
        if hits.is_empty() {
            return self.defaults(&table.outputs, scope);
        }
        let mut rows = Vec::with_capacity(hits.len());
        for at in hits {
            let Some(rule) = table.rules.get(at) else { continue };
            let mut row = Vec::with_capacity(rule.outputs.len());
            for expression in rule.outputs.iter().take(table.outputs.len()) {
                row.push(self.expression(expression, scope)?);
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
        apply(table, rows)
    }

    /// Returns the indices of the matching rules.
    fn hits(
        &mut self,
        table: &Table,
        scope: &dyn Scope,
        inputs: &[EvaluatedInput],
    ) -> Result<Vec<usize>, String> {
        let mut hits = Vec::new();
        'rules: for (at, rule) in table.rules.iter().enumerate() {
            for (tests, input) in rule.tests.iter().zip(inputs) {
                let found = tests.evaluate(&input.value, scope, self.now, self.budget);
                let found = found.map_err(|error| error.to_string())?;
                if found.value != Value::Bool(true) {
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

    /// The result when no rule matches: the default outputs, or null.
    fn defaults(&mut self, outputs: &[Output], scope: &dyn Scope) -> Result<Value, String> {
        let mut values = Context::new();
        for output in outputs {
            if let Some(default) = &output.default {
                values.insert(output.name.clone(), self.expression(default, scope)?);
            }
        }
        Ok(match values.len() {
            0 => Value::Null,
            1 => values.swap_remove_index(0).map(|(_, value)| value).unwrap_or_default(),
            _ => Value::context(values),
        })
    }
}

fn apply(table: &Table, mut rows: Vec<Row>) -> Result<Value, String> {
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
                if !distinct.contains(row) {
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
        HitPolicy::Priority => rows.sort_by(|a, b| by_priority(outputs, a, b)),
        HitPolicy::OutputOrder => {
            rows.sort_by(|a, b| by_priority(outputs, a, b));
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
fn by_priority(outputs: &[Output], a: &Row, b: &Row) -> Ordering {
    let rank = |output: &Output, value: &Value| {
        let text = match value {
            Value::String(_) | Value::Number(_) => value.to_string(),
            _ => return usize::MAX,
        };
        output.values.iter().position(|known| *known == text).unwrap_or(usize::MAX)
    };
    let columns = outputs.iter().zip(a.iter().zip(b));
    columns
        .map(|(output, (a, b))| rank(output, a).cmp(&rank(output, b)))
        .find(|order| order.is_ne())
        .unwrap_or(Ordering::Equal)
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
