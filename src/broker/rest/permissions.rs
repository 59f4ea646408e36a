//! The permissions that routes need, as in Camunda 8.10, and their checks.

use rusqlite::Connection;

use super::call::Call;
use super::entity::Entity;
use super::request::{ApiError, ApiResult};
use crate::search::columns::Table;
use crate::search::visibility::{Hidden, RowFilter, Visible};
use beegate_engine::Permission;

/// What a caller needs for a route.
#[derive(Clone, Copy, Debug)]
pub struct Rule {
    /// The caller needs one of these, or gets 403. Empty if it needs none.
    pub any_of: &'static [Permission],
    /// Whether they may be limited to the id in the path, instead of covering all resources.
    pub is_per_id: bool,
    /// The rows that the route can read or change.
    pub rows: RowFilter,
    /// The table of the entity in the path, if a caller who does not see that entity gets 403.
    /// Statistics, sequence flows and members are searches, although their paths have a key.
    pub entity: Option<&'static Table>,
}

const fn filtered(rows: RowFilter) -> Rule {
    Rule { any_of: &[], is_per_id: false, rows, entity: None }
}

const fn processes(action: &'static str) -> Rule {
    filtered(RowFilter::Processes(Permission::process(action)))
}

const fn rows(permission: Permission, table: &'static str, column: &'static str) -> Rule {
    filtered(RowFilter::Rows(permission, table, column))
}

const fn read(resource: &'static str, table: &'static str, column: &'static str) -> Rule {
    rows(Permission::new(resource, "READ"), table, column)
}

const fn decisions(action: &'static str, table: &'static str) -> Rule {
    rows(Permission::new("DECISION_DEFINITION", action), table, "decisionDefinitionId")
}

/// Needs one permission.
macro_rules! needs {
    ($resource:literal, $action:literal) => {
        Rule { any_of: &[Permission::new($resource, $action)], ..OPEN }
    };
}

/// A batch operation on the items that another rule lets through.
macro_rules! batch {
    ($operation:literal, $items:expr) => {
        Rule {
            any_of: &[
                Permission::new("BATCH", "CREATE"),
                Permission::new("BATCH", concat!("CREATE_BATCH_OPERATION_", $operation)),
            ],
            ..$items
        }
    };
}

/// Needs no permission.
pub const OPEN: Rule = filtered(RowFilter::Everything);

pub const CREATE_INSTANCE: Rule =
    Rule { is_per_id: true, ..needs!("PROCESS_DEFINITION", "CREATE_PROCESS_INSTANCE") };
pub const READ_INSTANCE: Rule = processes("READ_PROCESS_INSTANCE");
pub const UPDATE_INSTANCE: Rule = processes("UPDATE_PROCESS_INSTANCE");
pub const DELETE_INSTANCE: Rule = processes("DELETE_PROCESS_INSTANCE");
pub const READ_DEFINITION: Rule = processes("READ_PROCESS_DEFINITION");
pub const READ_TASK: Rule = filtered(RowFilter::UserTasks);
pub const READ_FORM: Rule = read("RESOURCE", "forms", "formId");
pub const READ_RESOURCE: Rule = read("RESOURCE", "resources", "resourceId");

pub const READ_DECISION: Rule = decisions("READ_DECISION_DEFINITION", "decision-definitions");
pub const READ_EVALUATION: Rule = decisions("READ_DECISION_INSTANCE", "decision-instances");
pub const DELETE_EVALUATION: Rule = decisions("DELETE_DECISION_INSTANCE", "decision-instances");
pub const READ_REQUIREMENTS: Rule =
    read("DECISION_REQUIREMENTS_DEFINITION", "decision-requirements", "decisionRequirementsId");

pub const READ_BATCH: Rule = read("BATCH", "batch-operations", "batchOperationKey");
pub const READ_BATCH_ITEM: Rule = read("BATCH", "batch-operation-items", "batchOperationKey");
pub const BATCH_CANCEL: Rule = batch!("CANCEL_PROCESS_INSTANCE", READ_INSTANCE);
pub const BATCH_MIGRATE: Rule = batch!("MIGRATE_PROCESS_INSTANCE", READ_INSTANCE);
pub const BATCH_MODIFY: Rule = batch!("MODIFY_PROCESS_INSTANCE", READ_INSTANCE);
pub const BATCH_RESOLVE: Rule = batch!("RESOLVE_INCIDENT", READ_INSTANCE);
pub const BATCH_SUSPEND: Rule = batch!("SUSPEND_PROCESS_INSTANCE", READ_INSTANCE);
pub const BATCH_UPDATE_JOB: Rule = batch!("UPDATE_JOB", READ_INSTANCE);
pub const BATCH_DELETE_INSTANCE: Rule = batch!("DELETE_PROCESS_INSTANCE", DELETE_INSTANCE);
pub const BATCH_DELETE_EVALUATION: Rule = batch!("DELETE_DECISION_INSTANCE", DELETE_EVALUATION);

