//! Finds out what access rules need and a call does not say: the process that a definition's key
//! stands for, and the user of a browser's session.
//!
//! Invariants: the cluster is asked with the call's own credentials. An answer serves only that
//! caller, in that physical tenant and installation of the cluster, and expires. A miss is not kept.
//! A call that has the cluster asked counts against its caller's quota, even if it is refused.

pub(crate) mod definitions;
mod scope;
pub(crate) mod sessions;

use std::hash::{BuildHasher as _, Hash, RandomState};
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{Semaphore, SemaphorePermit};

use beegate_access::UnknownFact;
use beegate_actors::gateway::{OpenCall, SessionHandle};
use beegate_auth::ClusterReader;
use beegate_config::{Config, ReadsApi};
use beegate_error::GatewayError;

/// Callers are spread over this many queues, so that a flood of one delays few others.
const QUEUES: usize = 16;
/// Concurrent requests of each queue.
const RUNNING_MAX: usize = 4;

/// What a lookup has found, or why the rules must do without it.
pub(crate) type Answer<T> = Result<Arc<T>, UnknownFact>;

/// The quota that one call pays for all its lookups.
pub(crate) struct LookupQuota<'a> {
    session: &'a SessionHandle,
    paid: Option<OpenCall>,
}

impl<'a> LookupQuota<'a> {
    pub(crate) fn new(session: &'a SessionHandle) -> Self {
        Self { session, paid: None }
    }

    fn pay(&mut self) -> Result<(), GatewayError> {
        if self.paid.is_none() {
            self.paid = Some(self.session.enter(None)?);
        }
        Ok(())
    }

    /// For a call that the rules let pass, which is charged when it runs.
    pub(crate) fn refund(self) {
        self.paid.into_iter().for_each(OpenCall::refund);
    }
}

/// One frontend's client for lookups. The answers are kept with the rules, for both frontends.
#[derive(Debug)]
pub struct Lookups {
    reader: Option<ClusterReader>,
    queues: [Semaphore; QUEUES],
    spread: RandomState,
    is_embedded: bool,
    /// For one request, with its time in the queue and its failover.
    timeout: Duration,
}

/// The credentials of a call.
#[derive(Clone, Copy)]
pub(crate) enum Login<'a> {
    /// Its `authorization` header, if it has one.
    Header(Option<&'a [u8]>),
    Session(Cookie<'a>),
}

/// The credentials of a browser.
#[derive(Clone, Copy)]
pub(crate) struct Cookie<'a> {
    /// All its cookies, because the cluster decides which of them counts.
    pub(crate) header: &'a [u8],
    /// The physical tenant in its path, even if that is the default one. Each has its own session.
    pub(crate) physical_tenant: Option<&'a str>,
}

impl Lookups {
    pub(crate) fn new(config: &Config, api: &ReadsApi) -> Self {
        let attempts = u32::try_from(api.addresses().len() + 1).unwrap_or(u32::MAX);
        Self {
            reader: ClusterReader::new(config, api),
            queues: std::array::from_fn(|_| Semaphore::new(RUNNING_MAX)),
            spread: RandomState::new(),
            is_embedded: api.is_embedded(),
            timeout: config.authentication.timeout.saturating_mul(attempts),
        }
    }

    async fn turn(&self, of: impl Hash) -> SemaphorePermit<'_> {
        let queue = &self.queues[usize::from(self.spread.hash_one(of).to_le_bytes()[0]) % QUEUES];
        queue.acquire().await.expect("it is never closed")
    }
}
