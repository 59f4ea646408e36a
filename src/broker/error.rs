//! Why the broker does not start.

use std::io;

use super::export::ExportError;
use super::partition::LeadError;
use beegate_config as config;
use beegate_tls::TlsError;
use beegate_wire::address::Address;

/// Most partitions a broker can announce (cluster-protocol §4).
pub(super) const PARTITIONS_MAX: u16 = 254;

/// Why the broker did not start.
#[derive(Debug, thiserror::Error)]
pub enum BrokerError {
    /// A number of partitions that cannot be.
    #[error("`broker.partitions` is {0}; it must be between 1 and {PARTITIONS_MAX}")]
    Partitions(u16),
    /// A port cannot be bound.
    #[error(
        "cannot listen on {address} (`broker.host`, `broker.{key}`): {}",
        config::not_bound("broker", .key, .source)
    )]
    Bind {
        /// The key of the port in `[broker]`.
        key: &'static str,
        /// What it says.
        address: Address,
        /// The system's reason.
        source: io::Error,
    },
    /// A contact point that is none.
    #[error("`broker.contact_points` has `{0}`, which is not host:port")]
    ContactPoint(String),
    /// What its partitions did so far cannot be read.
    #[error("`broker.data`: {0}")]
    Data(#[from] LeadError),
    /// Somebody who should get records cannot.
    #[error(transparent)]
    Export(#[from] ExportError),
    /// Its connections cannot be secured.
    #[error(transparent)]
    Tls(#[from] TlsError),
    /// The system has no thread or no runtime for it.
    #[error("cannot start the broker's thread: {0}")]
    Thread(#[from] io::Error),
    /// Its thread ended while it started.
    #[error("the broker's thread ended before it was ready")]
    Ended,
}
