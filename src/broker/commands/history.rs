//! Deletion of a resource together with the history of its instances, which only the search
//! database has.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;

use super::context::Context;
use crate::reply;
use beegate_engine::{Access, Response};
use beegate_model::intent::resource_deletion;
use beegate_model::{ErrorCode, Key, PartitionId, RecordType, RejectionType, ValueType, event};
use beegate_net::Responder;
use beegate_wire::DecodeError;
use beegate_wire::msgpack::Reader;
use beegate_wire::record::{Record as _, ResourceDeletionRecord, property_bytes, with_properties};
use beegate_wire::sbe::{CommandReply, ExecuteCommandRequest, Message as _, Reply};

const FLAG: &str = "deleteHistory";
/// Delay after the log or the search database was unavailable.
const PAUSE: Duration = Duration::from_secs(1);

/// Deletes the history of processes as they finish draining, until the future is dropped.
pub async fn run(context: Arc<Context>) {
    let Some(search) = &context.search else { return };
    let mut draining = search.draining.subscribe();
    draining.mark_changed();
    while draining.changed().await.is_ok() {
        while let Err(reason) = search.delete_drained(context.time.now()).await {
            event!(Debug, "batch_operations_wait", cause = quoted(reason));
            tokio::time::sleep(PAUSE).await;
        }
    }
}

/// Whether a command is a resource deletion with `deleteHistory`.
pub fn is_requested(value_type: ValueType, record: &Bytes) -> bool {
    value_type == ValueType::ResourceDeletion && flag(record).unwrap_or(false)
}

fn flag(record: &Bytes) -> Result<bool, DecodeError> {
    let mut record = Reader::new(record);
    for _ in 0..record.map()? {
        match record.str()? {
            FLAG => return record.bool(),
            _ => record.raw().map(drop)?,
        }
    }
    Ok(false)
}

/// Lets the engine delete the resource, then starts deleting its history. A resource that was
/// deleted earlier may still have one. `command` is the whole request.
pub async fn delete(
    context: Arc<Context>,
    partition: PartitionId,
    command: Bytes,
    caller: Access,
    responder: Responder,
) {
    let payload = match deleted(&context, partition, &command, caller).await {
        Ok(payload) => payload,
        Err(problem) => reply::error(ErrorCode::InternalError, problem),
    };
    responder.reply(payload);
}

async fn deleted(
    context: &Context,
    partition: PartitionId,
    command: &Bytes,
    caller: Access,
) -> Result<Bytes, String> {
    let unreadable = |error: DecodeError| error.to_string();
    let mut request = ExecuteCommandRequest::decode(command).map_err(unreadable)?;
    // Clear the flag, or the command would be routed here again.
    let cleared = [(FLAG, property_bytes(&false))];
    request.value = with_properties(&request.value, &cleared).map_err(unreadable)?;
    let resource = ResourceDeletionRecord::from_bytes(&request.value).map_err(unreadable)?;
    let key = Key(resource.resource_key);
    let was_draining = match &context.search {
        Some(search) => search.is_draining(key).await.map_err(|error| error.to_string())?,
        None => false,
    };
    let payload = context.execute(partition, &request).await.map_err(|error| error.to_string())?;
    let Reply::Response(response) = CommandReply::decode(&payload).map_err(unreadable)? else {
        return Ok(payload);
    };
    if response.record_type != RecordType::Event
        && response.rejection_type != RejectionType::NotFound
    {
        return Ok(payload);
    }
    let Some(search) = &context.search else { return Ok(payload) };
    let kept = |reason| format!("The resource was deleted, but not its history, because {reason}");
    // Only an accepted deletion shows that the caller is permitted.
    if response.record_type == RecordType::Event && was_draining {
        let rejection = Response::Rejection {
            rejection: RejectionType::InvalidState,
            reason: format!(
                "Expected to delete process definition with key `{key}` and its history, but it is \
                 already being deleted. Repeat this once its last instance has ended."
            ),
            value: request.value,
            key: Key::NONE,
            value_type: ValueType::ResourceDeletion,
            intent: resource_deletion::DELETE,
        };
        return Ok(reply::response(partition, rejection));
    }
    // Searches that lag would miss some of its instances.
    if response.record_type == RecordType::Event
        && (!search.feed.status().is_current || search.is_draining(key).await.map_err(kept)?)
    {
        return search.delete_later(key).await.map(|()| payload).map_err(kept);
    }
    let started = search.delete_history(context.time.now(), key, caller).await.map_err(kept)?;
    let Some(started) = started else { return Ok(payload) };
    let batch = [
        ("batchOperationKey", property_bytes(&started.key.0)),
        ("batchOperationType", property_bytes(&started.kind.to_owned())),
    ];
    let event = Response::Event {
        key: Key(response.key),
        value_type: ValueType::ResourceDeletion,
        intent: resource_deletion::DELETING,
        value: with_properties(&response.value, &batch).map_err(unreadable)?,
    };
    Ok(reply::response(partition, event))
}
