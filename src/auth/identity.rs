//! Who calls, and why authentication may not start: what all methods have in common.

use std::io;
use std::sync::Arc;

use beegate_model::{Millis, Subject};
use beegate_tls::TlsError;

/// Why authentication cannot start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// A setting is no address.
    #[error("`authentication.{key}` = `{value}` is no http or https address")]
    Address {
        /// The setting.
        key: &'static str,
        /// Its value.
        value: String,
    },
    /// The authorities of https cannot be used.
    #[error(transparent)]
    Trust(#[from] TlsError),
    /// The thread cannot be started.
    #[error("cannot start the authentication thread: {0}")]
    Thread(#[from] io::Error),
    /// The system gives no random numbers.
    #[error("the system gives no random numbers")]
    Random,
}

/// Who calls, as far as the gateway needs to know.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Identity {
    /// The caller's name, if it has one.
    pub name: Option<Arc<str>>,
    /// Who brokers are told that it is.
    pub subject: Arc<Subject>,
    /// The tenants the caller may use; `None` while multi-tenancy is off.
    pub tenants: Option<Arc<[String]>>,
    /// When what the caller showed ends to be good, on the wall clock; `None` for what does not end
    /// by itself.
    pub expires: Option<Millis>,
}

/// All of both, each once.
pub(super) fn union(some: &Arc<[String]>, more: Vec<String>) -> Arc<[String]> {
    let more: Vec<String> = more.into_iter().filter(|tenant| !some.contains(tenant)).collect();
    if more.is_empty() { Arc::clone(some) } else { some.iter().cloned().chain(more).collect() }
}
