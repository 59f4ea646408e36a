//! `[admin]`: the admin listener.

use serde::{Deserialize, Serialize};

use super::tls::ServerTls;
use crate::host::is_loopback;

/// `[admin]`.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
#[allow(missing_docs, reason = "defaults.toml documents every key")]
pub struct Admin {
    pub enabled: bool,
    #[serde(deserialize_with = "crate::host::deserialize")]
    pub host: String,
    pub port: u16,
    pub tap_payloads: bool,
    pub token: String,
    pub read_token: String,
    pub tls: ServerTls,
}

impl Admin {
    /// Minimum length of a token, in characters.
    pub(crate) const TOKEN_MIN: usize = 16;

    /// Whether the admin port is reachable only from this machine.
    pub fn is_local(&self) -> bool {
        is_loopback(&self.host)
    }
}
