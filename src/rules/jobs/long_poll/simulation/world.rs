//! A model of the brokers, network and clients around a scheduler, driven by random steps.
//!
//! Each action checks the invariants. [`World::settle`] delivers all messages in flight, and then
//! looks for jobs that a waiting poll should have received. [`World::single_calls`] checks that a
//! lone poll returns every waiting job.

use std::collections::{BTreeMap, BTreeSet};

use beegate_model::{Millis, PartitionId};
use rand::RngExt as _;
use rand::rngs::StdRng;

use super::super::tests::NEVER;
use super::super::*;
use super::Flaw;

const TYPES: [&str; 2] = ["t", "u"];
/// Tenants a poll may name; a job belongs to the first or the last of `["a", "b"]`.
const TENANTS: [&[&str]; 2] = [&["a"], &["a", "b"]];
/// Slightly more than the maximum backoff for a failed partition.
const LONGEST_BACKOFF: Millis = Millis(5_100);

/// A job: the indices of its type and its tenant.
type Kind = (usize, usize);

/// A request in flight, with its response once the broker has processed it.
struct PendingRequest {
    activation: ActivationId,
    queue: QueueKey,
    partition: PartitionId,
    max_jobs: i32,
    response: Option<(PartitionResponse, Vec<Kind>)>,
}

/// A poll that has not ended.
struct Waiting {
    queue: QueueKey,
    wait: Wait,
    since: Millis,
    got: usize,
}

pub(super) struct World {
    polls: LongPolls,
    now: Millis,
    flaw: Flaw,
    all: Vec<PartitionId>,
    with_leader: Vec<PartitionId>,
    /// Jobs that can be activated.
    jobs: BTreeMap<PartitionId, Vec<Kind>>,
    /// Jobs whose activation response was lost. They time out later.
    locked: Vec<(PartitionId, Kind)>,
    requests: Vec<PendingRequest>,
    /// Job notifications in flight.
    notifications: Vec<(usize, PartitionId)>,
    /// Jobs in flight to a client.
    deliveries: Vec<(PollId, PartitionId, Vec<Kind>)>,
    waiting: BTreeMap<PollId, Waiting>,
    created: usize,
    received: usize,
    /// Number of requests so far.
    sent: BTreeMap<(QueueKey, PartitionId), usize>,
}

impl World {
    pub(super) fn new(flaw: Flaw, partitions: u16, rng: &mut StdRng) -> Self {
        let probe_interval = if rng.random_ratio(1, 4) { Millis(2_000) } else { NEVER };
        let mut polls = LongPolls::new(Settings {
            probe_interval,
            polls_per_queue: 1000,
            overload_ends_polls: false,
        });
        let all: Vec<_> = (1..=partitions).map(PartitionId).collect();
        polls.set_partitions(all.clone(), Millis(0), &mut Vec::new());
        Self {
            polls,
            now: Millis(0),
            flaw,
            with_leader: all.clone(),
            jobs: all.iter().map(|p| (*p, Vec::new())).collect(),
            all,
            locked: Vec::new(),
            requests: Vec::new(),
            notifications: Vec::new(),
            deliveries: Vec::new(),
            waiting: BTreeMap::new(),
            created: 0,
            received: 0,
            sent: BTreeMap::new(),
        }
    }

    /// A summary for comparing two runs.
    pub(super) fn summary(&self) -> (usize, usize, usize, Millis) {
        (self.created, self.received, self.waiting.len(), self.now)
    }

    /// Feeds an input to the scheduler, and checks and performs its outputs.
    fn input<T>(&mut self, run: impl FnOnce(&mut LongPolls, Millis, &mut Vec<Output>) -> T) -> T {
        let waited: BTreeSet<PollId> =
            self.polls.queues.values().flat_map(|queue| queue.parked.iter().copied()).collect();
        let mut out = Vec::new();
        let result = run(&mut self.polls, self.now, &mut out);
        for output in out {
            match output {
                Output::Activate { activation, poll, partition, max_jobs } => {
                    let queue =
                        self.waiting.get(&poll).expect("the request belongs to an open poll");
                    let queue = queue.queue.clone();
                    assert!(max_jobs > 0 && self.with_leader.contains(&partition));
                    self.assert_oldest(&queue, poll, &waited);
                    let response = None;
                    *self.sent.entry((queue.clone(), partition)).or_default() += 1;
                    self.requests.push(PendingRequest {
                        activation,
                        queue,
                        partition,
                        max_jobs,
                        response,
                    });
                }
                Output::Complete { poll } | Output::Exhausted { poll } => self.ended(poll),
            }
        }
        self.polls.assert_no_lost_wake_up(self.now);
        result
    }

