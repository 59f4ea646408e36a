//! Routing of REST requests to queries on the search tables.

use percent_encoding::percent_decode_str;
use rusqlite::types::Value;
use rusqlite::{Connection, ErrorCode, OptionalExtension as _, params};
use serde_json::{Value as Json, json};

use super::addressed::Addressed;
use super::explain::{self, instance};
use super::paging::{self, Rows};
use super::plan::Plan;
use super::query::{Condition, Failure, QueryResult};
use super::request::{ApiRequest, ApiResponse};
use super::tables::{ALL, CLUSTER_VARIABLES, FORMS, INCIDENTS, SEQUENCE_FLOWS, VARIABLES};
use super::writer::describe;
use super::{batches, directory, incidents, statistics, visibility, waits};
use crate::metadata::ClusterVariable;

/// Collections that the embedded broker does not have. Searches on them are empty.
const EMPTY: [&str; 2] = ["agent-instances", "audit-logs"];

/// Executes a request, or plans the change that it asks for.
pub fn respond(database: &Connection, request: &ApiRequest) -> ApiResponse {
    match visibility::within(database, request, || route(database, request)) {
        Ok(Some(response)) => response,
        Ok(None) => {
            let detail = format!("Nothing was found at /v2/{}", request.path);
            ApiResponse::Problem(404, "NOT_FOUND", detail)
        }
        Err(Failure::Invalid(invalid)) => ApiResponse::Problem(400, "INVALID_ARGUMENT", invalid),
        Err(Failure::Conflict(why)) => ApiResponse::Problem(409, "INVALID_STATE", why),
        Err(Failure::Database(error)) => failed(request, &error),
    }
}

fn failed(request: &ApiRequest, error: &rusqlite::Error) -> ApiResponse {
    if error.sqlite_error_code() == Some(ErrorCode::OperationInterrupted) {
        log::info!("event=search_interrupted path={:?}", request.path);
    } else {
        log::error!("event=search_failed path={:?} cause=\"{error}\"", request.path);
    }
    let detail = format!("The search database cannot be read: {}", describe(error));
    ApiResponse::Problem(500, "INTERNAL", detail)
}

fn route(database: &Connection, request: &ApiRequest) -> QueryResult<Option<ApiResponse>> {
    let decode = |segment| percent_decode_str(segment).decode_utf8_lossy();
    let segments: Vec<_> = request.path.split('/').map(decode).collect();
    let path: Vec<&str> = segments.iter().map(AsRef::as_ref).collect();
    let addressed = Addressed::parse(&path, request.is_write)?;
    let response = match (request.is_write, path.last()) {
        (false, _) => lookup(database, request, &path),
        (true, Some(&"search")) => Ok(search(database, request, &path)?.map(ApiResponse::Json)),
        (true, _) if path.contains(&"statistics") => {
            Ok(statistics::respond(database, request, &path)?.map(ApiResponse::Json))
        }
        (true, _) => Ok(change(database, request, &path)?.map(ApiResponse::Planned)),
    }?;
    let Some(addressed) = addressed else { return Ok(response) };
    Ok(Some(match response {
        Some(response) if !addressed.is_missing(database, &response)? => response,
        _ => ApiResponse::Problem(404, "NOT_FOUND", addressed.not_found()),
    }))
}

fn key(text: &str) -> Result<i64, String> {
    text.parse().map_err(|_| format!("'{text}' is not a key"))
}

