//! A poll's passes over the partitions: advancing, ending and restarting them.

use super::ids::{ActivationId, PollId};
use super::poll::{FAN_OUT, Request};
use super::queue::QueueKey;
use super::scheduler::LongPolls;
use super::selection::{Selection, select};
use super::types::{Output, Wait};
use crate::job_rules::Admission;
use crate::job_timing::{JOB_SIZE_WAIT, MEMORY_RETRY, MEMORY_WAIT_MIN};
use beegate_model::Millis;

/// Maximum number of queues without polls that are retained for their partition state.
const MAX_IDLE_QUEUES: usize = 4096;

/// The outcome of an attempt to send a request.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Attempt {
    Sent,
    NothingToSend,
    NoMemory,
}

impl LongPolls {
    fn is_overloaded(&self, key: &QueueKey, now: Millis) -> bool {
        self.queues.get(key).is_some_and(|queue| {
            let mut state = self.ring.iter().filter_map(|p| queue.partitions.get(p));
            queue.held_until <= now && state.any(|state| state.is_exhausted())
        })
    }

    /// Ends a poll that timed out. While a partition is overloaded, "no jobs" would be a guess.
    pub(super) fn expire(&mut self, id: PollId, now: Millis, out: &mut Vec<Output>) {
        let Some(poll) = self.polls.get(&id) else { return };
        let overloaded = self.is_overloaded(&poll.queue, now);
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
        let mut attempt = Attempt::Sent;
        while attempt == Attempt::Sent {
            attempt = self.request_next(id, now, out);
        }
        let Some(poll) = self.polls.get(&id).filter(|poll| poll.is_parked()) else { return };
        if attempt == Attempt::NothingToSend || poll.delivered > 0 {
            return self.end_pass(id, now, out);
        }
        let wait = match poll.wait {
            Wait::Never => MEMORY_WAIT_MIN,
            Wait::For(wait) => wait.max(MEMORY_WAIT_MIN),
        };
        self.end_by(id, now + wait);
        self.without_memory.insert(id);
        self.memory_retry.get_or_insert(now + MEMORY_RETRY);
    }

    /// Continues the polls that wait for memory, as far as there is some.
    pub(super) fn retry_for_memory(&mut self, now: Millis, out: &mut Vec<Output>) {
        self.memory_retry = None;
        for id in std::mem::take(&mut self.without_memory) {
            let Some(key) = self.polls.get(&id).map(|poll| poll.queue.clone()) else { continue };
            let queue = self.queues.get(&key);
            if queue.is_some_and(|queue| self.memory.jobs_per_poll(&queue.account, 1) == 0) {
                self.without_memory.insert(id);
                self.memory_retry = Some(now + MEMORY_RETRY);
            } else {
                self.step(id, now, out);
                self.wake(&key, now, out);
            }
        }
    }

    /// Sends one more request for this poll, if it can.
    fn request_next(&mut self, id: PollId, now: Millis, out: &mut Vec<Output>) -> Attempt {
        let clock = self.clock(now);
        let Some(poll) = self.polls.get_mut(&id) else { return Attempt::NothingToSend };
        let Some(queue) = self.queues.get_mut(&poll.queue) else { return Attempt::NothingToSend };
        let Some(Selection { partition, jobs, is_probe }) = select(poll, queue, &self.ring, clock)
        else {
            return Attempt::NothingToSend;
        };
        let job_bytes = queue.expected_job_bytes();
        let room = self.memory.jobs_per_poll(&queue.account, job_bytes).saturating_sub(poll.jobs());
        if room == 0 {
            return Attempt::NoMemory;
        }
        let (key, wanted) = (&poll.queue, i32::try_from(jobs.min(room)).unwrap_or(i32::MAX));
        let permit = match self.gate.admit(&key.job_type, &key.tenant_ids, wanted, now) {
            Admission::Free => None,
            Admission::Permit(permit) => {
                queue.last_admitted = self.next_id;
                Some(permit)
            }
            Admission::Wait(until) => {
                queue.held_until = until;
                return Attempt::NothingToSend;
            }
        };
        let max_jobs = permit.as_ref().map_or(wanted, |permit| permit.jobs);
        let expected_jobs = if is_probe { 0 } else { max_jobs.unsigned_abs() as usize };
        let reservation =
            self.memory.reserve(&queue.account, job_bytes.saturating_mul(expected_jobs));
        poll.todo.iter_mut().for_each(|todo| todo.retain(|other| *other != partition));
        poll.sent += 1;
        poll.requests += 1;
        poll.requested += max_jobs;
        queue.requests += 1;
        let state = queue.state_mut(partition);
        state.in_flight += 1;
        state.asked_at = now;
        // Each response may be a full batch, and the default budget has room for this many.
        let is_announced = state.empty.is_some() && !is_probe;
        if is_announced && queue.job_bytes.is_none() && queue.requests >= FAN_OUT {
            queue.held_until = now + JOB_SIZE_WAIT;
        }
        let request = Request {
            queue: poll.queue.clone(),
            poll: id,
            params: poll.params,
            partition,
            max_jobs,
            epoch: queue.epoch_of(partition),
            at: now,
            permit,
            reservation: Some(reservation),
        };
        let activation = ActivationId(self.next());
        self.requests.insert(activation, request);
        out.push(Output::Activate { activation, poll: id, partition, max_jobs });
        Attempt::Sent
    }

    fn end_pass(&mut self, id: PollId, now: Millis, out: &mut Vec<Output>) {
        let Some(poll) = self.polls.get(&id) else { return };
        if poll.delivered > 0 {
            return self.finish(Output::Complete { poll: id }, id, now, out);
        }
        let fails = match poll.wait {
            Wait::Never => poll.exhausted,
            Wait::For(_) => {
                self.settings.overload_ends_polls && self.is_overloaded(&poll.queue, now)
            }
        };
        if fails {
            return self.finish(Output::Exhausted { poll: id }, id, now, out);
        }
        let wait = match poll.wait {
            Wait::Never => return self.finish(Output::Complete { poll: id }, id, now, out),
            Wait::For(wait) => wait,
        };
        if poll.expired {
            return self.expire(id, now, out);
        }
        self.end_by(id, now + wait);
        let Some(poll) = self.polls.get_mut(&id).filter(|poll| poll.remaining > 0) else { return };
        let Some(queue) = self.queues.get_mut(&poll.queue) else { return };
        if let Some(skipped) = poll.todo.take().filter(|_| poll.sent > 0) {
            queue.first_pass_ended(skipped, now);
        }
        poll.since = Millis(i64::MIN);
        queue.parked.insert(id);
    }

    /// Sets the poll's deadline, unless it has an earlier one.
    fn end_by(&mut self, id: PollId, at: Millis) {
        let Some(poll) = self.polls.get_mut(&id) else { return };
        if poll.deadline.is_none_or(|deadline| at < deadline) {
            if let Some(later) = poll.deadline.replace(at) {
                self.timers.remove(&(later, id));
            }
            self.timers.insert((at, id));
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
            queue.parked.remove(&id);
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
        while let Some(queue) = self.queues.get_mut(key)
            && !queue.parked.is_empty()
            && self.ring.iter().any(|partition| queue.is_eligible(*partition, clock))
            && let Some(id) = queue.parked.pop_first()
        {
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
