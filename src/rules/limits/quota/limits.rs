//! Quota limits, the quantities that they limit, and the sources of account names.

use beegate_model::token_bucket::Rate;

/// The limits of one account. 0 means unlimited.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct QuotaLimits {
    /// Calls per second.
    pub rate: u32,
    /// Maximum burst of calls. 0 means one second's worth of the rate.
    pub burst: u32,
    /// Open calls.
    pub concurrency: u32,
    /// Open job streams.
    pub streams: u32,
}

impl QuotaLimits {
    /// Whether nothing is limited.
    pub fn is_off(&self) -> bool {
        self.rate == 0 && self.concurrency == 0 && self.streams == 0
    }

    pub(super) fn call_rate(&self) -> Rate {
        Rate::new(self.rate, if self.burst == 0 { self.rate } else { self.burst })
    }
}

/// A quantity that [`QuotaLimits`] limits.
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
    /// All measures, in the order of their discriminants.
    pub const ALL: [Self; 3] = [Self::Rate, Self::Concurrency, Self::Streams];

    /// Its name in the configuration and in metrics.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Rate => "rate",
            Self::Concurrency => "concurrency",
            Self::Streams => "streams",
        }
    }
}

/// The origin of an account's name. Equal names from different sources are different accounts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Source {
    /// A claim of a token.
    Token,
    /// The client id of an authenticated caller. A user of that name is somebody else.
    ClientId,
    /// A client certificate.
    Certificate,
    /// The connection's remote address.
    Address,
    /// A tenant that a call names.
    Tenant,
    /// The overflow account.
    Shared,
}

impl Source {
    /// Its name in JSON.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Token | Self::ClientId => "token",
            Self::Certificate => "certificate",
            Self::Address => "address",
            Self::Tenant => "tenant",
            Self::Shared => "shared",
        }
    }
}
