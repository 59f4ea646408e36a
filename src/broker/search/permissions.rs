//! The permissions that the routes of the search API need, as in Camunda 8.10.

use beegate_engine::Permission;

/// The rule of a route.
#[derive(Clone, Copy, Debug)]
pub struct Rule {
    /// The caller needs one of these on all resources, or gets 403. Empty if it needs none.
    pub needs: &'static [Permission],
    /// The rows that the route can read or change.
    pub shows: RowFilter,
}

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

const fn shows(shows: RowFilter) -> Rule {
    Rule { needs: &[], shows }
}

const fn processes(action: &'static str) -> Rule {
    shows(RowFilter::Processes(Permission::process(action)))
}

const fn rows(permission: Permission, table: &'static str, column: &'static str) -> Rule {
    shows(RowFilter::Rows(permission, table, column))
}

const fn read(resource: &'static str) -> Permission {
    Permission::new(resource, "READ")
}

const fn decisions(action: &'static str, table: &'static str) -> Rule {
    rows(Permission::new("DECISION_DEFINITION", action), table, "decisionDefinitionId")
}

/// A batch operation on the items that another rule shows.
macro_rules! batch {
    ($operation:literal, $items:expr) => {
        Rule {
            needs: &[
                Permission::new("BATCH", "CREATE"),
                Permission::new("BATCH", concat!("CREATE_BATCH_OPERATION_", $operation)),
            ],
            shows: $items.shows,
        }
    };
}

const OPEN: Rule = shows(RowFilter::Everything);
const INSTANCES: Rule = processes("READ_PROCESS_INSTANCE");
const ENDED_INSTANCES: Rule = processes("DELETE_PROCESS_INSTANCE");
const EVALUATIONS: Rule = decisions("DELETE_DECISION_INSTANCE", "decision-instances");
const ROLES: Rule = rows(read("ROLE"), "roles", "roleId");
const MAPPING_RULES: Rule = rows(read("MAPPING_RULE"), "mapping-rules", "mappingRuleId");
const JOB_METRICS: Rule = Rule { needs: &[Permission::new("SYSTEM", "READ_JOB_METRIC")], ..OPEN };
const USAGE: Rule = Rule { needs: &[Permission::new("SYSTEM", "READ_USAGE_METRIC")], ..OPEN };
const NEW_USER: Rule = Rule { needs: &[Permission::new("USER", "CREATE")], ..OPEN };
const CHANGED_USER: Rule = rows(Permission::new("USER", "UPDATE"), "users", "username");
const LISTENERS: Permission = Permission::new("GLOBAL_LISTENER", "READ_TASK_LISTENER");

