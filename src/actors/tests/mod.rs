//! Tests of the whole path against a scripted broker.

mod channels;
mod claims;
mod cluster;
mod failures;
mod faults;
mod fixture;
mod handover;
mod holding;
mod idempotency;
mod jobs;
mod overload;
mod panics;
mod path;
mod peers;
mod physical_tenants;
mod polls;
mod probes;
mod procedures;
mod releases;
mod scenes;
mod threads;

use std::time::Duration;

use bytes::Bytes;
use harness::broker::{self, endpoint};

use self::fixture::{Fixture, StopOnDrop, gateway};
use super::gateway::{CallScope, Gateway, SessionHandle, SessionInfo};
use super::runtime::supervise::Fatal;
use beegate_config::Config;
use beegate_error::GatewayError;
use beegate_model::{ClusterView, Command, CommandKind, Frontend, Key, PartitionId, Reply, Route};
use beegate_wire::Address;

pub use harness::{TEST_TIMEOUT, eventually};

fn config() -> Config {
    harness::raise_file_limit();
    let mut config = Config::defaults();
    config.threads.data = 2;
    config.cluster.connect_timeout = TEST_TIMEOUT;
    config
}

/// A configuration with the retries of the JVM gateway, which report a failure without waiting.
fn exact() -> Config {
    let mut config = config();
    config.compatibility.exact = true;
    config
}

fn session(gateway: &Gateway) -> SessionHandle {
    gateway
        .open_session(SessionInfo { frontend: Frontend::Grpc, peer: None, principal: None })
        .unwrap()
}

/// A command for the partition of this key, as gRPC sends it.
fn keyed(partition: u16, counter: u64) -> Command {
    let key = Key::new(PartitionId(partition), counter);
    Command {
        kind: CommandKind::CompleteJob,
        key,
        route: Route::Key(key),
        operation_reference: None,
        value: Bytes::from_static(b"\x80"),
        authorization: Bytes::from_static(b"\x80").into(),
        requirement: None,
        transport_retry: true,
        timeout: None,
    }
}

/// Like [`keyed`], but a command that is never repeated.
fn unrepeatable(partition: u16, counter: u64) -> Command {
    Command { kind: CommandKind::FailJob, ..keyed(partition, counter) }
}

fn creation() -> Command {
    Command {
        kind: CommandKind::CreateProcessInstance,
        key: Key::NONE,
        route: Route::Creation,
        transport_retry: false,
        ..keyed(1, 1)
    }
}

async fn execute(session: &SessionHandle, command: Command) -> Result<Reply, GatewayError> {
    tokio::time::timeout(TEST_TIMEOUT, session.execute(command)).await.expect("a response in time")
}

/// Waits for the connection to the leader of partition 1, so that a short timeout need not cover
/// the dialling.
async fn connected(gateway: &Gateway) {
    eventually("connected", || observed(gateway, 1)["connection"]["state"] == "connected").await;
}

/// The published state of a partition's leader connection.
fn observed(gateway: &Gateway, partition: u16) -> serde_json::Value {
    let name = format!("leader-connection[partition={partition}]");
    let found = gateway.actors().into_iter().find(|actor| actor.name == name);
    found.map(|actor| actor.observed).unwrap_or_default()
}

type Call = tokio::task::JoinHandle<Result<Reply, GatewayError>>;

/// Executes a command in its own task.
fn call(session: &SessionHandle, command: Command) -> Call {
    let session = session.clone();
    tokio::spawn(async move { execute(&session, command).await })
}

/// The scope of an anonymous call to this gateway's physical tenant.
fn in_physical_tenant(gateway: &Gateway) -> CallScope {
    CallScope { physical_tenant: Some(gateway.physical_tenant_path()), ..CallScope::default() }
}
