//! Conversion of protobuf requests to commands, and of replies to responses: one function per rpc
//! and direction.
//!
//! The functions are pure: no IO, no clock. The broker protocol determines the content of a command
//! (command-api §2.7). Requests are validated only as far as the JVM gateway validates them; the
//! rest is left to the broker.

pub mod activated;
pub mod decision;
pub mod deployment;
pub mod document;
pub mod job;
pub mod message;
pub mod process_instance;
pub mod variable;

use bytes::Bytes;

use crate::call::Caller;
use beegate_error::GatewayError;
use beegate_model::{Command, CommandKind, Key, PartitionId, Reply, Route};
use beegate_wire::record::Record;

/// A command to the partition in the upper bits of `key`.
fn keyed<R: Record>(kind: CommandKind, key: i64, record: &R, caller: &Caller) -> Command {
    command(kind, Key(key), Route::Key(Key(key)), record, caller)
}

/// A command that addresses no existing entity.
fn unkeyed<R: Record>(kind: CommandKind, route: Route, record: &R, caller: &Caller) -> Command {
    command(kind, Key::NONE, route, record, caller)
}

fn command<R: Record>(
    kind: CommandKind,
    key: Key,
    route: Route,
    record: &R,
    caller: &Caller,
) -> Command {
    // A creation tries the next partition instead of waiting for a leader (command-api §3.4).
    let transport_retry = route != Route::Creation;
    Command {
        kind,
        key,
        route,
        operation_reference: None,
        value: record.to_bytes(),
        authorization: caller.authorization(),
        requirement: None,
        transport_retry,
        timeout: None,
    }
}

/// The partition that receives every deployment.
const DEPLOYMENT: Route = Route::Partition(PartitionId::DEPLOYMENT);

/// The record in a reply.
fn read<R: Record>(reply: &Reply) -> Result<R, GatewayError> {
    R::from_bytes(&reply.value).map_err(|e| {
        GatewayError::Internal(format!("unreadable {} in the reply: {e}", reply.value_type))
    })
}

/// Correlation keys route by their bytes.
fn correlation_route(key: &str) -> Route {
    Route::CorrelationKey(Bytes::copy_from_slice(key.as_bytes()))
}

#[cfg(test)]
mod golden_tests;
