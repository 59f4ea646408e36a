//! `[abuse]`: protection against slow and flooding clients.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::value;

/// `[abuse]`. Rates are per second; a rate or timeout of 0 means no limit.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
#[allow(missing_docs, reason = "defaults.toml documents every key")]
pub struct Abuse {
    #[serde(with = "value::duration")]
    pub header_timeout: Duration,
    #[serde(with = "value::duration")]
    pub body_timeout: Duration,
    pub pings: u32,
    pub settings: u32,
    pub resets: u32,
    pub continuations: u32,
    pub window_updates: u32,
    pub other_frames: u32,
}
