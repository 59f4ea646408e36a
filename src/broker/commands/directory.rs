//! Commands on users, groups, roles, tenants, mapping rules, authorizations and global task
//! listeners. All are stored with the metadata; only listeners and groups also reach the engines.

use std::sync::Arc;

use bytes::Bytes;

use super::context::Context;
use crate::metadata::{
    Change, Collection, DirectoryError, Entity, Fields, Item, Membership, complete_task_listener,
};
use crate::reply;
use beegate_engine::{ClusterWide, CommandInput, Response};
use beegate_model::{CommandKind, ErrorCode, Key, PartitionId, RejectionType, ValueType};
use beegate_net::Responder;
use beegate_wire::msgpack::json::{JsonDialect, json_to_msgpack, msgpack_to_json};

/// What a command does with the item in its record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Operation {
    Create,
    Update,
    Delete,
    AddMember,
    RemoveMember,
}

/// A command on the directory.
#[derive(Clone, Copy, Debug)]
pub struct DirectoryCommand {
    collection: Collection,
    operation: Operation,
}

/// The directory command with this type and intent; `None` for other commands.
pub fn command(value_type: ValueType, intent: u8) -> Option<DirectoryCommand> {
    use CommandKind as Kind;
    let collection = match value_type {
        ValueType::User => Collection::Users,
        ValueType::Group => Collection::Groups,
        ValueType::Role => Collection::Roles,
        ValueType::Tenant => Collection::Tenants,
        ValueType::MappingRule => Collection::MappingRules,
        ValueType::Authorization => Collection::Authorizations,
        ValueType::GlobalListener => Collection::Listeners,
        _ => return None,
    };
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
    Some(DirectoryCommand { collection, operation })
}

/// Executes the command and responds.
pub async fn change(
    context: Arc<Context>,
    partition: PartitionId,
    command: DirectoryCommand,
    input: CommandInput,
    responder: Responder,
) {
    let payload = match read(&input.value) {
        Ok(fields) => command.execute(&context, partition, input, fields).await,
        Err(error) => {
            let message =
                format!("Expected to handle client message, but could not read it: {error}");
            reply::error(ErrorCode::MalformedRequest, message)
        }
    };
    responder.reply(payload);
}

fn read(record: &Bytes) -> Result<Fields, Box<dyn std::error::Error + Send + Sync>> {
    Ok(serde_json::from_str(&msgpack_to_json(record)?)?)
}

impl DirectoryCommand {
    async fn execute(
        self,
        context: &Context,
        partition: PartitionId,
        CommandInput { mut value, value_type, intent, access, .. }: CommandInput,
        mut fields: Fields,
    ) -> Bytes {
        let is_listener = self.collection == Collection::Listeners;
        let mut invalid = None;
        if is_listener && self.operation != Operation::Delete {
            invalid = complete_task_listener(&mut fields).err();
            // The fields came from a record, so they can be encoded again.
            let json = serde_json::to_string(&fields).unwrap_or_default();
            value = json_to_msgpack(&json, JsonDialect::Strict).unwrap_or(value);
        }
        let item = Item::from_fields(self.collection, &fields);
        let id = item.id();
        let change = self.change(item, &fields);
        let rejected = |(rejection, reason)| {
            let value = value.clone();
            let key = Key::NONE;
            let response =
                Response::Rejection { rejection, reason, value, key, value_type, intent };
            reply::response(partition, response)
        };
        if let Some(problem) = invalid {
            let reason =
                format!("Expected to {} global task listener '{id}', but {problem}", change.verb());
            return rejected((RejectionType::InvalidArgument, reason));
        }
        if let Some(rejection) = context.authority.validate(&access, &change) {
            return rejected(rejection);
        }
        let result = context.metadata.change(change.clone()).await;
        if is_listener {
            context.publish(ClusterWide::TaskListeners(context.metadata.task_listeners()));
        } else if self.collection == Collection::Groups {
            let name = context.metadata.group_name(&id);
            context.publish(ClusterWide::Group(id, name));
        }
        match result {
            Ok(key) => {
                // An event's intent is its command's intent plus one.
                let event = Response::Event { key, value_type, intent: intent + 1, value };
                reply::response(partition, event)
            }
            Err(DirectoryError::Unavailable(reason)) => reply::unavailable(&reason),
            Err(error) => rejected(error.rejection(&change)),
        }
    }

    /// The change for the item in a record. With a member, that item is its owner.
    fn change(self, item: Item, record: &Fields) -> Change {
        let membership =
            |owner| Item::Membership(Membership { owner, member: Entity::member_in(record) });
        match (self.operation, item) {
            (Operation::AddMember, Item::Container(owner)) => {
                Change::Create(membership(owner.entity))
            }
            (Operation::RemoveMember, Item::Container(owner)) => {
                Change::Delete(membership(owner.entity))
            }
            (Operation::Create | Operation::AddMember, item) => Change::Create(item),
            (Operation::Update, item) => Change::Update(item),
            (Operation::Delete | Operation::RemoveMember, item) => Change::Delete(item),
        }
    }
}
