//! How much of the gateway one client or one tenant may use: calls per second, open calls, open job
//! streams.
//!
//! An [`Account`] is what is known of one of them. [`Accounts`] finds it by name and bounds how many
//! there are, whatever names come. What counts as a call and who is told what is for the door of the
//! actors to say.
//!
//! Invariants: in any stretch of time no more calls are let in than the burst and what the rate gives
//! in that time, unless the terms change meanwhile; what was let in is counted until it ends; what
//! is refused uses nothing up.

mod account;
mod accounts;
mod bucket;

pub use account::{Account, AccountStats, Entered, Exceeded, Use};
pub use accounts::{ACCOUNTS_MAX, Accounts, OTHER};

/// What one name may use. 0 is no limit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct QuotaLimits {
    /// Calls per second.
    pub rate: u32,
    /// Calls at once, after a pause; 0 for as many as the rate gives in a second.
    pub burst: u32,
    /// Open calls.
    pub concurrency: u32,
    /// Open job streams.
    pub streams: u32,
}

impl QuotaLimits {
    /// Whether nothing is limited.
    #[must_use]
    pub fn is_off(&self) -> bool {
        self.rate == 0 && self.concurrency == 0 && self.streams == 0
    }
}

/// What of the [`QuotaLimits`] is exceeded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Measure {
    /// Calls per second.
    Rate,
    /// Open calls.
    Concurrency,
    /// Open job streams.
    Streams,
}

impl Measure {
    /// All, in the order of their numbers.
    pub const ALL: [Self; 3] = [Self::Rate, Self::Concurrency, Self::Streams];

    /// Its name in the configuration and in metrics.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Rate => "rate",
            Self::Concurrency => "concurrency",
            Self::Streams => "streams",
        }
    }
}

/// Whose name it is. Equal names of different kinds are different accounts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Source {
    /// A token said it.
    Token,
    /// A certificate said it.
    Certificate,
    /// The address that the connection comes from.
    Address,
    /// A tenant that a call names.
    Tenant,
    /// Nobody's: the account of all who have none of their own.
    Shared,
}

impl Source {
    /// For JSON.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Token => "token",
            Self::Certificate => "certificate",
            Self::Address => "address",
            Self::Tenant => "tenant",
            Self::Shared => "shared",
        }
    }
}

#[cfg(test)]
mod tests;
