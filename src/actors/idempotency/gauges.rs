//! The published statistics of the idempotency actors.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering::Relaxed};

use serde::Serialize;

use crate::runtime::cell::Observe;
use beegate_metrics::{Exposition, Kind, Source};

/// The statistics of one actor.
#[derive(Debug, Default)]
pub(super) struct Gauges {
    pub keys: AtomicU64,
    pub bytes: AtomicU64,
    pub evicted: AtomicU64,
    pub ran: AtomicU64,
    pub waited: AtomicU64,
    pub repeated: AtomicU64,
    pub refused: AtomicU64,
    pub unknown: AtomicU64,
    pub recalled: AtomicU64,
    /// The attempts that count against `limits.in_flight`.
    pub running: AtomicUsize,
}

/// The sums over all actors, published by the first.
#[derive(Debug)]
pub(super) struct Totals(pub Vec<Arc<Gauges>>);

impl Totals {
    fn sum(&self, counter: fn(&Gauges) -> &AtomicU64) -> u64 {
        self.0.iter().map(|gauges| counter(gauges).load(Relaxed)).sum()
    }
}

/// What the first idempotency actor publishes.
#[derive(Debug, Serialize)]
pub(super) struct IdempotencyStatus {
    keys: u64,
    response_bytes: u64,
    evicted: u64,
    ran: u64,
    waited: u64,
    replayed: u64,
    refused: u64,
    unknown: u64,
    known_elsewhere: u64,
}

impl Observe for Totals {
    type Status = IdempotencyStatus;

    fn observe(&self) -> IdempotencyStatus {
        IdempotencyStatus {
            keys: self.sum(|gauges| &gauges.keys),
            response_bytes: self.sum(|gauges| &gauges.bytes),
            evicted: self.sum(|gauges| &gauges.evicted),
            ran: self.sum(|gauges| &gauges.ran),
            waited: self.sum(|gauges| &gauges.waited),
            replayed: self.sum(|gauges| &gauges.repeated),
            refused: self.sum(|gauges| &gauges.refused),
            unknown: self.sum(|gauges| &gauges.unknown),
            known_elsewhere: self.sum(|gauges| &gauges.recalled),
        }
    }
}

impl Source for Totals {
    fn expose(&self, out: &mut Exposition) {
        let help = "Calls with an idempotency key, by outcome.";
        out.family("beegate_idempotent_creations_total", Kind::Counter, help);
        for (outcome, count) in [
            ("ran", self.sum(|gauges| &gauges.ran)),
            ("waited", self.sum(|gauges| &gauges.waited)),
            ("answered-again", self.sum(|gauges| &gauges.repeated)),
            ("refused", self.sum(|gauges| &gauges.refused)),
            ("unknown", self.sum(|gauges| &gauges.unknown)),
        ] {
            out.sample(&[("outcome", outcome)], count);
        }
        let help = "Cached idempotency keys.";
        out.gauge("beegate_idempotency_keys", help, self.sum(|gauges| &gauges.keys));
        let help = "Bytes of responses cached for idempotency keys.";
        out.gauge("beegate_idempotency_bytes", help, self.sum(|gauges| &gauges.bytes));
        let help = "Idempotency keys evicted before their TTL because the cache was full.";
        out.counter("beegate_idempotency_evicted_total", help, self.sum(|gauges| &gauges.evicted));
    }
}
