//! Feeds a connection's [`FailureDetector`] and publishes its verdict.

use std::cell::{Cell, RefCell};

use super::partition::Partition;
use beegate_model::{CommandKind, Millis};
use beegate_routing::health::is_prompt;
use beegate_routing::{FailureDetector, Fault};

/// The health check of one connection.
pub(super) struct HealthCheck {
    detector: RefCell<FailureDetector>,
    partition: Partition,
    /// Whether another connection now determines the partition's health.
    retired: Cell<bool>,
}

impl HealthCheck {
    /// Clears the fault of the previous connection. A stall of the partition remains.
    pub fn new(partition: &Partition, now: Millis) -> Self {
        partition.set_fault(None);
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

    /// Records that a sent command is no longer pending.
    pub fn ended(&self, kind: CommandKind) {
        if is_prompt(kind) {
            self.note(FailureDetector::ended);
        }
    }

    /// Like [`Self::ended`], for a command that reached its deadline.
    pub fn timed_out(&self, kind: CommandKind, sent: Millis, now: Millis) {
        if is_prompt(kind) && !self.retired.get() && self.detector.borrow().is_working(now) {
            self.partition.health().timed_out(sent, now);
        }
        self.ended(kind);
    }

    /// Records a response, even to a command that had already ended.
    pub fn responded(&self, now: Millis) {
        self.detector.borrow_mut().responded(now);
        if !self.retired.get() {
            self.partition.gauges.breaker.responded(now);
        }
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
        if self.retired.get() {
            return false;
        }
        if let Some(since) = self.detector.borrow().overdue_since(now) {
            self.partition.health().waited(since, now);
        }
        self.detector.borrow_mut().take_ping(now)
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
        if !self.retired.replace(true) {
            self.partition.gauges.breaker.set_waiting(false);
        }
    }

    pub fn is_retired(&self) -> bool {
        self.retired.get()
    }

    fn note(&self, change: impl FnOnce(&mut FailureDetector)) {
        let mut detector = self.detector.borrow_mut();
        let before = detector.fault();
        change(&mut detector);
        if self.retired.get() {
            return;
        }
        self.partition.gauges.breaker.set_waiting(detector.is_waiting());
        if detector.fault() != before {
            self.partition.set_fault(detector.fault());
        }
    }
}
