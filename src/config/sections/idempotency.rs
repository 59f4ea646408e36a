//! `[idempotency]`: deduplication of creations, messages and other commands.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::value;

/// `[idempotency]`.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
#[allow(missing_docs, reason = "defaults.toml documents every key")]
pub struct Idempotency {
    pub enabled: bool,
    #[serde(with = "value::duration")]
    pub ttl: Duration,
    pub keys: usize,
    #[serde(with = "value::size")]
    pub bytes: usize,
    #[serde(with = "value::duration")]
    pub late_response_timeout: Duration,
}
