//! Pausing, throttling and protecting job types, for one gateway or a whole fleet.
//!
//! ```text
//! admin port, configuration, peers ─▶ JobRules ─▶ Gate ─▶ the long polling scheduler
//! ```
//!
//! [`JobRules`] holds the rules and exchanges them with the other gateways. It derives a [`Gate`],
//! which the scheduler consults before each activation request. Job streams that a rule covers are
//! served by polling, so there is no other enforcement point. Only a [breaker](crate::breaker)
//! and the [`TimeoutLimits`] act later, on activated jobs.
//!
//! Times are on the gateway's monotonic clock, so a rule lasts as long as it was set for, whatever
//! the wall clocks do. Only the end of a configured rule is a wall-clock time.
//!
//! A limit is a token bucket on each gateway that fills with an equal share of the rate. A gateway
//! that needs more takes the spare tokens of the others. Tokens are only ever moved, so a lost
//! message or a failed gateway lowers the fleet's rate and cannot raise it.
//!
//! A limit on jobs in progress is a pool of slots on each gateway, whose size the gateways agree on
//! in `slot_shares`.

mod book;
mod bucket;
mod conflict;
mod effect;
mod exchange;
mod fleet;
mod gate;
mod rule;
mod slot_shares;
mod slots;
#[cfg(test)]
mod tests;
mod timeout_limits;

pub use book::{RULES_MAX, StoredRules, TooManyRules};
pub use conflict::Conflict;
pub use effect::{Effect, EffectFields, RuleKind};
pub use exchange::Exchange;
pub use fleet::{JobRules, RuleChange};
pub use gate::{Admission, Coverage, Gate, Permit, UNKNOWN_TENANTS};
pub use rule::{Rule, Scope, Source};
pub use slots::Slots;
pub use timeout_limits::TimeoutLimits;
