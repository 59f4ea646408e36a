//! What job activation shows of itself.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};

use serde_json::{Value, json};

use super::give_back::GiveBack;
use crate::cell::Observe;

#[derive(Debug)]
pub(super) struct Gauges {
    pub lives: AtomicU64,
    pub polls: AtomicU64,
    pub waiting: AtomicU64,
    pub asking: AtomicU64,
    pub asked: AtomicU64,
    pub delivered_jobs: AtomicU64,
    pub notifications: AtomicU64,
    give_back: GiveBack,
    /// The gateway stops. Here, because it outlives a restart of the actor.
    pub retired: AtomicBool,
}

impl Gauges {
    pub fn new(give_back: GiveBack) -> Self {
        Self {
            lives: AtomicU64::new(0),
            polls: AtomicU64::new(0),
            waiting: AtomicU64::new(0),
            asking: AtomicU64::new(0),
            asked: AtomicU64::new(0),
            delivered_jobs: AtomicU64::new(0),
            notifications: AtomicU64::new(0),
            give_back,
            retired: AtomicBool::new(false),
        }
    }
}

impl Observe for Gauges {
    fn observe(&self) -> Value {
        let read = |counter: &AtomicU64| counter.load(Relaxed);
        json!({
            "polls": read(&self.polls),
            "open": read(&self.waiting),
            "questions_under_way": read(&self.asking),
            "questions": read(&self.asked),
            "jobs_delivered": read(&self.delivered_jobs),
            "jobs_given_back": self.give_back.count(),
            "notifications": read(&self.notifications),
        })
    }
}
