//! Job statistics: how many jobs were created, completed and failed in a time range.

use rusqlite::types::Value;
use rusqlite::{Connection, params_from_iter};
use serde_json::{Map, Value as Json, json};

use super::columns::{Kind, Table, Visibility, date, derived, json as object, number, text};
use super::filter::required;
use super::paging::Rows;
use super::query::{Condition, Invalid, QueryResult, property};
use beegate_model::JavaTime;

/// One row per job event.
const STEPS: &str = "(SELECT type AS jobType, worker, 'created' AS step, creationTime AS date FROM jobs \
    UNION ALL SELECT type, worker, 'completed', endTime FROM jobs WHERE state = 'COMPLETED' \
    UNION ALL SELECT type, worker, 'failed', date FROM \"job-failures\")";

pub static BY_TYPE: Table = derived(
    "jobType",
    &[text("jobType"), object("created"), object("completed"), object("failed"), number("workers")],
);
pub static BY_WORKER: Table =
    derived("worker", &[text("worker"), object("created"), object("completed"), object("failed")]);
pub static BY_TIME: Table =
    derived("time", &[date("time"), object("created"), object("completed"), object("failed")]);
pub static BY_ERROR: Table = derived(
    "place",
    &[
        text("place").visibility(Visibility::Never),
        text("errorCode"),
        text("errorMessage"),
        number("workers"),
    ],
);

/// The SQL for the count and the latest time of each kind of event.
fn counts() -> String {
    let one = |step: &str| {
        format!(
            "json_object('count', count(*) FILTER (WHERE step = '{step}'), 'lastUpdatedAt', \
             strftime('%Y-%m-%dT%H:%M:%fZ', max(date) FILTER (WHERE step = '{step}') / 1000.0, \
             'unixepoch')) AS {step}"
        )
    };
    ["created", "completed", "failed"].map(one).join(", ")
}

/// Reads a time range from the fields with these names.
///
/// # Errors
/// A field is missing or not a timestamp.
pub fn window<'a>(
    given: impl Fn(&str) -> Option<&'a str>,
    names: [&str; 2],
) -> Result<[i64; 2], Invalid> {
    let at = |name: &str| -> Result<i64, Invalid> {
        let text = given(name).ok_or_else(|| format!("No {name} provided."))?;
        let at = JavaTime::parse_without_zone(text)
            .ok_or_else(|| format!("The value for {name}, '{text}', is not a timestamp"))?;
        Ok(at.utc().millis().0)
    };
    Ok([at(names[0])?, at(names[1])?])
}

/// What the rows of a job statistic stand for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Grouping {
    /// A job type.
    Type,
    /// A worker.
    Worker,
    /// An interval.
    Time,
    /// An error code and message.
    Error,
}

/// The rows of a job statistic. Removes the fields that it applies from the filter.
///
/// # Errors
/// The filter lacks a required field.
pub fn rows(by: Grouping, filter: &mut Map<String, Json>) -> Result<Rows<'static>, Invalid> {
    let [from, to] = match by {
        // Only this filter is optional.
        Grouping::Type if filter.is_empty() => [0, i64::MAX],
        _ => window(|name| filter.get(name)?.as_str(), ["from", "to"])?,
    };
    filter.remove("from");
    filter.remove("to");
    let mut values = vec![Value::Integer(from), Value::Integer(to)];
    let mut of_type = String::new();
    if by != Grouping::Type {
        let requested = property("jobType", Kind::Text, required(filter, "jobType")?)?;
        filter.remove("jobType");
        of_type = format!(" AND ({})", requested.sql);
        values.extend(requested.values);
    }
    let counts = counts();
    let within = format!("WHERE date BETWEEN ? AND ?{of_type}");
    let (table, sql) = match by {
        Grouping::Type => (
            &BY_TYPE,
            format!(
                "SELECT jobType, {counts}, count(DISTINCT nullif(worker, '')) AS workers \
                 FROM {STEPS} {within} GROUP BY jobType"
            ),
        ),
        Grouping::Worker => (
            &BY_WORKER,
            format!(
                "SELECT worker, {counts} FROM {STEPS} {within} AND worker <> '' GROUP BY worker"
            ),
        ),
        Grouping::Time => {
            let step = resolution(filter.remove("resolution"), to - from)?;
            (
                &BY_TIME,
                format!(
                    "SELECT date - date % {step} AS time, {counts} FROM {STEPS} {within} GROUP BY 1"
                ),
            )
        }
        Grouping::Error => (
            &BY_ERROR,
            format!(
                "SELECT errorCode || char(10) || errorMessage AS place, errorCode, errorMessage, \
                 count(DISTINCT nullif(worker, '')) AS workers FROM (SELECT *, type AS jobType \
                 FROM \"job-failures\") {within} GROUP BY errorCode, errorMessage"
            ),
        ),
    };
    let from = Condition::new(format!("({sql})"), values);
    Ok(Rows { table, from, within: Condition::new("1", []) })
}

/// The bucket size in milliseconds: the requested one, or whole minutes that yield at most 100
/// rows.
fn resolution(given: Option<Json>, range: i64) -> Result<i64, Invalid> {
    const MINUTE: i64 = 60_000;
    let Some(given) = given.filter(|given| !given.is_null()) else {
        return Ok((range.max(0) / 100 / MINUTE + 1) * MINUTE);
    };
    let span = given.as_str().and_then(|text| text.parse::<jiff::Span>().ok());
    let duration =
        span.and_then(|span| span.to_duration(jiff::SpanRelativeTo::days_are_24_hours()).ok());
    let millis = duration.and_then(|duration| i64::try_from(duration.as_millis()).ok());
    millis
        .filter(|millis| *millis > 0)
        .ok_or_else(|| format!("filter.resolution: {given} is not a duration"))
}

/// The totals of all jobs, or of one type, in a time range.
pub fn all(
    database: &Connection,
    [from, to]: [i64; 2],
    job_type: Option<&str>,
) -> QueryResult<Json> {
    let sql = format!(
        "SELECT {} FROM {STEPS} WHERE date BETWEEN ?1 AND ?2 AND (?3 IS NULL OR jobType = ?3)",
        counts()
    );
    let job_type = job_type.map(str::to_owned);
    let values = [Value::Integer(from), Value::Integer(to), job_type.into()];
    let counts = database.prepare_cached(&sql)?.query_row(params_from_iter(values), |row| {
        Ok([row.get::<_, String>(0)?, row.get(1)?, row.get(2)?])
    })?;
    let [created, completed, failed] =
        counts.map(|text| serde_json::from_str::<Json>(&text).unwrap_or_default());
    Ok(json!({"created": created, "completed": completed, "failed": failed, "isIncomplete": false}))
}
