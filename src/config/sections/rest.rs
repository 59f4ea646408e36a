//! `[rest]`: the REST listener and forwarding to the cluster.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::proxies::ProxyProtocol;
use super::tls::ServerTls;
use crate::api_address::ApiAddress;
use crate::base_path::BasePath;
use crate::id_pattern::IdPattern;
use crate::value;

/// `[rest]`.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
#[allow(missing_docs, reason = "defaults.toml documents every key")]
pub struct Rest {
    pub enabled: bool,
    #[serde(deserialize_with = "crate::host::deserialize")]
    pub host: String,
    pub port: u16,
    pub base_path: BasePath,
    pub allowed_origins: Vec<String>,
    #[serde(with = "value::size")]
    pub max_body_size: usize,
    pub id_pattern: IdPattern,
    pub reject_unknown_fields: RejectUnknownFields,
    pub keys: Keys,
    pub reads_from: Vec<ApiAddress>,
    #[serde(with = "value::duration")]
    pub reads_timeout: Duration,
    pub reads_ca_file: String,
    pub forward_paths: Vec<BasePath>,
    #[serde(with = "value::duration")]
    pub max_connection_age: Duration,
    #[serde(with = "value::duration")]
    pub max_connection_age_grace: Duration,
    #[serde(with = "value::duration")]
    pub max_connection_idle: Duration,
    pub proxy_protocol: ProxyProtocol,
    pub tls: ServerTls,
}

/// `rest.reject_unknown_fields`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum RejectUnknownFields {
    /// From 8.8 on, those whose value would be lost.
    Auto,
    /// All of them, with brokers of any release.
    True,
    /// None.
    False,
}

impl RejectUnknownFields {
    /// The setting's value.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Auto => "auto",
            Self::True => "true",
            Self::False => "false",
        }
    }
}

/// The JSON type of keys in responses, for clients that do not choose one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Keys {
    /// The type that the brokers' release uses.
    Auto,
    /// Numbers.
    Number,
    /// Strings.
    String,
}

/// The JSON type of entity keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeyForm {
    /// Numbers, as in 8.6.
    Number,
    /// Strings of digits, as in 8.7 and later.
    String,
}
