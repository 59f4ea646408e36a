//! Which partition a poll asks next, and for how many jobs. The [module](super) lists the rules.

use super::poll::{FAN_OUT, Poll};
use super::queue::{Clock, PartitionState, Queue};
use super::types::Wait;
use beegate_limits::response_bytes::BATCH_BYTES;
use beegate_model::{Millis, PartitionId};

/// The fan-out while a partition reports backpressure.
const OVERLOAD_FAN_OUT: usize = 3;
/// On up to this many partitions, a lone poll first asks even those that are assumed to be empty. In
/// a test, the notification of a job can arrive after the call that expects it.
pub(super) const FEW_PARTITIONS: usize = 3;

/// A request that a poll could send.
pub(super) struct Selection {
    pub(super) partition: PartitionId,
    pub(super) jobs: usize,
    /// Whether the partition has jobs only if a notification is late or lost.
    pub(super) is_probe: bool,
    pub(super) spends_savings: bool,
}

/// The partitions that a poll still wants to ask.
#[derive(Clone, Copy)]
enum Scope {
    All,
    MayHaveJobs,
    /// Those whose last response was full.
    Full,
}

/// The poll's next request; `None` if no partition is left or the poll must wait.
pub(super) fn select(
    poll: &Poll,
    queue: &Queue,
    ring: &[PartitionId],
    clock: Clock,
) -> Option<Selection> {
    let room = room_for_requests(poll, queue, ring, clock.now);
    if room == 0 {
        return None;
    }
    let scope = scope(poll, queue, clock.now);
    // Rule 3: a poll's only request is free, and so are those that are due. Others need savings.
    let is_only_request = poll.requests == 0;
    let affordable = queue.savings.available(ring.len(), clock.now) + usize::from(is_only_request);
    let mut due = 0;
    let mut others = 0;
    let mut best = None;
    for &partition in &poll.todo {
        let state = queue.partitions.get(&partition).copied().unwrap_or_default();
        if !is_candidate(poll, scope, queue, &state, clock) {
            continue;
        }
        if queue.is_due(&state, clock) {
            due += 1;
        } else if affordable > 0 {
            others += 1;
        } else {
            continue;
        }
        let rank = rank(poll, queue, &state, clock);
        if best.is_none_or(|(best_rank, _, _)| rank < best_rank) {
            best = Some((rank, partition, state));
        }
    }
    let (_, partition, state) = best?;
    let requests = room.min(due + others.min(affordable));
    Some(Selection {
        partition,
        jobs: demand(poll, &state, requests),
        is_probe: queue.last_empty(&state).is_some(),
        spends_savings: !is_only_request && !queue.is_due(&state, clock),
    })
}

fn scope(poll: &Poll, queue: &Queue, now: Millis) -> Scope {
    // A longer pass could miss the deadline of the client, which would drop the jobs.
    let has_time = now < poll.ends_by;
    if poll.wait == Wait::Never || (poll.asks_all && has_time) {
        return Scope::All;
    }
    // Rules 1 and 2: a poll with jobs leaves the rest of its pass only to another poll.
    let finishes_pass = queue.polls == 1 && has_time;
    if finishes_pass || poll.delivered == 0 { Scope::MayHaveJobs } else { Scope::Full }
}

fn is_candidate(
    poll: &Poll,
    scope: Scope,
    queue: &Queue,
    state: &PartitionState,
    clock: Clock,
) -> bool {
    let is_in_scope = match scope {
        Scope::All => true,
        Scope::MayHaveJobs => !queue.is_empty(state, clock),
        Scope::Full => state.full_responses > 0,
    };
    // A poll without a timeout cannot wait for another poll's request, or for a backoff.
    is_in_scope && (poll.wait == Wait::Never || state.is_ready(clock.now))
}

/// Rule 4: partitions take turns. The lowest rank is next.
fn rank(poll: &Poll, queue: &Queue, state: &PartitionState, clock: Clock) -> (bool, Millis) {
    // Not for the first request, or one backlog would starve the other partitions.
    let goes_first = state.full_responses > 0 && poll.sent > 0;
    // A probe comes after the announced partitions, until it is an interval overdue.
    let turn = match queue.last_empty(state) {
        Some(_) => state.asked_at + clock.probe + clock.probe,
        None => state.asked_at,
    };
    (!goes_first, turn)
}

/// Rule 5: the `requests` that a poll can send now share its demand, unless one may be enough.
fn demand(poll: &Poll, state: &PartitionState, requests: usize) -> usize {
    let may_have_enough = state.full_responses > 0 || (poll.sent == 0 && state.empty.is_none());
    if may_have_enough { poll.capacity() } else { poll.capacity().div_ceil(requests) }
}

/// Rule 6: how many more requests the poll may have in flight.
fn room_for_requests(poll: &Poll, queue: &Queue, ring: &[PartitionId], now: Millis) -> usize {
    let is_held = poll.wait != Wait::Never && queue.held_until > now;
    // A REST response ends at this size, and later jobs would go back.
    let awaits_full_batch = poll.requests > 0
        && queue.job_bytes.is_some_and(|bytes| poll.jobs().saturating_mul(bytes) >= BATCH_BYTES);
    if poll.expired || poll.delivering > 0 || poll.capacity() == 0 || is_held || awaits_full_batch {
        return 0;
    }
    // The queue may still have the state of a partition that has lost its leader.
    let is_overloaded =
        queue.partitions.iter().any(|(id, state)| state.is_exhausted() && ring.contains(id));
    if is_overloaded { OVERLOAD_FAN_OUT } else { FAN_OUT }.saturating_sub(poll.requests)
}
