//! A poll's passes over the partitions: advancing, ending and restarting them.

use super::ids::{ActivationId, PollId};
use super::poll::{Poll, Request};
use super::queue::{Clock, Queue, QueueKey};
use super::scheduler::LongPolls;
use super::types::{Output, Wait};
use crate::job_rules::Admission;
use beegate_model::{Millis, PartitionId};

/// Maximum number of queues without polls that are retained for their partition state.
const MAX_IDLE_QUEUES: usize = 4096;

impl LongPolls {
    /// Ends a poll that timed out. While a partition is overloaded, "no jobs" would be a guess.
    pub(super) fn expire(&mut self, id: PollId, now: Millis, out: &mut Vec<Output>) {
        let Some(poll) = self.polls.get(&id) else { return };
        let overloaded = self.queues.get(&poll.queue).is_some_and(|queue| {
            let mut state = self.ring.iter().filter_map(|p| queue.partitions.get(p));
            queue.held_until <= now && state.any(|state| state.is_exhausted())
        });
        let wants_jobs = poll.remaining > 0 && poll.delivered == 0;
        let output = if overloaded && wants_jobs {
            Output::Exhausted { poll: id }
        } else {
            Output::Complete { poll: id }
        };
        self.finish(output, id, now, out);
    }

    /// Queries the next partitions of the pass, or ends the pass.
    pub(super) fn step(&mut self, id: PollId, now: Millis, out: &mut Vec<Output>) {
        while self.request_next(id, now, out) {}
        if self.polls.get(&id).is_some_and(|poll| poll.is_parked()) {
            self.end_pass(id, now, out);
        }
    }

    /// Sends one more request for this poll. Returns `false` if no partition is left or the poll
    /// must wait.
    fn request_next(&mut self, id: PollId, now: Millis, out: &mut Vec<Output>) -> bool {
        let clock = self.clock(now);
        let Some(poll) = self.polls.get_mut(&id) else { return false };
        let Some(queue) = self.queues.get_mut(&poll.queue) else { return false };
        if poll.wait != Wait::Never && queue.held_until > now {
            return false;
        }
        let Some(partition) = next_eligible(poll, queue, &self.ring, clock) else {
            return false;
        };
        let max_jobs = poll.share(queue.state_mut(partition).full_responses > 0);
        if max_jobs <= 0 {
            poll.todo.push_front(partition);
            return false;
        }
        let for_others = if poll.wait == Wait::Never || queue.state_mut(partition).is_slow {
            0
        } else {
            let eligible = self.ring.iter().filter(|p| queue.is_eligible(**p, clock)).count();
            queue.parked.reserve(poll.params, eligible)
        };
        let (key, wanted) = (&poll.queue, max_jobs.saturating_add(for_others));
        let permit = match self.gate.admit(&key.job_type, &key.tenant_ids, wanted, now) {
            Admission::Free => None,
            Admission::Permit(permit) => {
                queue.last_admitted = self.next_id;
                Some(permit)
            }
            Admission::Wait(until) => {
                queue.held_until = until;
                queue.parked.release(poll.params, for_others);
                poll.todo.push_front(partition);
                return false;
            }
        };
        let granted = permit.as_ref().map_or(wanted, |permit| permit.jobs);
        let own = max_jobs.min(granted);
        queue.parked.release(poll.params, for_others - (granted - own));
        poll.requests += 1;
        poll.requested += own;
        queue.state_mut(partition).in_flight += 1;
        queue.requests += 1;
        let (max_jobs, for_others) = (granted, granted - own);
        let request = Request {
            queue: poll.queue.clone(),
            poll: id,
            params: poll.params,
            partition,
            max_jobs,
            for_others,
            epoch: queue.epoch_of(partition),
            at: now,
            permit,
        };
        let activation = ActivationId(self.next());
        self.requests.insert(activation, request);
        out.push(Output::Activate { activation, poll: id, partition, max_jobs });
        true
    }

