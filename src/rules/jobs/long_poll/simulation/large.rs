//! The scheduler before 120 partitions, one round trip at a time: its requests, delays and memory.

use std::collections::BTreeMap;

use super::super::*;
use beegate_limits::response_bytes::{BATCH_BYTES, Charge, ResponseBytes};
use beegate_model::{BrokerId, Millis, PartitionId};

const PARTITIONS: u16 = 120;
const BROKERS: u16 = 10;
const ROUND_TRIP: Millis = Millis(20);
const BUDGET: usize = 64 << 20;
/// What the connection of a client that does not read still takes.
const WINDOW: usize = 1 << 20;
/// The 10 s after which frontends fail an unread response, if polls wait.
const EVICTION_TRIPS: usize = 500;
const LONG: Wait = Wait::For(Millis(10_000));

struct Client {
    job_type: usize,
    reads: bool,
    jobs: usize,
    unsent: Vec<Charge>,
    has_ended: bool,
    unread_trips: usize,
}

struct Cluster {
    polls: LongPolls,
    memory: ResponseBytes,
    now: Millis,
    out: Vec<Output>,
    job_bytes: usize,
    jobs: BTreeMap<(usize, PartitionId), usize>,
    clients: BTreeMap<PollId, Client>,
    is_overloaded: bool,
    is_silent: fn(PartitionId) -> bool,
    requests: usize,
    returned: usize,
    peak: usize,
}

impl Cluster {
    fn new(job_bytes: usize) -> Self {
        let settings = Settings {
            probe_interval: Millis(10_000),
            polls_per_queue: 10_000,
            overload_ends_polls: false,
        };
        let memory = ResponseBytes::new(BUDGET);
        let mut polls = LongPolls::with_ids_from(settings, 0, memory.clone());
        let now = Millis(1_000_000);
        let mut out = Vec::new();
        polls.set_partitions((1..=PARTITIONS).map(PartitionId).collect(), now, &mut out);
        let leader = |partition: u16| {
            let broker = BrokerId((partition % BROKERS).into());
            (PartitionId(partition), Leader { broker, reserved: memory.total.another() })
        };
        polls.set_leaders((1..=PARTITIONS).map(leader).collect());
        let (jobs, clients) = Default::default();
        Self {
            polls,
            memory,
            now,
            out,
            job_bytes,
            jobs,
            clients,
            is_overloaded: false,
            is_silent: |_| false,
            requests: 0,
            returned: 0,
            peak: 0,
        }
    }

    fn poll(&mut self, job_type: usize, wait: Wait, reads: bool) -> PollId {
        let queue = QueueKey::new(&job_type.to_string(), &[]);
        let new = NewPoll { queue, params: 0, max_jobs: 32, wait, connection: None };
        let id = self.polls.arrive(new, self.now, &mut self.out).unwrap();
        self.clients.insert(
            id,
            Client {
                job_type,
                reads,
                jobs: 0,
                unsent: Vec::new(),
                has_ended: false,
                unread_trips: 0,
            },
        );
        id
    }

    /// Adds jobs, which the partition's broker announces.
    fn add(&mut self, job_type: usize, partition: u16, count: usize) {
        *self.jobs.entry((job_type, PartitionId(partition))).or_default() += count;
        let led = (1..=PARTITIONS).filter(|other| other % BROKERS == partition % BROKERS);
        let led: Vec<_> = led.map(PartitionId).collect();
        self.polls.notified(&job_type.to_string(), &led, self.now, &mut self.out);
    }

    fn add_backlog(&mut self, job_type: usize) {
        (1..=PARTITIONS).for_each(|partition| self.add(job_type, partition, 1_000));
    }

    /// Responds to the requests in flight. Clients read a response one round trip after its end.
    fn round_trip(&mut self) {
        self.now = self.now + ROUND_TRIP;
        for client in self.clients.values_mut().filter(|client| client.has_ended) {
            client.unread_trips += 1;
            let is_evicted = client.unread_trips.is_multiple_of(EVICTION_TRIPS)
                && client.unsent.iter().any(Charge::is_contended);
            if is_evicted || client.reads || client.jobs * self.job_bytes <= WINDOW {
                client.unsent.clear();
            }
        }
        for output in std::mem::take(&mut self.out) {
            if let Output::Activate { activation, poll, partition, max_jobs } = output
                && !(self.is_silent)(partition)
            {
                self.respond(activation, poll, partition, max_jobs as usize);
            }
        }
        self.polls.memory_freed(self.now, &mut self.out);
        self.polls.handle_timeout(self.now, &mut self.out);
        self.polls.assert_no_lost_wake_up(self.now);
        for output in &self.out {
            if let Output::Complete { poll } = output {
                self.clients.get_mut(poll).unwrap().has_ended = true;
            }
        }
    }

