//! How many jobs were created, completed and failed within a time.

use rusqlite::types::Value;
use rusqlite::{Connection, params_from_iter};
use serde_json::{Map, Value as Json, json};

use super::columns::{Kind, Shown, Table, date, json as object, made, number, text};
use super::filter::needed;
use super::paging::Rows;
use super::query::{Condition, Found, Wrong, property};
use super::request::{ApiRequest, BODY_BYTES};

/// Each time that something happened to a job.
const STEPS: &str = "(SELECT type AS jobType, worker, 'created' AS step, creationTime AS date FROM jobs \
    UNION ALL SELECT type, worker, 'completed', endTime FROM jobs WHERE state = 'COMPLETED' \
    UNION ALL SELECT type, worker, 'failed', date FROM \"job-failures\")";

static BY_TYPE: Table = made(
    "jobType",
    &[text("jobType"), object("created"), object("completed"), object("failed"), number("workers")],
);
static BY_WORKER: Table =
    made("worker", &[text("worker"), object("created"), object("completed"), object("failed")]);
static BY_TIME: Table =
    made("time", &[date("time"), object("created"), object("completed"), object("failed")]);
static BY_ERROR: Table = made(
    "place",
    &[
        text("place").shown(Shown::Never),
        text("errorCode"),
        text("errorMessage"),
        number("workers"),
    ],
);

/// How often each step was done, and when last.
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

/// From when to when, as given in members with these names.
///
/// # Errors
/// One is missing, or is no time.
pub fn window<'a>(
    given: impl Fn(&str) -> Option<&'a str>,
    names: [&str; 2],
) -> Result<[i64; 2], Wrong> {
    let at = |name: &str| -> Result<i64, Wrong> {
        let text = given(name).ok_or_else(|| format!("No {name} provided."))?;
        let at: jiff::Timestamp =
            text.parse().map_err(|_| format!("The value for {name}, '{text}', is no time"))?;
        Ok(at.as_millisecond())
    };
    Ok([at(names[0])?, at(names[1])?])
}

/// The rows of a statistic of jobs; `None` if there is none with this name.
///
/// # Errors
/// The filter lacks something.
pub fn rows(by: &str, filter: &mut Map<String, Json>) -> Result<Option<Rows<'static>>, Wrong> {
    if !["by-types", "by-workers", "time-series", "errors"].contains(&by) {
        return Ok(None);
    }
    let [from, to] = window(|name| filter.get(name)?.as_str(), ["from", "to"])?;
    filter.remove("from");
    filter.remove("to");
    let mut values = vec![Value::Integer(from), Value::Integer(to)];
    let mut of_type = String::new();
    if by != "by-types" {
        let wanted = property("jobType", Kind::Text, needed(filter, "jobType")?)?;
        filter.remove("jobType");
        of_type = format!(" AND ({})", wanted.sql);
        values.extend(wanted.values);
    }
    let counts = counts();
    let within = format!("WHERE date BETWEEN ? AND ?{of_type}");
    let (table, sql) = match by {
        "by-types" => (
            &BY_TYPE,
            format!(
                "SELECT jobType, {counts}, count(DISTINCT nullif(worker, '')) AS workers \
                 FROM {STEPS} {within} GROUP BY jobType"
            ),
        ),
        "by-workers" => (
            &BY_WORKER,
            format!(
                "SELECT worker, {counts} FROM {STEPS} {within} AND worker <> '' GROUP BY worker"
            ),
        ),
        "time-series" => {
            let step = resolution(filter.remove("resolution"), to - from)?;
            (
                &BY_TIME,
                format!(
                    "SELECT date - date % {step} AS time, {counts} FROM {STEPS} {within} GROUP BY 1"
                ),
            )
        }
        _ => (
            &BY_ERROR,
            format!(
                "SELECT errorCode || char(10) || errorMessage AS place, errorCode, errorMessage, \
                 count(DISTINCT nullif(worker, '')) AS workers FROM (SELECT *, type AS jobType \
                 FROM \"job-failures\") {within} GROUP BY errorCode, errorMessage"
            ),
        ),
    };
    let from = Condition::new(format!("({sql})"), values);
    Ok(Some(Rows { table, from, within: Condition::new("1", []) }))
}

/// How many milliseconds belong together: what is asked for, or whole minutes that make at most a hundred rows.
fn resolution(given: Option<Json>, whole: i64) -> Result<i64, Wrong> {
    const MINUTE: i64 = 60_000;
    let Some(given) = given.filter(|given| !given.is_null()) else {
        return Ok((whole.max(0) / 100 / MINUTE + 1) * MINUTE);
    };
    let span = given.as_str().and_then(|text| text.parse::<jiff::Span>().ok());
    let duration =
        span.and_then(|span| span.to_duration(jiff::SpanRelativeTo::days_are_24_hours()).ok());
    let millis = duration.and_then(|duration| i64::try_from(duration.as_millis()).ok());
    millis
        .filter(|millis| *millis > 0)
        .ok_or_else(|| format!("filter.resolution: {given} is no duration"))
}

/// All jobs, or those of a type, within a time.
///
/// # Errors
/// There is no time.
pub fn all(database: &Connection, question: &ApiRequest) -> Found<Json> {
    let [from, to] = window(|name| question.given(name), ["from", "to"])?;
    let sql = format!(
        "SELECT {} FROM {STEPS} WHERE date BETWEEN ?1 AND ?2 AND (?3 IS NULL OR jobType = ?3)",
        counts()
    );
    let job_type = question.given("jobType").map(str::to_owned);
    let values = [Value::Integer(from), Value::Integer(to), job_type.into()];
    let counts = database.prepare_cached(&sql)?.query_row(params_from_iter(values), |row| {
        Ok([row.get::<_, String>(0)?, row.get(1)?, row.get(2)?])
    })?;
    let [created, completed, failed] =
        counts.map(|text| serde_json::from_str::<Json>(&text).unwrap_or_default());
    Ok(json!({"created": created, "completed": completed, "failed": failed, "isIncomplete": false}))
}

/// What the API tells of the cluster. Jobs are counted at once, and all of them.
#[must_use]
pub fn configuration() -> Json {
    json!({"components": {"active": []},
        "deployment": {"isMultiTenancyEnabled": false, "maxRequestSize": BODY_BYTES},
        "authentication": {"canLogout": false, "isLoginDelegated": false},
        "cloud": {"stage": null}, "jobMetrics": {
        "enabled": true,
        "exportInterval": "PT0S",
        "maxWorkerNameLength": i32::MAX,
        "maxJobTypeLength": i32::MAX,
        "maxTenantIdLength": i32::MAX,
        "maxUniqueKeys": i32::MAX,
    }})
}
