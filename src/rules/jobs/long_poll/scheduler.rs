//! The scheduler's inputs and timers.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::ids::{ActivationId, PollId};
use super::memory::{Leader, Memory};
use super::poll::{Poll, Request};
use super::queue::{Clock, EmptyResponse, PartitionState, Queue, QueueKey};
use super::selection::FEW_PARTITIONS;
use super::types::{NewPoll, Output, PartitionResponse, Settings, Share, Wait};
use crate::job_rules::{Gate, Permit};
use crate::job_timing::PARTITION_WAIT;
use beegate_limits::response_bytes::{Readers, Reservation, ResponseBytes};
use beegate_model::{Millis, PartitionId};

/// Maximum retries per pass for a partition that returns a truncated response without jobs.
const MAX_EMPTY_TRUNCATIONS: u32 = 3;

/// The queue has reached its configured number of polls.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0} polls of this job type are already waiting")]
pub struct TooManyPolls(pub usize);

/// The long polling scheduler. The [module](super) lists its rules.
#[derive(Debug)]
pub struct LongPolls {
    pub(super) settings: Settings,
    /// Partitions with a leader, sorted.
    pub(super) ring: Vec<PartitionId>,
    pub(super) queues: BTreeMap<QueueKey, Queue>,
    /// Boxed, because increasing ids leave the tree's nodes half empty.
    pub(super) polls: BTreeMap<PollId, Box<Poll>>,
    pub(super) requests: BTreeMap<ActivationId, Request>,
    /// When to look for overdue requests.
    pub(super) review_at: Millis,
    /// The partitions that have not responded since a request timed out.
    pub(super) stuck: BTreeSet<PartitionId>,
    pub(super) timers: BTreeSet<(Millis, PollId)>,
    pub(super) wakes: BTreeSet<(Millis, QueueKey)>,
    pub(super) idle: usize,
    /// The cursors of evicted queues, by the hash of their job type.
    pub(super) cursors: BTreeMap<u64, usize>,
    /// Chooses the first partition of other new queues. With zero, that is the lowest.
    pub seed: u64,
    pub(super) gate: Arc<Gate>,
    pub(super) memory: Memory,
    pub(super) next_id: u64,
}

impl LongPolls {
    /// A scheduler without polls, partitions and a limit on memory.
    pub fn new(settings: Settings) -> Self {
        Self::with_ids_from(settings, 0, ResponseBytes::new(usize::MAX))
    }

    /// A scheduler with ids above `id`, so that they differ from those of its predecessor.
    pub fn with_ids_from(settings: Settings, id: u64, memory: ResponseBytes) -> Self {
        Self {
            settings,
            ring: Vec::new(),
            queues: BTreeMap::new(),
            polls: BTreeMap::new(),
            requests: BTreeMap::new(),
            review_at: Millis(0),
            stuck: BTreeSet::new(),
            timers: BTreeSet::new(),
            wakes: BTreeSet::new(),
            idle: 0,
            cursors: BTreeMap::new(),
            seed: 0,
            gate: Arc::default(),
            memory: Memory::new(memory),
            next_id: id,
        }
    }

    /// Sets the leader of each partition, whose requests share a part of the memory.
    pub fn set_leaders(&mut self, leaders: BTreeMap<PartitionId, Leader>) {
        let broker = |all: &BTreeMap<_, Leader>, id| all.get(&id).map(|leader| leader.broker);
        self.stuck.retain(|id| broker(&leaders, *id) == broker(&self.memory.leaders, *id));
        self.memory.leaders = leaders;
    }

    /// Whether [`LongPolls::memory_freed`] must be called after each release.
    pub fn awaits_memory(&self) -> bool {
        !self.memory.polls.is_empty() || !self.memory.skipped.is_empty()
    }

    /// Changes the settings for future polls and requests.
    pub fn set_settings(&mut self, settings: Settings) {
        self.settings = settings;
    }

    /// Applies new rules. Earlier empty responses are discarded, because their requests may have
    /// left out a tenant.
    pub fn set_gate(&mut self, gate: Arc<Gate>, now: Millis, out: &mut Vec<Output>) {
        self.gate = gate;
        for queue in self.queues.values_mut() {
            queue.held_until = Millis(0);
            queue.epoch += 1;
        }
        let keys: Vec<QueueKey> = self.queues.keys().cloned().collect();
        for key in keys {
            self.wake(&key, now, out);
        }
    }

