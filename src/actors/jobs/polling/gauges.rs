//! What job activation shows of itself.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};

use serde_json::{Value, json};

use crate::jobs::give_back::GiveBack;
use crate::runtime::cell::Observe;

/// Of one actor.
#[derive(Debug, Default)]
pub(super) struct Gauges {
    pub lives: AtomicU64,
    pub polls: AtomicU64,
    pub waiting: AtomicU64,
    pub asking: AtomicU64,
    pub asked: AtomicU64,
    pub delivered_jobs: AtomicU64,
    pub notifications: AtomicU64,
    /// The gateway stops. Here, because it outlives a restart of the actor.
    pub retired: AtomicBool,
}

/// The sums over all actors. The first one shows them.
#[derive(Debug)]
pub(super) struct Totals {
    pub gauges: Vec<Arc<Gauges>>,
    pub give_back: GiveBack,
}

impl Observe for Totals {
    fn observe(&self) -> Value {
        let sum = |counter: fn(&Gauges) -> &AtomicU64| {
            self.gauges.iter().map(|one| counter(one).load(Relaxed)).sum::<u64>()
        };
        json!({
            "polls": sum(|one| &one.polls),
            "open": sum(|one| &one.waiting),
            "questions_under_way": sum(|one| &one.asking),
            "questions": sum(|one| &one.asked),
            "jobs_delivered": sum(|one| &one.delivered_jobs),
            "jobs_given_back": self.give_back.count(),
            "notifications": sum(|one| &one.notifications),
        })
    }
}
