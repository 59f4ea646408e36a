//! Our identity on the messaging transport: cluster, advertised address, message-id counter.
//!
//! A gateway has one endpoint for everything it sends and accepts; a broker has one per socket
//! (cluster-protocol §0).

use std::fmt::Display;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::{Duration, Instant};

use parking_lot::Mutex;

use super::resolve::Resolver;
use beegate_config::Compression;
use beegate_metrics::messaging::Traffic;
use beegate_model::event;
use beegate_runtime::clock::instant;
use beegate_tls::ClusterTls;
use beegate_wire::address::Address;
use beegate_wire::frame::cluster_preamble;

/// Minimum interval between warnings about incompatible peers.
const WARNING_INTERVAL: Duration = Duration::from_secs(10);
/// How long a closed handshake is remembered: longer than the pauses between two attempts.
const CLOSED_MEMORY: Duration = Duration::from_secs(60);

/// Limits of an endpoint's connections.
#[derive(Clone, Copy, Debug)]
pub struct EndpointOptions {
    /// Total timeout for resolving, connecting and the handshake.
    pub connect_timeout: Duration,
    /// Largest payload of a received frame, in bytes.
    pub frame_bytes_max: usize,
}

/// The local end of the messaging transport. Cheap to clone; clones share the message-id counter.
#[derive(Clone, Debug)]
pub struct Endpoint {
    inner: Arc<Inner>,
    tls: Option<ClusterTls>,
    compression: Compression,
}

#[derive(Debug)]
struct Inner {
    preamble: i32,
    advertised: Address,
    next_id: AtomicI64,
    options: EndpointOptions,
    resolver: Resolver,
    traffic: Arc<Traffic>,
    /// When an incompatible peer was last logged.
    last_warning: Mutex<Option<Instant>>,
    /// When a peer last closed a handshake.
    last_closed: Mutex<Option<Instant>>,
}

impl Endpoint {
    /// Creates an endpoint in the named cluster. `advertised` is sent as a string before the first
    /// frame of every connection. Peers look up the sender by it (cluster-protocol §3.9), so it
    /// must match the address announced in gossip.
    #[must_use]
    pub fn new(cluster_name: &str, advertised: Address, options: EndpointOptions) -> Self {
        let preamble = cluster_preamble(cluster_name);
        let next_id = AtomicI64::new(1);
        let traffic = Arc::<Traffic>::default();
        let (resolver, last_warning) = (Resolver::new(traffic.lookups()), Mutex::new(None));
        let inner = Inner {
            preamble,
            advertised,
            next_id,
            options,
            resolver,
            traffic,
            last_warning,
            last_closed: Mutex::new(None),
        };
        Self { inner: Arc::new(inner), tls: None, compression: Compression::None }
    }

    /// Enables TLS on all outbound and inbound connections.
    #[must_use]
    pub fn with_tls(self, tls: Option<ClusterTls>) -> Self {
        Self { tls, ..self }
    }

    /// Compresses all outbound and inbound connections.
    #[must_use]
    pub fn with_compression(self, compression: Compression) -> Self {
        Self { compression, ..self }
    }

    pub(super) fn compression(&self) -> Compression {
        self.compression
    }

    /// The TLS settings, if TLS is enabled.
    pub(super) fn tls(&self) -> Option<&ClusterTls> {
        self.tls.as_ref()
    }

    /// The address advertised to peers.
    #[must_use]
    pub fn advertised(&self) -> &Address {
        &self.inner.advertised
    }

    /// The hash of the cluster's name, used in handshakes and datagrams.
    #[must_use]
    pub fn preamble(&self) -> i32 {
        self.inner.preamble
    }

    /// Limits of its connections.
    #[must_use]
    pub fn options(&self) -> EndpointOptions {
        self.inner.options
    }

    /// The resolver for peers' host names.
    pub(super) fn resolver(&self) -> &Resolver {
        &self.inner.resolver
    }

    /// Counters of outgoing traffic.
    #[must_use]
    pub fn traffic(&self) -> &Arc<Traffic> {
        &self.inner.traffic
    }

    /// Logs an error caused by a configuration mismatch with a peer. The warning is rate-limited,
    /// because peers are dialled repeatedly.
    pub(super) fn warn_incompatible(&self, error: &impl Display) {
        let mut last = self.inner.last_warning.lock();
        let now = instant();
        if last.is_none_or(|last| now.duration_since(last) >= WARNING_INTERVAL) {
            *last = Some(now);
            event!(Warn, "member_not_understood", cause = quoted(error));
        }
    }

    /// Records that a peer closed a handshake, and returns whether that also happened shortly before
    /// it `began`. A peer that stops closes its pending handshakes too, but refuses the next ones.
    pub(super) fn is_closed_again(&self, began: Instant) -> bool {
        let previous = self.inner.last_closed.lock().replace(instant());
        previous.is_some_and(|closed| (closed..closed + CLOSED_MEMORY).contains(&began))
    }

    /// Returns the next message id, counted across all connections (cluster-protocol §1.4). Command
    /// connections have their own counters.
    #[must_use]
    pub fn next_message_id(&self) -> i64 {
        self.inner.next_id.fetch_add(1, Ordering::Relaxed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn only_a_peer_that_keeps_closing_handshakes_causes_a_warning() {
        let socket = harness::ports::address();
        let listener = tokio::net::TcpListener::bind(socket).await.unwrap();
        let peer = Address::new("127.0.0.1", socket.port());
        let options =
            EndpointOptions { connect_timeout: harness::TEST_TIMEOUT, frame_bytes_max: 1024 };
        let endpoint = Endpoint::new("cluster", peer.clone(), options);
        for is_logged in [false, true] {
            let close_both = async {
                drop([listener.accept().await.unwrap(), listener.accept().await.unwrap()]);
            };
            let (first, second, ()) =
                tokio::join!(endpoint.dial(&peer), endpoint.dial(&peer), close_both);
            assert!(first.is_err() && second.is_err());
            assert_eq!(endpoint.inner.last_warning.lock().is_some(), is_logged);
        }
    }
}