    /// The permit of a request that a rule applies to. It may restrict the request's tenants, and
    /// must be charged for each job before [`LongPolls::responded`].
    pub fn permit(&mut self, request: ActivationId) -> Option<&mut Permit> {
        self.requests.get_mut(&request)?.permit.as_deref_mut()
    }

    /// Records that a breaker has `held` some jobs of a response and `left` the others, before
    /// [`LongPolls::responded`]. Returns whether the response was full, and so counts as truncated.
    pub fn jobs_held(
        &mut self,
        request: ActivationId,
        held: usize,
        left: usize,
        truncated: bool,
        now: Millis,
    ) -> bool {
        let Some(request) = self.requests.get(&request) else { return false };
        let is_full = truncated || held + left >= request.max_jobs.unsigned_abs() as usize;
        if is_full && let Some(poll) = request.poll.and_then(|id| self.polls.get_mut(&id)) {
            poll.empty_truncations = 0;
            // Held jobs can keep coming, and a REST client gets the others only when its poll ends.
            let has_jobs = left + poll.delivered > 0;
            poll.expired |= (has_jobs && poll.wait != Wait::Never) || now >= poll.ends_by;
        }
        is_full
    }

    /// Takes the memory that a request has reserved, to hold it until its jobs have left.
    pub fn reservation(&mut self, request: ActivationId) -> Option<Reservation> {
        self.requests.get_mut(&request)?.reservation.take()
    }

    /// Records the average size of the jobs in a response, before [`LongPolls::responded`].
    pub fn measured(&mut self, request: ActivationId, job_bytes: usize) {
        let Some(request) = self.requests.get(&request) else { return };
        let Some(queue) = self.queues.get_mut(&request.queue) else { return };
        // It falls slowly, because a type may have jobs of very different sizes.
        queue.job_bytes = Some(job_bytes.max(queue.job_bytes.unwrap_or(0) / 8 * 7));
    }

    /// Number of open polls.
    pub fn len(&self) -> usize {
        self.polls.len()
    }

    /// Whether there is no poll.
    pub fn is_empty(&self) -> bool {
        self.polls.is_empty()
    }

    /// Number of requests in flight.
    pub fn activations_in_flight(&self) -> usize {
        self.requests.len()
    }

    /// Number of waiting polls.
    pub fn parked(&self) -> usize {
        self.polls.values().filter(|poll| poll.is_parked()).count()
    }

    /// When [`LongPolls::handle_timeout`] is due next.
    pub fn next_deadline(&self) -> Option<Millis> {
        let timer = self.timers.first().map(|(at, _)| *at);
        let wake = self.wakes.first().map(|(at, _)| *at);
        let review = (!self.requests.is_empty()).then_some(self.review_at);
        timer.into_iter().chain(wake).chain(review).min()
    }

    /// Panics if a poll is waiting although a partition is eligible.
    #[cfg(test)]
    pub(super) fn assert_no_lost_wake_up(&self, now: Millis) {
        let clock = self.clock(now);
        for (key, queue) in self.queues.iter().filter(|(_, queue)| !queue.parked.is_empty()) {
            let missed = self.ring.iter().find(|partition| queue.is_eligible(**partition, clock));
            assert_eq!(missed, None, "{key:?} waits although a partition is eligible");
        }
    }

    /// The id of the next poll.
    #[cfg(test)]
    pub(super) fn peek_id(&self) -> u64 {
        self.next_id + 1
    }

    /// Injects a defect for the simulation to find: the response will count for the current epoch.
    #[cfg(test)]
    pub(super) fn reset_epoch_of(&mut self, request: ActivationId) {
        let Some(request) = self.requests.get_mut(&request) else { return };
        if let Some(queue) = self.queues.get(&request.queue) {
            request.epoch = queue.epoch_of(request.partition);
        }
    }

    /// Number of retained queues.
    #[cfg(test)]
    pub(super) fn queues(&self) -> usize {
        self.queues.len()
    }

    pub(super) fn clock(&self, now: Millis) -> Clock {
        Clock { now, probe: self.settings.probe_interval }
    }

    pub(super) fn next(&mut self) -> u64 {
        self.next_id += 1;
        self.next_id
    }

