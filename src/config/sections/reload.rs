//! `[reload]`: reloading the configuration file.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::value;

/// `[reload]`.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
#[allow(missing_docs, reason = "defaults.toml documents every key")]
pub struct Reload {
    #[serde(with = "value::duration")]
    pub check_every: Duration,
}
