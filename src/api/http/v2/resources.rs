//! `/v2/resources`.

use actix_web::http::StatusCode;
use bytes::Bytes;

use super::super::endpoint::Handler;
use super::super::input::Input;
use super::super::json::{Object, request};
use super::super::plain::{Field, Plain, Target, Type, added, required};
use super::super::problem::{Problem, Violations};
use crate::call::fields::DELETE_HISTORY;
use beegate_model::{Command, CommandKind, Key, Reply};
use beegate_wire::DecodeError;
use beegate_wire::record::{
    FetchedResource, Record, ResourceDeletionRecord, from_properties, property_bytes,
};

request! {
    struct DeleteRequest<'a> {
        operation_reference: i64 = "operationReference";
        delete_history: bool = DELETE_HISTORY;
    }
}

const FIELDS: &[Field] = &[
    required("resourceId", Type::String),
    required("resourceName", Type::String),
    required("version", Type::Number),
    required("versionTag", Type::NullIfEmpty),
    added("deploymentKey", Type::String),
    required("tenantId", Type::String),
    required("resourceKey", Type::String),
];

/// Looks up the metadata of a resource (8.7).
pub(super) const GET: Handler = Handler::plain(Plain {
    response: Some((StatusCode::OK, FIELDS)),
    ..Plain::new(CommandKind::FetchResource, Target::Key)
});

pub(super) fn delete(input: &Input<'_>) -> Result<Command, Problem> {
    let request: DeleteRequest<'_> = input.optional()?;
    let mut violations = Violations::default();
    violations.operation_reference(request.operation_reference);
    violations.check()?;
    let record =
        ResourceDeletionRecord { resource_key: input.key.0, ..ResourceDeletionRecord::default() };
    let mut fields = input.versioned();
    fields.flag(&DELETE_HISTORY, request.delete_history);
    let command = input.with(fields, input.keyed(&record))?;
    Ok(Command { operation_reference: request.operation_reference, ..command })
}

/// Whether a deletion includes the history.
pub(in crate::http) fn deletes_history(input: &Input<'_>) -> Result<bool, Problem> {
    Ok(input.optional::<DeleteRequest<'_>>()?.delete_history == Some(true))
}

/// The response of 8.9 and later.
pub(super) fn deleted(reply: &Reply, out: &mut Object<'_>) -> Result<(), DecodeError> {
    let record = ResourceDeletionRecord::from_bytes(&reply.value)?;
    out.key("resourceKey", record.resource_key);
    if record.batch_operation_key < 0 {
        out.raw("batchOperation", "null");
        return Ok(());
    }
    out.object("batchOperation", |o| {
        o.key("batchOperationKey", record.batch_operation_key);
        o.string("batchOperationType", &record.batch_operation_type);
        Ok(())
    })
}

/// The record of a command that fetches a resource.
pub(in crate::http) fn fetch(key: Key) -> Bytes {
    from_properties(&[("resourceKey", property_bytes(&key.0))])
}

/// The name and content of a fetched resource.
pub(in crate::http) fn content(reply: &Reply) -> Result<(String, Bytes), DecodeError> {
    let FetchedResource { resource_name, resource } = FetchedResource::from_bytes(&reply.value)?;
    Ok((resource_name, resource.0))
}
