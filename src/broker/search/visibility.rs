//! The rows that a caller may see.
//!
//! Temporary views shadow the tables with the rows that the caller may see, so no query needs a
//! condition of its own, and none can omit one. They stay on a connection until a query needs others.

use std::collections::BTreeMap;

use rusqlite::{Connection, OptionalExtension as _};
use serde_json::json;

use super::columns::Table;
use super::tables::{ALL, AUXILIARY};
use beegate_engine::{Access, Permission};
use beegate_model::{Key, Tenants};

const READ_TASKS: Permission = Permission::process("READ_USER_TASK");
const READ_DECISIONS: Permission = Permission::new("DECISION_DEFINITION", "READ_DECISION_INSTANCE");

/// How permissions restrict rows. Tenants restrict them in addition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RowFilter {
    /// Not at all.
    Everything,
    /// To the data of the processes on which the caller has this permission. Messages and
    /// decision evaluations need their own permissions to be read.
    Processes(Permission),
    /// To the user tasks that the caller may read.
    UserTasks,
    /// To the rows of a table whose column is an id on which the caller has this permission.
    Rows(Permission, &'static str, &'static str),
    /// To the authorizations that apply to the caller.
    OwnAuthorizations,
}

/// What a caller lacks to see a row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Hidden {
    /// This permission.
    Permission(Permission),
    /// Its tenant.
    Tenant,
}

/// Whether a batch operation is within the tenants of a caller.
pub fn shows_batch(database: &Connection, access: &Access, key: Key) -> rusqlite::Result<bool> {
    let visible = Visible::new(access, RowFilter::Everything);
    let Some(tenants) = visible.tenants() else { return Ok(true) };
    let condition = visible.batch_condition(&tenants);
    let sql =
        format!("SELECT 1 FROM \"batch-operations\" o WHERE batchOperationKey = ? AND {condition}");
    database.prepare(&sql)?.exists([key.0])
}

/// A subquery that selects these strings.
fn one_of<T: serde::Serialize>(values: T) -> String {
    format!("(SELECT value FROM json_each('{}'))", json!(values).to_string().replace('\'', "''"))
}

fn has(table: &Table, column: &str) -> bool {
    table.stored_columns().any(|stored| stored.name == column)
}

/// The condition that the process instance of the row `own` meets a condition. With `IN`, each query
/// would list all such instances.
fn of_instances(condition: &str) -> String {
    format!(
        "(SELECT {condition} FROM main.\"process-instances\" WHERE processInstanceKey = own.processInstanceKey)"
    )
}

/// The rows that a caller sees on one route. Each condition is about the row `own`, and is `None` if
/// the caller sees all.
#[derive(Debug)]
pub struct Visible {
    access: Access,
    filter: RowFilter,
}

impl Visible {
    /// All rows.
    pub const ALL: Self = Self { access: Access::UNRESTRICTED, filter: RowFilter::Everything };

    /// The rows that `filter` and the tenants of a caller let through.
    pub fn new(access: &Access, filter: RowFilter) -> Self {
        Self { access: access.clone(), filter }
    }

    /// Makes the tables of a connection show exactly these rows, whatever they showed before.
    ///
    /// # Errors
    /// The views cannot be created or dropped. No query may follow then.
    pub fn apply(&self, database: &Connection) -> rusqlite::Result<()> {
        let mut present: BTreeMap<String, String> = database
            .prepare_cached("SELECT name, sql FROM sqlite_temp_schema WHERE type = 'view'")?
            .query_map([], |row| row.try_into())?
            .collect::<rusqlite::Result<_>>()?;
        let mut changes = String::new();
        for (name, rows) in self.views() {
            let view = format!("VIEW \"{name}\" AS SELECT * FROM main.\"{name}\" own WHERE {rows}");
            if present.remove(name) != Some(format!("CREATE {view}")) {
                changes += &format!("DROP VIEW IF EXISTS temp.\"{name}\"; CREATE TEMP {view};");
            }
        }
        for name in present.keys() {
            changes += &format!("DROP VIEW temp.\"{name}\";");
        }
        if changes.is_empty() {
            return Ok(());
        }
        database.execute_batch(&format!("BEGIN; {changes} COMMIT"))
    }

