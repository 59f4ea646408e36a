//! `[multi_tenancy]`: tenant checks.

use serde::{Deserialize, Serialize};

/// `[multi_tenancy]`.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
#[allow(missing_docs, reason = "defaults.toml documents every key")]
pub struct MultiTenancy {
    pub enabled: bool,
    /// Whether unauthenticated callers may use all tenants.
    #[serde(skip)]
    pub open: bool,
}