/// The rules by the start of the path, where `*` is any segment. The first match counts.
#[rustfmt::skip]
static ROUTES: &[(&str, Rule)] = &[
    ("process-instances/cancellation", batch!("CANCEL_PROCESS_INSTANCE", INSTANCES)),
    ("process-instances/migration", batch!("MIGRATE_PROCESS_INSTANCE", INSTANCES)),
    ("process-instances/modification", batch!("MODIFY_PROCESS_INSTANCE", INSTANCES)),
    ("process-instances/incident-resolution", batch!("RESOLVE_INCIDENT", INSTANCES)),
    ("process-instances/suspension", batch!("SUSPEND_PROCESS_INSTANCE", INSTANCES)),
    ("process-instances/resumption", batch!("SUSPEND_PROCESS_INSTANCE", INSTANCES)),
    ("process-instances/deletion", batch!("DELETE_PROCESS_INSTANCE", ENDED_INSTANCES)),
    ("process-instances/*/deletion", ENDED_INSTANCES),
    ("process-instances/*/incident-resolution", processes("UPDATE_PROCESS_INSTANCE")),
    ("process-instances", INSTANCES),
    ("process-definitions/statistics", INSTANCES),
    ("process-definitions/*/statistics", INSTANCES),
    ("process-definitions/*/variable-names", INSTANCES),
    ("process-definitions", processes("READ_PROCESS_DEFINITION")),
    ("agent-definitions", processes("READ_PROCESS_DEFINITION")),
    ("element-instances", INSTANCES),
    ("flownode-instances", INSTANCES),
    ("variables", INSTANCES),
    ("incidents", INSTANCES),
    ("jobs/batch-update", batch!("UPDATE_JOB", INSTANCES)),
    ("jobs/statistics", JOB_METRICS),
    ("jobs", INSTANCES),
    ("message-subscriptions", INSTANCES),
    ("correlated-message-subscriptions", INSTANCES),
    ("timers", INSTANCES),
    ("gateway-evaluations", INSTANCES),
    ("variable-changes", INSTANCES),
    // The messages need `READ` on their name. Their reasons describe instances.
    ("published-messages", INSTANCES),
    ("user-tasks", shows(RowFilter::UserTasks)),
    ("decision-definitions", decisions("READ_DECISION_DEFINITION", "decision-definitions")),
    ("decision-instances/deletion", batch!("DELETE_DECISION_INSTANCE", EVALUATIONS)),
    ("decision-instances/*/deletion", EVALUATIONS),
    ("decision-instances", decisions("READ_DECISION_INSTANCE", "decision-instances")),
    ("decision-requirements", rows(read("DECISION_REQUIREMENTS_DEFINITION"), "decision-requirements", "decisionRequirementsId")),
    ("forms", rows(read("RESOURCE"), "forms", "formId")),
    ("resources", rows(read("RESOURCE"), "resources", "resourceId")),
    ("batch-operations", rows(read("BATCH"), "batch-operations", "batchOperationKey")),
    ("batch-operation-items", rows(read("BATCH"), "batch-operation-items", "batchOperationKey")),
    ("cluster-variables", rows(read("CLUSTER_VARIABLE"), "cluster-variables", "name")),
    ("global-task-listeners", rows(LISTENERS, "global-task-listeners", "id")),
    ("users", rows(read("USER"), "users", "username")),
    ("groups/*/roles", ROLES),
    ("tenants/*/roles", ROLES),
    ("groups/*/mapping-rules", MAPPING_RULES),
    ("roles/*/mapping-rules", MAPPING_RULES),
    ("tenants/*/mapping-rules", MAPPING_RULES),
    ("groups/*/*", rows(read("GROUP"), "members", "ownerId")),
    ("roles/*/*", rows(read("ROLE"), "members", "ownerId")),
    ("tenants/*/*", rows(read("TENANT"), "members", "ownerId")),
    ("groups", rows(read("GROUP"), "groups", "groupId")),
    ("roles", ROLES),
    ("tenants", rows(read("TENANT"), "tenants", "tenantId")),
    ("mapping-rules", MAPPING_RULES),
    ("authorizations", rows(read("AUTHORIZATION"), "authorizations", "authorizationKey")),
    ("authentication/me/authorizations", shows(RowFilter::OwnAuthorizations)),
    ("system/usage-metrics", USAGE),
    ("system/configuration", OPEN),
    // The embedded broker has none of these.
    ("audit-logs", OPEN),
    ("agent-instances", OPEN),
    ("secrets", OPEN),
];

/// The rule for a path; `None` if it has none, which no permission makes up for.
#[must_use]
pub fn rule(path: &[&str], is_write: bool) -> Option<Rule> {
    // Only users are read and changed at the same paths.
    match path {
        ["users"] if is_write => return Some(NEW_USER),
        ["users", name] if is_write && *name != "search" => return Some(CHANGED_USER),
        _ => {}
    }
    let matches = |pattern: &str| {
        let mut segments = path.iter();
        pattern.split('/').all(|part| segments.next().is_some_and(|it| part == "*" || part == *it))
    };
    ROUTES.iter().find(|(pattern, _)| matches(pattern)).map(|(_, rule)| *rule)
}