    /// Adds a poll and starts its first pass.
    ///
    /// # Errors
    /// [`TooManyPolls`] if its queue is full.
    pub fn arrive(
        &mut self,
        new: NewPoll,
        now: Millis,
        out: &mut Vec<Output>,
    ) -> Result<PollId, TooManyPolls> {
        let id = PollId(self.next());
        if !self.queues.contains_key(&new.queue) {
            let random = (self.seed.wrapping_mul(id.0) >> 32) as usize;
            let cursor = self.cursors.remove(&new.queue.hash).unwrap_or(random);
            self.queues.insert(new.queue.clone(), Queue { cursor, ..Queue::default() });
            self.idle += 1;
        }
        let queue = self.queues.entry(new.queue.clone()).or_default();
        if queue.polls >= self.settings.polls_per_queue {
            let polls = queue.polls;
            self.schedule_wake(&new.queue, now);
            return Err(TooManyPolls(polls));
        }
        if queue.polls == 0 {
            self.idle -= 1;
        }
        let asks_all = queue.polls == 0 && self.ring.len() <= FEW_PARTITIONS;
        queue.polls += 1;
        queue.used_at = now;
        let todo = if new.max_jobs > 0 { queue.next_pass(&self.ring) } else { Vec::new() };
        let unread = queue.unread.get_or_insert_with(|| self.memory.bytes.total.another());
        let poll = Poll {
            readers: Readers { queue: unread.clone(), connection: new.connection },
            queue: new.queue.clone(),
            params: new.params,
            wait: new.wait,
            remaining: new.max_jobs,
            requested: 0,
            delivered: 0,
            requests: 0,
            delivering: 0,
            sent: 0,
            todo,
            asks_all,
            deadline: None,
            ends_by: now + new.wait.at_least(PARTITION_WAIT),
            expired: false,
            exhausted: false,
            empty_truncations: 0,
        };
        self.polls.insert(id, Box::new(poll));
        self.step(id, now, out);
        self.schedule_wake(&new.queue, now);
        Ok(id)
    }

    /// Removes the poll of a client that is gone. Jobs from its requests in flight go to other
    /// polls or back to the broker.
    pub fn cancel(&mut self, id: PollId, now: Millis, out: &mut Vec<Output>) {
        if let Some(queue) = self.remove(id, now) {
            self.wake(&queue, now, out);
        }
    }

    /// Handles a partition's response. Returns the shares of its jobs, in order; the rest must be
    /// yielded to the broker. Report the delivery of each share with [`LongPolls::taken`].
    pub fn responded(
        &mut self,
        request: ActivationId,
        response: PartitionResponse,
        now: Millis,
        out: &mut Vec<Output>,
    ) -> Vec<Share> {
        let Some(mut request) = self.requests.remove(&request) else { return Vec::new() };
        self.release(&request, response, now);
        self.update_stuck(&request, response, now);
        let response = if request.is_void { PartitionResponse::NotSent } else { response };
        self.record_response(&request, response, now);
        // Unused tokens and bytes must be back before the next request.
        request.permit = None;
        request.reservation = None;
        if !self.memory.skipped.is_empty() {
            self.resume_skipped(now, out);
        }
        let shares = match (response, request.poll) {
            (PartitionResponse::Jobs { count: count @ 1.., truncated }, _) => {
                self.assign(&request, count, truncated)
            }
            (PartitionResponse::Rejected, Some(id)) => {
                self.remove(id, now);
                Vec::new()
            }
            (_, Some(id)) => {
                self.continue_pass(id, &request, response, now, out);
                Vec::new()
            }
            _ => Vec::new(),
        };
        self.wake(&request.queue, now, out);
        shares
    }

    /// Releases what the request reserved of its partition and its poll.
    fn release(&mut self, request: &Request, response: PartitionResponse, now: Millis) {
        let Some(queue) = self.queues.get_mut(&request.queue) else { return };
        let state = queue.state_mut(request.partition);
        state.in_flight = state.in_flight.saturating_sub(1);
        if let Some(poll) = request.poll.and_then(|id| self.polls.get_mut(&id)) {
            poll.release(request);
            if let PartitionResponse::Jobs { .. } = response {
                queue.savings.round_trip = now - request.at;
            }
        }
    }

