//! The check that every request to the search API passes.
//!
//! Temporary views shadow the tables with the rows that the caller may see, so no query needs a
//! condition of its own, and none can omit one.

use percent_encoding::percent_decode_str;
use rusqlite::{Connection, OptionalExtension as _};
use serde_json::json;

use super::columns::Table;
use super::permissions::{self, RowFilter, Rule};
use super::query::QueryResult;
use super::request::{ApiRequest, ApiResponse};
use super::tables::{ALL, AUXILIARY, BATCH_OPERATIONS};
use beegate_engine::{Access, Permission};
use beegate_model::{Key, Tenants};

const READ_TASKS: Permission = Permission::process("READ_USER_TASK");
const READ_DECISIONS: Permission = Permission::new("DECISION_DEFINITION", "READ_DECISION_INSTANCE");

/// Runs `query` with only the rows visible that the caller of `request` may see, or responds with
/// 403.
///
/// # Errors
/// Those of `query`, or the views cannot be created or dropped.
pub fn within(
    database: &Connection,
    request: &ApiRequest,
    query: impl FnOnce() -> QueryResult<Option<ApiResponse>>,
) -> QueryResult<Option<ApiResponse>> {
    let access = &request.access;
    if access.is_unrestricted() {
        return query();
    }
    let decode = |segment| percent_decode_str(segment).decode_utf8_lossy();
    let segments: Vec<_> = request.path.split('/').map(decode).collect();
    let path: Vec<&str> = segments.iter().map(AsRef::as_ref).collect();
    let forbidden = |detail| Ok(Some(ApiResponse::Problem(403, "FORBIDDEN", detail)));
    let mut shows = RowFilter::Everything;
    if access.grants.is_some() {
        let Some(rule) = permissions::rule(&path, request.is_write) else {
            return forbidden(format!("No authorization rule allows /v2/{}", request.path));
        };
        if let Some(detail) = refusal(database, request, rule, &path)? {
            return forbidden(detail);
        }
        shows = rule.shows;
    }
    let visible = Visible { access, shows, actor: request.caller.as_deref() };
    let views: Vec<_> = visible.views().collect();
    let create = |(name, rows): &(&str, String)| {
        format!("CREATE TEMP VIEW \"{name}\" AS SELECT * FROM main.\"{name}\" WHERE {rows};")
    };
    let remove = |(name, _): &(&str, String)| format!("DROP VIEW IF EXISTS temp.\"{name}\";");
    let created = database.execute_batch(&views.iter().map(create).collect::<String>());
    let response = created.map(|()| query());
    database.execute_batch(&views.iter().map(remove).collect::<String>())?;
    response?
}

/// The reason for a 403. Searches omit what the caller may not read, but Camunda refuses a request
/// for one such entity.
fn refusal(
    database: &Connection,
    request: &ApiRequest,
    rule: Rule,
    path: &[&str],
) -> rusqlite::Result<Option<String>> {
    let access = &request.access;
    if let Some(last) = rule.needs.last()
        && !rule.needs.iter().any(|permission| access.allows(*permission, ""))
    {
        return Ok(Some(if last.resource == "BATCH" { last.missing("") } else { denied(*last) }));
    }
    let permission = match rule.shows {
        RowFilter::Processes(permission) | RowFilter::Rows(permission, ..) => permission,
        RowFilter::UserTasks => READ_TASKS,
        RowFilter::Everything | RowFilter::OwnAuthorizations => return Ok(None),
    };
    let Some((table, column, id)) = addressed(path) else { return Ok(None) };
    let visible = Visible { access, shows: rule.shows, actor: request.caller.as_deref() };
    let [permitted, in_tenant] = [visible.by_permission(table), visible.by_tenant(table)]
        .map(|condition| condition.unwrap_or_else(|| "1".to_owned()));
    let sql = format!(
        "SELECT ({permitted}) IS TRUE, ({in_tenant}) IS TRUE FROM main.\"{}\" WHERE \"{column}\" = ?",
        table.name
    );
    let found = database.query_row(&sql, [id], |row| Ok((row.get(0)?, row.get(1)?))).optional()?;
    Ok(match found {
        Some((false, _)) => Some(denied(permission)),
        Some((true, false)) => Some("Tenant access was denied".to_owned()),
        Some((true, true)) | None => None,
    })
}

