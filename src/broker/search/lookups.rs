//! Queries for the parts of one entity: its XML, its form, its variables and its callers.

use rusqlite::types::{FromSql, Value};
use rusqlite::{Connection, OptionalExtension as _, params};
use serde_json::{Value as Json, json};

use super::query::{Condition, QueryResult};

/// The value that a query selects for a key; `None` if it is null or has no row.
fn value<T: FromSql>(database: &Connection, sql: &str, key: i64) -> QueryResult<Option<T>> {
    Ok(database.query_row(sql, [key], |row| row.get(0)).optional()?.flatten())
}

/// The BPMN of a process.
pub fn process_xml(database: &Connection, key: i64) -> QueryResult<Option<String>> {
    value(database, "SELECT xml FROM \"process-definitions\" WHERE processDefinitionKey = ?", key)
}

/// The DMN of decision requirements.
pub fn requirements_xml(database: &Connection, key: i64) -> QueryResult<Option<String>> {
    let sql = "SELECT xml FROM \"decision-requirements\" WHERE decisionRequirementsKey = ?";
    value(database, sql, key)
}

/// The DMN that contains a decision.
pub fn decision_xml(database: &Connection, key: i64) -> QueryResult<Option<String>> {
    let sql = "SELECT r.xml FROM \"decision-requirements\" r JOIN \"decision-definitions\" d \
        ON r.decisionRequirementsKey = d.decisionRequirementsKey WHERE d.decisionDefinitionKey = ?";
    value(database, sql, key)
}

/// The key of the latest version of a process's start form.
pub fn start_form(database: &Connection, definition: i64) -> QueryResult<Option<i64>> {
    let sql = "SELECT f.formKey FROM \"process-definitions\" p JOIN forms f \
        ON f.formId = p.startForm AND f.tenantId = p.tenantId \
        WHERE p.processDefinitionKey = ? ORDER BY f.version DESC LIMIT 1";
    value(database, sql, definition)
}

/// The key of a user task's form.
pub fn task_form(database: &Connection, task: i64) -> QueryResult<Option<i64>> {
    value(database, "SELECT formKey FROM \"user-tasks\" WHERE userTaskKey = ?", task)
}

/// The table `scopes`: the element instance of the user task `?`, and all scopes around it.
const SCOPES: &str = "WITH RECURSIVE scopes (key, distance) AS (\
    SELECT elementInstanceKey, 0 FROM \"user-tasks\" WHERE userTaskKey = ? UNION ALL \
    SELECT e.elementInstanceScopeKey, distance + 1 FROM \"element-instances\" e \
    JOIN scopes ON e.elementInstanceKey = key)";

/// The variables in the scopes of a user task, including those that a nearer one hides.
pub fn in_scopes_of(task: i64) -> Condition {
    Condition::new(
        format!("t.scopeKey IN ({SCOPES} SELECT key FROM scopes)"),
        [Value::Integer(task)],
    )
}

/// The variables visible to a user task: for each name, the one in the nearest scope.
pub fn visible_to(task: i64) -> Condition {
    let nearest = "SELECT variableKey FROM (SELECT v.variableKey, min(distance) FROM scopes \
        CROSS JOIN variables v ON v.scopeKey = key GROUP BY v.name)";
    Condition::new(format!("t.variableKey IN ({SCOPES} {nearest})"), [Value::Integer(task)])
}

/// The call hierarchy of a process instance, outermost first. It is empty without a caller.
pub fn callers(database: &Connection, instance: i64) -> QueryResult<Json> {
    let sql = "WITH RECURSIVE callers (key, distance) AS (SELECT ?, 0 UNION ALL \
        SELECT p.parentProcessInstanceKey, distance + 1 FROM \"process-instances\" p \
        JOIN callers ON p.processInstanceKey = key WHERE p.parentProcessInstanceKey IS NOT NULL) \
        SELECT p.processInstanceKey, p.processDefinitionKey, coalesce(p.processDefinitionName, \
        p.processDefinitionId) FROM callers JOIN \"process-instances\" p ON p.processInstanceKey = key \
        WHERE (SELECT count(*) FROM callers) > 1 ORDER BY distance DESC";
    let mut select = database.prepare_cached(sql)?;
    let rows = select.query_map(params![instance], |row| {
        Ok(json!({
            "processInstanceKey": row.get::<_, i64>(0)?.to_string(),
            "processDefinitionKey": row.get::<_, i64>(1)?.to_string(),
            "processDefinitionName": row.get::<_, String>(2)?,
        }))
    })?;
    Ok(rows.collect::<rusqlite::Result<Vec<_>>>()?.into())
}
