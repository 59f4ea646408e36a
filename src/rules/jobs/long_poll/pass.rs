//! A poll's passes over the partitions: advancing, ending and restarting them.

use super::ids::{ActivationId, PollId};
use super::poll::{FAN_OUT, Request};
use super::queue::QueueKey;
use super::scheduler::LongPolls;
use super::selection::{Selection, select};
use super::types::{Output, Wait};
use crate::job_rules::Admission;
use crate::job_timing::{JOB_SIZE_WAIT, MEMORY_WAIT_MIN, SLOT_WAIT, STUCK_PARTITION_WAIT};
use beegate_model::Millis;

/// Maximum number of queues without polls that are retained for their partition state.
const MAX_IDLE_QUEUES: usize = 4096;

/// The outcome of an attempt to send a request.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Sending {
    Sent,
    Skipped,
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
        let mut sending = Sending::Sent;
        while matches!(sending, Sending::Sent | Sending::Skipped) {
            sending = self.request_next(id, now, out);
        }
        let Some(poll) = self.polls.get(&id).filter(|poll| poll.is_parked()) else { return };
        if sending == Sending::NothingToSend || poll.delivered > 0 {
            return self.end_pass(id, now, out);
        }
        self.end_by(id, now + poll.wait.at_least(MEMORY_WAIT_MIN));
        self.memory.polls.insert(id, self.memory.bytes.total.waiter());
    }

    /// Continues the polls that wait for memory, as far as there is some.
    pub fn memory_freed(&mut self, now: Millis, out: &mut Vec<Output>) {
        for id in self.memory.polls.keys().copied().collect::<Vec<_>>() {
            let Some(poll) = self.polls.get(&id) else { continue };
            let job_bytes = self.queues.get(&poll.queue).and_then(|queue| queue.job_bytes);
            if self.memory.bytes.room(job_bytes, 0, &poll.readers) > 0 {
                // It stays counted meanwhile, so that no release goes unnoticed.
                let key = poll.queue.clone();
                let _waiter = self.memory.polls.remove(&id);
                self.step(id, now, out);
                self.wake(&key, now, out);
            }
        }
        self.resume_skipped(now, out);
    }

    /// Returns to the skipped partitions whose broker has room again.
    pub(super) fn resume_skipped(&mut self, now: Millis, out: &mut Vec<Output>) {
        let mut still_skipped = Vec::new();
        for (key, partition, waiter) in std::mem::take(&mut self.memory.skipped) {
            let Some(queue) = self.queues.get_mut(&key) else { continue };
            if self.memory.batch_max(partition, queue.job_bytes) == 0 {
                still_skipped.push((key, partition, waiter));
            } else if std::mem::take(&mut queue.state_mut(partition).is_skipped) {
                self.wake(&key, now, out);
            }
        }
        self.memory.skipped.splice(..0, still_skipped);
    }

    /// Sends one more request for this poll, if it can.
    fn request_next(&mut self, id: PollId, now: Millis, out: &mut Vec<Output>) -> Sending {
        let clock = self.clock(now);
        let Some(poll) = self.polls.get_mut(&id) else { return Sending::NothingToSend };
        let Some(queue) = self.queues.get_mut(&poll.queue) else { return Sending::NothingToSend };
        let Some(Selection { partition, jobs, is_probe, spends_savings }) =
            select(poll, queue, &self.ring, clock)
        else {
            return Sending::NothingToSend;
        };
        let memory = &mut self.memory;
        let room = memory.bytes.room(queue.job_bytes, poll.jobs(), &poll.readers);
        let is_unsized = queue.job_bytes.is_none() && !is_probe;
        // One job is enough to show their size.
        let is_sample = is_unsized && memory.bytes.awaits_sizes();
        let batch_max = memory.batch_max(partition, queue.job_bytes.filter(|_| !is_probe));
        let lacks_share = batch_max == 0;
        // A poll without a timeout asks every partition, so it waits where others skip.
        let must_skip = lacks_share || (is_sample && queue.requests >= FAN_OUT);
        if room == 0 || (must_skip && poll.wait == Wait::Never) {
            return Sending::NoMemory;
        }
        if lacks_share {
            queue.state_mut(partition).is_skipped = true;
            memory.skipped.push((poll.queue.clone(), partition, memory.bytes.total.waiter()));
            return Sending::Skipped;
        }
        let is_stuck = self.stuck.contains(&partition);
        let wanted = if is_sample || is_stuck { 1 } else { jobs.min(room).min(batch_max) };
        let key = &poll.queue;
        let wanted = i32::try_from(wanted).unwrap_or(i32::MAX);
        let permit = match self.gate.admit(&key.job_type, &key.tenant_ids, wanted, now) {
            Admission::Free => None,
            Admission::Permit(permit) => {
                queue.last_admitted = self.next_id;
                Some(permit)
            }
            Admission::Wait(until) => {
                queue.held_until = until;
                return Sending::NothingToSend;
            }
        };
        let max_jobs = permit.as_ref().map_or(wanted, |permit| permit.jobs);
        let expected_jobs = if is_probe { 0 } else { max_jobs.unsigned_abs() as usize };
        let reserved = memory.leaders.get(&partition).map(|leader| &leader.reserved);
        let reservation =
            memory.bytes.reserve(queue.job_bytes, expected_jobs, reserved, poll.readers.clone());
        poll.todo.retain(|other| *other != partition);
        poll.sent += 1;
        poll.requests += 1;
        poll.requested += max_jobs;
        queue.requests += 1;
        queue.savings.sent(spends_savings, now);
        let state = queue.state_mut(partition);
        state.in_flight += 1;
        state.asked_at = now;
        let may_have_backlog = || queue.partitions.values().all(|state| state.empty.is_none());
        if (is_unsized && queue.requests >= FAN_OUT) || (is_sample && may_have_backlog()) {
            queue.held_until = now + JOB_SIZE_WAIT;
        }
        let request = Request {
            queue: poll.queue.clone(),
            poll: Some(id),
            params: poll.params,
            partition,
            max_jobs,
            epoch: queue.epoch_of(partition),
            at: now,
            permit,
            is_void: false,
            reservation: Some(reservation),
        };
        let activation = ActivationId(self.next());
        if self.requests.is_empty() {
            self.review_at = now + STUCK_PARTITION_WAIT;
        }
        self.requests.insert(activation, request);
        out.push(Output::Activate { activation, poll: id, partition, max_jobs });
        Sending::Sent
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
        let QueueKey { job_type, tenant_ids, .. } = &poll.queue;
        let wait = match poll.wait {
            Wait::Never if self.gate.awaits_share(job_type, tenant_ids, now) => SLOT_WAIT,
            Wait::Never => return self.finish(Output::Complete { poll: id }, id, now, out),
            Wait::For(wait) => wait,
        };
        if poll.expired {
            return self.expire(id, now, out);
        }
        let is_first_pass = poll.deadline.is_none() && poll.sent > 0;
        self.end_by(id, now + wait);
        let Some(poll) = self.polls.get_mut(&id).filter(|poll| poll.remaining > 0) else { return };
        let Some(queue) = self.queues.get_mut(&poll.queue) else { return };
        let skipped = std::mem::take(&mut poll.todo);
        if is_first_pass {
            queue.first_pass_ended(skipped, now);
        }
        poll.asks_all = false;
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
        self.memory.polls.remove(&id);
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

    /// Assigns each eligible partition to the oldest waiting poll, which begins another pass.
    pub(super) fn wake(&mut self, key: &QueueKey, now: Millis, out: &mut Vec<Output>) {
        let clock = self.clock(now);
        while let Some(queue) = self.queues.get_mut(key)
            && !queue.parked.is_empty()
            && self.ring.iter().any(|partition| queue.is_eligible(*partition, clock))
            && let Some(id) = queue.parked.pop_first()
            && let Some(poll) = self.polls.get_mut(&id)
        {
            poll.todo.clone_from(&self.ring);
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
            if self.cursors.len() >= MAX_IDLE_QUEUES {
                self.cursors.clear();
            }
            self.cursors.insert(key.hash, queue.cursor);
            self.queues.remove(key);
            self.idle -= 1;
            return;
        }
        let at = if queue.polls == 0 {
            unused.then_some(queue.used_at + probe)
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
