//! The state of a poll, and of an activation request.

use std::collections::VecDeque;

use super::ids::PollId;
use super::queue::QueueKey;
use super::types::Wait;
use crate::job_rules::Permit;
use beegate_model::{Millis, PartitionId};

/// Maximum number of concurrent requests for one poll.
pub(super) const FAN_OUT: u32 = 3;

/// An open poll.
#[derive(Debug)]
pub(super) struct Poll {
    pub(super) queue: QueueKey,
    pub(super) params: u64,
    pub(super) wait: Wait,
    /// Jobs that it still wants, not counting those being delivered.
    pub(super) remaining: i32,
    /// Jobs requested by its requests in flight.
    pub(super) requested: i32,
    pub(super) delivered: usize,
    /// Number of its requests in flight.
    pub(super) requests: u32,
    /// Deliveries that its client has not taken yet. No further requests are sent until it has.
    pub(super) delivering: u32,
    /// Whether the first request of the pass is still pending. That request covers the entire
    /// demand, and other partitions are queried only for the remainder.
    pub(super) first: bool,
    /// Partitions not yet queried in this pass.
    pub(super) todo: VecDeque<PartitionId>,
    /// Empty responses to requests sent before this time do not count for this poll.
    pub(super) since: Millis,
    pub(super) deadline: Option<Millis>,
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

    /// The number of jobs for the next request, leaving a share for the remaining partitions.
    /// Returns 0 if the poll must wait. A partition that likely has `enough` gets the entire
    /// demand.
    pub(super) fn share(&self, enough: bool) -> i32 {
        let free = self.remaining - self.requested;
        if self.delivering > 0 || self.requests >= FAN_OUT || free <= 0 {
            return 0;
        }
        if self.first || enough {
            return free;
        }
        let others = u32::try_from(self.todo.len()).unwrap_or(u32::MAX);
        let parts = (FAN_OUT - self.requests).min(others.saturating_add(1)).max(1);
        let parts = i32::try_from(parts).unwrap_or(1);
        // Rounded up without overflow: `free` may be the largest number there is.
        free / parts + i32::from(free % parts != 0)
    }

    /// The number of jobs that it can take besides those of its requests in flight.
    pub(super) fn capacity(&self) -> usize {
        usize::try_from(self.remaining - self.requested).unwrap_or(0)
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
    pub(super) poll: PollId,
    pub(super) params: u64,
    pub(super) partition: PartitionId,
    /// Total number of jobs requested.
    pub(super) max_jobs: i32,
    /// How many of them are for other waiting polls with the same parameters.
    pub(super) for_others: i32,
    pub(super) epoch: u64,
    pub(super) at: Millis,
    /// Its bounds, if a rule applies.
    pub(super) permit: Option<Box<Permit>>,
}

#[cfg(test)]
mod tests {
    use super::*;

    fn poll(remaining: i32, requested: i32, requests: u32, todo: u16) -> Poll {
        Poll {
            queue: QueueKey::new("", &[]),
            params: 0,
            wait: Wait::Never,
            remaining,
            requested,
            delivered: 0,
            requests,
            delivering: 0,
            first: false,
            todo: (1..=todo).map(PartitionId).collect(),
            since: Millis(0),
            deadline: None,
            expired: false,
            exhausted: false,
            empty_truncations: 0,
        }
    }

    #[test]
    fn the_demand_is_split_between_partitions() {
        assert_eq!(poll(32, 0, 0, 2).share(false), 11, "three partitions");
        assert_eq!(poll(32, 11, 1, 1).share(false), 11);
        assert_eq!(poll(32, 22, 2, 0).share(false), 10);
        assert_eq!(poll(32, 0, 0, 0).share(false), 32, "one partition");
        assert_eq!(poll(32, 0, 0, 50).share(false), 11, "no more than the fan-out");
        assert_eq!(poll(1, 0, 0, 2).share(false), 1);
        assert_eq!(poll(1, 1, 1, 1).share(false), 0, "everything is requested");
        assert_eq!(poll(32, 0, FAN_OUT, 1).share(false), 0);
        assert_eq!(poll(i32::MAX, 0, 0, 2).share(false), i32::MAX / 3 + 1);
        assert_eq!(
            Poll { first: true, ..poll(32, 0, 0, 2) }.share(false),
            32,
            "one may have enough"
        );
        assert_eq!(Poll { first: true, ..poll(32, 32, 1, 1) }.share(false), 0);
        assert_eq!(poll(32, 11, 1, 1).share(true), 21);
    }
}
