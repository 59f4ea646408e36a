//! Feeds a connection's [`FailureDetector`] and publishes its verdict.

use std::cell::{Cell, RefCell};

use super::partition::Partition;
use beegate_model::{CommandKind, Millis};
use beegate_routing::health::{End, is_prompt};
use beegate_routing::{FailureDetector, Fault};

/// The health check of one connection.
pub(super) struct HealthCheck {
    detector: RefCell<FailureDetector>,
    partition: Partition,
    /// Whether another connection now determines the partition's health.
    retired: Cell<bool>,
}

impl HealthCheck {
    /// Marks the partition as healthy, because a connection was just established.
    pub fn new(partition: &Partition, now: Millis) -> Self {
        partition.set_health(None, false);
        Self {
            detector: RefCell::new(FailureDetector::new(now)),
            partition: partition.clone(),
            retired: Cell::new(false),
        }
    }

    /// Records a sent command.
    pub fn sent(&self, kind: CommandKind, now: Millis) {
        if is_prompt(kind) {
            self.note(|detector| detector.sent(now));
        }
    }

    /// Records the outcome of a sent command.
    pub fn ended(&self, kind: CommandKind, now: Millis, end: End) {
        if is_prompt(kind) {
            self.note(|detector| detector.ended(now, end));
        }
    }

    /// Records a reply to a command that had already ended.
    pub fn responded_late(&self, now: Millis) {
        self.note(|detector| detector.responded(now));
    }

    /// Records received bytes.
    pub fn received(&self, now: Millis) {
        self.note(|detector| detector.received(now));
    }

    /// Records whether gossip suspects the broker. Returns whether to send a heartbeat.
    pub fn suspect(&self, suspected: bool, now: Millis) -> bool {
        self.note(|detector| detector.suspect(suspected));
        self.check(now)
    }

    /// Updates the verdict. Returns whether to send a heartbeat.
    pub fn check(&self, now: Millis) -> bool {
        self.note(|detector| detector.check(now));
        !self.retired.get() && self.detector.borrow_mut().take_ping(now)
    }

    /// When [`HealthCheck::check`] is next due.
    pub fn next_check(&self) -> Option<Millis> {
        self.detector.borrow().next_check().filter(|_| !self.retired.get())
    }

    /// Whether the entire broker may be gone.
    pub fn misses_broker(&self) -> bool {
        matches!(self.detector.borrow().fault(), Some(Fault::Silent | Fault::Suspected))
    }

    /// Stops publishing the partition's health.
    pub fn retire(&self) {
        self.retired.set(true);
    }

    pub fn is_retired(&self) -> bool {
        self.retired.get()
    }

    fn note(&self, change: impl FnOnce(&mut FailureDetector)) {
        let mut detector = self.detector.borrow_mut();
        let before = detector.fault();
        change(&mut detector);
        let after = detector.fault();
        // The healthy case costs only this comparison.
        if (before.is_some() || after.is_some()) && !self.retired.get() {
            self.partition.set_health(after, detector.is_waiting());
        }
    }
}
