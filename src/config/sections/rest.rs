//! `[rest]`: the REST listener and forwarding to the cluster.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::proxies::ProxyProtocol;
use super::tls::ServerTls;
use crate::base_path::BasePath;
use crate::id_pattern::IdPattern;
use crate::value;

/// `[rest]`.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
#[allow(missing_docs, reason = "defaults.toml documents every key")]
pub struct Rest {
    pub enabled: bool,
    pub host: String,
    pub port: u16,
    pub base_path: BasePath,
    pub allowed_origins: Vec<String>,
    #[serde(with = "value::size")]
    pub max_body_size: usize,
    pub id_pattern: IdPattern,
    pub keys: Keys,
    pub reads_from: Vec<String>,
    #[serde(with = "value::duration")]
    pub reads_timeout: Duration,
    pub reads_ca_file: String,
    /// Whether `reads_from` is the embedded broker.
    #[serde(skip)]
    pub reads_embedded: bool,
    #[serde(with = "value::duration")]
    pub max_connection_age: Duration,
    #[serde(with = "value::duration")]
    pub max_connection_age_grace: Duration,
    #[serde(with = "value::duration")]
    pub max_connection_idle: Duration,
    pub proxy_protocol: ProxyProtocol,
    pub tls: ServerTls,
}

/// How keys stand in answers to clients that do not say it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Keys {
    /// As the brokers' own gateway writes them.
    Auto,
    /// As numbers.
    Number,
    /// As strings.
    String,
}

/// How keys of entities stand in JSON.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeyForm {
    /// As numbers: 8.6.
    Number,
    /// As strings of digits: 8.7 and later.
    String,
}
