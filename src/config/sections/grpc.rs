//! `[grpc]`: the gRPC listener.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::proxies::ProxyProtocol;
use super::tls::ServerTls;
use crate::value;

/// `[grpc]`.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
#[allow(missing_docs, reason = "defaults.toml documents every key")]
pub struct Grpc {
    #[serde(deserialize_with = "crate::host::deserialize")]
    pub host: String,
    pub port: u16,
    #[serde(with = "value::size")]
    pub max_message_size: usize,
    #[serde(with = "value::duration")]
    pub min_keep_alive_interval: Duration,
    pub ping_policy: PingPolicy,
    #[serde(with = "value::duration")]
    pub max_connection_age: Duration,
    #[serde(with = "value::duration")]
    pub max_connection_age_grace: Duration,
    #[serde(with = "value::duration")]
    pub max_connection_idle: Duration,
    pub proxy_protocol: ProxyProtocol,
    pub compression: bool,
    pub reflection: bool,
    pub tls: ServerTls,
}

/// When a client is disconnected for pinging too often.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum PingPolicy {
    /// When it exceeds `abuse.pings`.
    Tolerant,
    /// Like the JVM gateway: when it pings sooner than `min_keep_alive_interval`.
    Strict,
    /// Never.
    Off,
}
