//! Tests of complete brokers over loopback, with scripted engines and with the real one.

mod batches;
mod cluster_variables;
mod commands;
mod compatibility;
mod damage;
mod deletions;
mod directory;
mod encodings;
mod exports;
mod extensions;
mod formats;
mod groups;
mod lag;
mod limits;
mod members;
mod migration;
mod persistence;
pub mod process;
mod purges;
mod recovery;
mod scenarios;
mod script;
mod siblings;
mod stored_models;
mod task_listeners;
mod upgrade;

use std::time::Duration;

use bytes::Bytes;

use super::*;
use beegate_engine::Engine;
use beegate_model::{ErrorCode, Key, RecordType, ValueType};
use beegate_net::{Endpoint, EndpointOptions, Messenger, MessengerOptions, RequestError};
use beegate_wire::address::Address;
use beegate_wire::record::AuthInfo;
use beegate_wire::sbe::Message as _;
use beegate_wire::sbe::{ErrorResponse, ExecuteCommandRequest, ExecuteCommandResponse, Header};
use script::Script;

/// The binary's allocator, which is faster than the system's.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

pub use harness::eventually;

pub const TIMEOUT: Duration = Duration::from_secs(10);

pub fn broker_config() -> (config::Broker, config::Cluster) {
    let mut config = config::Config::defaults();
    config.broker.command_port = harness::ports::next();
    config.broker.internal_port = harness::ports::next();
    config.cluster.membership.gossip_interval = Duration::from_millis(20);
    config.cluster.membership.probe_interval = Duration::from_millis(100);
    config.cluster.membership.probe_timeout = Duration::from_secs(1);
    config.cluster.membership.failure_timeout = Duration::from_millis(300);
    (config.broker, config.cluster)
}

/// Starts a broker for gateways with the default frame size.
pub fn start(
    config: &config::Broker,
    cluster: &config::Cluster,
) -> Result<BrokerHandle, BrokerError> {
    crate::start(config, cluster, Limits::default().frame_bytes)
}

pub fn scripted(limits: Limits) -> BrokerHandle {
    let (broker, cluster) = broker_config();
    start_with(&broker, &cluster, limits, Arc::new(Script::new)).unwrap()
}

pub fn messenger() -> Messenger {
    let options = EndpointOptions { connect_timeout: TIMEOUT, frame_bytes_max: 64 << 20 };
    let endpoint = Endpoint::new("zeebe-cluster", Address::new("127.0.0.1", 9), options);
    Messenger::new(endpoint, MessengerOptions::default())
}

/// A command whose value is read by the script.
pub fn command(value: &str) -> ExecuteCommandRequest {
    ExecuteCommandRequest {
        partition: 1,
        key: -1,
        value_type: ValueType::Message.to_wire(),
        intent: 0,
        operation_reference: -1,
        value: Bytes::copy_from_slice(value.as_bytes()),
        authorization: AuthInfo::unknown(),
    }
}

pub async fn send_request(
    messenger: &Messenger,
    broker: &BrokerHandle,
    subject: &str,
    payload: Bytes,
) -> Result<Bytes, RequestError> {
    messenger.request(broker.command_address(), subject, payload, TIMEOUT).await
}

/// The error reply to a payload.
pub async fn refused(broker: &BrokerHandle, subject: &str, payload: Bytes) -> (ErrorCode, String) {
    let outcome = send_request(&messenger(), broker, subject, payload).await.unwrap();
    let ErrorResponse { code, message } = ErrorResponse::decode(&outcome).unwrap();
    (code, message)
}

/// The event reply to a scripted command.
pub async fn run(messenger: &Messenger, broker: &BrokerHandle, value: &str) -> Bytes {
    let payload = reply::encode(&command(value));
    let outcome = send_request(messenger, broker, "command-api-1", payload).await.unwrap();
    let response = ExecuteCommandResponse::decode(&outcome).unwrap();
    assert_eq!(response.record_type, RecordType::Event);
    response.value
}
