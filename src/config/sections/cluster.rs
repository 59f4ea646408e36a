//! `[cluster]`: the connection to the brokers and cluster membership.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::tls::ClusterTls;
use crate::contact_point::ContactPoint;
use crate::value;

/// `[cluster]`.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
#[allow(missing_docs, reason = "defaults.toml documents every key")]
pub struct Cluster {
    pub name: String,
    pub initial_contact_points: Vec<ContactPoint>,
    pub member_id: String,
    #[serde(deserialize_with = "crate::host::deserialize")]
    pub host: String,
    pub port: u16,
    #[serde(deserialize_with = "crate::host::deserialize")]
    pub advertised_host: String,
    pub advertised_port: u16,
    #[serde(with = "value::duration")]
    pub request_timeout: Duration,
    #[serde(with = "value::duration")]
    pub leader_wait: Duration,
    #[serde(with = "value::duration")]
    pub connect_timeout: Duration,
    pub compression: Compression,
    pub tls: ClusterTls,
    pub membership: Membership,
}

/// The compression of TCP connections between members.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "lowercase", try_from = "String")]
#[allow(missing_docs, reason = "the names are the algorithms")]
pub enum Compression {
    None,
    Gzip,
    Snappy,
}

impl Compression {
    /// Its value in the configuration.
    pub const fn name(self) -> &'static str {
        match self {
            Self::None => "none",
            Self::Gzip => "gzip",
            Self::Snappy => "snappy",
        }
    }
}

/// Ignores case, as the JVM does.
impl TryFrom<String> for Compression {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        match text.trim().to_ascii_lowercase().as_str() {
            "" | "none" => Ok(Self::None),
            "gzip" => Ok(Self::Gzip),
            "snappy" => Ok(Self::Snappy),
            _ => Err(format!("must be none, gzip or snappy, not `{text}`")),
        }
    }
}

/// `[cluster.membership]`.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
#[allow(missing_docs, reason = "defaults.toml documents every key")]
pub struct Membership {
    pub broadcast_updates: bool,
    pub broadcast_disputes: bool,
    pub notify_suspect: bool,
    #[serde(with = "value::duration")]
    pub gossip_interval: Duration,
    pub gossip_fanout: usize,
    #[serde(with = "value::duration")]
    pub probe_interval: Duration,
    #[serde(with = "value::duration")]
    pub probe_timeout: Duration,
    pub suspect_probes: usize,
    #[serde(with = "value::duration")]
    pub failure_timeout: Duration,
    #[serde(with = "value::duration")]
    pub sync_interval: Duration,
}
