//! The published statistics of job activation.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};

use serde_json::{Value, json};

use crate::jobs::job_return::JobReturner;
use crate::runtime::cell::Observe;

/// The statistics of one actor.
#[derive(Debug, Default)]
pub(super) struct Gauges {
    pub incarnations: AtomicU64,
    pub polls: AtomicU64,
    pub waiting: AtomicU64,
    pub in_flight: AtomicU64,
    pub activations: AtomicU64,
    pub delivered_jobs: AtomicU64,
    pub notifications: AtomicU64,
    /// Whether the gateway is stopping. Stored here to survive a restart of the actor.
    pub retired: AtomicBool,
}

/// The sums over all actors, published by the first.
#[derive(Debug)]
pub(super) struct Totals {
    pub gauges: Vec<Arc<Gauges>>,
    pub returner: JobReturner,
}

impl Observe for Totals {
    fn observe(&self) -> Value {
        let sum = |counter: fn(&Gauges) -> &AtomicU64| {
            self.gauges.iter().map(|one| counter(one).load(Relaxed)).sum::<u64>()
        };
        json!({
            "polls": sum(|one| &one.polls),
            "open": sum(|one| &one.waiting),
            "questions_under_way": sum(|one| &one.in_flight),
            "questions": sum(|one| &one.activations),
            "jobs_delivered": sum(|one| &one.delivered_jobs),
            "jobs_given_back": self.returner.count(),
            "notifications": sum(|one| &one.notifications),
        })
    }
}