    /// A waiting poll is never overtaken by a younger one.
    fn assert_oldest(&self, queue: &QueueKey, woken: PollId, waited: &BTreeSet<PollId>) {
        let still = self.polls.queues[queue].parked.iter().find(|poll| waited.contains(poll));
        let passed_over = still.filter(|older| waited.contains(&woken) && **older < woken);
        assert_eq!(passed_over, None, "waits while the younger {woken:?} sends a request");
    }

    fn ended(&mut self, poll: PollId) {
        let ended = self.waiting.remove(&poll).expect("ended twice, or before it began");
        if let Wait::For(wait) = ended.wait
            && ended.got == 0
        {
            assert!(self.now >= ended.since + wait, "{poll:?} ended before its time");
        }
    }

    fn arrive(&mut self, rng: &mut StdRng) {
        let wait = match rng.random_range(0..10) {
            0 => Wait::Never,
            1 => Wait::For(Millis(0)),
            2 => Wait::For(Millis(1)),
            3 => Wait::For(Millis(rng.random_range(2..4_000))),
            4 => Wait::For(Millis(i64::MAX)),
            _ => Wait::For(NEVER),
        };
        let max_jobs = match rng.random_range(0..20) {
            0 => -1,
            1 => 0,
            2 => i32::MAX,
            _ => rng.random_range(1..4),
        };
        let tenants = TENANTS[rng.random_range(0..TENANTS.len())];
        let tenants: Vec<_> = tenants.iter().map(|&tenant| tenant.to_owned()).collect();
        let queue = QueueKey::new(TYPES[any_type(rng)], &tenants);
        // Two frontends, or two kinds of worker: only equal ones may get each other's jobs.
        let terms = u64::from(rng.random_ratio(1, 4));
        self.open(NewPoll { queue, params: terms, max_jobs, wait, connection: None });
    }

    fn open(&mut self, new: NewPoll) {
        let queue = new.queue.clone();
        let wait = new.wait;
        // The scheduler emits outputs for the poll before it returns the id.
        let next = PollId(self.polls.peek_id());
        self.waiting.insert(next, Waiting { queue, wait, since: self.now, got: 0 });
        let id = self.input(|polls, now, out| polls.arrive(new, now, out)).unwrap();
        assert_eq!(id, next);
        if self.flaw == Flaw::PassesEndEarly
            && let Some(poll) = self.polls.polls.get_mut(&id)
        {
            poll.todo.clear();
        }
    }

    /// Makes a job available, and sends a notification.
    fn available(&mut self, partition: PartitionId, kind: Kind) {
        self.jobs.entry(partition).or_default().push(kind);
        self.notifications.push((kind.0, partition));
    }

    /// The broker processes a request.
    fn process(&mut self, index: usize, truncated: bool) {
        let request = &mut self.requests[index];
        if request.response.is_some() {
            return;
        }
        let jobs = self.jobs.entry(request.partition).or_default();
        let max = usize::try_from(request.max_jobs).unwrap();
        let wanted = |kind: &Kind| accepts(&request.queue, *kind);
        let max = if truncated { max.min(jobs.len() / 2) } else { max };
        let mut taken = Vec::new();
        jobs.retain(|kind| {
            let take = taken.len() < max && wanted(kind);
            if take {
                taken.push(*kind);
            }
            !take
        });
        request.response = Some((PartitionResponse::Jobs { count: taken.len(), truncated }, taken));
    }

    /// A request fails, before or after the broker processed it.
    fn fail(&mut self, index: usize, exhausted: bool) {
        let request = &mut self.requests[index];
        let activated = request.response.take().map(|(_, jobs)| jobs).unwrap_or_default();
        request.response = Some((PartitionResponse::Failed { exhausted }, Vec::new()));
        let partition = request.partition;
        self.locked.extend(activated.into_iter().map(|kind| (partition, kind)));
        self.response(index);
    }

    /// The response reaches the gateway.
    fn response(&mut self, index: usize) {
        self.process(index, false);
        let PendingRequest { activation, queue, partition, response, .. } =
            self.requests.swap_remove(index);
        let (mut response, mut jobs) = response.unwrap();
        match self.flaw {
            Flaw::NoEpoch => self.polls.reset_epoch_of(activation),
            Flaw::OverloadIsEmpty
                if response == (PartitionResponse::Failed { exhausted: true }) =>
            {
                response = PartitionResponse::Jobs { count: 0, truncated: false };
            }
            _ => {}
        }
        let shares = self.input(|polls, now, out| polls.responded(activation, response, now, out));
        for Share { poll, count } in shares {
            assert_eq!(self.waiting[&poll].queue, queue, "jobs of another queue");
            assert!((1..=jobs.len()).contains(&count), "{count} of {}", jobs.len());
            let others = jobs.split_off(count);
            self.deliveries.push((poll, partition, std::mem::replace(&mut jobs, others)));
        }
        self.yield_jobs(partition, jobs);
    }

