//! Translation of a search request (`{filter, sort, page}`) to SQL.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use rusqlite::types::Value;
use serde::Deserialize;
use serde_json::{Map, Value as Json};

use super::columns::{Kind, Table};
use beegate_model::JavaTime;

/// The default page size.
const PAGE: i64 = 100;
/// The maximum page size.
const PAGE_MAX: i64 = 10_000;

/// The message of a validation error.
pub type Invalid = String;

/// The reason why a request failed.
#[derive(Debug)]
pub enum Failure {
    /// The request is invalid.
    Invalid(Invalid),
    /// A database error.
    Database(rusqlite::Error),
    /// A page is too large to be made without a reservation of memory.
    LargePage,
}

impl From<Invalid> for Failure {
    fn from(invalid: Invalid) -> Self {
        Self::Invalid(invalid)
    }
}

impl From<rusqlite::Error> for Failure {
    fn from(error: rusqlite::Error) -> Self {
        Self::Database(error)
    }
}

/// The result of a request.
pub type QueryResult<T> = Result<T, Failure>;

/// The body of a search.
#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SearchRequest {
    #[serde(default)]
    pub filter: Option<Map<String, Json>>,
    #[serde(default)]
    sort: Option<Vec<Sort>>,
    #[serde(default)]
    page: Option<Page>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct Sort {
    field: String,
    #[serde(default)]
    order: Option<String>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
struct Page {
    from: Option<i64>,
    limit: Option<i64>,
    after: Option<String>,
    before: Option<String>,
}

/// An SQL condition with its parameters, in placeholder order.
#[derive(Clone, Debug, Default)]
pub struct Condition {
    /// The SQL.
    pub sql: String,
    /// The parameters.
    pub values: Vec<Value>,
}

impl Condition {
    /// Creates a condition.
    pub fn new(sql: impl Into<String>, values: impl IntoIterator<Item = Value>) -> Self {
        Self { sql: sql.into(), values: values.into_iter().collect() }
    }

    /// Joins conditions as a balanced tree, because SQLite limits the depth of expressions.
    fn all(conditions: impl IntoIterator<Item = Self>, word: &str, none: &str) -> Self {
        fn join(parts: &[String], word: &str) -> String {
            match parts.split_at(parts.len() / 2) {
                ([], only) => format!("({})", only.concat()),
                (left, right) => format!("({}{word}{})", join(left, word), join(right, word)),
            }
        }
        let (parts, values): (Vec<_>, Vec<_>) =
            conditions.into_iter().map(|one| (one.sql, one.values)).unzip();
        let sql = if parts.is_empty() { none.to_owned() } else { join(&parts, word) };
        Self::new(sql, values.into_iter().flatten())
    }

    /// The conjunction of conditions.
    pub fn and(conditions: impl IntoIterator<Item = Self>) -> Self {
        Self::all(conditions, " AND ", "1")
    }

    /// The same condition, for which SQLite uses no index.
    pub fn unindexed(self) -> Self {
        Self::new(format!("+({})", self.sql), self.values)
    }

    /// The disjunction of conditions.
    pub fn or(conditions: impl IntoIterator<Item = Self>) -> Self {
        Self::all(conditions, " OR ", "0")
    }
}

/// Converts a JSON value for a column of this kind.
fn value(kind: Kind, json: &Json) -> Result<Value, Invalid> {
    let invalid = || format!("the value {json} has the wrong type");
    Ok(match (kind, json) {
        (Kind::Key | Kind::OpaqueKey | Kind::Number, Json::Number(number)) => {
            Value::Integer(number.as_i64().ok_or_else(invalid)?)
        }
        (Kind::Key, Json::String(text)) => Value::Integer(text.parse().map_err(|_| invalid())?),
        (Kind::OpaqueKey, Json::String(text)) => {
            text.parse().map_or_else(|_| Value::Text(text.clone()), Value::Integer)
        }
        (Kind::Constant(constants), Json::String(name)) => {
            Value::Text(constants.parse(name)?.to_owned())
        }
        (Kind::Text | Kind::Json, Json::String(text)) => Value::Text(text.clone()),
        (Kind::Flag, Json::Bool(is)) => Value::Integer((*is).into()),
        (Kind::Date, Json::String(text)) => {
            Value::Integer(JavaTime::parse_without_zone(text).ok_or_else(invalid)?.utc().millis().0)
        }
        _ => return Err(invalid()),
    })
}

/// The condition that an SQL expression matches a filter property: a value or an object of
/// operators.
///
/// # Errors
/// The property is invalid.
pub fn property(sql: &str, kind: Kind, requested: &Json) -> Result<Condition, Invalid> {
    let Json::Object(operators) = requested else {
        return Ok(match requested {
            Json::Null => Condition::new(format!("{sql} IS NULL"), []),
            _ => Condition::new(format!("{sql} = ?"), [value(kind, requested)?]),
        });
    };
    let one = |(name, requested): (&String, &Json)| operator(sql, kind, name, requested);
    Ok(Condition::and(operators.iter().map(one).collect::<Result<Vec<_>, _>>()?))
}

fn operator(sql: &str, kind: Kind, name: &str, requested: &Json) -> Result<Condition, Invalid> {
    let compared =
        |operator| Ok(Condition::new(format!("{sql} {operator} ?"), [value(kind, requested)?]));
    let values = || {
        let items = requested.as_array().ok_or_else(|| format!("`{name}` requires a list"))?;
        items.iter().map(|item| value(kind, item)).collect::<Result<Vec<_>, _>>()
    };
    let marks = |values: &[Value]| vec!["?"; values.len()].join(", ");
    match name {
        // The Java client sends empty lists for operators that were not set.
        "$in" | "$notIn" if requested.as_array().is_some_and(Vec::is_empty) => {
            Ok(Condition::new("1", []))
        }
        "$eq" => compared("="),
        "$gt" => compared(">"),
        "$gte" => compared(">="),
        "$lt" => compared("<"),
        "$lte" => compared("<="),
        "$neq" => compared("IS NOT"),
        "$exists" => match requested {
            Json::Bool(true) => Ok(Condition::new(format!("{sql} IS NOT NULL"), [])),
            Json::Bool(false) => Ok(Condition::new(format!("{sql} IS NULL"), [])),
            _ => Err("`$exists` requires true or false".to_owned()),
        },
        "$in" => {
            let values = values()?;
            Ok(Condition::new(format!("{sql} IN ({})", marks(&values)), values))
        }
        "$notIn" => {
            let values = values()?;
            let marks = marks(&values);
            Ok(Condition::new(format!("{sql} IS NULL OR {sql} NOT IN ({marks})"), values))
        }
        "$like" => {
            let pattern = requested.as_str().ok_or("`$like` requires a string")?;
            let sql = format!("is_like(CAST({sql} AS TEXT), ?)");
            Ok(Condition::new(sql, [Value::Text(pattern.to_owned())]))
        }
        _ => Err(format!("there is no operator `{name}`")),
    }
}

/// The sort order and page of a search.
#[derive(Debug)]
pub struct Order {
    /// The SQL of each sort column, and whether it is descending.
    columns: Vec<(String, bool)>,
    /// Whether an index has the rows in the order of the first.
    is_indexed: bool,
    page: Page,
}

impl SearchRequest {
    /// Pages like an aggregation: only forward, and by default in the order of its fields.
    pub fn page_by_groups(&mut self, fields: [&str; 2]) {
        let ascending = fields.map(|field| Sort { field: field.to_owned(), order: None });
        self.sort.get_or_insert_default().extend(ascending);
        if let Some(page) = &mut self.page {
            (page.from, page.before) = (None, None);
        }
    }

    /// The requested order for this table.
    ///
    /// # Errors
    /// A sort field is unknown, or the page is invalid.
    pub fn order(&mut self, table: &Table) -> Result<Order, Invalid> {
        let mut columns = Vec::new();
        for Sort { field, order } in self.sort.take().unwrap_or_default() {
            let column =
                table.sortable(&field).ok_or_else(|| format!("cannot sort by `{field}`"))?;
            let descending = match order.as_deref().unwrap_or("ASC") {
                order if order.eq_ignore_ascii_case("ASC") => false,
                order if order.eq_ignore_ascii_case("DESC") => true,
                other => return Err(format!("the order must be ASC or DESC, not `{other}`")),
            };
            columns.push((column.sql(), descending));
        }
        if table.name == "global-task-listeners" {
            // Their default order is that of their execution.
            columns
                .extend([("t.afterNonGlobal".to_owned(), false), ("t.priority".to_owned(), true)]);
        }
        columns.push((format!("t.\"{}\"", table.key), false));
        let is_first = |name: &&str| columns[0].0 == format!("t.\"{name}\"");
        let is_indexed =
            table.is_stored() && table.indices.iter().chain([&table.key]).any(is_first);
        let mut page = self.page.take().unwrap_or_default();
        // Clients in Go send an empty string for a cursor that they do not have.
        page.after.take_if(|cursor| cursor.is_empty());
        page.before.take_if(|cursor| cursor.is_empty());
        let given = [page.from.is_some(), page.after.is_some(), page.before.is_some()];
        if given.into_iter().filter(|given| *given).count() > 1 {
            return Err("a page accepts only one of `from`, `after` and `before`".to_owned());
        }
        if page.limit.is_some_and(|limit| !(0..=PAGE_MAX).contains(&limit)) {
            return Err(format!("`page.limit` must be from 0 to {PAGE_MAX}"));
        }
        if page.from.is_some_and(|from| from < 0) {
            return Err("`page.from` must be at least 0".to_owned());
        }
        Ok(Order { columns, is_indexed, page })
    }
}

impl Order {
    /// Removes the page limit.
    pub fn unlimited(mut self) -> Self {
        // SQLite treats a negative limit as none.
        self.page.limit = Some(-1);
        self
    }

    /// The limit and offset of the page.
    pub fn window(&self) -> (i64, i64) {
        (self.page.limit.unwrap_or(PAGE), self.page.from.unwrap_or(0))
    }

    /// Whether the page ends at a cursor, so that its rows are selected in reverse order.
    pub fn is_backwards(&self) -> bool {
        self.page.before.is_some()
    }

    /// The SQL of the sort columns.
    pub fn by(&self) -> impl Iterator<Item = &str> {
        self.columns.iter().map(|(sql, _)| sql.as_str())
    }

    /// The `ORDER BY` clause. As in Elasticsearch, missing values come last in both directions.
    pub fn sql(&self) -> String {
        let nulls = if self.is_backwards() { "NULLS FIRST" } else { "NULLS LAST" };
        let one = |(at, (sql, descending)): (usize, &(String, bool))| {
            let direction = if descending ^ self.is_backwards() { "DESC" } else { "ASC" };
            // The last column is the key, which every row has.
            format!("{sql} {direction} {}", if at + 1 < self.columns.len() { nulls } else { "" })
        };
        self.columns.iter().enumerate().map(one).collect::<Vec<_>>().join(", ")
    }

    fn cursor(&self) -> Option<&String> {
        self.page.after.as_ref().or(self.page.before.as_ref())
    }

    /// Whether a page with this many items has all matches.
    pub fn is_complete(&self, items: i64) -> bool {
        let (limit, skipped) = self.window();
        self.cursor().is_none() && skipped == 0 && items < limit
    }

    /// Whether the page begins at a cursor that an index can find.
    pub fn can_seek(&self) -> bool {
        self.is_indexed && self.cursor().is_some()
    }

    /// The conditions for the items after the cursor. Those of the first come first. With
    /// `must_seek`, SQLite prefers the index of the order to those of the filter.
    ///
    /// # Errors
    /// The cursor belongs to another search.
    pub fn ranges(&self, must_seek: bool) -> Result<Vec<Condition>, Invalid> {
        let Some(cursor) = self.cursor() else { return Ok(vec![Condition::and([])]) };
        let invalid = || "the cursor belongs to another search".to_owned();
        let values = read_cursor(cursor).filter(|it| it.len() == self.columns.len());
        let values = values.ok_or_else(invalid)?;
        let beyond = self.beyond(&values);
        if !self.is_indexed || values[0] == Value::Null {
            return Ok(vec![beyond]);
        }
        // An index needs a plain comparison, so the missing values get a range of their own.
        let (first, descending) = &self.columns[0];
        let sign = if descending ^ self.is_backwards() { "<=" } else { ">=" };
        let mut start = format!("{first} {sign} ?");
        if must_seek {
            start = format!("likelihood({start}, 0.000001)");
        }
        let start = Condition::new(start, [values[0].clone()]);
        let mut ranges = vec![Condition::and([start, beyond.unindexed()])];
        let is_key = self.columns.last().is_some_and(|(key, _)| key == first);
        if !self.is_backwards() && !is_key {
            ranges.push(Condition::new(format!("{first} IS NULL"), []));
        }
        Ok(ranges)
    }

    /// The condition that an item comes after the one with these sort values.
    fn beyond(&self, values: &[Value]) -> Condition {
        // (a, b) comes after (x, y) if a comes after x, or if a equals x and b comes after y.
        let mut alternatives = Vec::new();
        for (last, ((sql, descending), value)) in self.columns.iter().zip(values).enumerate() {
            let same = self.columns[..last].iter().zip(values);
            let mut parts: Vec<_> = same
                .map(|((sql, _), value)| Condition::new(format!("{sql} IS ?"), [value.clone()]))
                .collect();
            let sign = if descending ^ self.is_backwards() { "<" } else { ">" };
            let beyond = |or| Condition::new(format!("{sql} {sign} ?{or}"), [value.clone()]);
            parts.push(match (self.is_backwards(), value) {
                (false, Value::Null) => Condition::new("0", []),
                (true, Value::Null) => Condition::new(format!("{sql} IS NOT NULL"), []),
                (false, _) if last + 1 < values.len() => beyond(format!(" OR {sql} IS NULL")),
                _ => beyond(String::new()),
            });
            alternatives.push(Condition::and(parts));
        }
        Condition::or(alternatives)
    }
}

/// Encodes an item's sort values as a cursor.
pub fn cursor(values: &[Value]) -> String {
    let json = values.iter().map(|value| match value {
        Value::Integer(number) => Json::from(*number),
        Value::Text(text) => Json::from(text.as_str()),
        Value::Null | Value::Real(_) | Value::Blob(_) => Json::Null,
    });
    STANDARD.encode(Json::from_iter(json).to_string())
}

fn read_cursor(text: &str) -> Option<Vec<Value>> {
    let json: Vec<Json> = serde_json::from_slice(&STANDARD.decode(text).ok()?).ok()?;
    let value = |json| {
        Some(match json {
            Json::Null => Value::Null,
            Json::Number(number) => Value::Integer(number.as_i64()?),
            Json::String(text) => Value::Text(text),
            _ => return None,
        })
    };
    json.into_iter().map(value).collect()
}
