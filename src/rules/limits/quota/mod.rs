//! Quotas per client or tenant: calls per second, open calls and open job streams.
//!
//! An [`Account`] holds the state of one client or tenant. [`Accounts`] looks them up by name and
//! limits their number. The actors' admission code decides what counts as a call, and how
//! rejections are reported.
//!
//! Invariants: in any period, the admitted calls do not exceed the burst plus the rate times that
//! period, unless the limits change; an admitted call is counted until it ends; a rejected call
//! uses no quota.

mod account;
mod accounts;
mod limits;

pub use account::{Account, AccountStats, Entered, Exceeded, Use};
pub use accounts::{ACCOUNTS_MAX, Accounts, OTHER};
pub use limits::{Measure, QuotaLimits, Source};

#[cfg(test)]
mod tests;
