//! Commands about users, groups, roles, tenants, mapping rules and authorizations, which are only kept, to be
//! searched, and about listeners of all user tasks, which the engines are told.

use std::sync::Arc;

use bytes::Bytes;

use super::context::Context;
use crate::reply;
use crate::search::{DirectoryError, Fields, Operation, complete_task_listener};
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
/// What identifies one of each.
const IDS: [&str; 7] =
    ["username", "groupId", "roleId", "tenantId", "mappingRuleId", "authorizationKey", "id"];

/// The command about these that has such a value type and intent, and what it does.
#[must_use]
pub fn command(value_type: ValueType, intent: u8) -> Option<(CommandKind, Operation)> {
    use CommandKind as Kind;
    // All commands pass here, and few are of these types.
    if !TYPES.contains(&value_type) {
        return None;
    }
    let is_it = |kind: &&Kind| kind.value_type() == value_type && kind.intent() == intent;
    let kind = *Kind::ALL.iter().find(is_it)?;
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

/// Does it and answers the command.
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
    let mut members: Fields = match read {
        Ok(members) => members,
        Err(error) => {
            let message =
                format!("Expected to handle client message, but could not read it: {error}");
            return responder.reply(reply::error(ErrorCode::MalformedRequest, message));
        }
    };
    let id = IDS.iter().find_map(|name| members.get(*name)).cloned().unwrap_or_default();
    let is_listener = value_type == ValueType::GlobalListener;
    let (mut value, mut wrong) = (value, None);
    if is_listener && operation != Operation::Delete {
        wrong = complete_task_listener(&mut members).err();
        // Its members were read from a record, so they fit into one.
        let whole = serde_json::to_string(&members).unwrap_or_default();
        value = json_to_msgpack(&whole, JsonDialect::Strict).unwrap_or(value);
    }
    let rejected = |rejection, why: &str| Response::Rejection {
        rejection,
        reason: format!("Expected to {} {value_type} {id}, but {why}", kind.intent_name()),
        value: value.clone(),
        key: Key::NONE,
        value_type,
        intent,
    };
    if let Some(why) = wrong {
        let refusal = rejected(RejectionType::InvalidArgument, &why);
        return responder.reply(reply::response(partition, refusal));
    }
    let done = match &context.search {
        Some(search) => search.change_directory(value_type.name(), operation, members).await,
        None => None,
    };
    if is_listener {
        context.publish_cluster_wide().await;
    }
    let response = match done {
        // The event of a command has the next number.
        Some(Ok(key)) => Response::Event { key, value_type, intent: intent + 1, value },
        Some(Err(DirectoryError::Known)) => rejected(
            RejectionType::AlreadyExists,
            match operation {
                Operation::AddMember => "the member belongs to it already",
                _ => "there is one already",
            },
        ),
        Some(Err(DirectoryError::Unknown)) => rejected(
            RejectionType::NotFound,
            match operation {
                Operation::RemoveMember => "it has no such member",
                _ => "there is none",
            },
        ),
        None => {
            return responder.reply(reply::error(ErrorCode::InternalError, "it cannot be kept"));
        }
    };
    responder.reply(reply::response(partition, response));
}