    fn end_pass(&mut self, id: PollId, now: Millis, out: &mut Vec<Output>) {
        let Some(poll) = self.polls.get_mut(&id) else { return };
        if poll.delivered > 0 {
            return self.finish(Output::Complete { poll: id }, id, now, out);
        }
        let waits = poll.wait != Wait::Never && !self.settings.overload_ends_polls;
        if poll.exhausted && !waits {
            return self.finish(Output::Exhausted { poll: id }, id, now, out);
        }
        let wait = match poll.wait {
            Wait::Never => return self.finish(Output::Complete { poll: id }, id, now, out),
            Wait::For(wait) => wait,
        };
        if poll.expired {
            return self.expire(id, now, out);
        }
        // A waiting poll does not need capacity for a list of all partitions.
        poll.todo.shrink_to_fit();
        if poll.deadline.is_none() {
            let at = now + wait;
            poll.deadline = Some(at);
            self.timers.insert((at, id));
        }
        if poll.remaining > 0
            && let Some(queue) = self.queues.get_mut(&poll.queue)
        {
            queue.parked.insert(id, poll.params, poll.remaining);
        }
    }

    pub(super) fn finish(
        &mut self,
        output: Output,
        id: PollId,
        now: Millis,
        out: &mut Vec<Output>,
    ) {
        out.push(output);
        if let Some(queue) = self.remove(id, now) {
            self.wake(&queue, now, out);
        }
    }

    pub(super) fn remove(&mut self, id: PollId, now: Millis) -> Option<QueueKey> {
        let poll = self.polls.remove(&id)?;
        if let Some(at) = poll.deadline {
            self.timers.remove(&(at, id));
        }
        if let Some(queue) = self.queues.get_mut(&poll.queue) {
            queue.parked.remove(id, poll.params, poll.remaining);
            queue.polls = queue.polls.saturating_sub(1);
            queue.used_at = now;
            if queue.polls == 0 {
                self.idle += 1;
            }
        }
        Some(poll.queue)
    }

    /// Assigns each eligible partition to the oldest waiting poll.
    pub(super) fn wake(&mut self, key: &QueueKey, now: Millis, out: &mut Vec<Output>) {
        let clock = self.clock(now);
        while let Some(queue) = self.queues.get_mut(key) {
            let Some(id) = queue.parked.first() else { break };
            if !self.ring.iter().any(|partition| queue.is_eligible(*partition, clock)) {
                break;
            }
            let Some(poll) = self.polls.get_mut(&id) else { break };
            queue.parked.remove(id, poll.params, poll.remaining);
            let pass = queue.next_pass(&self.ring);
            poll.todo = pass.into();
            poll.since = Millis(i64::MIN);
            poll.exhausted = false;
            // The jobs may be on any partition, so several are queried at once.
            poll.first = false;
            self.step(id, now, out);
        }
        self.schedule_wake(key, now);
    }

    /// Schedules the queue's next timer: for the next request, or for its eviction.
    pub(super) fn schedule_wake(&mut self, key: &QueueKey, now: Millis) {
        let Some(queue) = self.queues.get_mut(key) else { return };
        if let Some(at) = queue.wake_at.take() {
            self.wakes.remove(&(at, key.clone()));
        }
        let probe = self.settings.probe_interval;
        let unused = queue.polls == 0 && queue.requests == 0;
        if unused && (self.idle > MAX_IDLE_QUEUES || now >= queue.used_at + probe) {
            self.queues.remove(key);
            self.idle -= 1;
            return;
        }
        let at = if queue.polls == 0 {
            Some(queue.used_at + probe).filter(|_| unused)
        } else if queue.parked.is_empty() {
            None
        } else {
            queue.next_wake(&self.ring, probe)
        };
        if let Some(at) = at {
            queue.wake_at = Some(at);
            self.wakes.insert((at, key.clone()));
        }
    }
}

/// Removes and returns the next partition of the pass that may have jobs for the poll.
fn next_eligible(
    poll: &mut Poll,
    queue: &mut Queue,
    ring: &[PartitionId],
    clock: Clock,
) -> Option<PartitionId> {
    let can_wait = poll.wait != Wait::Never;
    while let Some(partition) = poll.todo.pop_front() {
        if poll.expired || ring.binary_search(&partition).is_err() {
            continue;
        }
        let state = *queue.state_mut(partition);
        if can_wait {
            if state.is_busy() || queue.is_empty(partition, poll.since, clock) {
                continue;
            }
            if state.retry_at > clock.now {
                poll.exhausted = state.is_exhausted();
                continue;
            }
        }
        return Some(partition);
    }
    None
}