    fn update_stuck(&mut self, request: &Request, response: PartitionResponse, now: Millis) {
        let took = now - request.at;
        let is_late = took.0 >= PARTITION_WAIT.0 / 2;
        if let PartitionResponse::Jobs { .. } = response {
            self.stuck.remove(&request.partition);
        } else if is_late && response == (PartitionResponse::Failed { exhausted: false }) {
            self.stuck.insert(request.partition);
        }
    }

    /// Updates the partition's state from a response.
    fn record_response(&mut self, request: &Request, response: PartitionResponse, now: Millis) {
        let poll = request.poll.and_then(|id| self.polls.get(&id));
        let repeated = poll.map_or(0, |poll| poll.empty_truncations);
        let Some(queue) = self.queues.get_mut(&request.queue) else { return };
        queue.requests = queue.requests.saturating_sub(1);
        let complete_at = request.permit.as_ref().map_or(Millis(i64::MAX), |it| it.complete_at);
        if request.permit.is_some() || queue.requests == 0 || queue.job_bytes.is_none() {
            queue.held_until = Millis(0);
        }
        let state = queue.state_mut(request.partition);
        match response {
            PartitionResponse::Jobs { count, truncated } => {
                state.responded();
                let requested = usize::try_from(request.max_jobs).unwrap_or(0);
                let full = count > 0 && (truncated || count >= requested);
                state.full_responses =
                    if full { state.full_responses.saturating_add(1) } else { 0 };
                state.empty = (!full && !truncated).then_some(EmptyResponse {
                    epoch: request.epoch,
                    trusted_from: request.at,
                    complete_at,
                });
                if truncated && count == 0 && repeated >= MAX_EMPTY_TRUNCATIONS {
                    state.failed(false, now);
                }
            }
            PartitionResponse::Rejected | PartitionResponse::NotSent => {}
            PartitionResponse::Failed { exhausted } => state.failed(exhausted, now),
        }
    }

    /// Continues a poll after a response without jobs.
    fn continue_pass(
        &mut self,
        id: PollId,
        request: &Request,
        response: PartitionResponse,
        now: Millis,
        out: &mut Vec<Output>,
    ) {
        let Some(poll) = self.polls.get_mut(&id) else { return };
        match response {
            PartitionResponse::Failed { exhausted } => poll.exhausted = exhausted,
            PartitionResponse::Jobs { truncated: true, .. }
                if poll.empty_truncations < MAX_EMPTY_TRUNCATIONS =>
            {
                poll.empty_truncations += 1;
                poll.repeat(request.partition, &self.ring);
            }
            _ => {}
        }
        self.step(id, now, out);
    }

    /// Gives activated jobs to their poll or, if that is gone, to the oldest waiting polls with the
    /// same parameters, which begin another pass.
    fn assign(&mut self, request: &Request, count: usize, truncated: bool) -> Vec<Share> {
        if let Some(id) = request.poll
            && let Some(poll) = self.polls.get_mut(&id)
        {
            let has_more = truncated || count >= usize::try_from(request.max_jobs).unwrap_or(0);
            if has_more {
                poll.repeat(request.partition, &self.ring);
            }
            let count = count.min(poll.capacity());
            poll.assign(count);
            return vec![Share { poll: id, count }];
        }
        let Some(queue) = self.queues.get_mut(&request.queue) else { return Vec::new() };
        let mut shares = Vec::new();
        let mut left = count;
        queue.parked.retain(|id| {
            let heir =
                self.polls.get_mut(id).filter(|poll| left > 0 && poll.params == request.params);
            let Some(poll) = heir else { return true };
            let count = left.min(poll.capacity());
            left -= count;
            poll.todo.clone_from(&self.ring);
            poll.assign(count);
            shares.push(Share { poll: *id, count });
            false
        });
        shares
    }

    /// Records that `count` of the `of` jobs assigned to a poll were sent to its client, and the
    /// rest were yielded. The pass continues.
    pub fn taken(
        &mut self,
        id: PollId,
        count: usize,
        of: usize,
        now: Millis,
        out: &mut Vec<Output>,
    ) {
        let Some(poll) = self.polls.get_mut(&id).filter(|poll| poll.delivering > 0) else { return };
        poll.delivering -= 1;
        poll.delivered += count;
        let returned = i32::try_from(of.saturating_sub(count)).unwrap_or(i32::MAX);
        poll.remaining = poll.remaining.saturating_add(returned);
        if poll.is_parked() && (poll.remaining <= 0 || poll.expired) {
            return self.finish(Output::Complete { poll: id }, id, now, out);
        }
        let queue = poll.queue.clone();
        self.step(id, now, out);
        self.wake(&queue, now, out);
    }

