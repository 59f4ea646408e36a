//! The state of a poll, and of an activation request.

use super::ids::PollId;
use super::queue::QueueKey;
use super::types::Wait;
use crate::job_rules::Permit;
use beegate_limits::response_bytes::{Readers, Reservation};
use beegate_model::{Millis, PartitionId};

/// Maximum number of concurrent requests for one poll.
pub const FAN_OUT: usize = 16;

/// An open poll.
#[derive(Debug)]
pub(super) struct Poll {
    pub(super) queue: QueueKey,
    pub(super) params: u64,
    pub(super) wait: Wait,
    pub(super) readers: Readers,
    /// Jobs that it still wants, not counting those being delivered.
    pub(super) remaining: i32,
    /// Jobs requested by its requests in flight.
    pub(super) requested: i32,
    pub(super) delivered: usize,
    /// Number of its requests in flight.
    pub(super) requests: usize,
    /// Number of its requests so far.
    pub(super) sent: usize,
    /// Deliveries that its client has not taken yet. No further requests are sent until it has.
    pub(super) delivering: u32,
    /// The partitions that its pass has yet to query.
    pub(super) todo: Vec<PartitionId>,
    /// Whether this pass includes the partitions that are assumed to be empty.
    pub(super) asks_all: bool,
    pub(super) deadline: Option<Millis>,
    /// From then on, it waits for no partition if it has jobs.
    pub(super) ends_by: Millis,
    /// Whether it timed out during a request or a delivery.
    pub(super) expired: bool,
    /// Whether the partition that failed last in this pass was overloaded.
    pub(super) exhausted: bool,
    pub(super) empty_truncations: u32,
}

impl Poll {
    /// Whether it is only waiting, for an eligible partition or for its timeout.
    pub(super) fn is_parked(&self) -> bool {
        self.requests == 0 && self.delivering == 0
    }

    /// The number of jobs that it has received or requested.
    pub(super) fn jobs(&self) -> usize {
        self.delivered + usize::try_from(self.requested).unwrap_or(0)
    }

    /// Lets its pass query the partition once more, unless that has lost its leader.
    pub(super) fn repeat(&mut self, partition: PartitionId, ring: &[PartitionId]) {
        if ring.contains(&partition) {
            self.todo.insert(0, partition);
        }
    }

    /// The number of jobs that it can take besides those of its requests in flight.
    pub(super) fn capacity(&self) -> usize {
        usize::try_from(self.remaining - self.requested).unwrap_or(0)
    }

    /// Stops waiting for one of its requests.
    pub(super) fn release(&mut self, request: &Request) {
        self.requests = self.requests.saturating_sub(1);
        self.requested = self.requested.saturating_sub(request.max_jobs);
    }

    /// Assigns jobs to its client.
    pub(super) fn assign(&mut self, count: usize) {
        self.delivering += 1;
        self.remaining = self.remaining.saturating_sub(i32::try_from(count).unwrap_or(i32::MAX));
    }
}

/// An activation request in flight.
#[derive(Debug)]
pub(super) struct Request {
    pub(super) queue: QueueKey,
    /// `None` once its poll has stopped waiting for it.
    pub(super) poll: Option<PollId>,
    pub(super) params: u64,
    pub(super) partition: PartitionId,
    /// Number of jobs requested.
    pub(super) max_jobs: i32,
    pub(super) epoch: u64,
    pub(super) at: Millis,
    /// Its bounds, if a rule applies.
    pub(super) permit: Option<Box<Permit>>,
    /// Whether it has given up its permit, so that its jobs must go back.
    pub(super) is_void: bool,
    /// The memory for its response, until the caller takes it.
    pub(super) reservation: Option<Reservation>,
}
