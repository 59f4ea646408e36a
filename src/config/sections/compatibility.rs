//! `[compatibility]`: exact emulation of the JVM gateway.

use serde::{Deserialize, Serialize};

/// `[compatibility]`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
#[allow(missing_docs, reason = "defaults.toml documents every key")]
pub struct Compatibility {
    pub exact: bool,
}