/// Whether a batch operation is within the tenants of a caller.
///
/// # Errors
/// A database error.
pub fn shows_batch(database: &Connection, access: &Access, key: Key) -> rusqlite::Result<bool> {
    let visible = Visible { access, shows: RowFilter::Everything, actor: access.name.as_deref() };
    let Some(condition) = visible.by_tenant(&BATCH_OPERATIONS) else { return Ok(true) };
    let sql =
        format!("SELECT 1 FROM \"batch-operations\" WHERE batchOperationKey = ? AND {condition}");
    database.prepare(&sql)?.exists([key.0])
}

/// The detail with which Camunda refuses a query.
#[must_use]
pub fn denied(Permission { resource, action }: Permission) -> String {
    format!("Unauthorized to perform operation '{action}' on resource '{resource}'")
}

/// The table, column and value of the one entity that a path addresses. Statistics, sequence flows
/// and members are searches, although their paths have a key.
fn addressed(path: &[&str]) -> Option<(&'static Table, &'static str, String)> {
    let table = ALL.into_iter().find(|table| Some(&table.name) == path.first())?;
    let (column, id) = match *path {
        ["cluster-variables", "global", name] => (table.key, json!([null, name]).to_string()),
        ["cluster-variables", "tenants", id, name] => (table.key, json!([id, name]).to_string()),
        ["decision-instances", key, "deletion"] => ("decisionEvaluationKey", key.to_owned()),
        [_, "search"]
        | [_, _, "statistics" | "sequence-flows" | "variable-names", ..]
        | ["groups" | "roles" | "tenants", _, _, ..] => return None,
        [_, id, ..] => (table.key, id.to_owned()),
        _ => return None,
    };
    Some((table, column, id))
}

/// A subquery that selects these strings.
fn one_of<T: serde::Serialize>(values: T) -> String {
    format!("(SELECT value FROM json_each('{}'))", json!(values).to_string().replace('\'', "''"))
}

fn has(table: &Table, column: &str) -> bool {
    table.stored_columns().any(|stored| stored.name == column)
}

/// The condition for rows whose process instance meets a condition.
fn of_instances(condition: &str) -> String {
    format!(
        "processInstanceKey IN (SELECT processInstanceKey FROM main.\"process-instances\" WHERE {condition})"
    )
}

/// The rows that a caller sees on one route. Each condition is `None` if it sees all.
struct Visible<'a> {
    access: &'a Access,
    shows: RowFilter,
    /// The name under which the caller's batch operations are listed.
    actor: Option<&'a str>,
}