    fn respond(&mut self, request: ActivationId, poll: PollId, at: PartitionId, max_jobs: usize) {
        self.requests += 1;
        let client = self.clients.get_mut(&poll).unwrap();
        let open = self.jobs.entry((client.job_type, at)).or_default();
        let count = max_jobs.min(*open).min(BATCH_BYTES / self.job_bytes);
        let mut response =
            PartitionResponse::Jobs { count, truncated: count < max_jobs.min(*open) };
        if self.is_overloaded {
            response = PartitionResponse::Failed { exhausted: true };
        } else if count > 0 {
            self.polls.measured(request, self.job_bytes);
            match self.polls.reservation(request).unwrap().settle(count * self.job_bytes) {
                Some(charge) => client.unsent.push(charge),
                None => response = PartitionResponse::Failed { exhausted: false },
            }
        }
        self.returned += count;
        for share in self.polls.responded(request, response, self.now, &mut self.out) {
            assert_eq!(share.poll, poll);
            *open -= share.count;
            self.returned -= share.count;
            client.jobs += share.count;
            self.polls.taken(poll, share.count, share.count, self.now, &mut self.out);
        }
        self.peak = self.peak.max(self.memory.total.used());
    }

    fn run(&mut self, round_trips: usize) {
        (0..round_trips).for_each(|_| self.round_trip());
    }

    /// The round trips until the poll ends, and its jobs.
    fn finish(&mut self, poll: PollId) -> (usize, usize) {
        for trips in 0..1_000 {
            if self.clients[&poll].has_ended {
                return (trips, self.clients[&poll].jobs);
            }
            self.round_trip();
        }
        panic!("the poll does not end");
    }
}

#[test]
fn an_announced_job_takes_one_round_trip_and_the_partitions_of_its_broker() {
    let mut cluster = Cluster::new(1_000);
    let poll = cluster.poll(0, LONG, true);
    cluster.run(9);
    assert_eq!(cluster.requests, 120);
    cluster.add(0, 117, 1);
    assert_eq!((cluster.finish(poll), cluster.requests), ((1, 1), 120 + 12));
}

#[test]
fn a_waiting_poll_gets_a_whole_burst_from_several_brokers() {
    let mut cluster = Cluster::new(1_000);
    let poll = cluster.poll(0, LONG, true);
    cluster.run(9);
    for partition in 1..=3 {
        cluster.add(0, partition, 2);
    }
    let (_, jobs) = cluster.finish(poll);
    assert_eq!(jobs, 6);
}

/// A cluster whose queue has just ended a poll. Each partition then gets one announced job.
fn with_a_job_on_each_partition() -> Cluster {
    let mut cluster = Cluster::new(1_000);
    let first = cluster.poll(0, Wait::Never, true);
    cluster.finish(first);
    (1..=PARTITIONS).for_each(|partition| cluster.add(0, partition, 1));
    cluster
}

#[test]
fn only_a_lone_poll_continues_when_it_has_jobs() {
    for overlaps in [false, true] {
        let mut cluster = with_a_job_on_each_partition();
        let poll = cluster.poll(0, LONG, true);
        if overlaps {
            cluster.poll(0, LONG, true);
        }
        let (_, jobs) = cluster.finish(poll);
        assert_eq!(jobs == 32, !overlaps, "{jobs} jobs, overlaps: {overlaps}");
    }
}

#[test]
fn a_poll_with_jobs_gives_up_its_pass_at_its_timeout() {
    let mut cluster = with_a_job_on_each_partition();
    cluster.run(1);
    let poll = cluster.poll(0, LONG, true);
    cluster.now = cluster.now + Millis(10_000);
    assert_eq!(cluster.finish(poll), (1, FAN_OUT));
}

#[test]
fn announced_partitions_overtake_a_probe() {
    let mut cluster = Cluster::new(1_000);
    let poll = cluster.poll(0, Wait::For(Millis(60_000)), true);
    while cluster.requests <= 120 {
        cluster.round_trip();
    }
    cluster.add(0, 117, 1);
    cluster.run(3);
    assert_eq!(cluster.clients[&poll].jobs, 1);
}