pub const READ_USER: Rule = read("USER", "users", "username");
pub const CREATE_USER: Rule = needs!("USER", "CREATE");
pub const UPDATE_USER: Rule = Rule { is_per_id: true, ..needs!("USER", "UPDATE") };
pub const READ_GROUP: Rule = read("GROUP", "groups", "groupId");
pub const READ_ROLE: Rule = read("ROLE", "roles", "roleId");
pub const READ_TENANT: Rule = read("TENANT", "tenants", "tenantId");
pub const READ_MAPPING_RULE: Rule = read("MAPPING_RULE", "mapping-rules", "mappingRuleId");
pub const GROUP_MEMBERS: Rule = read("GROUP", "members", "ownerId");
pub const ROLE_MEMBERS: Rule = read("ROLE", "members", "ownerId");
pub const TENANT_MEMBERS: Rule = read("TENANT", "members", "ownerId");
pub const READ_AUTHORIZATION: Rule = read("AUTHORIZATION", "authorizations", "authorizationKey");
pub const OWN_AUTHORIZATIONS: Rule = filtered(RowFilter::OwnAuthorizations);

pub const READ_CLUSTER_VARIABLE: Rule = read("CLUSTER_VARIABLE", "cluster-variables", "name");
pub const READ_LISTENER: Rule =
    rows(Permission::new("GLOBAL_LISTENER", "READ_TASK_LISTENER"), "global-task-listeners", "id");
pub const JOB_METRICS: Rule = needs!("SYSTEM", "READ_JOB_METRIC");
pub const USAGE_METRICS: Rule = needs!("SYSTEM", "READ_USAGE_METRIC");
pub const CREATE_DOCUMENT: Rule = needs!("DOCUMENT", "CREATE");
pub const READ_DOCUMENT: Rule = needs!("DOCUMENT", "READ");
pub const DELETE_DOCUMENT: Rule = needs!("DOCUMENT", "DELETE");

impl Rule {
    /// The rule for a path that addresses one entity of `table`.
    pub const fn on(self, table: &'static Table) -> Self {
        Self { entity: Some(table), ..self }
    }

    fn is_command(&self) -> bool {
        matches!(self.rows, RowFilter::Processes(permission) | RowFilter::Rows(permission, ..)
            if is_checked_by_engine(permission))
    }

    /// Checks the permissions that do not depend on data.
    ///
    /// # Errors
    /// The caller has none of [`Rule::any_of`].
    pub fn check(&self, call: &Call) -> ApiResult<()> {
        let id = if self.is_per_id { call.id() } else { "" };
        let access = &call.request.access;
        let is_allowed = self.any_of.iter().any(|permission| access.allows(*permission, id));
        match self.any_of.last() {
            Some(_) if is_allowed => Ok(()),
            Some(last) => Err(denied(*last)),
            None => Ok(()),
        }
    }

    /// Checks the entity in the path. Searches omit what the caller may not read, but Camunda
    /// refuses a request for one such entity.
    ///
    /// # Errors
    /// Its key is malformed, or it exists and is hidden from the caller.
    pub fn check_entity(&self, database: &Connection, call: &Call) -> ApiResult<()> {
        let Some(table) = self.entity else { return Ok(()) };
        let entity = Entity::of(table, call)?;
        let access = &call.request.access;
        // Without enforced permissions, another tenant's entity is not found.
        if access.grants.is_none() {
            return Ok(());
        }
        match Visible::new(access, self.rows).hides(database, table, entity.column, &entity.id)? {
            Some(Hidden::Permission(permission)) => Err(denied(permission)),
            Some(Hidden::Tenant) if self.is_command() => Err(entity.not_found()),
            Some(Hidden::Tenant) => Err(ApiError::Forbidden("Tenant access was denied".to_owned())),
            None => Ok(()),
        }
    }
}

/// Whether the requests that need a permission are commands in Camunda, although routes here.
fn is_checked_by_engine(Permission { resource, action }: Permission) -> bool {
    action.starts_with("DELETE_") || (matches!(resource, "BATCH" | "USER") && action != "READ")
}

/// Camunda's refusal, which its engine words differently from its queries.
fn denied(permission: Permission) -> ApiError {
    if is_checked_by_engine(permission) {
        return ApiError::Forbidden(permission.missing(""));
    }
    let Permission { resource, action } = permission;
    ApiError::Forbidden(format!(
        "Unauthorized to perform operation '{action}' on resource '{resource}'"
    ))
}
