//! The version that the broker reports.

/// Version of the broker whose protocol this one speaks. Gateways pass on what came with it.
pub const VERSION: &str = "8.10.0";