impl Visible<'_> {
    /// The restricted tables, each with the condition for its visible rows.
    fn views(&self) -> impl Iterator<Item = (&'static str, String)> {
        let tables = ALL.map(|it| (it.name, [self.by_tenant(it), self.by_permission(it)]));
        let of_instance = [self.tenant_condition(), self.process_condition()];
        let of_instance = of_instance.map(|condition| condition.map(|it| of_instances(&it)));
        let auxiliary = AUXILIARY.map(|(name, _)| (name, of_instance.clone()));
        tables.into_iter().chain(auxiliary).filter_map(|(name, conditions)| {
            let conditions = conditions.into_iter().flatten().map(|it| format!("({it})"));
            Some((name, conditions.reduce(|all, one| format!("{all} AND {one}"))?))
        })
    }

    fn tenants(&self) -> Option<String> {
        (self.access.tenants != Tenants::All).then(|| one_of(self.access.tenants.assigned()))
    }

    fn tenant_condition(&self) -> Option<String> {
        Some(format!("tenantId IN {}", self.tenants()?))
    }

    fn process_condition(&self) -> Option<String> {
        let RowFilter::Processes(permission) = self.shows else { return None };
        Some(format!("processDefinitionId IN {}", one_of(self.access.ids(permission)?)))
    }

    fn by_tenant(&self, table: &Table) -> Option<String> {
        let (tenants, own) = (self.tenants()?, self.tenant_condition()?);
        Some(match table.name {
            // With permissions, they alone decide who sees a tenant and its members.
            "tenants" | "members" if self.access.grants.is_some() => return None,
            "members" => format!("ownerType <> 'TENANT' OR ownerId IN {tenants}"),
            "cluster-variables" => format!("tenantId IS NULL OR {own}"),
            "batch-operations" | "batch-operation-items" => self.batches(&tenants),
            _ if has(table, "tenantId") => own,
            _ if has(table, "processInstanceKey") => of_instances(&own),
            _ => return None,
        })
    }

    /// A batch operation needs all its tenants. One that has none recorded is its creator's.
    fn batches(&self, tenants: &str) -> String {
        format!(
            "batchOperationKey IN (SELECT o.batchOperationKey FROM main.\"batch-operations\" o WHERE \
             iif(o.tenantIds IS NULL, o.actorId IN {}, NOT EXISTS (SELECT 1 FROM \
             json_each(o.tenantIds) e WHERE e.value NOT IN {tenants})))",
            one_of(self.actor.as_slice())
        )
    }

    fn by_permission(&self, table: &Table) -> Option<String> {
        match self.shows {
            // The explanation of an instance includes its decisions, which have their own permission.
            RowFilter::Processes(_) if table.name == "decision-instances" => Some(format!(
                "decisionDefinitionId IN {}",
                one_of(self.access.ids(READ_DECISIONS)?)
            )),
            RowFilter::Processes(_) if has(table, "processDefinitionId") => {
                self.process_condition()
            }
            RowFilter::Processes(_) if has(table, "processInstanceKey") => {
                Some(of_instances(&self.process_condition()?))
            }
            RowFilter::Processes(_) if table.name == "published-messages" => {
                let names = self.access.ids(Permission::new("MESSAGE", "READ"))?;
                Some(format!("messageName IN {}", one_of(names)))
            }
            RowFilter::UserTasks if table.name == "user-tasks" => self.user_tasks(),
            RowFilter::Rows(permission, name, column) if table.name == name => {
                let ids = one_of(self.access.ids(permission)?);
                Some(format!("CAST(\"{column}\" AS TEXT) IN {ids}"))
            }
            RowFilter::OwnAuthorizations if table.name == "authorizations" => {
                let entries = &self.access.grants.as_ref()?.entries;
                let keys: Vec<_> = entries.iter().map(|grant| &grant.key).collect();
                Some(format!("CAST(authorizationKey AS TEXT) IN {}", one_of(keys)))
            }
            _ => None,
        }
    }

    /// A task is visible by its process, by its key, or by a property that names the caller.
    fn user_tasks(&self) -> Option<String> {
        let (access, read) = (self.access, Permission::new("USER_TASK", "READ"));
        let mut any = vec![
            format!("processDefinitionId IN {}", one_of(access.ids(READ_TASKS)?)),
            format!("CAST(userTaskKey AS TEXT) IN {}", one_of(access.ids(read)?)),
        ];
        let user = one_of(access.username().as_slice());
        if access.allows_by(read, "assignee") {
            any.push(format!("assignee IN {user}"));
        }
        let groups = one_of(&access.grants.as_ref()?.groups);
        for (property, names) in [("candidateUsers", user), ("candidateGroups", groups)] {
            if access.allows_by(read, property) {
                any.push(format!(
                    "EXISTS (SELECT 1 FROM json_each({property}) c WHERE c.value IN {names})"
                ));
            }
        }
        Some(any.join(" OR "))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A new table with tenant data needs a column by which it can be restricted.
    #[test]
    fn every_table_is_restricted_or_shared_by_all_tenants() {
        let access = Access::of(Tenants::Default);
        let visible = Visible { access: &access, shows: RowFilter::Everything, actor: None };
        let shared = ALL.into_iter().filter(|table| visible.by_tenant(table).is_none());
        assert_eq!(
            shared.map(|table| table.name).collect::<Vec<_>>(),
            [
                "users",
                "groups",
                "roles",
                "mapping-rules",
                "authorizations",
                "global-task-listeners"
            ]
        );
    }
}