#[test]
fn a_poll_as_long_as_the_probe_interval_asks_each_partition_once() {
    let mut cluster = Cluster::new(1_000);
    let poll = cluster.poll(0, LONG, true);
    assert_eq!((cluster.finish(poll).1, cluster.requests), (0, 120));
}

#[test]
fn backpressure_narrows_the_fan_out() {
    let mut cluster = Cluster::new(1_000);
    cluster.is_overloaded = true;
    cluster.poll(0, LONG, true);
    cluster.run(11);
    assert_eq!(cluster.requests, 1 + 10 * 3);
}

#[test]
fn a_burst_activates_only_what_the_polls_take() {
    let mut cluster = Cluster::new(1_000);
    let polls = [(); 8].map(|()| cluster.poll(0, LONG, true));
    cluster.run(20);
    cluster.add_backlog(0);
    assert_eq!((polls.map(|poll| cluster.finish(poll).1), cluster.returned), ([32; 8], 0));
}

#[test]
fn a_thousand_polls_get_jobs_of_a_backlog_within_the_budget_and_without_returns() {
    for (job_bytes, types) in
        [(11_000, 1), (100_000, 1), (100_000, 50), (1_000_000, 1), (1_000_000, 50)]
    {
        let mut cluster = Cluster::new(job_bytes);
        (0..types).for_each(|job_type| cluster.add_backlog(job_type));
        let polls: Vec<_> = (0..1_000).map(|n| cluster.poll(n % types, LONG, true)).collect();
        let served = polls.into_iter().filter(|poll| cluster.finish(*poll).1 > 0).count();
        assert_eq!((served, cluster.returned), (1_000, 0), "{job_bytes}, {types}");
        // The first job of each type has no reservation.
        let most = BUDGET + BATCH_BYTES + types * job_bytes;
        assert!(cluster.peak <= most, "{job_bytes}, {types}: {}", cluster.peak);
    }
}

#[test]
fn jobs_that_are_much_larger_than_before_go_back_instead_of_exceeding_the_budget() {
    let mut cluster = Cluster::new(100);
    cluster.add_backlog(0);
    let first = cluster.poll(0, LONG, true);
    cluster.finish(first);
    cluster.job_bytes = 100_000;
    let polls: Vec<_> = (0..200).map(|_| cluster.poll(0, LONG, true)).collect();
    assert!(polls.into_iter().all(|poll| cluster.finish(poll).1 > 0));
    assert!(cluster.returned > 0 && cluster.peak <= 2 * BUDGET + BATCH_BYTES, "{}", cluster.peak);
}

#[test]
fn stalled_readers_do_not_starve_others() {
    // Small batches fit into the window. Jobs above it hold their memory until an eviction.
    for (job_bytes, healthy_type, most_trips) in [(100_000, 0, 1), (2_000_000, 1, 1)] {
        let mut cluster = Cluster::new(job_bytes);
        (0..2).for_each(|job_type| cluster.add_backlog(job_type));
        (0..300).for_each(|_| _ = cluster.poll(0, LONG, false));
        cluster.run(20);
        assert!(cluster.memory.total.used() >= BUDGET / 8);
        let healthy = cluster.poll(healthy_type, LONG, true);
        let (trips, jobs) = cluster.finish(healthy);
        assert!(
            trips <= most_trips && jobs > 0,
            "{job_bytes}: {jobs} jobs after {trips} round trips"
        );
    }
}

#[test]
fn even_a_poll_without_a_timeout_waits_for_memory_but_not_for_ever() {
    let mut cluster = Cluster::new(1_000);
    cluster.add_backlog(0);
    let held = cluster.memory.total.take_always(BUDGET);
    let first = cluster.poll(0, Wait::Never, true);
    assert_eq!((cluster.finish(first), cluster.requests), ((250, 0), 0));
    let second = cluster.poll(0, Wait::Never, true);
    cluster.run(5);
    drop(held);
    assert_eq!(cluster.finish(second), (2, 32));
}

#[test]
fn a_probe_that_meets_an_announced_job_does_not_make_later_polls_ask_everywhere() {
    let mut cluster = Cluster::new(1_000);
    let first = cluster.poll(0, Wait::For(Millis(60_000)), true);
    while cluster.requests < 2 * 120 - 16 {
        cluster.round_trip();
    }
    let Output::Activate { partition, .. } = cluster.out[0] else { panic!("no probe") };
    cluster.add(0, partition.0, 1);
    assert_eq!(cluster.finish(first).1, 1);
    cluster.poll(0, LONG, true);
    cluster.run(20);
    assert!(cluster.requests <= 2 * 120 + 12, "{}", cluster.requests);
}

