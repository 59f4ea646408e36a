//! Execution of searches: one filtered and sorted page of items, with the API's fields.

use rusqlite::types::Value;
use rusqlite::{Connection, params_from_iter};
use serde_json::{Map, Value as Json, json};

use super::columns::{Kind, Table, Visibility};
use super::counts::count;
use super::filter::{LATEST, condition, version_id};
use super::query::{Condition, Order, QueryResult, SearchRequest, cursor};
use super::tables::{CLUSTER_VARIABLES, VARIABLES};
use super::{limits, page_memory, value_index};
use beegate_model::{Millis, UtcTime};

/// Maximum number of characters of a variable's value in search results.
const VALUE_CHARS_MAX: usize = 8191;

/// If at least one row in this many matches, later pages skip the other rows in the index of their
/// order. That costs less than sorting all matches for each page.
const ROWS_PER_MATCH: i64 = 10;

/// How much of each item a page has.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Detail {
    /// Long values of variables are truncated.
    Shortened,
    /// All fields of a search result, in full.
    Whole,
    /// Also the fields that only a lookup has.
    Lookup,
}

/// An item with its sort values.
type Item = (Map<String, Json>, Vec<Value>);

/// A source of rows with the columns of a table.
#[derive(Debug)]
pub struct Rows<'a> {
    /// Their columns.
    pub table: &'a Table,
    /// The SQL of the `FROM` clause.
    pub from: Condition,
    /// The condition that restricts them.
    pub within: Condition,
}

impl<'a> Rows<'a> {
    /// The rows of a table that match a condition.
    pub fn of(table: &'a Table, within: Condition) -> Self {
        Self { table, from: Condition::new(format!("\"{}\"", table.name), []), within }
    }
}

/// Parses the body of a search. An empty body matches everything.
///
/// # Errors
/// The body is malformed, or exceeds a limit.
pub fn request(body: &[u8]) -> QueryResult<SearchRequest> {
    limits::check(body)?;
    let body = if body.is_empty() { b"{}" } else { body };
    let read = serde_json::from_slice(body);
    Ok(read.map_err(|error| format!("the request cannot be read: {error}"))?)
}

/// Executes a search over these rows.
///
/// # Errors
/// The request is invalid.
pub fn search(
    database: &Connection,
    mut request: SearchRequest,
    rows: Rows<'_>,
    full_values: bool,
) -> QueryResult<Json> {
    let Rows { table, from, within } = rows;
    let filter = request.filter.take().unwrap_or_default();
    let is_filtered = !filter.is_empty() || within.sql != "1";
    let matching = value_index::narrow(database, table, &filter, condition(table, &filter)?)?;
    let requested = Condition::and([within, matching]);
    // A cluster finds the latest versions by an aggregation.
    let is_aggregated = filter.get(LATEST) == Some(&Json::Bool(true));
    if is_aggregated && let Some(id) = version_id(table) {
        request.page_by_groups([id, "tenantId"]);
    }
    let order = request.order(table)?;
    // Only without a WHERE clause does SQLite count rows without reading them.
    let clause = if is_filtered { format!("WHERE {}", requested.sql) } else { String::new() };
    let values = from.values.iter().chain(&requested.values).cloned();
    let matches = Condition::new(format!("{} t {clause}", from.sql), values);
    let all = Condition::new(format!("main.\"{}\"", table.name), []);
    let must_seek =
        order.can_seek() && count(database, &matches)? * ROWS_PER_MATCH >= count(database, &all)?;
    let detail =
        if has_whole_values(table) && !full_values { Detail::Shortened } else { Detail::Whole };
    let rows = page(database, &Rows { table, from, within: requested }, &order, must_seek, detail)?;
    let mut total = rows.len() as i64;
    if !order.is_complete(total) {
        total = count(database, &matches)?;
    }
    let end = |row: Option<&Item>| row.map(|(_, by)| cursor(by));
    Ok(json!({
        "page": {
            "totalItems": total,
            "hasMoreTotalItems": false,
            "startCursor": end(rows.first().filter(|_| !is_aggregated)),
            "endCursor": end(rows.last()),
        },
        "items": rows.into_iter().map(|(item, _)| item).collect::<Vec<_>>(),
    }))
}

/// An empty search result.
pub fn empty() -> Json {
    let page = json!({
        "totalItems": 0,
        "hasMoreTotalItems": false,
        "startCursor": null,
        "endCursor": null,
    });
    json!({"items": [], "page": page})
}

