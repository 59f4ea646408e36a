//! The published statistics of the idempotency actors.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use serde_json::{Value, json};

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
    pub relayed: AtomicU64,
    pub recalled: AtomicU64,
}

/// The sums over all actors, published by the first.
#[derive(Debug)]
pub(super) struct Totals(pub Vec<Arc<Gauges>>);

impl Totals {
    fn sum(&self, counter: fn(&Gauges) -> &AtomicU64) -> u64 {
        self.0.iter().map(|one| counter(one).load(Relaxed)).sum()
    }
}

impl Observe for Totals {
    fn observe(&self) -> Value {
        json!({
            "keys": self.sum(|one| &one.keys),
            "answer_bytes": self.sum(|one| &one.bytes),
            "evicted": self.sum(|one| &one.evicted),
            "ran": self.sum(|one| &one.ran),
            "waited": self.sum(|one| &one.waited),
            "answered_again": self.sum(|one| &one.repeated),
            "refused": self.sum(|one| &one.refused),
            "sent_to_their_keeper": self.sum(|one| &one.relayed),
            "known_elsewhere": self.sum(|one| &one.recalled),
        })
    }
}

impl Source for Totals {
    fn expose(&self, out: &mut Exposition) {
        const CREATIONS: &str = "beegate_idempotent_creations_total";
        const KEYS: &str = "beegate_idempotency_keys";
        const BYTES: &str = "beegate_idempotency_bytes";
        const EVICTED: &str = "beegate_idempotency_evicted_total";
        let help = "Creations with an idempotency key, by outcome.";
        out.family(CREATIONS, Kind::Counter, help);
        for (outcome, count) in [
            ("ran", self.sum(|one| &one.ran)),
            ("waited", self.sum(|one| &one.waited)),
            ("answered-again", self.sum(|one| &one.repeated)),
            ("refused", self.sum(|one| &one.refused)),
            ("relayed", self.sum(|one| &one.relayed)),
        ] {
            out.sample(CREATIONS, &[("outcome", outcome)], count);
        }
        out.family(KEYS, Kind::Gauge, "Cached idempotency keys.");
        out.sample(KEYS, &[], self.sum(|one| &one.keys));
        out.family(BYTES, Kind::Gauge, "Bytes of responses cached for idempotency keys.");
        out.sample(BYTES, &[], self.sum(|one| &one.bytes));
        let help = "Idempotency keys evicted before their TTL because the cache was full.";
        out.family(EVICTED, Kind::Counter, help);
        out.sample(EVICTED, &[], self.sum(|one| &one.evicted));
    }
}
