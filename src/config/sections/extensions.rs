//! `[extensions]`: handling of Java interceptors and filters.

use serde::{Deserialize, Serialize};

/// `[extensions]`.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
#[allow(missing_docs, reason = "defaults.toml documents every key")]
pub struct Extensions {
    pub ignore_java: bool,
}
