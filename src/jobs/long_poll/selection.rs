//! Which partition a poll queries next, and for how many jobs.

use super::poll::{FAN_OUT, Poll};
use super::queue::{Clock, PartitionState, Queue};
use super::savings::Funding;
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
    pub(super) funding: Funding,
}

/// Why a poll would query a partition.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Reason {
    /// Its last response was full, so it probably has more jobs.
    Backlog,
    /// It must be queried in any case: it has never been empty, its probe is due, or the poll does
    /// not wait.
    Duty,
    /// It was empty, but its broker has announced a job since, or notifications are distrusted. Most
    /// such requests find nothing, so only they are left out for lack of funding.
    Search,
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
    let is_searching = is_searching(poll, ring);
    let saved = queue.savings.available(ring.len(), clock.now);
    let poll_funds = is_searching && poll.searches == 0;
    let affordable = saved + usize::from(poll_funds);
    // Without its full fan-out, a poll would reach a backlog only after many round trips. Its first
    // request still goes to the next partition in turn, so that none starves.
    let backlog_first = saved < FAN_OUT.min(ring.len()) && poll.sent > 0;
    let (mut duties, mut others) = (0, 0);
    let (partition, state, reason) = (poll.todo.as_deref().unwrap_or(ring).iter())
        .map(|id| (*id, queue.partitions.get(id).copied().unwrap_or_default()))
        .filter(|(_, state)| is_candidate(poll, is_searching, queue, state, clock))
        .map(|(id, state)| (id, state, reason(poll, queue, &state, clock)))
        .filter(|(.., reason)| *reason != Reason::Search || affordable > 0)
        .inspect(|(.., reason)| if *reason == Reason::Duty { duties += 1 } else { others += 1 })
        .min_by_key(|(_, state, reason)| {
            (backlog_first && *reason != Reason::Backlog, rank(queue, state, clock))
        })?;
    // Only the remainder is then requested from other partitions.
    let tries_one = poll.sent == 0 && (state.empty.is_none() || poll.wait == Wait::Never);
    let candidates = duties + affordable.min(others);
    let parts =
        if tries_one || state.full_responses > 0 { 1 } else { free_requests.min(candidates) };
    let is_probe = queue.last_empty(&state).is_some();
    let funding = match reason {
        // Otherwise the savings would stay, and keep splitting polls into shares that come back full.
        Reason::Backlog if poll.requests > 0 && saved > 0 => Funding::Savings,
        Reason::Backlog | Reason::Duty => Funding::Free,
        Reason::Search if poll_funds => Funding::Poll,
        Reason::Search => Funding::Savings,
    };
    Some(Selection { partition, jobs: poll.capacity().div_ceil(parts), is_probe, funding })
}

fn reason(poll: &Poll, queue: &Queue, state: &PartitionState, clock: Clock) -> Reason {
    let is_probe_due =
        queue.last_empty(state).is_some() && !queue.is_empty(state, Millis(i64::MIN), clock);
    if poll.wait == Wait::Never || is_probe_due {
        Reason::Duty
    } else if state.full_responses > 0 {
        Reason::Backlog
    } else if state.empty.is_none() {
        Reason::Duty
    } else {
        Reason::Search
    }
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

/// Whether the poll asks partitions that only might have jobs. Most workers start their jobs only
/// when the poll ends, so one that has some ends soon. But if jobs pile up on more partitions than
/// one fan-out reaches, slow workers would take only a fraction of what they can run.
fn is_searching(poll: &Poll, ring: &[PartitionId]) -> bool {
    poll.delivered == 0 || (poll.found_many && ring.len() > FAN_OUT)
}

fn is_candidate(
    poll: &Poll,
    is_searching: bool,
    queue: &Queue,
    state: &PartitionState,
    clock: Clock,
) -> bool {
    if poll.wait == Wait::Never {
        return true;
    }
    let searches = is_searching || (poll.todo.is_some() && poll.sent < FAN_OUT);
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
