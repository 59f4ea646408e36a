//! `[log]`, `[access_log]`, `[audit_log]` and `[slow_log]`: the process log and the request logs.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::value;

/// `[log]`: the process log.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
#[allow(missing_docs, reason = "defaults.toml documents every key")]
pub struct Log {
    pub level: String,
    pub modules: Vec<String>,
    pub format: LogFormat,
    pub errors_per_second: u32,
}

/// The format of log lines.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum LogFormat {
    /// `key=value` pairs.
    #[serde(alias = "Console", alias = "console")]
    Text,
    /// One JSON object per line.
    #[serde(alias = "Stackdriver", alias = "stackdriver")]
    Json,
}

/// `[access_log]`.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
#[allow(missing_docs, reason = "defaults.toml documents every key")]
pub struct AccessLog {
    pub enabled: bool,
    pub file: String,
    pub format: LogFormat,
    pub sample: f64,
}

/// `[audit_log]`.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
#[allow(missing_docs, reason = "defaults.toml documents every key")]
pub struct AuditLog {
    pub enabled: bool,
    pub file: String,
    pub format: LogFormat,
}

/// `[slow_log]`.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
#[allow(missing_docs, reason = "defaults.toml documents every key")]
pub struct SlowLog {
    pub enabled: bool,
    #[serde(with = "value::duration")]
    pub threshold: Duration,
    pub keep: usize,
    pub log: bool,
}
