//! What a Camunda 8.10 cluster starts with: the permissions that exist and the default roles.
//! The configured users and administrators are added to that.

use std::sync::Arc;

use serde_json::{Value as Json, json};

use super::policy::text;
use crate::metadata::{DirectoryError, Metadata, Operation};
use beegate_config::Broker;
use beegate_model::DEFAULT_TENANT;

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
pub static ROLES: [(&str, &str); 6] = [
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

/// The authorizations of the default roles.
fn authorizations() -> Vec<Json> {
    let on_all = |role: &str, resource: &str, actions: Vec<&str>| {
        json!({
            "ownerType": "ROLE", "ownerId": role, "resourceType": resource, "resourceId": "*",
            "permissionTypes": actions,
        })
    };
    let mut all = Vec::new();
    for (resource, actions) in RESOURCES {
        all.push(on_all(ADMIN, resource, actions.split(' ').collect()));
        let reads = actions.split(' ').filter(|it| it.starts_with("READ") || *it == "ACCESS");
        let reads: Vec<_> = reads.collect();
        if !reads.is_empty() {
            all.push(on_all(READ_ONLY, resource, reads));
        }
    }
    all.extend(TECHNICAL.map(|(role, of, actions)| on_all(role, of, actions.split(' ').collect())));
    for property in ["assignee", "candidateUsers", "candidateGroups"] {
        let mut one = on_all(TASK_WORKER, "USER_TASK", vec!["READ", "CLAIM", "COMPLETE"]);
        (one["resourceId"], one["resourcePropertyName"]) = ("".into(), property.into());
        all.push(one);
    }
    all
}

/// Applies a change, unless the entry or the membership exists.
async fn ensure(
    metadata: &Arc<Metadata>,
    kind: &'static str,
    operation: Operation,
    mut fields: Json,
) -> Result<(), DirectoryError> {
    let fields = fields.as_object_mut().map(std::mem::take).unwrap_or_default();
    match metadata.change(kind, operation, fields).await {
        Ok(_) | Err(DirectoryError::AlreadyExists) => Ok(()),
        Err(error) => Err(error),
    }
}

/// Creates what is missing, and changes nothing that exists.
///
/// # Errors
/// A change cannot be stored.
pub async fn create(metadata: &Arc<Metadata>, config: &Broker) -> Result<(), DirectoryError> {
    let create = |kind, fields| ensure(metadata, kind, Operation::Create, fields);
    let join_tenant = |tenant: &str, kind: &str, id: &str| {
        let fields = json!({"tenantId": tenant, "entityType": kind, "entityId": id});
        ensure(metadata, "TENANT", Operation::AddMember, fields)
    };
    for (id, name) in ROLES {
        create("ROLE", json!({"roleId": id, "name": name})).await?;
        if id != READ_ONLY {
            join_tenant(DEFAULT_TENANT, "ROLE", id).await?;
        }
    }
    for authorization in authorizations() {
        create("AUTHORIZATION", authorization).await?;
    }
    let directory = metadata.current();
    for user in &config.callers.initial_users {
        let (name, hash) = (&user.name, user.password_hash.to_string());
        let fields = json!({"username": name, "passwordHash": hash});
        match directory.get("USER", name) {
            None => create("USER", fields).await?,
            // Releases that checked no passwords stored none.
            Some(stored) if text(stored, "passwordHash").is_empty() => {
                ensure(metadata, "USER", Operation::Update, fields).await?;
            }
            Some(_) => {}
        }
        for tenant in &user.tenants {
            create("TENANT", json!({"tenantId": tenant, "name": tenant})).await?;
            join_tenant(tenant, "USER", name).await?;
        }
    }
    for (kind, ids) in [("USER", &config.admin_users), ("CLIENT", &config.admin_clients)] {
        for id in ids {
            let fields = json!({"roleId": ADMIN, "entityType": kind, "entityId": id});
            ensure(metadata, "ROLE", Operation::AddMember, fields).await?;
        }
    }
    Ok(())
}
