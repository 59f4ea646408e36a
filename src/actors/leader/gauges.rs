//! The published statistics of a leader connection.

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, AtomicU64, Ordering::Relaxed};

use parking_lot::{Mutex, MutexGuard};

use super::status::{Concurrency, ConnectionStatus, LeaderStatus};
use crate::runtime::cell::Observe;
use beegate_model::Millis;
use beegate_routing::{CircuitBreaker, PartitionHealth, Throttle};

/// The minimum interval between two hints to the topology.
const HINT_INTERVAL: Millis = Millis(100);

#[derive(Debug, Default)]
pub(super) struct Gauges {
    /// The connection state, published on every cluster change. Not an `ArcSwap`, because each of
    /// its stores visits all threads.
    connection: Mutex<Option<ConnectionStatus>>,
    /// Whether the leader responds.
    pub breaker: Arc<CircuitBreaker>,
    /// The leader's adaptive concurrency limit.
    pub throttle: Arc<Throttle>,
    pub in_flight: AtomicU64,
    pub pending: AtomicU64,
    pub orphans: AtomicU64,
    pub sent: AtomicU64,
    pub bursts: AtomicU64,
    pub received: AtomicU64,
    pub timeouts: AtomicU64,
    pub late: AtomicU64,
    pub unknown: AtomicU64,
    pub connects: AtomicU64,
    pub losses: AtomicU64,
    latency_us: AtomicU64,
    last_hint: AtomicI64,
}

impl Gauges {
    /// `max` is the partition's configured limit, which the adaptive one may lower.
    pub fn new(max: usize, health: &Arc<PartitionHealth>) -> Self {
        let breaker = Arc::new(CircuitBreaker::new(health));
        Self { breaker, throttle: Throttle::new(max), ..Self::default() }
    }

    pub fn connection(&self) -> MutexGuard<'_, Option<ConnectionStatus>> {
        self.connection.lock()
    }

    /// Whether another hint about a lost leader may be sent to the topology.
    pub fn may_hint(&self, now: Millis) -> bool {
        let last = self.last_hint.load(Relaxed);
        let due = now - Millis(last) >= HINT_INTERVAL;
        if due {
            self.last_hint.store(now.0, Relaxed);
        }
        due
    }

    /// Adds an attempt's latency to the moving average, with a weight of one sixteenth.
    pub fn took(&self, millis: u64) {
        let old = self.latency_us.load(Relaxed);
        let new = millis.saturating_mul(1000);
        let moved = old - old / 16 + new / 16;
        self.latency_us.store(moved, Relaxed);
    }
}

impl Observe for Gauges {
    type Status = LeaderStatus;

    fn observe(&self) -> LeaderStatus {
        let read = |counter: &AtomicU64| counter.load(Relaxed);
        let connection = self.connection().clone();
        let ejected = self.breaker.ejected();
        let (ejections, probes) = self.breaker.partition().counts();
        let (lowered, refused) = self.throttle.counts();
        LeaderStatus {
            concurrency: Concurrency {
                limit: self.throttle.limit(),
                in_flight: self.throttle.in_flight(),
                lowered,
                refused,
            },
            health: ejected.map_or("healthy", |(fault, _)| fault.name()),
            ejected_since: ejected.map(|(_, since)| since),
            ejections,
            probes,
            connection,
            in_flight: read(&self.in_flight),
            waiting_for_connection: read(&self.pending),
            abandoned: read(&self.orphans),
            sent: read(&self.sent),
            bursts: read(&self.bursts),
            received: read(&self.received),
            timeouts: read(&self.timeouts),
            late_replies: read(&self.late),
            unknown_replies: read(&self.unknown),
            connects: read(&self.connects),
            losses: read(&self.losses),
            latency_ms: read(&self.latency_us) as f64 / 1000.0,
        }
    }
}
