//! `/v2/resources`.

use bytes::Bytes;

use super::super::input::Input;
use super::super::json::{Object, request};
use super::super::problem::{Problem, Violations};
use crate::call::Newer;
use beegate_model::{Command, Key, Release, Reply};
use beegate_wire::DecodeError;
use beegate_wire::record::{
    FetchedResource, Record, ResourceDeletionRecord, property_bytes, with_properties,
};

request! {
    struct DeleteRequest<'a> {
        operation_reference: i64 = "operationReference";
        delete_history: bool = "deleteHistory";
    }
}

pub(super) fn delete(input: &Input<'_>) -> Result<Command, Problem> {
    let request: DeleteRequest<'_> = input.optional()?;
    let mut violations = Violations::default();
    violations.operation_reference(request.operation_reference);
    violations.check()?;
    let record =
        ResourceDeletionRecord { resource_key: input.key.0, ..ResourceDeletionRecord::default() };
    let mut newer = Newer::default();
    newer.flag("deleteHistory", Release::V8_9, request.delete_history);
    let command = input.with(newer, input.keyed(&record))?;
    Ok(Command { operation_reference: request.operation_reference, ..command })
}

/// What 8.9 answers.
pub(super) fn deleted(reply: &Reply, answer: &mut Object<'_>) -> Result<(), DecodeError> {
    let record = ResourceDeletionRecord::from_bytes(&reply.value)?;
    answer.key("resourceKey", record.resource_key);
    if record.batch_operation_key < 0 {
        answer.raw("batchOperation", "null");
        return Ok(());
    }
    answer.object("batchOperation", |o| {
        o.key("batchOperationKey", record.batch_operation_key);
        o.string("batchOperationType", &record.batch_operation_type);
        Ok(())
    })
}

/// The record that asks for one.
pub(in crate::http) fn fetch(key: Key) -> Bytes {
    with_properties(&Bytes::new(), &[("resourceKey", property_bytes(&key.0))])
        .expect("a new record")
}

/// The name of a fetched resource and what is in it.
pub(in crate::http) fn content(reply: &Reply) -> Result<(String, Bytes), DecodeError> {
    let FetchedResource { resource_name, resource } = FetchedResource::from_bytes(&reply.value)?;
    Ok((resource_name, resource.0))
}
