//! `[monitoring]`: the listener for health checks and metrics.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::tls::ServerTls;
use crate::base_path::BasePath;
use crate::value;

/// `[monitoring]`.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
#[allow(missing_docs, reason = "defaults.toml documents every key")]
pub struct Monitoring {
    #[serde(deserialize_with = "crate::host::deserialize")]
    pub host: String,
    pub port: u16,
    pub base_path: BasePath,
    pub management: bool,
    #[serde(with = "value::duration")]
    pub brokers_max_downtime: Duration,
    #[serde(with = "value::duration")]
    pub leaders_max_downtime: Duration,
    pub memory_threshold: f64,
    pub created_series: bool,
    pub caller_metrics: bool,
    pub tls: ServerTls,
}
