//! `/v2/authorizations` (8.8).

use bytes::Bytes;

use super::super::ids::IdRule;
use super::super::input::{Input, constant};
use super::super::json::{Object, request};
use super::super::problem::{Problem, Violations};
use crate::call::fields::RESOURCE_PROPERTY;
use beegate_model::{Command, Key, PartitionId, Release, Reply, Route};
use beegate_wire::DecodeError;
use beegate_wire::record::{Symbol, from_properties, property_bytes};

request! {
    struct AuthorizationRequest<'a> {
        owner_id: String = "ownerId", Required;
        owner_type: String = "ownerType", Required;
        /// `*` matches every resource. Exactly one of resourceId and resourcePropertyName is
        /// required.
        resource_id: String = "resourceId";
        resource_property_name: String = RESOURCE_PROPERTY;
        resource_type: String = "resourceType", Required;
        permission_types: Vec<String> = "permissionTypes", Required;
    }
}

/// The resource id that stands for all resources of a type.
const WILDCARD: &str = "*";

// The constants of 8.10, separated by spaces. Brokers cannot read a record with any other.
const OWNER_TYPES: &str = "CLIENT GROUP MAPPING_RULE ROLE UNSPECIFIED USER";
const RESOURCE_TYPES: &str = "\
    AUDIT_LOG AUTHORIZATION BACKUP BATCH CLUSTER_VARIABLE COMPONENT DECISION_DEFINITION \
    DECISION_REQUIREMENTS_DEFINITION DOCUMENT EXPORTER EXPRESSION GLOBAL_LISTENER GROUP \
    MAPPING_RULE MESSAGE PROCESS_DEFINITION RESOURCE ROLE SECRET SYSTEM TENANT USER USER_TASK";
const PERMISSION_TYPES: &str = "\
    ACCESS CANCEL_PROCESS_INSTANCE CLAIM CLAIM_USER_TASK COMPLETE COMPLETE_USER_TASK CREATE \
    CREATE_BATCH_OPERATION_CANCEL_PROCESS_INSTANCE \
    CREATE_BATCH_OPERATION_DELETE_DECISION_DEFINITION \
    CREATE_BATCH_OPERATION_DELETE_DECISION_INSTANCE \
    CREATE_BATCH_OPERATION_DELETE_PROCESS_DEFINITION \
    CREATE_BATCH_OPERATION_DELETE_PROCESS_INSTANCE \
    CREATE_BATCH_OPERATION_MIGRATE_PROCESS_INSTANCE \
    CREATE_BATCH_OPERATION_MODIFY_PROCESS_INSTANCE CREATE_BATCH_OPERATION_RESOLVE_INCIDENT \
    CREATE_BATCH_OPERATION_SUSPEND_PROCESS_INSTANCE CREATE_BATCH_OPERATION_UPDATE_JOB \
    CREATE_DECISION_INSTANCE CREATE_PROCESS_INSTANCE CREATE_TASK_LISTENER DELETE \
    DELETE_DECISION_INSTANCE DELETE_DRD DELETE_FORM DELETE_PROCESS DELETE_PROCESS_INSTANCE \
    DELETE_RESOURCE DELETE_TASK_LISTENER EVALUATE MODIFY_PROCESS_INSTANCE PAUSE READ \
    READ_DECISION_DEFINITION READ_DECISION_INSTANCE READ_JOB_METRIC READ_PROCESS_DEFINITION \
    READ_PROCESS_INSTANCE READ_TASK_LISTENER READ_USAGE_METRIC READ_USER_TASK RESTORE REVEAL \
    SUSPEND_PROCESS_INSTANCE UPDATE UPDATE_PROCESS_INSTANCE UPDATE_TASK_LISTENER UPDATE_USER_TASK";

const ROUTE: Route = Route::Partition(PartitionId::DEPLOYMENT);

pub(super) fn create(input: &Input<'_>) -> Result<Command, Problem> {
    write(input, Vec::new())
}

pub(super) fn created(reply: &Reply, out: &mut Object<'_>) -> Result<(), DecodeError> {
    out.key("authorizationKey", reply.key.0);
    Ok(())
}

pub(super) fn update(input: &Input<'_>) -> Result<Command, Problem> {
    write(input, vec![("authorizationKey", property_bytes(&input.key.0))])
}

/// The matcher has no default in the record, so even a deletion must have one.
pub(super) fn delete(input: &Input<'_>) -> Result<Command, Problem> {
    let record = from_properties(&[
        ("authorizationKey", property_bytes(&input.key.0)),
        ("resourceMatcher", property_bytes(&Symbol::Borrowed("UNSPECIFIED"))),
    ]);
    Ok(input.raw(ROUTE, input.key, record))
}

/// The command of a creation or update, whose record starts with `properties`.
fn write(input: &Input<'_>, mut properties: Vec<(&str, Bytes)>) -> Result<Command, Problem> {
    let request: AuthorizationRequest<'_> = input.required()?;
    let [owner_id, owner_type, resource_id, resource_type] =
        [request.owner_id, request.owner_type, request.resource_id, request.resource_type]
            .map(Option::unwrap_or_default);
    let property_name = request.resource_property_name.filter(|name| !name.is_empty());
    let owner_type = constant(owner_type, OWNER_TYPES.split(' '));
    let resource_type = constant(resource_type, RESOURCE_TYPES.split(' '));
    let permissions = request.permission_types.unwrap_or_default().into_iter();
    let permissions: Vec<_> =
        permissions.map(|permission| constant(permission, PERMISSION_TYPES.split(' '))).collect();

    let mut violations = Violations::default();
    let pattern = input.id_pattern;
    IdRule::of_entity(&owner_type).check("ownerId", &owner_id, pattern, &mut violations);
    check_constant(input, "ownerType", &owner_type, OWNER_TYPES, &mut violations);
    let matcher = match &property_name {
        Some(name) => {
            IdRule::Pattern.check("resourcePropertyName", name, pattern, &mut violations);
            let given = [!resource_id.is_empty(), true];
            violations.exactly_one(["resourceId", "resourcePropertyName"], given);
            "PROPERTY"
        }
        None if resource_id == WILDCARD => "ANY",
        None => {
            IdRule::Pattern.check("resourceId", &resource_id, pattern, &mut violations);
            "ID"
        }
    };
    check_constant(input, "resourceType", &resource_type, RESOURCE_TYPES, &mut violations);
    if permissions.is_empty() {
        violations.missing("permissionTypes");
    }
    for permission in &permissions {
        check_constant(input, "permissionTypes", permission, PERMISSION_TYPES, &mut violations);
    }
    violations.check()?;

    properties.extend([
        ("ownerId", property_bytes(&owner_id)),
        ("ownerType", property_bytes(&owner_type)),
        ("resourceId", property_bytes(&resource_id)),
        ("resourceType", property_bytes(&resource_type)),
        ("resourceMatcher", property_bytes(&Symbol::Borrowed(matcher))),
        ("permissionTypes", property_bytes(&permissions)),
    ]);
    let mut fields = input.versioned();
    fields.string(&RESOURCE_PROPERTY, property_name);
    input.with(fields, input.raw(ROUTE, Key::NONE, from_properties(&properties)))
}

/// Brokers newer than 8.10 may have more constants, so they receive any value.
fn check_constant(input: &Input<'_>, field: &str, value: &str, known: &str, out: &mut Violations) {
    let newer = input.cluster.release() > Some(Release::V8_10);
    if value.is_empty() {
        out.missing(field);
    } else if !newer && !known.split(' ').any(|constant| constant == value) {
        out.value(field, value, "one of the values that the API defines");
    }
}