fn search(database: &Connection, request: &ApiRequest, path: &[&str]) -> QueryResult<Option<Json>> {
    let rows = match *path {
        [name, "search"] if EMPTY.contains(&name) => return Ok(Some(paging::empty())),
        ["groups" | "roles" | "tenants", id, members, "search"] => {
            return directory::members(database, [path[0], id, members], &request.body);
        }
        ["user-tasks", _, "audit-logs", "search"] => return Ok(Some(paging::empty())),
        ["authentication", "me", "authorizations", "search"] => {
            // The views show the caller's own.
            let is_enforced = request.access.grants.is_some();
            let all = is_enforced.then(|| search(database, request, &["authorizations", "search"]));
            let mut found = all.transpose()?.flatten().unwrap_or_else(paging::empty);
            found["authorizationsEnabled"] = is_enforced.into();
            return Ok(Some(found));
        }
        ["published-messages", "search"] => {
            return instance::messages(database, &request.body, None).map(Some);
        }
        ["process-instances", process, "missed-messages", "search"] => {
            return instance::messages(database, &request.body, Some(key(process)?)).map(Some);
        }
        ["variable-changes", "search"] => explain::variables::changes(),
        [name, "search"] => match ALL.into_iter().find(|table| table.name == name) {
            Some(table) => Rows::of(table, Condition::new("1", [])),
            None => return Ok(None),
        },
        ["element-instances", "wait-states", "search"] => waits::rows(),
        ["process-instances", instance, "incidents", "search"] => {
            let instance = [Value::Integer(key(instance)?)];
            Rows::of(&INCIDENTS, Condition::new(incidents::IN_PROCESS, instance))
        }
        ["element-instances", element, "incidents", "search"] => {
            let element = vec![Value::Integer(key(element)?); 2];
            Rows::of(&INCIDENTS, Condition::new(incidents::IN_ELEMENT, element))
        }
        ["user-tasks", task, "variables" | "effective-variables", "search"] => {
            Rows::of(&VARIABLES, visible_to(key(task)?))
        }
        ["process-definitions", definition, "variable-names", "search"] => {
            statistics::variable_names(key(definition)?)
        }
        _ => return Ok(None),
    };
    let full_values = request.parameter("truncateValues") == Some("false");
    paging::search(database, paging::request(&request.body)?, rows, full_values).map(Some)
}

/// Routes the requests that change something. Batch operations start with a search.
fn change(database: &Connection, request: &ApiRequest, path: &[&str]) -> QueryResult<Option<Plan>> {
    match *path {
        ["users"] => directory::user(None, &request.body).map(Some),
        ["users", name] => directory::user(Some(name), &request.body).map(Some),
        ["process-instances", verb] => batches::begin(database, request, verb),
        ["process-instances", instance, "incident-resolution"] => {
            batches::resolve(database, request, key(instance)?)
        }
        ["process-instances", instance, "deletion"] => {
            batches::delete_instance(database, key(instance)?)
        }
        ["jobs", "batch-update"] => batches::update_jobs(database, request).map(Some),
        ["decision-instances", "deletion"] => {
            batches::delete_decisions(database, request).map(Some)
        }
        ["decision-instances", evaluation, "deletion"] => {
            batches::delete_decision(database, key(evaluation)?)
        }
        _ => Ok(None),
    }
}

