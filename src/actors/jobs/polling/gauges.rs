//! The published statistics of job activation.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};

use serde::Serialize;

use crate::jobs::job_return::JobReturner;
use crate::runtime::cell::Observe;

/// The statistics of one actor.
#[derive(Debug, Default)]
pub(super) struct Gauges {
    pub incarnations: AtomicU64,
    pub polls: AtomicU64,
    pub waiting: AtomicU64,
    /// The open polls of job streams, which `polls` and `waiting` leave out.
    pub for_streams: Arc<AtomicU64>,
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

/// What job activation publishes for one physical tenant.
#[derive(Debug, Default, Serialize)]
pub struct PollStatus {
    /// Polls since the start.
    pub polls: u64,
    /// Polls that are open.
    pub open: u64,
    /// Activation requests that await a partition's response.
    pub requests_in_flight: u64,
    /// Activation requests sent to partitions.
    pub requests: u64,
    /// Jobs that clients received.
    pub jobs_delivered: u64,
    /// Jobs that were returned to the brokers.
    pub jobs_returned: u64,
    /// The brokers' notifications of available jobs.
    pub notifications: u64,
}

impl Observe for Totals {
    type Status = PollStatus;

    fn observe(&self) -> PollStatus {
        let sum = |counter: fn(&Gauges) -> &AtomicU64| {
            self.gauges.iter().map(|gauges| counter(gauges).load(Relaxed)).sum::<u64>()
        };
        PollStatus {
            polls: sum(|gauges| &gauges.polls),
            open: sum(|gauges| &gauges.waiting),
            requests_in_flight: sum(|gauges| &gauges.in_flight),
            requests: sum(|gauges| &gauges.activations),
            jobs_delivered: sum(|gauges| &gauges.delivered_jobs),
            jobs_returned: self.returner.count(),
            notifications: sum(|gauges| &gauges.notifications),
        }
    }
}
