//! Commands on cluster variables, which are stored with the metadata and sent to the engines.

use std::sync::Arc;

use bytes::Bytes;

use super::context::Context;
use crate::metadata::{Change, ClusterVariable, DirectoryError, EntityType, Item};
use crate::reply;
use beegate_engine::{ClusterWide, Response};
use beegate_model::intent::cluster_variable as intents;
use beegate_model::{ErrorCode, Key, PartitionId, RejectionType, ValueType};
use beegate_net::Responder;
use beegate_wire::DecodeError;
use beegate_wire::msgpack::json::msgpack_to_json;
use beegate_wire::record::{ClusterVariableRecord, Record as _, property_bytes, with_properties};

/// Makes a change of the variable in a command.
pub type Operation = fn(Item) -> Change;

/// The operation of a cluster variable command; `None` for other commands.
pub fn operation(value_type: ValueType, intent: u8) -> Option<Operation> {
    match (value_type, intent) {
        (ValueType::ClusterVariable, intents::CREATE) => Some(Change::Create),
        (ValueType::ClusterVariable, intents::UPDATE) => Some(Change::Update),
        (ValueType::ClusterVariable, intents::DELETE) => Some(Change::Delete),
        _ => None,
    }
}

/// Executes the command and responds. All engines see the change before any later command.
pub async fn change(
    context: Arc<Context>,
    partition: PartitionId,
    (operation, intent): (Operation, u8),
    needs_tenant: bool,
    value: Bytes,
    responder: Responder,
) {
    let variable = match read(&value, intent) {
        Ok(read) => read,
        Err(error) => {
            let message =
                format!("Expected to handle client message, but could not read it: {error}");
            return responder.reply(reply::error(ErrorCode::MalformedRequest, message));
        }
    };
    let name = variable.name.clone();
    let tenant = variable.tenant.clone();
    let value_type = ValueType::ClusterVariable;
    let rejected = |(rejection, reason)| Response::Rejection {
        rejection,
        reason,
        value: value.clone(),
        key: Key::NONE,
        value_type,
        intent,
    };
    let item = Item::Variable(variable);
    if let Some(id) = tenant.as_ref().filter(|id| needs_tenant && lacks_tenant(&context, id, &item))
    {
        let reason = format!("Tenant with ID '{id}' does not exist.");
        let response = rejected((RejectionType::NotFound, reason));
        return responder.reply(reply::response(partition, response));
    }
    let change = operation(item);
    let response = match context.metadata.change(change.clone()).await {
        Ok(_) => {
            // The stored value, so that concurrent changes cannot overtake each other.
            let stored = context.metadata.cluster_variable(tenant, name);
            let kind = stored
                .has_secrets
                .then(|| ("kind", property_bytes(&"SECRET_REFERENCE".to_owned())));
            let value = with_properties(&value, kind.as_slice()).unwrap_or(value);
            context.publish(ClusterWide::Variable(stored));
            // An event's intent is its command's intent plus one.
            Response::Event { key: Key::NONE, value_type, intent: intent + 1, value }
        }
        Err(DirectoryError::Unavailable(reason)) => {
            return responder.reply(reply::unavailable(&reason));
        }
        Err(error) => rejected(error.rejection(&change)),
    };
    responder.reply(reply::response(partition, response));
}

/// Whether a variable's tenant is unknown. A stored variable stays changeable without its tenant.
fn lacks_tenant(context: &Context, id: &str, variable: &Item) -> bool {
    let directory = context.metadata.current();
    !directory.contains(&EntityType::Tenant.with_id(id)) && directory.stored(variable).is_none()
}

/// The variable in a record.
fn read(record: &Bytes, intent: u8) -> Result<ClusterVariable, DecodeError> {
    let record = ClusterVariableRecord::from_bytes(record)?;
    Ok(ClusterVariable {
        name: record.name,
        tenant: (record.scope == "TENANT").then_some(record.tenant_id),
        value: msgpack_to_json(&record.value.0)?,
        metadata: msgpack_to_json(record.metadata.as_msgpack())?,
        has_secrets: intent == intents::CREATE && record.kind != "JSON",
    })
}