    fn yield_jobs(&mut self, partition: PartitionId, jobs: Vec<Kind>) {
        for kind in jobs {
            self.available(partition, kind);
        }
    }

    fn notify(&mut self, index: usize) {
        let (job_type, partition) = self.notifications.swap_remove(index);
        // Sometimes the sender is unknown.
        let at = [partition];
        let at = if self.created.is_multiple_of(5) { &[] } else { &at[..] };
        self.input(|polls, now, out| polls.notified(TYPES[job_type], at, now, out));
    }

    /// The client takes the first `count` jobs of a delivery.
    fn deliver(&mut self, index: usize, count: usize) {
        let (poll, partition, mut jobs) = self.deliveries.swap_remove(index);
        let of = jobs.len();
        let back = jobs.split_off(count.min(of));
        self.received += jobs.len();
        if let Some(waiting) = self.waiting.get_mut(&poll) {
            waiting.got += jobs.len();
        }
        self.input(|polls, now, out| polls.taken(poll, jobs.len(), of, now, out));
        self.yield_jobs(partition, back);
    }

    /// A client disconnects. Jobs being delivered to it are yielded.
    fn cancel(&mut self, poll: PollId) {
        self.waiting.remove(&poll);
        self.input(|polls, now, out| polls.cancel(poll, now, out));
        let (gone, stay) = std::mem::take(&mut self.deliveries)
            .into_iter()
            .partition::<Vec<_>, _>(|(to, ..)| *to == poll);
        self.deliveries = stay;
        for (_, partition, jobs) in gone {
            self.yield_jobs(partition, jobs);
        }
    }

    /// Partitions lose their leader or get one.
    fn elect(&mut self, with_leader: Vec<PartitionId>) {
        self.with_leader.clone_from(&with_leader);
        if self.flaw == Flaw::ElectionsAreMissed {
            self.polls.ring = with_leader;
            return;
        }
        self.input(|polls, now, out| polls.set_partitions(with_leader, now, out));
    }

    fn advance(&mut self, by: Millis) {
        self.now = self.now + by;
        self.input(|polls, now, out| polls.handle_timeout(now, out));
    }

    pub(super) fn random_step(&mut self, rng: &mut StdRng) {
        if rng.random_ratio(1, 2) {
            self.advance(Millis(rng.random_range(0..3)));
        }
        let any = |rng: &mut StdRng, len: usize| rng.random_range(0..len);
        match rng.random_range(0..24) {
            0..4 => self.arrive(rng),
            4..7 => {
                self.created += 1;
                let partition = self.all[any(rng, self.all.len())];
                self.available(partition, (any_type(rng), any(rng, 2)));
            }
            7..10 if !self.notifications.is_empty() => {
                self.notify(any(rng, self.notifications.len()));
            }
            10..13 if !self.requests.is_empty() => {
                let truncated = rng.random_ratio(1, 10);
                self.process(any(rng, self.requests.len()), truncated);
            }
            13..17 if !self.requests.is_empty() => self.response(any(rng, self.requests.len())),
            17 if !self.requests.is_empty() => {
                self.fail(any(rng, self.requests.len()), rng.random_ratio(1, 2));
            }
            18..20 if !self.deliveries.is_empty() => {
                let at = any(rng, self.deliveries.len());
                let some = rng.random_ratio(1, 8);
                let of = self.deliveries[at].2.len();
                self.deliver(at, if some { any(rng, of + 1) } else { of });
            }
            20 if !self.waiting.is_empty() => {
                let at = any(rng, self.waiting.len());
                self.cancel(*self.waiting.keys().nth(at).unwrap());
            }
            21 if !self.locked.is_empty() => self.time_out(any(rng, self.locked.len())),
            22 if rng.random_ratio(1, 4) => {
                let with_leader =
                    self.all.iter().filter(|_| rng.random_ratio(2, 3)).copied().collect();
                self.elect(with_leader);
            }
            23 => self.advance(Millis(rng.random_range(0..1_500))),
            _ => {}
        }
    }

    fn time_out(&mut self, index: usize) {
        let (partition, kind) = self.locked.swap_remove(index);
        self.available(partition, kind);
    }

    /// Delivers all messages in flight, immediately and without faults.
    fn arrive_all(&mut self) {
        for _ in 0..10_000 {
            if !self.requests.is_empty() {
                self.response(0);
            } else if let Some((_, _, jobs)) = self.deliveries.first() {
                let count = jobs.len();
                self.deliver(0, count);
            } else if !self.notifications.is_empty() {
                self.notify(0);
            } else {
                return;
            }
        }
        panic!("the scheduler never becomes idle");
    }

