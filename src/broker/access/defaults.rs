//! What a Camunda 8.10 cluster starts with: the permissions that exist and the default roles.

use crate::metadata::{Authorization, Container, Entity, EntityType, Membership, Scope};
use beegate_model::{DEFAULT_TENANT, Key};

/// The role that has every permission.
pub const ADMIN: &str = "admin";
const READ_ONLY: &str = "readonly-admin";
const TASK_WORKER: &str = "task-worker";

const CRUD: &str = "CREATE READ UPDATE DELETE";

/// Each resource type with its permission types, separated by spaces.
pub static RESOURCES: [(&str, &str); 23] = [
    ("AUDIT_LOG", "READ"),
    ("AUTHORIZATION", CRUD),
    ("BACKUP", "CREATE READ DELETE RESTORE"),
    (
        "BATCH",
        "CREATE READ UPDATE CREATE_BATCH_OPERATION_CANCEL_PROCESS_INSTANCE \
         CREATE_BATCH_OPERATION_DELETE_DECISION_DEFINITION \
         CREATE_BATCH_OPERATION_DELETE_DECISION_INSTANCE \
         CREATE_BATCH_OPERATION_DELETE_PROCESS_DEFINITION \
         CREATE_BATCH_OPERATION_DELETE_PROCESS_INSTANCE \
         CREATE_BATCH_OPERATION_MIGRATE_PROCESS_INSTANCE \
         CREATE_BATCH_OPERATION_MODIFY_PROCESS_INSTANCE CREATE_BATCH_OPERATION_RESOLVE_INCIDENT \
         CREATE_BATCH_OPERATION_SUSPEND_PROCESS_INSTANCE CREATE_BATCH_OPERATION_UPDATE_JOB",
    ),
    ("CLUSTER_VARIABLE", CRUD),
    ("COMPONENT", "ACCESS"),
    (
        "DECISION_DEFINITION",
        "CREATE_DECISION_INSTANCE DELETE_DECISION_INSTANCE READ_DECISION_DEFINITION \
         READ_DECISION_INSTANCE",
    ),
    ("DECISION_REQUIREMENTS_DEFINITION", "READ"),
    ("DOCUMENT", "CREATE READ DELETE"),
    ("EXPORTER", "PAUSE"),
    ("EXPRESSION", "EVALUATE"),
    (
        "GLOBAL_LISTENER",
        "CREATE_TASK_LISTENER READ_TASK_LISTENER UPDATE_TASK_LISTENER DELETE_TASK_LISTENER",
    ),
    ("GROUP", CRUD),
    ("MAPPING_RULE", CRUD),
    ("MESSAGE", "CREATE READ"),
    (
        "PROCESS_DEFINITION",
        "CANCEL_PROCESS_INSTANCE CLAIM_USER_TASK COMPLETE_USER_TASK CREATE_PROCESS_INSTANCE \
         DELETE_PROCESS_INSTANCE MODIFY_PROCESS_INSTANCE READ_PROCESS_DEFINITION \
         READ_PROCESS_INSTANCE READ_USER_TASK SUSPEND_PROCESS_INSTANCE UPDATE_PROCESS_INSTANCE \
         UPDATE_USER_TASK",
    ),
    ("RESOURCE", "CREATE READ DELETE_DRD DELETE_FORM DELETE_PROCESS DELETE_RESOURCE"),
    ("ROLE", CRUD),
    ("SECRET", "READ REVEAL"),
    ("SYSTEM", "READ READ_JOB_METRIC READ_USAGE_METRIC UPDATE"),
    ("TENANT", CRUD),
    ("USER", CRUD),
    ("USER_TASK", "READ UPDATE CLAIM COMPLETE"),
];

/// The ids and names of the default roles.
static ROLES: [(&str, &str); 6] = [
    (ADMIN, "Admin"),
    (READ_ONLY, "Readonly Admin"),
    ("app-integrations", "App Integrations"),
    ("connectors", "Connectors"),
    ("rpa", "RPA"),
    (TASK_WORKER, "Task Worker"),
];

/// The permissions of the technical roles, on all resources of a type.
static TECHNICAL: [(&str, &str, &str); 9] = [
    (
        "app-integrations",
        "PROCESS_DEFINITION",
        "READ_PROCESS_DEFINITION CREATE_PROCESS_INSTANCE READ_PROCESS_INSTANCE \
         UPDATE_PROCESS_INSTANCE READ_USER_TASK UPDATE_USER_TASK CLAIM_USER_TASK COMPLETE_USER_TASK",
    ),
    ("app-integrations", "DOCUMENT", "CREATE"),
    (
        "connectors",
        "PROCESS_DEFINITION",
        "READ_PROCESS_DEFINITION CREATE_PROCESS_INSTANCE READ_PROCESS_INSTANCE \
         UPDATE_PROCESS_INSTANCE",
    ),
    ("connectors", "MESSAGE", "CREATE"),
    ("connectors", "DOCUMENT", "CREATE READ DELETE"),
    ("connectors", "CLUSTER_VARIABLE", "READ"),
    ("connectors", "EXPRESSION", "EVALUATE"),
    ("rpa", "RESOURCE", "READ"),
    ("rpa", "PROCESS_DEFINITION", "UPDATE_PROCESS_INSTANCE"),
];

/// Whether an identity is a default role.
pub fn is_default_role(entity: &Entity) -> bool {
    entity.kind == EntityType::Role && ROLES.iter().any(|(id, _)| *id == entity.id)
}

/// The default roles.
pub fn roles() -> impl Iterator<Item = Container> {
    ROLES.into_iter().map(|(id, name)| Container::new(EntityType::Role.with_id(id), name))
}

/// The memberships of default roles in the default tenant.
pub fn memberships() -> impl Iterator<Item = Membership> {
    roles().filter(|role| role.entity.id != READ_ONLY).map(|role| Membership {
        owner: EntityType::Tenant.with_id(DEFAULT_TENANT),
        member: role.entity,
    })
}

fn on_all<'a>(
    role: &str,
    resource_type: &str,
    permissions: impl IntoIterator<Item = &'a str>,
) -> Authorization {
    Authorization {
        key: Key::NONE,
        owner: EntityType::Role.with_id(role),
        resource_type: resource_type.to_owned(),
        scope: Scope::Any,
        permissions: permissions.into_iter().map(str::to_owned).collect(),
    }
}

/// The authorizations of the default roles.
pub fn authorizations() -> Vec<Authorization> {
    let is_read = |action: &&str| action.starts_with("READ") || *action == "ACCESS";
    let mut all = Vec::new();
    for (resource, actions) in RESOURCES {
        all.push(on_all(ADMIN, resource, actions.split(' ')));
        let reads = on_all(READ_ONLY, resource, actions.split(' ').filter(is_read));
        if !reads.permissions.is_empty() {
            all.push(reads);
        }
    }
    all.extend(
        TECHNICAL.map(|(role, resource, actions)| on_all(role, resource, actions.split(' '))),
    );
    all.extend(["assignee", "candidateUsers", "candidateGroups"].map(|property| Authorization {
        scope: Scope::Property(property.to_owned()),
        ..on_all(TASK_WORKER, "USER_TASK", ["READ", "CLAIM", "COMPLETE"])
    }));
    all
}
