//! `[long_polling]`: job activation requests that wait for jobs.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::value;

/// `[long_polling]`.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
#[allow(missing_docs, reason = "defaults.toml documents every key")]
pub struct LongPolling {
    pub enabled: bool,
    #[serde(with = "value::duration")]
    pub timeout: Duration,
    #[serde(with = "value::duration")]
    pub max_timeout: Duration,
    #[serde(with = "value::duration")]
    pub probe_timeout: Duration,
}
