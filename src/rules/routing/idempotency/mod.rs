//! Idempotency keys: a command is executed at most once for each key.
//!
//! The brokers decide who may execute it, by accepting one [`Claim`] for each key. A gateway only
//! remembers how its own attempts have ended ([`KeyedAttempts`]), so that a retry gets their response.

mod attempts;
mod claim;
mod fingerprint;
mod key;
#[cfg(test)]
mod tests;

pub use attempts::{Bounds, Decision, Finding, KeyedAttempts, Outcome, Query, StoredOutcome};
pub use claim::{
    Claim, Deadlines, first_partition, is_already_claimed, met_backpressure, met_full_memory,
    met_limit,
};
pub use fingerprint::Fingerprint;
pub use key::{IdempotencyKey, Scope};
