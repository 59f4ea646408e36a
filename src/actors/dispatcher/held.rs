//! The commands that a dispatcher holds.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::pauses::{Pause, Waiting};
use crate::runtime::alarm::Alarm;
use crate::ticket::Ticket;
use beegate_error::GatewayError;
use beegate_limits::permits::HoldPermits;
use beegate_model::{ClusterView, Millis};
use beegate_routing::{Awaited, HoldQueue, Place, Windows};

/// The held commands of one dispatcher.
pub(super) struct Holding {
    pub queue: HoldQueue<HeldCommand>,
    pub pauses: BTreeMap<Awaited, Arc<Pause>>,
    /// Since when the view has had no leader for each partition that lacks one.
    pub outages: BTreeMap<Awaited, Millis>,
    /// Whether a sweep is scheduled.
    pub sweeping: bool,
    pub alarm: Alarm,
}

/// A command that waits for a leader.
pub(super) struct HeldCommand {
    pub ticket: Ticket,
    pub awaited: Awaited,
    pub place: Place,
    /// Why its last attempt failed.
    pub cause: GatewayError,
    pub waiting: Waiting,
    pub _permits: HoldPermits,
}

impl Holding {
    pub fn new(windows: Arc<Windows>) -> Self {
        Self {
            queue: HoldQueue::new(windows),
            pauses: BTreeMap::new(),
            outages: BTreeMap::new(),
            sweeping: false,
            alarm: Alarm::default(),
        }
    }

    /// Notes the outages that have begun or ended.
    pub fn follow(&mut self, view: &ClusterView, now: Millis) {
        let partitions = view.partitions.iter().map(|partition| Awaited::Partition(partition.id));
        let any = (!view.partitions.is_empty()).then_some(Awaited::Any);
        self.outages.retain(|awaited, _| !awaited.has_leader(view));
        for awaited in partitions.chain(any).filter(|awaited| !awaited.has_leader(view)) {
            self.outages.entry(awaited).or_insert(now);
        }
    }
}
