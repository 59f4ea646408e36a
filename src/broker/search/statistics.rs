//! Counts instead of items: rows that are made when somebody asks, then searched like those of a table.

use rusqlite::types::Value;
use rusqlite::{Connection, params_from_iter};
use serde_json::{Map, Value as Json, json};

use super::columns::{Column, Table, flag, key, made, number, text};
use super::filter::{condition, needed};
use super::job_statistics as jobs;
use super::paging::{self, Rows};
use super::query::{Condition, Found, Wrong};
use super::request::ApiRequest;
use super::tables::{MESSAGE_SUBSCRIPTIONS, PROCESS_INSTANCES};

/// A process with the active instances of all its versions.
static BY_PROCESS: Table = made(
    "processDefinitionId",
    &[
        text("processDefinitionId"),
        text("tenantId"),
        text("latestProcessDefinitionName"),
        flag("hasMultipleVersions"),
        number("activeInstancesWithoutIncidentCount"),
        number("activeInstancesWithIncidentCount"),
    ],
);

/// A version of a process with its active instances.
static BY_VERSION: Table = made(
    "processDefinitionKey",
    &[
        text("processDefinitionId"),
        key("processDefinitionKey"),
        text("processDefinitionName"),
        text("tenantId"),
        number("processDefinitionVersion"),
        number("activeInstancesWithoutIncidentCount"),
        number("activeInstancesWithIncidentCount"),
    ],
);

/// A version of a process with what its instances wait for.
static BY_SUBSCRIPTIONS: Table = made(
    "processDefinitionKey",
    &[
        text("processDefinitionId"),
        text("tenantId"),
        key("processDefinitionKey"),
        number("processInstancesWithActiveSubscriptions"),
        number("activeSubscriptions"),
    ],
);

/// An error with the process instances that it stopped.
static BY_ERROR: Table = made(
    "errorMessage",
    &[number("errorHashCode"), text("errorMessage"), number("activeInstancesWithErrorCount")],
);

/// A version of a process with the instances that one error stopped.
static OF_ERROR: Table = made(
    "processDefinitionKey",
    &[
        text("processDefinitionId"),
        key("processDefinitionKey"),
        text("processDefinitionName"),
        number("processDefinitionVersion"),
        text("tenantId"),
        number("activeInstancesWithErrorCount"),
    ],
);

static VARIABLE_NAMES: Table = made("name", &[text("name")]);

/// Answers a question for counts; `None` if there are no such ones.
///
/// # Errors
/// The request cannot be.
pub fn answer(database: &Connection, question: &ApiRequest, path: &[&str]) -> Found<Option<Json>> {
    let mut request = paging::request(&question.body)?;
    let mut filter = request.filter.take().unwrap_or_default();
    let rows = match *path {
        ["process-definitions", definition, "statistics", "element-instances"] => {
            let definition: i64 =
                definition.parse().map_err(|_| format!("'{definition}' is no key"))?;
            return elements_of(database, definition, &filter).map(Some);
        }
        ["process-definitions", "statistics", "process-instances"] => by_process(),
        ["process-definitions", "statistics", "process-instances-by-version"] => {
            needed(&filter, "processDefinitionId")?;
            by_version()
        }
        ["process-definitions", "statistics", "message-subscriptions"] => {
            by_subscriptions(&std::mem::take(&mut filter))?
        }
        ["incidents", "statistics", "process-instances-by-error"] => by_error(),
        ["incidents", "statistics", "process-instances-by-definition"] => of_error(&mut filter)?,
        ["jobs", "statistics", "global"] => return jobs::all(database, question).map(Some),
        ["jobs", "statistics", by] => match jobs::rows(by, &mut filter)? {
            Some(rows) => rows,
            None => return Ok(None),
        },
        ["system", "configuration"] => return Ok(Some(jobs::configuration())),
        ["system", "usage-metrics"] => return usage(database, question).map(Some),
        _ => return Ok(None),
    };
    request.filter = Some(filter);
    paging::search(database, request, rows, false).map(Some)
}