/// The item with this key, with all its fields.
pub fn one(database: &Connection, table: &Table, key: Value) -> QueryResult<Option<Json>> {
    let own = Condition::new(format!("t.\"{}\" = ?", table.key), [key]);
    let order = SearchRequest::default().order(table)?;
    let mut found = page(database, &Rows::of(table, own), &order, false, Detail::Lookup)?;
    Ok(found.pop().map(|(item, _)| item.into()))
}

/// All items that match a condition.
pub fn items(database: &Connection, table: &Table, within: Condition) -> QueryResult<Vec<Json>> {
    let order = SearchRequest::default().order(table)?.unlimited();
    let found = page(database, &Rows::of(table, within), &order, false, Detail::Whole)?;
    Ok(found.into_iter().map(|(item, _)| item.into()).collect())
}

/// Whether queries read whole values from the table. The history of variables has only previews.
fn has_whole_values(table: &Table) -> bool {
    [VARIABLES.name, CLUSTER_VARIABLES.name].contains(&table.name)
}

/// `isTruncated` describes the value in the response, not the stored one.
fn mark_whole(item: &mut Map<String, Json>) {
    if let Some(flag) = item.get_mut("isTruncated") {
        *flag = false.into();
    }
}

fn shorten(item: &mut Map<String, Json>) {
    if let Some(Json::String(value)) = item.get_mut("value")
        && let Some((end, _)) = value.char_indices().nth(VALUE_CHARS_MAX)
    {
        *value = value[..end].to_owned();
    }
}

/// The items of a page, each with its sort values. `must_seek` is that of [`Order::ranges`].
fn page(
    database: &Connection,
    rows: &Rows<'_>,
    order: &Order,
    must_seek: bool,
    detail: Detail,
) -> QueryResult<Vec<Item>> {
    let Rows { table, from, within } = rows;
    let is_visible = |visibility| {
        visibility == Visibility::Always
            || detail == Detail::Lookup && visibility == Visibility::Lookup
    };
    let columns: Vec<_> =
        table.columns.iter().filter(|column| is_visible(column.visibility)).collect();
    let names = columns.iter().map(|column| column.sql());
    let selected = names.chain(order.by().map(str::to_owned)).collect::<Vec<_>>().join(", ");
    let (limit, skipped) = order.window();
    let mut found = Vec::new();
    let mut bytes = 0;
    for range in order.ranges(must_seek)? {
        let Condition { sql, values } = Condition::and([within.clone(), range]);
        let sql = format!(
            "SELECT {selected} FROM {} t WHERE {sql} ORDER BY {} LIMIT ? OFFSET ?",
            from.sql,
            order.sql()
        );
        let window = [Value::Integer(limit - found.len() as i64), Value::Integer(skipped)];
        let mut select = database.prepare_cached(&sql)?;
        let width = select.column_count();
        let mut rows =
            select.query(params_from_iter(from.values.iter().chain(&values).chain(&window)))?;
        while let Some(row) = rows.next()? {
            let mut item = Map::new();
            for (at, column) in columns.iter().enumerate() {
                let value: Value = row.get(at)?;
                if column.kind == Kind::Json {
                    bytes += text_bytes(&value);
                }
                item.insert(column.name.to_owned(), to_json(column.kind, value));
            }
            let by = (columns.len()..width).map(|at| row.get(at)).collect::<Result<Vec<_>, _>>()?;
            if detail == Detail::Shortened {
                shorten(&mut item)
            } else if has_whole_values(table) {
                mark_whole(&mut item)
            }
            bytes += item.values().filter_map(Json::as_str).map(str::len).sum::<usize>();
            bytes += by.iter().map(text_bytes).sum::<usize>();
            page_memory::check(bytes, found.len())?;
            found.push((item, by));
        }
        if found.len() as i64 == limit {
            break;
        }
    }
    if order.is_backwards() {
        found.reverse();
    }
    Ok(found)
}

fn text_bytes(value: &Value) -> usize {
    if let Value::Text(text) = value { text.len() } else { 0 }
}

fn to_json(kind: Kind, value: Value) -> Json {
    match (kind, value) {
        (_, Value::Null | Value::Real(_) | Value::Blob(_)) => Json::Null,
        (Kind::Key | Kind::OpaqueKey, Value::Integer(key)) => key.to_string().into(),
        (Kind::Flag, Value::Integer(is)) => (is != 0).into(),
        (Kind::Date, Value::Integer(at)) => {
            UtcTime::from_millis(Millis(at)).map_or(Json::Null, |at| format!("{at:.3}").into())
        }
        (_, Value::Integer(number)) => number.into(),
        (Kind::Json, Value::Text(text)) => serde_json::from_str(&text).unwrap_or_default(),
        (_, Value::Text(text)) => text.into(),
    }
}