    /// Runs until quiescent, and checks that no poll is waiting for a job that is available.
    pub(super) fn settle(&mut self) {
        if self.with_leader != self.all {
            self.elect(self.all.clone());
        }
        while !self.locked.is_empty() {
            self.time_out(0);
        }
        self.arrive_all();
        // Time is frozen, so no timer or probe can help. Only a backoff excuses a waiting poll.
        self.assert_served(self.now);
        let end = self.now + LONGEST_BACKOFF;
        while let Some(at) = self.polls.next_deadline().filter(|at| *at <= end) {
            self.advance(at - self.now);
            self.arrive_all();
        }
        self.assert_served(end);
        assert_eq!(self.polls.activations_in_flight(), 0);
        let left: usize = self.jobs.values().map(Vec::len).sum();
        assert_eq!(self.created, self.received + left, "jobs got lost, or came twice");
        self.one_more_job();
    }

    /// With nothing in flight, one more job must cost one request per partition however many polls
    /// wait, plus one to its own partition, which may have had more.
    fn one_more_job(&mut self) {
        self.sent.clear();
        let had_it = self.all[0];
        self.created += 1;
        self.available(had_it, (0, 0));
        self.arrive_all();
        for ((queue, partition), sent) in &self.sent {
            let max = 1 + usize::from(*partition == had_it);
            assert!(*sent <= max, "{sent} requests to {partition:?} for one job, {queue:?}");
        }
    }

    /// Replaces the clients of a settled world with one that creates some jobs and then calls once,
    /// again and again. Like the JVM gateway's whole pass (command-api §4.1), each call must return
    /// all waiting jobs, up to its maximum.
    pub(super) fn single_calls(&mut self, rng: &mut StdRng) {
        while let Some(&poll) = self.waiting.keys().next() {
            self.cancel(poll);
        }
        self.advance(LONGEST_BACKOFF);
        let queue = QueueKey::new(TYPES[0], &["a".to_owned()]);
        let round_trip = one_of(rng, &[0, 3, 20]);
        let partitions = self.all.len();
        for call in 0..8 {
            // No pause, that of a test, and that of a slow worker.
            self.advance(Millis(one_of(rng, &[0, 2 * round_trip, 12_000])));
            for _ in 0..rng.random_range(1..=2 * partitions) {
                self.created += 1;
                self.available(one_of(rng, &self.all), (0, 0));
            }
            // On up to three partitions, the promise holds however late the notifications are.
            while !self.notifications.is_empty() && (partitions > 3 || rng.random_ratio(2, 3)) {
                self.notify(0);
            }
            let jobs = self.jobs.values().flatten().filter(|kind| accepts(&queue, **kind)).count();
            let max_jobs = one_of(rng, &[jobs.div_ceil(2), jobs, 1_000]);
            let wait = one_of(rng, &[Wait::Never, Wait::For(Millis(1)), Wait::For(Millis(10_000))]);
            let before = self.received;
            self.open(NewPoll {
                queue: queue.clone(),
                params: 0,
                max_jobs: max_jobs as i32,
                wait,
                connection: None,
            });
            while !self.requests.is_empty() {
                self.advance(Millis(round_trip));
                self.respond_in_any_order(rng);
            }
            let got = self.received - before;
            assert_eq!(got, jobs.min(max_jobs), "call {call} on {partitions} partitions");
            assert!(self.waiting.is_empty(), "call {call} has its jobs, but does not end");
        }
    }

    /// Responds to the requests that are now in flight, while the client takes their jobs.
    fn respond_in_any_order(&mut self, rng: &mut StdRng) {
        for left in (0..self.requests.len()).rev() {
            self.requests.swap(left, rng.random_range(0..=left));
            self.response(left);
            while !self.deliveries.is_empty() && (left == 0 || rng.random_ratio(1, 2)) {
                self.deliver(0, usize::MAX);
            }
        }
    }

    /// Panics if a poll waits for available jobs, unless their partition's backoff ends after `at`.
    fn assert_served(&self, at: Millis) {
        for (key, queue) in self.polls.queues.iter().filter(|(_, q)| !q.parked.is_empty()) {
            for (partition, jobs) in &self.jobs {
                let pauses = queue.partitions.get(partition).is_some_and(|k| k.retry_at > at);
                let missed = jobs.iter().find(|kind| accepts(key, **kind));
                let poll = queue.parked.first();
                assert!(
                    pauses || missed.is_none(),
                    "{poll:?} waits despite a job on {partition:?}"
                );
            }
        }
    }
}

fn one_of<T: Copy>(rng: &mut StdRng, values: &[T]) -> T {
    values[rng.random_range(0..values.len())]
}

fn any_type(rng: &mut StdRng) -> usize {
    rng.random_range(0..TYPES.len())
}

/// Whether polls of this queue accept such a job.
fn accepts(queue: &QueueKey, (job_type, tenant): Kind) -> bool {
    *queue.job_type == *TYPES[job_type] && tenant < queue.tenant_ids.len()
}