fn rows(table: &'static Table, sql: String, values: Vec<Value>) -> Rows<'static> {
    let from = Condition::new(format!("({sql})"), values);
    Rows { table, from, within: Condition::new("1", []) }
}

/// The active instances of each definition, counted.
fn counts() -> String {
    let troubled = PROCESS_INSTANCES.column("hasIncident").map(Column::sql).unwrap_or_default();
    format!(
        "SELECT t.processDefinitionKey AS definition, sum({troubled}) AS troubled, count(*) AS active \
         FROM \"process-instances\" t WHERE t.state = 'ACTIVE' GROUP BY t.processDefinitionKey"
    )
}

fn by_process() -> Rows<'static> {
    let sql = format!(
        "SELECT d.processDefinitionId, d.tenantId, (SELECT l.name FROM \"process-definitions\" l \
         WHERE l.processDefinitionId = d.processDefinitionId AND l.tenantId = d.tenantId \
         ORDER BY l.version DESC LIMIT 1) AS latestProcessDefinitionName, \
         count(*) > 1 AS hasMultipleVersions, \
         coalesce(sum(c.active - c.troubled), 0) AS activeInstancesWithoutIncidentCount, \
         coalesce(sum(c.troubled), 0) AS activeInstancesWithIncidentCount \
         FROM \"process-definitions\" d LEFT JOIN ({}) c ON c.definition = d.processDefinitionKey \
         WHERE d.state = 'ACTIVE' GROUP BY d.processDefinitionId, d.tenantId",
        counts()
    );
    rows(&BY_PROCESS, sql, Vec::new())
}

fn by_version() -> Rows<'static> {
    let sql = format!(
        "SELECT d.processDefinitionId, d.processDefinitionKey, d.name AS processDefinitionName, \
         d.tenantId, d.version AS processDefinitionVersion, \
         coalesce(c.active - c.troubled, 0) AS activeInstancesWithoutIncidentCount, \
         coalesce(c.troubled, 0) AS activeInstancesWithIncidentCount \
         FROM \"process-definitions\" d LEFT JOIN ({}) c ON c.definition = d.processDefinitionKey \
         WHERE d.state = 'ACTIVE'",
        counts()
    );
    rows(&BY_VERSION, sql, Vec::new())
}

fn by_subscriptions(filter: &Map<String, Json>) -> Result<Rows<'static>, Wrong> {
    let wanted = condition(&MESSAGE_SUBSCRIPTIONS, filter)?;
    let definition = MESSAGE_SUBSCRIPTIONS.column("processDefinitionKey").map(Column::sql);
    let sql = format!(
        "SELECT t.processDefinitionId, t.tenantId, {} AS processDefinitionKey, \
         count(DISTINCT t.processInstanceKey) AS processInstancesWithActiveSubscriptions, \
         count(*) AS activeSubscriptions FROM \"message-subscriptions\" t \
         WHERE t.messageSubscriptionState = 'CREATED' AND {} GROUP BY 3",
        definition.unwrap_or_default(),
        wanted.sql
    );
    Ok(rows(&BY_SUBSCRIPTIONS, sql, wanted.values))
}

fn by_error() -> Rows<'static> {
    let sql = "SELECT error_hash(errorMessage) AS errorHashCode, errorMessage, \
        count(DISTINCT processInstanceKey) AS activeInstancesWithErrorCount \
        FROM incidents WHERE state = 'ACTIVE' GROUP BY errorMessage";
    rows(&BY_ERROR, sql.to_owned(), Vec::new())
}

fn of_error(filter: &mut Map<String, Json>) -> Result<Rows<'static>, Wrong> {
    let hash = needed(filter, "errorHashCode")?.as_i64();
    let hash = hash.ok_or("filter.errorHashCode is no number")?;
    filter.remove("errorHashCode");
    let sql = "SELECT i.processDefinitionId, i.processDefinitionKey, \
        coalesce(d.name, d.processDefinitionId) AS processDefinitionName, \
        d.version AS processDefinitionVersion, i.tenantId, \
        count(DISTINCT i.processInstanceKey) AS activeInstancesWithErrorCount \
        FROM incidents i JOIN \"process-definitions\" d ON d.processDefinitionKey = i.processDefinitionKey \
        WHERE i.state = 'ACTIVE' AND error_hash(i.errorMessage) = ? GROUP BY i.processDefinitionKey";
    Ok(rows(&OF_ERROR, sql.to_owned(), vec![Value::Integer(hash)]))
}

