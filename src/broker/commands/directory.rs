//! Commands on users, groups, roles, tenants, mapping rules, authorizations and global task
//! listeners. All are stored with the metadata; only the listeners also reach the engines.

use std::sync::Arc;

use bytes::Bytes;

use super::context::Context;
use crate::metadata::{DirectoryError, Fields, Operation, complete_task_listener};
use crate::reply;
use beegate_engine::Response;
use beegate_model::{CommandKind, ErrorCode, Key, PartitionId, RejectionType, ValueType};
use beegate_net::Responder;
use beegate_wire::msgpack::json::{JsonDialect, json_to_msgpack, msgpack_to_json};

const TYPES: [ValueType; 7] = [
    ValueType::User,
    ValueType::Group,
    ValueType::Role,
    ValueType::Tenant,
    ValueType::MappingRule,
    ValueType::Authorization,
    ValueType::GlobalListener,
];
/// The id field of each type in [`TYPES`].
const IDS: [&str; 7] =
    ["username", "groupId", "roleId", "tenantId", "mappingRuleId", "authorizationKey", "id"];

/// The kind and operation of a directory command; `None` for other commands.
#[must_use]
pub fn command(value_type: ValueType, intent: u8) -> Option<(CommandKind, Operation)> {
    use CommandKind as Kind;
    // A cheap check first: every command passes here, and few have these types.
    if !TYPES.contains(&value_type) {
        return None;
    }
    let matches = |kind: &&Kind| kind.value_type() == value_type && kind.intent() == intent;
    let kind = *Kind::ALL.iter().find(matches)?;
    let operation = match kind {
        Kind::CreateGroup
        | Kind::CreateRole
        | Kind::CreateTenant
        | Kind::CreateMappingRule
        | Kind::CreateAuthorization
        | Kind::CreateGlobalListener => Operation::Create,
        Kind::UpdateGroup
        | Kind::UpdateRole
        | Kind::UpdateTenant
        | Kind::UpdateMappingRule
        | Kind::UpdateAuthorization
        | Kind::UpdateGlobalListener => Operation::Update,
        Kind::DeleteUser
        | Kind::DeleteGroup
        | Kind::DeleteRole
        | Kind::DeleteTenant
        | Kind::DeleteMappingRule
        | Kind::DeleteAuthorization
        | Kind::DeleteGlobalListener => Operation::Delete,
        Kind::AddToGroup | Kind::AddToRole | Kind::AddToTenant => Operation::AddMember,
        Kind::RemoveFromGroup | Kind::RemoveFromRole | Kind::RemoveFromTenant => {
            Operation::RemoveMember
        }
        _ => return None,
    };
    Some((kind, operation))
}

/// Executes the command and responds.
pub async fn change(
    context: Arc<Context>,
    partition: PartitionId,
    (kind, operation): (CommandKind, Operation),
    value: Bytes,
    responder: Responder,
) {
    let (value_type, intent) = (kind.value_type(), kind.intent());
    let read = msgpack_to_json(&value).map_err(|error| error.to_string());
    let read = read.and_then(|json| serde_json::from_str(&json).map_err(|error| error.to_string()));
    let mut fields: Fields = match read {
        Ok(fields) => fields,
        Err(error) => {
            let message =
                format!("Expected to handle client message, but could not read it: {error}");
            return responder.reply(reply::error(ErrorCode::MalformedRequest, message));
        }
    };
    let id = IDS.iter().find_map(|name| fields.get(*name)).cloned().unwrap_or_default();
    let is_listener = value_type == ValueType::GlobalListener;
    let (mut value, mut invalid) = (value, None);
    if is_listener && operation != Operation::Delete {
        invalid = complete_task_listener(&mut fields).err();
        // The fields came from a record, so they can be encoded again.
        let json = serde_json::to_string(&fields).unwrap_or_default();
        value = json_to_msgpack(&json, JsonDialect::Strict).unwrap_or(value);
    }
    let rejected = |rejection, problem: &str| Response::Rejection {
        rejection,
        reason: format!("Expected to {} {value_type} {id}, but {problem}", kind.intent_name()),
        value: value.clone(),
        key: Key::NONE,
        value_type,
        intent,
    };
    if let Some(problem) = invalid {
        let refusal = rejected(RejectionType::InvalidArgument, &problem);
        return responder.reply(reply::response(partition, refusal));
    }
    let done = context.metadata.change(value_type.name(), operation, fields).await;
    if is_listener {
        context.publish_cluster_wide();
    }
    let response = match (done, operation) {
        // An event's intent is its command's intent plus one.
        (Ok(key), _) => Response::Event { key, value_type, intent: intent + 1, value },
        (Err(DirectoryError::AlreadyExists), Operation::AddMember) => {
            rejected(RejectionType::AlreadyExists, "it already has this member")
        }
        (Err(DirectoryError::AlreadyExists), _) => {
            rejected(RejectionType::AlreadyExists, "it already exists")
        }
        (Err(DirectoryError::NotFound), Operation::RemoveMember) => {
            rejected(RejectionType::NotFound, "it has no such member")
        }
        (Err(DirectoryError::NotFound), _) => {
            rejected(RejectionType::NotFound, "it does not exist")
        }
        (Err(DirectoryError::Dangling(other)), _) => {
            rejected(RejectionType::NotFound, &format!("{other} does not exist"))
        }
        (Err(DirectoryError::Protected), _) => {
            rejected(RejectionType::InvalidArgument, "the default tenant cannot be deleted")
        }
        (Err(DirectoryError::Unavailable(reason)), _) => {
            return responder.reply(reply::unavailable(&reason));
        }
    };
    responder.reply(reply::response(partition, response));
}
