//! Deletes a resource together with what its instances left behind. Engines know nothing of that.

use std::sync::Arc;

use bytes::Bytes;

use super::context::Context;
use crate::reply;
use beegate_model::{ErrorCode, Key, PartitionId, RecordType, ValueType};
use beegate_net::Responder;
use beegate_wire::DecodeError;
use beegate_wire::msgpack::Reader;
use beegate_wire::record::{Record as _, ResourceDeletionRecord, property_bytes, with_properties};
use beegate_wire::sbe::{
    CommandReply, ExecuteCommandRequest, ExecuteCommandResponse, Message as _, Reply,
};

const WANTED: &str = "deleteHistory";

/// Whether a command wants that.
#[must_use]
pub fn is_wanted(value_type: ValueType, record: &Bytes) -> bool {
    value_type == ValueType::ResourceDeletion && flag(record).unwrap_or(false)
}

fn flag(record: &Bytes) -> Result<bool, DecodeError> {
    let mut record = Reader::new(record);
    for _ in 0..record.map()? {
        match record.str()? {
            WANTED => return record.bool(),
            _ => record.raw().map(drop)?,
        }
    }
    Ok(false)
}

/// Has the engine delete the resource, then begins to forget the rest. `command` is the whole request.
pub async fn delete(
    context: Arc<Context>,
    partition: PartitionId,
    command: Bytes,
    responder: Responder,
) {
    let answer = match deleted(&context, partition, &command).await {
        Ok(answer) => answer,
        Err(why) => reply::error(ErrorCode::InternalError, why),
    };
    responder.reply(answer);
}

async fn deleted(
    context: &Context,
    partition: PartitionId,
    command: &Bytes,
) -> Result<Bytes, String> {
    let unreadable = |error: DecodeError| error.to_string();
    let mut request = ExecuteCommandRequest::decode(command).map_err(unreadable)?;
    // Else this would be asked again.
    let not_again = [(WANTED, property_bytes(&false))];
    request.value = with_properties(&request.value, &not_again).map_err(unreadable)?;
    let resource = ResourceDeletionRecord::from_bytes(&request.value).map_err(unreadable)?;
    let answer = context.execute(partition, &request).await.map_err(|error| error.to_string())?;
    let done = match CommandReply::decode(&answer).map_err(unreadable)? {
        Reply::Response(response) if response.record_type == RecordType::Event => response,
        _ => return Ok(answer),
    };
    let Some(search) = &context.search else { return Ok(answer) };
    let begun = search.forget_history(context.time.now(), Key(resource.resource_key)).await;
    let Some(begun) = begun else { return Ok(answer) };
    let batch = [
        ("batchOperationKey", property_bytes(&begun.key.0)),
        ("batchOperationType", property_bytes(&begun.kind.to_owned())),
    ];
    let value = with_properties(&done.value, &batch).map_err(unreadable)?;
    Ok(reply::encode(&ExecuteCommandResponse { value, ..done }))
}
