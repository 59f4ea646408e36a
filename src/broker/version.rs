//! The version that the broker reports.

/// The Zeebe version whose protocol this broker implements. Gateways enable features by it.
pub const VERSION: &str = "8.10.0";
