//! `[drain]`: graceful shutdown.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::value;

/// `[drain]`.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
#[allow(missing_docs, reason = "defaults.toml documents every key")]
pub struct Drain {
    #[serde(with = "value::duration")]
    pub delay: Duration,
    #[serde(with = "value::duration")]
    pub timeout: Duration,
}
