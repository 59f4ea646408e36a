//! Our identity on the messaging transport: cluster, advertised address, message-id counter.
//!
//! A gateway has one endpoint for everything it sends and accepts; a broker has one per socket
//! (cluster-protocol §0).

use std::fmt::Display;
use std::sync::atomic::{AtomicI64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use super::resolve::Resolver;
use beegate_metrics::messaging::Traffic;
use beegate_runtime::clock::instant;
use beegate_tls::ClusterTls;
use beegate_wire::address::Address;
use beegate_wire::frame::cluster_preamble;

/// How often at most the log hears of peers that cannot be talked to.
const COMPLAIN_EVERY: Duration = Duration::from_secs(10);

/// Limits of an endpoint's connections.
#[derive(Clone, Copy, Debug)]
pub struct EndpointOptions {
    /// For resolving, connecting and the handshake together.
    pub connect_timeout: Duration,
    /// Largest payload of a received frame, in bytes.
    pub frame_bytes_max: usize,
}

/// Cheap to clone; clones share the message-id counter.
#[derive(Clone, Debug)]
pub struct Endpoint {
    inner: Arc<Inner>,
    tls: Option<ClusterTls>,
}

#[derive(Debug)]
struct Inner {
    preamble: i32,
    advertised: Address,
    next_id: AtomicI64,
    options: EndpointOptions,
    resolver: Resolver,
    traffic: Arc<Traffic>,
    /// When the log was last told of a peer that cannot be talked to.
    complained: Mutex<Option<Instant>>,
}

impl Endpoint {
    /// An endpoint of the cluster with this name. `advertised` is sent as text before the first
    /// frame of every connection; peers look the sender up by it (cluster-protocol §3.9), so it must
    /// be the address that gossip announces.
    #[must_use]
    pub fn new(cluster_name: &str, advertised: Address, options: EndpointOptions) -> Self {
        let preamble = cluster_preamble(cluster_name);
        let next_id = AtomicI64::new(1);
        let traffic = Arc::<Traffic>::default();
        let (resolver, complained) = (Resolver::new(traffic.lookups()), Mutex::new(None));
        let inner = Inner { preamble, advertised, next_id, options, resolver, traffic, complained };
        Self { inner: Arc::new(inner), tls: None }
    }

    /// The same with TLS on all its connections, opened and accepted.
    #[must_use]
    pub fn secured(self, tls: Option<ClusterTls>) -> Self {
        Self { tls, ..self }
    }

    /// What its connections are secured with.
    pub(super) fn tls(&self) -> Option<&ClusterTls> {
        self.tls.as_ref()
    }

    /// The address peers know us by.
    #[must_use]
    pub fn advertised(&self) -> &Address {
        &self.inner.advertised
    }

    /// The number that stands for the cluster's name in handshakes and datagrams.
    #[must_use]
    pub fn preamble(&self) -> i32 {
        self.inner.preamble
    }

    /// Limits of its connections.
    #[must_use]
    pub fn options(&self) -> EndpointOptions {
        self.inner.options
    }

    /// Turns the names of peers into addresses.
    pub(super) fn resolver(&self) -> &Resolver {
        &self.inner.resolver
    }

    /// What is sent from here, in numbers.
    #[must_use]
    pub fn traffic(&self) -> &Arc<Traffic> {
        &self.inner.traffic
    }

    /// Tells the log of an error that means that this member and a peer are set up differently. Peers
    /// are dialled again and again, so it is told now and then.
    pub(super) fn complain(&self, error: &impl Display) {
        // It is one value, whole at every moment.
        let mut last = self.inner.complained.lock().unwrap_or_else(PoisonError::into_inner);
        let now = instant();
        if last.is_none_or(|last| now.duration_since(last) >= COMPLAIN_EVERY) {
            *last = Some(now);
            log::warn!("event=member_not_understood cause=\"{error}\"");
        }
    }

    /// The id for the next message, counted over all connections (cluster-protocol §1.4). Those for commands
    /// count by themselves.
    #[must_use]
    pub fn next_message_id(&self) -> i64 {
        self.inner.next_id.fetch_add(1, Ordering::Relaxed)
    }
}