#[test]
fn the_first_burst_of_a_type_returns_no_job_whatever_their_size() {
    for job_bytes in [100_000, 2_000_000, 4_000_000] {
        let mut cluster = Cluster::new(job_bytes);
        let polls = [(); 80].map(|()| cluster.poll(0, LONG, true));
        cluster.run(20);
        cluster.add_backlog(0);
        assert!(polls.into_iter().all(|poll| cluster.finish(poll).1 > 0), "{job_bytes}");
        assert_eq!(cluster.returned, 0, "{job_bytes}");
    }
}

#[test]
fn a_silent_broker_reserves_only_its_share() {
    let mut cluster = Cluster::new(1_000_000);
    for job_type in 0..50 {
        cluster.add_backlog(job_type);
        cluster.poll(job_type, LONG, true);
    }
    cluster.run(30);
    // Only the partitions of one broker and one other remain.
    let ring = (1..=PARTITIONS).filter(|id| id % BROKERS == 0 || *id == 1).map(PartitionId);
    cluster.polls.set_partitions(ring.collect(), cluster.now, &mut cluster.out);
    cluster.is_silent = |partition| partition.0 % BROKERS == 0;
    for _ in 0..3 {
        (0..50).for_each(|job_type| _ = cluster.poll(job_type, LONG, true));
        cluster.run(30);
    }
    // A poll with jobs holds them while it asks the silent broker.
    let unsent = cluster.clients.values().filter(|client| !client.unsent.is_empty());
    let unsent: usize = unsent.map(|client| client.jobs * cluster.job_bytes).sum();
    let reserved = cluster.memory.total.used() - unsent;
    assert!((BUDGET / 4..BUDGET / 4 * 3).contains(&reserved), "{reserved}");
    let waiting = cluster.clients.values().filter(|client| client.jobs == 0).count();
    let asked = cluster.polls.activations_in_flight();
    assert!(waiting <= asked.min(32), "only the polls that asked it lack jobs, not {waiting}");
}

/// A cluster with a partition on each of two brokers. It has seen jobs of `job_bytes` for the first
/// `types`, and of `last_bytes` for one more. The broker of partition 1 then stops responding.
fn with_a_silent_broker(types: usize, job_bytes: usize, last_bytes: usize) -> Cluster {
    let mut cluster = Cluster::new(1);
    cluster.polls.set_partitions([1, 2].map(PartitionId).into(), cluster.now, &mut cluster.out);
    for (job_types, size) in [(0..types, job_bytes), (types..types + 1, last_bytes)] {
        cluster.job_bytes = size;
        job_types.clone().for_each(|job_type| cluster.add(job_type, 2, 1));
        let polls = Vec::from_iter(job_types.map(|job_type| cluster.poll(job_type, LONG, true)));
        assert!(polls.into_iter().all(|poll| cluster.finish(poll).1 == 1));
    }
    cluster.run(2);
    cluster.is_silent = |partition| partition.0 == 1;
    cluster
}

impl Cluster {
    /// Announces a job to a new poll, and returns how many jobs that asks the partition for.
    fn asks_for(&mut self, job_type: usize, partition: u16) -> i32 {
        self.add(job_type, partition, 1);
        let new = self.poll(job_type, LONG, true);
        let asked = self.out.iter().map(|output| match *output {
            Output::Activate { poll, partition: PartitionId(to), max_jobs, .. }
                if (poll, to) == (new, partition) =>
            {
                max_jobs
            }
            _ => 0,
        });
        asked.sum()
    }
}

#[test]
fn beyond_the_share_of_a_busy_broker_batches_shrink_but_no_type_waits() {
    let mut cluster = with_a_silent_broker(30, 100_000, 300);
    let asked = Vec::from_iter((0..=30).map(|job_type| cluster.asks_for(job_type, 1)));
    // Each poll asks both partitions for half of its jobs. Eleven such requests exceed 16 MiB.
    assert_eq!(asked, [vec![16; 11], vec![1; 19], vec![16]].concat());
}

#[test]
fn a_stalled_broker_does_not_stop_the_large_jobs_of_another() {
    for (types, job_bytes) in [(100, 1_000_000), (1_000, 16_000)] {
        let mut cluster = with_a_silent_broker(types, job_bytes, 1_000_000);
        for job_type in 0..types {
            cluster.asks_for(job_type, 1);
        }
        cluster.run(20);
        let reserved = cluster.memory.total.used();
        assert!(cluster.asks_for(types, 2) > 0, "{types} types have reserved {reserved} bytes");
    }
}