    /// Handles a notification that jobs of this type are available on one of these partitions, or
    /// on any partition if `at` is empty.
    pub fn notified(
        &mut self,
        job_type: &str,
        at: &[PartitionId],
        now: Millis,
        out: &mut Vec<Output>,
    ) {
        let first = QueueKey::new(job_type, &[]);
        let keys: Vec<QueueKey> = self
            .queues
            .range(first..)
            .map(|(key, _)| key)
            .take_while(|key| *key.job_type == *job_type)
            .cloned()
            .collect();
        for key in keys {
            if let Some(queue) = self.queues.get_mut(&key) {
                queue.epoch += u64::from(at.is_empty());
                at.iter().for_each(|partition| queue.state_mut(*partition).notifications += 1);
            }
            self.wake(&key, now, out);
        }
    }

    /// Handles a leader change. Earlier empty responses are discarded, because a notification from
    /// the new leader may have been attributed to other partitions.
    pub fn leaders_changed(&mut self, at: &[PartitionId], now: Millis, out: &mut Vec<Output>) {
        let keys: Vec<QueueKey> = self.queues.keys().cloned().collect();
        for key in keys.into_iter().filter(|_| !at.is_empty()) {
            if let Some(queue) = self.queues.get_mut(&key) {
                at.iter().for_each(|partition| queue.state_mut(*partition).notifications += 1);
            }
            self.wake(&key, now, out);
        }
    }

    /// Sets the sorted list of partitions that have a leader. Those that gained one become
    /// eligible.
    pub fn set_partitions(&mut self, ring: Vec<PartitionId>, now: Millis, out: &mut Vec<Output>) {
        let gained: Vec<_> = ring.iter().filter(|p| !self.ring.contains(p)).copied().collect();
        self.ring = ring;
        for poll in self.polls.values_mut() {
            poll.todo.retain(|partition| self.ring.binary_search(partition).is_ok());
        }
        for queue in self.queues.values_mut() {
            for partition in &gained {
                if let Some(state) = queue.partitions.get_mut(partition) {
                    state.empty = None;
                    state.responded();
                }
            }
            // Notification counts are retained, or a late response could count for an epoch that it
            // predates.
            let is_known = |state: &PartitionState| state.in_flight > 0 || state.notifications > 0;
            queue.partitions.retain(|p, state| is_known(state) || self.ring.contains(p));
        }
        let keys: Vec<QueueKey> = self.queues.keys().cloned().collect();
        for key in keys {
            self.wake(&key, now, out);
        }
    }

    /// Processes the timers that are due.
    pub fn handle_timeout(&mut self, now: Millis, out: &mut Vec<Output>) {
        while let Some((at, id)) = self.timers.first().copied().filter(|(at, _)| *at <= now) {
            self.timers.remove(&(at, id));
            self.timed_out(id, now, out);
        }
        if self.review_at <= now {
            self.review_requests(now, out);
        }
        while self.wakes.first().is_some_and(|(at, _)| *at <= now) {
            for key in self.take_due_queues(now) {
                self.wake(&key, now, out);
            }
        }
    }

    /// The queues whose timer is due, starting with the one that a limit admitted least recently.
    fn take_due_queues(&mut self, now: Millis) -> Vec<QueueKey> {
        let mut due = Vec::new();
        while self.wakes.first().is_some_and(|(at, _)| *at <= now) {
            let Some((_, key)) = self.wakes.pop_first() else { break };
            if let Some(queue) = self.queues.get_mut(&key) {
                queue.wake_at = None;
                due.push((queue.last_admitted, key));
            }
        }
        due.sort_by_key(|(last_admitted, _)| *last_admitted);
        due.into_iter().map(|(_, key)| key).collect()
    }

    fn timed_out(&mut self, id: PollId, now: Millis, out: &mut Vec<Output>) {
        let Some(poll) = self.polls.get_mut(&id) else { return };
        poll.expired = true;
        poll.deadline = None;
        if poll.is_parked() {
            self.expire(id, now, out);
        }
    }
}