    /// Why the row with `id` in `column` is hidden; `None` if it is visible or does not exist.
    pub fn hides(
        &self,
        database: &Connection,
        table: &Table,
        column: &str,
        id: &str,
    ) -> rusqlite::Result<Option<Hidden>> {
        let permission = match self.filter {
            RowFilter::Processes(permission) | RowFilter::Rows(permission, ..) => permission,
            RowFilter::UserTasks => READ_TASKS,
            RowFilter::Everything | RowFilter::OwnAuthorizations => return Ok(None),
        };
        let [permitted, in_tenant] = [self.by_permission(table), self.by_tenant(table)]
            .map(|condition| condition.unwrap_or_else(|| "1".to_owned()));
        let sql = format!(
            "SELECT ({permitted}) IS TRUE, ({in_tenant}) IS TRUE FROM main.\"{}\" own WHERE \"{column}\" = ?",
            table.name
        );
        let row =
            database.query_row(&sql, [id], |row| Ok((row.get(0)?, row.get(1)?))).optional()?;
        Ok(match row {
            Some((false, _)) => Some(Hidden::Permission(permission)),
            Some((true, false)) => Some(Hidden::Tenant),
            Some((true, true)) | None => None,
        })
    }

    /// The restricted tables, each with the condition for its visible rows.
    fn views(&self) -> impl Iterator<Item = (&'static str, String)> {
        let tables =
            ALL.map(|table| (table.name, [self.by_tenant(table), self.by_permission(table)]));
        let of_instance = [self.tenant_condition(), self.process_condition()];
        let of_instance = of_instance.map(|condition| condition.map(|sql| of_instances(&sql)));
        let auxiliary = AUXILIARY.map(|(name, _)| (name, of_instance.clone()));
        tables.into_iter().chain(auxiliary).filter_map(|(name, conditions)| {
            let conditions = conditions.into_iter().flatten().map(|sql| format!("({sql})"));
            Some((name, conditions.reduce(|left, right| format!("{left} AND {right}"))?))
        })
    }

    fn tenants(&self) -> Option<String> {
        (self.access.tenants != Tenants::All).then(|| one_of(self.access.tenants.assigned()))
    }

    fn tenant_condition(&self) -> Option<String> {
        Some(format!("tenantId IN {}", self.tenants()?))
    }

    fn process_condition(&self) -> Option<String> {
        let RowFilter::Processes(permission) = self.filter else { return None };
        Some(format!("processDefinitionId IN {}", one_of(self.access.ids(permission)?)))
    }

    fn by_tenant(&self, table: &Table) -> Option<String> {
        let tenants = self.tenants()?;
        let own = self.tenant_condition()?;
        Some(match table.name {
            // With permissions, they alone decide who sees a tenant and its members.
            "tenants" | "members" if self.access.grants.is_some() => return None,
            "members" => format!("ownerType <> 'TENANT' OR ownerId IN {tenants}"),
            "cluster-variables" => format!("tenantId IS NULL OR {own}"),
            "batch-operations" | "batch-operation-items" => format!(
                "(SELECT {} FROM main.\"batch-operations\" o \
                 WHERE o.batchOperationKey = own.batchOperationKey)",
                self.batch_condition(&tenants)
            ),
            _ if has(table, "tenantId") => own,
            _ if has(table, "processInstanceKey") => of_instances(&own),
            _ => return None,
        })
    }

    /// The batch operation `o` needs all its tenants. One that has none recorded is its creator's.
    fn batch_condition(&self, tenants: &str) -> String {
        format!(
            "iif(o.tenantIds IS NULL, o.actorId IN {}, NOT EXISTS (SELECT 1 FROM \
             json_each(o.tenantIds) e WHERE e.value NOT IN {tenants}))",
            one_of(self.access.name.as_deref().as_slice())
        )
    }

    fn by_permission(&self, table: &Table) -> Option<String> {
        match self.filter {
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
    pub fn user_tasks(&self) -> Option<String> {
        let access = &self.access;
        let read = Permission::new("USER_TASK", "READ");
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
        let visible = Visible::new(&access, RowFilter::Everything);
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
