//! Types shared by all authentication methods.

use std::io;
use std::sync::Arc;

use super::subject::SharedSubject;
use beegate_model::Millis;
use beegate_runtime::clock;
use beegate_tls::TlsError;

/// An error that prevents authentication from starting.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// A setting is not a URL.
    #[error("`authentication.{key}` = `{value}` is not an http or https URL")]
    Address {
        /// The setting.
        key: &'static str,
        /// Its value.
        value: beegate_config::SecretUrl,
    },
    /// The certificate authorities for https cannot be loaded.
    #[error(transparent)]
    Trust(#[from] TlsError),
    /// A thread cannot be started.
    #[error("cannot start the authentication thread: {0}")]
    Thread(#[from] io::Error),
    /// The system's random number generator failed.
    #[error("the system's random number generator failed")]
    Random,
}

/// An authenticated caller.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Identity {
    /// The claims that brokers receive.
    pub subject: SharedSubject,
    /// The tenants the caller may use; `None` if multi-tenancy is off.
    pub tenants: Option<Arc<[String]>>,
    /// When the credentials expire, in wall-clock time; `None` if they have no expiry.
    pub expires: Option<Millis>,
}

impl Identity {
    /// Whether its token has expired. A cluster tolerates that for a while.
    pub fn has_expired(&self) -> bool {
        self.expires.is_some_and(|at| at <= clock::wall())
    }
}

/// Appends the tenants of `more` that `some` does not contain.
pub(super) fn union(some: &Arc<[String]>, more: Vec<String>) -> Arc<[String]> {
    let more: Vec<String> = more.into_iter().filter(|tenant| !some.contains(tenant)).collect();
    if more.is_empty() { Arc::clone(some) } else { some.iter().cloned().chain(more).collect() }
}
