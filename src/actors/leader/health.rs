//! Feeds the [`FailureDetector`] of a connection and publishes what it finds.

use std::cell::{Cell, RefCell};

use super::partition::Partition;
use beegate_model::{CommandKind, Millis};
use beegate_routing::health::{End, is_prompt};
use beegate_routing::{FailureDetector, Fault};

/// See the module.
pub(super) struct HealthCheck {
    detector: RefCell<FailureDetector>,
    partition: Partition,
    /// Whether another connection speaks for the partition by now.
    retired: Cell<bool>,
}

impl HealthCheck {
    /// Of a connection that was established now: a healthy one.
    pub fn new(partition: &Partition, now: Millis) -> Self {
        partition.set_health(None, false);
        Self {
            detector: RefCell::new(FailureDetector::new(now)),
            partition: partition.clone(),
            retired: Cell::new(false),
        }
    }

    /// A command was sent.
    pub fn sent(&self, kind: CommandKind, now: Millis) {
        if is_prompt(kind) {
            self.note(|detector| detector.sent(now));
        }
    }

    /// A command that was sent ended.
    pub fn ended(&self, kind: CommandKind, now: Millis, end: End) {
        if is_prompt(kind) {
            self.note(|detector| detector.ended(now, end));
        }
    }

    /// The answer to a command came after it had ended.
    pub fn answered_late(&self, now: Millis) {
        self.note(|detector| detector.responded(now));
    }

    /// Bytes came.
    pub fn received(&self, now: Millis) {
        self.note(|detector| detector.received(now));
    }

    /// What gossip thinks of the broker. True if it should be sent a heartbeat.
    pub fn suspect(&self, suspected: bool, now: Millis) -> bool {
        self.note(|detector| detector.suspect(suspected));
        self.check(now)
    }

    /// Judges. True if the broker should be sent a heartbeat.
    pub fn check(&self, now: Millis) -> bool {
        self.note(|detector| detector.check(now));
        !self.retired.get() && self.detector.borrow_mut().take_ping(now)
    }

    /// When [`HealthCheck::check`] next has something.
    pub fn next_check(&self) -> Option<Millis> {
        self.detector.borrow().next_check().filter(|_| !self.retired.get())
    }

    /// Whether the broker as a whole may be gone.
    pub fn misses_broker(&self) -> bool {
        matches!(self.detector.borrow().fault(), Some(Fault::Silent | Fault::Suspected))
    }

    /// Stops speaking for the partition.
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
        // The usual case costs no more than this comparison.
        if (before.is_some() || after.is_some()) && !self.retired.get() {
            self.partition.set_health(after, detector.is_waiting());
        }
    }
}
