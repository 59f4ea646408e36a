//! The TLS sections of the listeners and of cluster connections.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::value;

/// `[grpc.tls]`, `[rest.tls]`, `[monitoring.tls]` and `[admin.tls]`.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
#[allow(missing_docs, reason = "defaults.toml documents every key")]
pub struct ServerTls {
    pub enabled: bool,
    pub certificate_chain_file: String,
    pub private_key_file: String,
    pub client_certificates: ClientCertificates,
    pub client_ca_file: String,
    pub client_crl_file: String,
    #[serde(with = "value::duration")]
    pub reload_interval: Duration,
}

/// `[cluster.tls]`.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
#[allow(missing_docs, reason = "defaults.toml documents every key")]
pub struct ClusterTls {
    pub enabled: bool,
    pub certificate_chain_file: String,
    pub private_key_file: String,
    #[serde(with = "value::duration")]
    pub reload_interval: Duration,
}

/// Whether client certificates are requested. The aliases are the values of
/// `server.ssl.client-auth`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum ClientCertificates {
    /// Not requested.
    #[serde(alias = "", alias = "NONE")]
    None,
    /// Requested, but not required.
    #[serde(alias = "want", alias = "WANT")]
    Optional,
    /// Required.
    #[serde(alias = "need", alias = "NEED")]
    Required,
}
