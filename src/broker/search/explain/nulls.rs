//! The scripts and mappings that gave null, or missed an object in a list.

use rusqlite::types::FromSqlError;
use rusqlite::{Connection, params};

use super::items::{self, LIST};
use super::reads::{self, variable_names};
use super::text;
use beegate_engine::{ElementRef, Trace};
use beegate_rest_model::Json;
use beegate_rest_model::explanation::NullResult;
use beegate_rest_model::tree::Node;

/// Maximum number of characters of each text. A tree has those of all its elements.
const TEXT_CHARS: usize = 200;
/// Maximum number of results in a tree.
const RESULTS_MAX: i64 = 200;

/// Stores a result. It replaces an earlier one of the element for the same target.
pub fn write(
    database: &Connection,
    element: &ElementRef,
    target: &str,
    expression: &str,
    trace: &Trace,
) -> rusqlite::Result<()> {
    let key = element.key.0;
    let instance = element.process_instance.0;
    let mut names = variable_names(database, [Some(instance), element.scope.map(|scope| scope.0)])?;
    names.extend(variable_names(database, [Some(key), None])?);
    let mut reads = reads::of(&trace.reads, &trace.warnings, &names);
    for read in &mut reads.variables {
        let start = read.value.as_deref().map(|value| text::prefix(value, TEXT_CHARS).to_owned());
        read.is_truncated = start != read.value;
        read.value = start;
    }
    let details = NullResult {
        target: target.to_owned(),
        expression: shortened(&Vec::from_iter(expression.lines().map(str::trim)).join(" ")),
        result: shortened(&trace.result.as_ref().map_or_else(String::clone, text::json)),
        reads,
    };
    let sql = "INSERT OR REPLACE INTO \"null-results\" VALUES (NULL, ?, ?, ?, ?)";
    let values = params![key, target, instance, Json::of(&details).to_string()];
    database.prepare_cached(sql)?.execute(values).map(drop)
}

fn shortened(whole: &str) -> String {
    let start = text::prefix(whole, TEXT_CHARS);
    format!("{start}{}", if start == whole { "" } else { "…" })
}

/// Gives nodes their results, oldest first.
pub fn add(database: &Connection, nodes: &mut [Node]) -> rusqlite::Result<()> {
    let mut select = database.prepare_cached(&format!(
        "SELECT elementInstanceKey, details FROM \"null-results\" \
         WHERE elementInstanceKey IN {LIST} ORDER BY position LIMIT {RESULTS_MAX}"
    ))?;
    let mut rows = select.query([items::list(nodes.iter().map(|node| node.key.0))])?;
    while let Some(row) = rows.next()? {
        let (key, details): (i64, String) = row.try_into()?;
        if let Some(node) = nodes.iter_mut().find(|node| node.key.0 == key) {
            node.nulls.push(
                serde_json::from_str(&details)
                    .map_err(|error| FromSqlError::Other(error.into()))?,
            );
        }
    }
    Ok(())
}
