//! Which partition a poll queries next, and for how many jobs.

use super::poll::{FAN_OUT, Poll};
use super::queue::{Clock, PartitionState, Queue};
use super::types::Wait;
use beegate_limits::response_bytes::BATCH_BYTES;
use beegate_model::{Millis, PartitionId};

/// The fan-out while a partition reports backpressure.
const OVERLOAD_FAN_OUT: usize = 3;

/// A request that a poll could send.
pub(super) struct Selection {
    pub(super) partition: PartitionId,
    pub(super) jobs: usize,
    /// Whether the partition has jobs only if a notification was lost.
    pub(super) is_probe: bool,
}

/// The poll's next request; `None` if no partition is left or the poll must wait.
pub(super) fn select(
    poll: &Poll,
    queue: &Queue,
    ring: &[PartitionId],
    clock: Clock,
) -> Option<Selection> {
    let free_requests = free_requests(poll, queue, clock.now);
    if free_requests == 0 {
        return None;
    }
    let mut candidates = 0;
    let (partition, state) = (poll.todo.as_deref().unwrap_or(ring).iter())
        .map(|id| (*id, queue.partitions.get(id).copied().unwrap_or_default()))
        .filter(|(_, state)| is_candidate(poll, queue, state, clock))
        .inspect(|_| candidates += 1)
        .min_by_key(|(_, state)| rank(queue, state, clock))?;
    // Only the remainder is then requested from other partitions.
    let tries_one = poll.sent == 0 && (state.empty.is_none() || poll.wait == Wait::Never);
    let parts =
        if tries_one || state.full_responses > 0 { 1 } else { free_requests.min(candidates) };
    let is_probe = queue.last_empty(&state).is_some();
    Some(Selection { partition, jobs: poll.capacity().div_ceil(parts), is_probe })
}

/// How many more requests the poll may have in flight.
fn free_requests(poll: &Poll, queue: &Queue, now: Millis) -> usize {
    let is_held = poll.wait != Wait::Never && queue.held_until > now;
    // A REST response ends at this size, and later jobs would go back.
    let awaits_full_batch = poll.requests > 0
        && queue.job_bytes.is_some_and(|bytes| poll.jobs().saturating_mul(bytes) >= BATCH_BYTES);
    if poll.expired || poll.delivering > 0 || poll.capacity() == 0 || is_held || awaits_full_batch {
        return 0;
    }
    let is_overloaded = queue.partitions.values().any(PartitionState::is_exhausted);
    if is_overloaded { OVERLOAD_FAN_OUT } else { FAN_OUT }.saturating_sub(poll.requests)
}

fn is_candidate(poll: &Poll, queue: &Queue, state: &PartitionState, clock: Clock) -> bool {
    if poll.wait == Wait::Never {
        return true;
    }
    // Most workers start their jobs only when the poll ends, so one that has some ends soon.
    let searches = poll.delivered == 0 || (poll.todo.is_some() && poll.sent < FAN_OUT);
    (searches || state.full_responses > 0)
        && !state.is_busy()
        && state.retry_at <= clock.now
        && !queue.is_empty(state, poll.since, clock)
}

/// Partitions take turns. A probe comes after the announced ones, until it is an interval overdue.
fn rank(queue: &Queue, state: &PartitionState, clock: Clock) -> Millis {
    match queue.last_empty(state) {
        Some(_) => state.asked_at + clock.probe + clock.probe,
        None => state.asked_at,
    }
}