fn lookup(
    database: &Connection,
    request: &ApiRequest,
    path: &[&str],
) -> QueryResult<Option<ApiResponse>> {
    let Some(key) = path.get(1).map(|key| Value::Text((*key).to_owned())) else { return Ok(None) };
    let number = path[1].parse::<i64>().unwrap_or_default();
    let column = |sql: &str| {
        let found = database.query_row(sql, params![number], |row| row.get::<_, Option<String>>(0));
        found.optional().map(Option::flatten)
    };
    Ok(match *path {
        ["jobs", "statistics", _] | ["system", _] => {
            statistics::respond(database, request, path)?.map(ApiResponse::Json)
        }
        ["cluster-variables", "global", name] => {
            cluster_variable(database, None, name)?.map(ApiResponse::Json)
        }
        ["cluster-variables", "tenants", tenant, name] => {
            cluster_variable(database, Some(tenant), name)?.map(ApiResponse::Json)
        }
        [name, _] => {
            let Some(table) = ALL.into_iter().find(|table| table.name == name) else {
                return Ok(None);
            };
            paging::one(database, table, key)?.map(ApiResponse::Json)
        }
        ["process-definitions", _, "xml"] => {
            column("SELECT xml FROM \"process-definitions\" WHERE processDefinitionKey = ?")?.map(ApiResponse::Xml)
        }
        ["decision-requirements", _, "xml"] => {
            column("SELECT xml FROM \"decision-requirements\" WHERE decisionRequirementsKey = ?")?
                .map(ApiResponse::Xml)
        }
        ["decision-definitions", _, "xml"] => column(
            "SELECT r.xml FROM \"decision-requirements\" r JOIN \"decision-definitions\" d \
             ON r.decisionRequirementsKey = d.decisionRequirementsKey WHERE d.decisionDefinitionKey = ?",
        )?
        .map(ApiResponse::Xml),
        ["process-definitions", _, "form"] => {
            let latest = "SELECT CAST(f.formKey AS TEXT) FROM \"process-definitions\" p JOIN forms f \
                ON f.formId = p.startForm AND f.tenantId = p.tenantId \
                WHERE p.processDefinitionKey = ? ORDER BY f.version DESC LIMIT 1";
            Some(form(database, column(latest)?)?)
        }
        ["user-tasks", _, "form"] => {
            let linked = "SELECT CAST(formKey AS TEXT) FROM \"user-tasks\" WHERE userTaskKey = ?";
            Some(form(database, column(linked)?)?)
        }
        ["process-instances", _, "sequence-flows"] => {
            let own = Condition::new("t.processInstanceKey = ?", [Value::Integer(number)]);
            let items = paging::items(database, &SEQUENCE_FLOWS, own)?;
            Some(ApiResponse::Json(json!({"items": items})))
        }
        ["process-instances", _, "statistics", "element-instances"] => {
            let own = Condition::new("processInstanceKey = ?", [Value::Integer(number)]);
            Some(ApiResponse::Json(statistics::elements(database, &own)?))
        }
        ["process-instances", _, "statistics", "wait-states"] => {
            Some(ApiResponse::Json(waits::counts(database, number)?))
        }
        ["process-instances", _, "explanation"] => {
            instance::explanation(database, number)?.map(ApiResponse::Json)
        }
        ["element-instances", _, "visible-variables"] => {
            instance::variables_seen(database, number)?.map(ApiResponse::Json)
        }
        ["process-instances", _, "call-hierarchy"] => Some(ApiResponse::Json(callers(database, number)?)),
        _ => None,
    })
}

fn cluster_variable(
    database: &Connection,
    tenant: Option<&str>,
    name: &str,
) -> QueryResult<Option<Json>> {
    paging::one(database, &CLUSTER_VARIABLES, Value::Text(ClusterVariable::id(tenant, name)))
}

/// The form with this key, or 204 if there is none.
fn form(database: &Connection, key: Option<String>) -> QueryResult<ApiResponse> {
    let Some(key) = key else { return Ok(ApiResponse::Nothing) };
    let found = paging::one(database, &FORMS, Value::Text(key))?;
    Ok(found.map_or(ApiResponse::Nothing, ApiResponse::Json))
}

/// The variables visible to a user task: for each name, the one in the nearest scope.
fn visible_to(task: i64) -> Condition {
    let scopes = "WITH RECURSIVE scopes (key, distance) AS (\
        SELECT elementInstanceKey, 0 FROM \"user-tasks\" WHERE userTaskKey = ? UNION ALL \
        SELECT e.elementInstanceScopeKey, distance + 1 FROM \"element-instances\" e \
        JOIN scopes ON e.elementInstanceKey = key)";
    let nearest = "SELECT v.variableKey FROM variables v JOIN scopes ON v.scopeKey = key \
        WHERE v.name = t.name ORDER BY distance LIMIT 1";
    Condition::new(format!("t.variableKey = ({scopes} {nearest})"), [Value::Integer(task)])
}

/// The call hierarchy of a process instance, outermost first.
fn callers(database: &Connection, instance: i64) -> QueryResult<Json> {
    let sql = "WITH RECURSIVE callers (key, distance) AS (SELECT ?, 0 UNION ALL \
        SELECT p.parentProcessInstanceKey, distance + 1 FROM \"process-instances\" p \
        JOIN callers ON p.processInstanceKey = key WHERE p.parentProcessInstanceKey IS NOT NULL) \
        SELECT p.processInstanceKey, p.processDefinitionKey, coalesce(p.processDefinitionName, \
        p.processDefinitionId) FROM callers JOIN \"process-instances\" p ON p.processInstanceKey = key \
        ORDER BY distance DESC";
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
