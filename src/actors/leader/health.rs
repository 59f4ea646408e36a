//! Feeds a connection's [`FailureDetector`] and [`Prober`], and publishes their verdicts.

use std::cell::{Cell, RefCell};

use super::partition::Partition;
use beegate_model::{CommandKind, Millis};
use beegate_routing::health::is_prompt;
use beegate_routing::{FailureDetector, Fault, Prober};

/// The health check of one connection.
pub(super) struct HealthCheck {
    detector: RefCell<FailureDetector>,
    prober: RefCell<Prober>,
    partition: Partition,
    /// Whether another connection now determines the partition's health.
    retired: Cell<bool>,
}

impl HealthCheck {
    /// Replaces the fault of the previous connection. A stall of the partition remains.
    pub fn new(partition: &Partition, detector: FailureDetector) -> Self {
        partition.set_fault(detector.fault());
        Self {
            detector: RefCell::new(detector),
            prober: RefCell::default(),
            partition: partition.clone(),
            retired: Cell::new(false),
        }
    }

    /// Records a sent command.
    pub fn sent(&self, kind: CommandKind, now: Millis) {
        self.prober.borrow_mut().sent(now);
        if is_prompt(kind) {
            self.detector.borrow_mut().sent(now);
        }
    }

    /// Records that a sent command is no longer pending.
    pub fn ended(&self, kind: CommandKind) {
        if is_prompt(kind) {
            self.detector.borrow_mut().ended();
        }
    }

    /// Records a response, to a probe or to a command that has ended.
    pub fn responded(&self, now: Millis) {
        self.prober.borrow_mut().responded(&mut self.detector.borrow_mut(), now);
        if !self.retired.get() {
            self.partition.gauges.breaker.responded(now);
        }
    }

    /// Records received bytes.
    pub fn received(&self, now: Millis) {
        self.note(|detector| detector.received(now));
    }

    /// Records whether gossip suspects the broker.
    pub fn suspect(&self, suspected: bool) {
        self.note(|detector| detector.suspect(suspected));
    }

    /// Updates the verdict on the connection. Returns whether to send a ping.
    pub fn check_connection(&self, now: Millis) -> bool {
        self.note(|detector| detector.check(now));
        !self.retired.get() && self.detector.borrow_mut().take_ping(now)
    }

    /// Updates the verdict on the partition. Returns whether to send a probe.
    pub fn check_partition(&self, now: Millis) -> bool {
        let detector = &mut self.detector.borrow_mut();
        let health = self.partition.health();
        !self.retired.get() && self.prober.borrow_mut().check(detector, health, now)
    }

    /// See [`Prober::check_for_keyed`].
    pub fn check_for_keyed(&self, now: Millis) -> bool {
        self.prober.borrow_mut().check_for_keyed(self.partition.health(), now)
    }

    /// When one of the two checks is next due.
    pub fn next_check(&self, now: Millis) -> Option<Millis> {
        if self.retired.get() {
            return None;
        }
        let probe = self.prober.borrow().next_check(now);
        probe.into_iter().chain(self.detector.borrow().next_check()).min()
    }

    /// See [`Prober::is_idle`].
    pub fn is_idle(&self) -> bool {
        self.prober.borrow().is_idle(self.partition.health())
    }

    /// Whether nothing has arrived for too long.
    pub fn is_silent(&self) -> bool {
        self.detector.borrow().fault() == Some(Fault::Silent)
    }

    /// Whether the entire broker may be gone.
    pub fn misses_broker(&self) -> bool {
        matches!(self.detector.borrow().fault(), Some(Fault::Silent | Fault::Suspected))
    }

    /// Stops publishing the partition's health.
    pub fn retire(&self) {
        self.retired.set(true);
        self.prober.borrow_mut().retire(self.partition.health());
    }

    pub fn is_retired(&self) -> bool {
        self.retired.get()
    }

    fn note(&self, change: impl FnOnce(&mut FailureDetector)) {
        let mut detector = self.detector.borrow_mut();
        let before = detector.fault();
        change(&mut detector);
        if !self.retired.get() && detector.fault() != before {
            self.partition.set_fault(detector.fault());
        }
    }
}
