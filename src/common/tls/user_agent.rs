//! How beegate names itself in its own HTTP requests.

/// The value of `User-Agent`. Common firewalls refuse a request that has none.
pub const USER_AGENT: &str = concat!("beegate/", env!("CARGO_PKG_VERSION"));