/// What variables in the instances of a process are called.
pub fn variable_names(definition: i64) -> Rows<'static> {
    let sql = "SELECT DISTINCT v.name FROM variables v JOIN \"process-instances\" p \
        ON p.processInstanceKey = v.processInstanceKey WHERE p.processDefinitionKey = ?";
    rows(&VARIABLE_NAMES, sql.to_owned(), vec![Value::Integer(definition)])
}

fn elements_of(database: &Connection, definition: i64, filter: &Map<String, Json>) -> Found<Json> {
    let mut within = vec![Condition::new("processDefinitionKey = ?", [Value::Integer(definition)])];
    if !filter.is_empty() {
        let mut wanted = condition(&PROCESS_INSTANCES, filter)?;
        wanted.sql = format!(
            "processInstanceKey IN (SELECT t.processInstanceKey FROM \"process-instances\" t WHERE {})",
            wanted.sql
        );
        within.push(wanted);
    }
    elements(database, &Condition::and(within))
}

/// How many instances of each element are how. Those with an incident are counted apart from the active.
///
/// # Errors
/// The tables cannot be read.
pub fn elements(database: &Connection, within: &Condition) -> Found<Json> {
    let Condition { sql, values } = within;
    let sql = format!(
        "SELECT e.elementId, e.active - coalesce(i.troubled, 0), e.canceled, coalesce(i.troubled, 0), \
         e.completed FROM (SELECT elementId, sum(state = 'ACTIVE') AS active, \
         sum(state = 'TERMINATED') AS canceled, sum(state = 'COMPLETED') AS completed \
         FROM \"element-instances\" WHERE {sql} GROUP BY elementId) e \
         LEFT JOIN (SELECT elementId, count(DISTINCT elementInstanceKey) AS troubled FROM incidents \
         WHERE state = 'ACTIVE' AND {sql} GROUP BY elementId) i ON i.elementId = e.elementId \
         ORDER BY e.elementId"
    );
    let mut select = database.prepare_cached(&sql)?;
    let rows = select.query_map(params_from_iter(values.iter().chain(values)), |row| {
        Ok(json!({
            "elementId": row.get::<_, String>(0)?,
            "active": row.get::<_, i64>(1)?,
            "canceled": row.get::<_, i64>(2)?,
            "incidents": row.get::<_, i64>(3)?,
            "completed": row.get::<_, i64>(4)?,
        }))
    })?;
    Ok(json!({"items": rows.collect::<rusqlite::Result<Vec<_>>>()?}))
}

/// What was done within a time, of what is still known.
fn usage(database: &Connection, question: &ApiRequest) -> Found<Json> {
    let [from, to] = jobs::window(|name| question.given(name), ["startTime", "endTime"])?;
    let tenant = question.given("tenantId");
    let sql = "SELECT tenant, sum(kind = 1), sum(kind = 2), count(DISTINCT assignee) FROM (\
        SELECT tenantId AS tenant, 1 AS kind, NULL AS assignee, startDate AS date \
        FROM \"process-instances\" WHERE parentProcessInstanceKey IS NULL UNION ALL \
        SELECT DISTINCT tenantId, 2, NULL, evaluationDate FROM \"decision-instances\" UNION ALL \
        SELECT tenantId, 3, assignee, creationDate FROM \"user-tasks\" WHERE assignee IS NOT NULL) \
        WHERE date BETWEEN ?1 AND ?2 AND (?3 IS NULL OR tenant = ?3) GROUP BY tenant";
    let mut select = database.prepare_cached(sql)?;
    let found = select.query_map(rusqlite::params![from, to, tenant], |row| {
        let counts: [i64; 3] = [row.get(1)?, row.get(2)?, row.get(3)?];
        Ok((row.get::<_, String>(0)?, counts))
    })?;
    let found = found.collect::<rusqlite::Result<Vec<_>>>()?;
    let shown = |counts: [i64; 3]| json!({"processInstances": counts[0], "decisionInstances": counts[1], "assignees": counts[2]});
    let all = found.iter().fold([0; 3], |all, (_, one)| [0, 1, 2].map(|at| all[at] + one[at]));
    let mut answer = shown(all);
    answer["activeTenants"] = found.len().into();
    let named = question.given("withTenants") == Some("true");
    let tenants =
        found.into_iter().filter(|_| named).map(|(tenant, counts)| (tenant, shown(counts)));
    answer["tenants"] = tenants.collect::<Map<_, _>>().into();
    Ok(answer)
}
