//! Our identity on the messaging transport: cluster, advertised address, message-id counter.
//!
//! A gateway has one endpoint for everything it sends and accepts; a broker has one per socket
//! (cluster-protocol §0).

use std::collections::BTreeMap;
use std::fmt::Display;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use tokio::sync::SetOnce;
use tokio::time::Interval;

use super::resolve::Resolver;
use super::silence::Silence;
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
    /// The peers that close handshakes, and since when.
    closing: Mutex<BTreeMap<Address, Instant>>,
    silence: Mutex<Silence>,
    /// Set once stalls must be noticed.
    watching: SetOnce<()>,
}

impl Endpoint {
    /// Creates an endpoint in the named cluster. `advertised` is sent as a string before the first
    /// frame of every connection. Peers look up the sender by it (cluster-protocol §3.9), so it
    /// must match the address announced in gossip.
    pub fn new(cluster_name: &str, advertised: Address, options: EndpointOptions) -> Self {
        let preamble = cluster_preamble(cluster_name);
        let next_id = AtomicI64::new(1);
        let traffic = Arc::<Traffic>::default();
        let resolver = Resolver::new(traffic.lookups());
        let last_warning = Mutex::new(None);
        let inner = Inner {
            preamble,
            advertised,
            next_id,
            options,
            resolver,
            traffic,
            last_warning,
            closing: Mutex::default(),
            silence: Mutex::default(),
            watching: SetOnce::new(),
        };
        Self { inner: Arc::new(inner), tls: None, compression: Compression::None }
    }

    /// Enables TLS on all outbound and inbound connections.
    pub fn with_tls(self, tls: Option<ClusterTls>) -> Self {
        Self { tls, ..self }
    }

    /// Compresses all outbound and inbound connections.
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
    pub fn advertised(&self) -> &Address {
        &self.inner.advertised
    }

    /// The hash of the cluster's name, used in handshakes and datagrams.
    pub fn preamble(&self) -> i32 {
        self.inner.preamble
    }

    /// Limits of its connections.
    pub fn options(&self) -> EndpointOptions {
        self.inner.options
    }

    /// The resolver for peers' host names.
    pub(super) fn resolver(&self) -> &Resolver {
        &self.inner.resolver
    }

    /// Counters of outgoing traffic.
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

    /// Records that a peer closed a handshake, and returns since when it has closed all of them.
    pub(super) fn closing_since(&self, peer: &Address) -> Instant {
        let mut closing = self.inner.closing.lock();
        let now = instant();
        closing.retain(|_, since| now < *since + CLOSED_MEMORY);
        *closing.entry(peer.clone()).or_insert(now)
    }

    /// Records that an attempt to reach a peer ended in another way.
    pub(super) fn stopped_closing(&self, peer: &Address) {
        self.inner.closing.lock().remove(peer);
    }

    /// Notices stalls from now on. While members are quiet, that costs a probe every two seconds.
    pub fn watch_for_stalls(&self) {
        if self.inner.watching.set(()).is_ok() {
            self.heard();
        }
    }

    /// Records that a member's request has been read.
    pub(super) fn heard(&self) {
        if self.inner.watching.initialized() {
            self.inner.silence.lock().heard(instant());
        }
    }

    /// Resolves at the first of these `checks` at which a broker should be asked to call.
    pub(super) async fn needs_call(&self, checks: &mut Interval) {
        self.inner.watching.wait().await;
        loop {
            checks.tick().await;
            if self.inner.silence.lock().needs_call(instant()) {
                return;
            }
        }
    }

    /// If no member could reach this endpoint until recently: how long ago that began.
    pub fn recent_stall(&self) -> Option<Duration> {
        let now = instant();
        Some(now - self.inner.silence.lock().recent_stall(now)?)
    }

    /// Returns the next message id, counted across all connections (cluster-protocol §1.4). Command
    /// connections have their own counters.
    pub fn next_message_id(&self) -> i64 {
        self.inner.next_id.fetch_add(1, Ordering::Relaxed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn only_a_peer_that_keeps_closing_handshakes_causes_a_warning() {
        let options =
            EndpointOptions { connect_timeout: harness::TEST_TIMEOUT, frame_bytes_max: 1024 };
        let endpoint = Endpoint::new("cluster", Address::new("127.0.0.1", 1), options);
        let close_two_handshakes = async |peer: &Address, is_blamed: bool| {
            let listener = tokio::net::TcpListener::bind((&*peer.host, peer.port)).await.unwrap();
            let close_both = async {
                drop([listener.accept().await.unwrap(), listener.accept().await.unwrap()]);
            };
            let (first, second, ()) =
                tokio::join!(endpoint.dial(peer), endpoint.dial(peer), close_both);
            for dialed in [first, second] {
                let error = dialed.map(drop).unwrap_err().to_string();
                assert_eq!(error.contains("another cluster"), is_blamed, "{error}");
            }
            assert_eq!(endpoint.inner.last_warning.lock().is_some(), is_blamed);
        };
        let [one, other] = [(); 2].map(|()| Address::new("127.0.0.1", harness::ports::next()));
        close_two_handshakes(&one, false).await;
        close_two_handshakes(&other, false).await;
        assert!(endpoint.dial(&one).await.is_err(), "it has stopped");
        close_two_handshakes(&one, false).await;
        close_two_handshakes(&one, true).await;
    }
}
