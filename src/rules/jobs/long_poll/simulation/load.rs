//! The scheduler under load, with its savings and with unlimited ones: what saving does to the
//! number of commands, and to throughput.

use std::collections::BTreeMap;

use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};

use super::super::savings::Savings;
use super::super::*;
use crate::job_rules::{Effect, JobRules, Rule, Scope, Slots, Source};
use beegate_model::{DEFAULT_PHYSICAL_TENANT, DEFAULT_TENANT, Millis, PartitionId};

const JOB_TYPE: &str = "t";
const LED_BY_A_BROKER: u16 = 6;
const TICK: Millis = Millis(10);
const ROUND_TRIP: Millis = Millis(40);
const REQUEST_TIMEOUT: Millis = Millis(15_000);
const MAX_JOBS: usize = 32;
/// By then, steady jobs have used up the savings. The trouble and the measurement begin.
const START: Millis = Millis(5_000);

#[derive(Clone, Copy, Debug)]
struct Load {
    partitions: u16,
    workers: usize,
    /// Whether each worker is another caller, so that they share no queue.
    own_tokens: bool,
    /// How long a job takes. A worker runs all its jobs at once.
    work: Millis,
    /// A worker polls when it has no more than this many jobs left.
    polls_at: usize,
    jobs_per_second: f64,
    /// The jobs that appear at the start on each of the first `backlog_partitions`.
    backlog: usize,
    backlog_partitions: u16,
    /// The effect of a job rule.
    limit: Option<Effect>,
    /// This many of the last partitions get no jobs and respond to nothing from the start on.
    stuck: u16,
    /// The run ends when workers have finished this many jobs since the start.
    goal: usize,
}

const STEADY: Load = Load {
    partitions: 30,
    workers: 1,
    own_tokens: false,
    work: Millis(0),
    polls_at: 0,
    jobs_per_second: 50.0,
    backlog: 0,
    backlog_partitions: u16::MAX,
    limit: None,
    stuck: 0,
    goal: 1_000,
};

#[derive(Default)]
struct Worker {
    poll: Option<PollId>,
    /// The jobs of its open poll, which it starts when that ends.
    received: Vec<Slots>,
    /// Its running jobs, each with its end.
    running: Vec<(Millis, Slots)>,
}

/// A request in flight, and the response that will arrive.
struct Pending {
    activation: ActivationId,
    partition: PartitionId,
    response: PartitionResponse,
    due: Millis,
}

struct Simulation {
    load: Load,
    saves: bool,
    polls: LongPolls,
    rules: JobRules,
    now: Millis,
    out: Vec<Output>,
    rng: StdRng,
    jobs: BTreeMap<PartitionId, usize>,
    pending: Vec<Pending>,
    workers: Vec<Worker>,
    commands: usize,
    started_jobs: usize,
}

impl Simulation {
    fn new(load: Load, saves: bool) -> Self {
        let now = Millis(0);
        let mut out = Vec::new();
        let mut polls = LongPolls::new(Settings {
            probe_interval: Millis(10_000),
            polls_per_queue: 1_000,
            overload_ends_polls: false,
        });
        polls.set_partitions((1..=load.partitions).map(PartitionId).collect(), now, &mut out);
        Self {
            load,
            saves,
            polls,
            rules: JobRules::new(false, now),
            now,
            out,
            rng: StdRng::seed_from_u64(1),
            jobs: BTreeMap::new(),
            pending: Vec::new(),
            workers: (0..load.workers).map(|_| Worker::default()).collect(),
            commands: 0,
            started_jobs: 0,
        }
    }

    /// Feeds an input to the scheduler.
    fn input<T>(&mut self, run: impl FnOnce(&mut LongPolls, Millis, &mut Vec<Output>) -> T) -> T {
        for queue in self.polls.queues.values_mut().filter(|_| !self.saves) {
            queue.savings = Savings::default();
        }
        run(&mut self.polls, self.now, &mut self.out)
    }

    /// The last partition that is not stuck.
    fn last_working(&self) -> u16 {
        self.load.partitions - if self.now >= START { self.load.stuck } else { 0 }
    }

    fn add(&mut self, partition: u16, count: usize) {
        *self.jobs.entry(PartitionId(partition)).or_default() += count;
        let first = partition - (partition - 1) % LED_BY_A_BROKER;
        let led: Vec<_> = (first..first + LED_BY_A_BROKER).map(PartitionId).collect();
        self.input(|polls, now, out| polls.notified(JOB_TYPE, &led, now, out));
    }

    fn start(&mut self) {
        let Load { backlog, backlog_partitions, limit, .. } = self.load;
        let last = backlog_partitions.min(self.last_working());
        (1..=last).filter(|_| backlog > 0).for_each(|partition| self.add(partition, backlog));
        if let Some(effect) = limit {
            let physical_tenant = DEFAULT_PHYSICAL_TENANT.to_owned();
            let job_type = JOB_TYPE.to_owned();
            let scope = Scope { physical_tenant, job_type, tenant: None };
            let rule = Rule::new(scope, effect, Source::Admin);
            self.rules.set(rule, self.now).unwrap();
        }
        (self.commands, self.started_jobs) = (0, 0);
    }

    fn run_until(&mut self, end: Millis) {
        while self.now < end {
            self.tick();
        }
    }

    fn tick(&mut self) {
        self.now = self.now + TICK;
        if self.rules.refresh(self.now).is_some() {
            let gate = self.rules.gate(DEFAULT_PHYSICAL_TENANT).into();
            self.input(|polls, now, out| polls.set_gate(gate, now, out));
        }
        assert!(self.rules.requests(self.now).is_empty(), "there is no other gateway");
        let created_by = |at: Millis| (at.0 as f64 * self.load.jobs_per_second / 1e3) as usize;
        for _ in created_by(self.now - TICK)..created_by(self.now) {
            let last = self.last_working();
            let partition = self.rng.random_range(1..=last);
            self.add(partition, 1);
        }
        let now = self.now;
        for request in self.pending.extract_if(.., |it| it.due <= now).collect::<Vec<_>>() {
            self.respond(&request);
        }
        self.input(|polls, now, out| polls.handle_timeout(now, out));
        self.perform();
        (0..self.workers.len()).for_each(|worker| self.poll(worker));
        self.perform();
    }

    fn poll(&mut self, index: usize) {
        let worker = &mut self.workers[index];
        worker.running.retain(|(end, _)| *end > self.now);
        if worker.poll.is_some() || worker.running.len() > self.load.polls_at {
            return;
        }
        let new = NewPoll {
            queue: QueueKey::new(JOB_TYPE, &[]).for_caller(&self.load.own_tokens.then_some(index)),
            params: 0,
            max_jobs: (MAX_JOBS - worker.running.len()) as i32,
            wait: Wait::For(Millis(10_000)),
            connection: None,
        };
        let id = self.input(|polls, now, out| polls.arrive(new, now, out)).unwrap();
        self.workers[index].poll = Some(id);
    }

    fn worker_of(&mut self, poll: PollId) -> &mut Worker {
        self.workers.iter_mut().find(|worker| worker.poll == Some(poll)).unwrap()
    }

    fn perform(&mut self) {
        for output in std::mem::take(&mut self.out) {
            match output {
                Output::Activate { activation, partition, max_jobs, .. } => {
                    self.activate(activation, partition, max_jobs as usize);
                }
                Output::Complete { poll } | Output::Exhausted { poll } => {
                    let end = self.now + self.load.work;
                    let worker = self.worker_of(poll);
                    let count = worker.received.len();
                    worker.poll = None;
                    worker.running.extend(worker.received.drain(..).map(|slots| (end, slots)));
                    self.started_jobs += count;
                }
            }
        }
    }

    fn activate(&mut self, activation: ActivationId, partition: PartitionId, max_jobs: usize) {
        self.commands += 1;
        let (response, takes) = if partition.0 > self.last_working() {
            (PartitionResponse::Failed { exhausted: false }, REQUEST_TIMEOUT)
        } else {
            let open = self.jobs.entry(partition).or_default();
            let count = max_jobs.min(*open);
            *open -= count;
            (PartitionResponse::Jobs { count, truncated: false }, ROUND_TRIP)
        };
        self.pending.push(Pending { activation, partition, response, due: self.now + takes });
    }

    fn respond(&mut self, &Pending { activation, partition, response, .. }: &Pending) {
        let mut jobs = Vec::new();
        if let PartitionResponse::Jobs { count: count @ 1.., .. } = response {
            self.polls.measured(activation, 1_000);
            let mut permit = self.polls.permit(activation);
            let now = self.now;
            jobs.resize_with(count, || {
                permit.as_mut().map(|it| it.count_job(DEFAULT_TENANT, now)).unwrap_or_default()
            });
        }
        let shares = self.input(|polls, now, out| polls.responded(activation, response, now, out));
        for Share { poll, count } in shares {
            self.worker_of(poll).received.extend(jobs.drain(..count));
            self.input(|polls, now, out| polls.taken(poll, count, count, now, out));
        }
        assert!(jobs.is_empty(), "jobs of {partition:?} were activated in vain");
    }
}

#[derive(Debug)]
struct Outcome {
    jobs_per_second: f64,
    commands_per_round_trip: f64,
}

fn run(load: Load, saves: bool) -> Outcome {
    let mut simulation = Simulation::new(load, saves);
    simulation.run_until(START);
    simulation.start();
    while simulation.started_jobs < load.goal {
        assert!(simulation.now < Millis(300_000), "{load:?} does not finish");
        simulation.tick();
    }
    let took = (simulation.now + load.work - START).0 as f64;
    Outcome {
        jobs_per_second: load.goal as f64 * 1e3 / took,
        commands_per_round_trip: simulation.commands as f64 * ROUND_TRIP.0 as f64 / took,
    }
}

/// Panics if a load loses over a tenth of the throughput that it has with unlimited savings.
fn assert_throughput(loads: &[Load]) {
    let loses = |load: &&Load| {
        let ours = run(**load, true);
        let unlimited = run(**load, false);
        println!("{load:?}\n{ours:.1?}, unlimited: {unlimited:.1?}");
        ours.jobs_per_second < 0.9 * unlimited.jobs_per_second
    };
    let losers: Vec<_> = loads.iter().filter(loses).collect();
    assert!(losers.is_empty(), "{losers:#?}");
}

/// A poll of the JVM gateway has one request at a time (command-api §4.1).
#[test]
fn a_busy_poll_sends_one_request_in_a_round_trip() {
    let own_tokens = Load { workers: 4, own_tokens: true, goal: 300, ..STEADY };
    for load in [STEADY, Load { jobs_per_second: 400.0, ..STEADY }, own_tokens] {
        let per_poll = |saves| run(load, saves).commands_per_round_trip / load.workers as f64;
        let ours = per_poll(true);
        let unlimited = per_poll(false);
        assert!(ours <= 1.1 && unlimited > 1.3, "{load:?}: {ours}, unlimited: {unlimited}");
    }
}

/// Its whole passes may use the requests that it has saved in its pauses, but no more.
#[test]
fn a_worker_that_pauses_sends_no_more_than_one_request_in_a_round_trip() {
    for partitions in [12, 30, 120] {
        let load =
            Load { partitions, work: Millis(200), jobs_per_second: 20.0, goal: 300, ..STEADY };
        let commands = run(load, true).commands_per_round_trip;
        assert!(commands <= 1.0, "{load:?}: {commands}");
    }
}

#[test]
fn after_the_load_a_job_takes_one_round_trip_again_even_beside_a_stuck_partition() {
    for stuck in [0, 1] {
        let mut simulation = Simulation::new(Load { stuck, ..STEADY }, true);
        simulation.run_until(START + REQUEST_TIMEOUT + Millis(3_000));
        simulation.load.jobs_per_second = 0.0;
        simulation.run_until(simulation.now + Millis(3_000));
        for partition in 1..=LED_BY_A_BROKER {
            let before = simulation.started_jobs;
            let added = simulation.now;
            simulation.add(partition, 1);
            simulation.run_until(added + TICK + ROUND_TRIP);
            assert_eq!(simulation.started_jobs, before + 1, "{partition}, stuck: {stuck}");
            simulation.run_until(added + Millis(500));
        }
    }
}

#[test]
fn backlogs_keep_their_throughput() {
    let deep = Load { backlog: 200, goal: 6_000, ..STEADY };
    let on_one_partition = Load { backlog: 3_000, backlog_partitions: 1, goal: 3_000, ..STEADY };
    assert_throughput(&[
        deep,
        Load { workers: 20, backlog: 1_000, goal: 30_000, ..deep },
        Load { backlog: 10, goal: 300, ..STEADY },
        Load { partitions: 120, backlog: 10, goal: 1_200, ..STEADY },
        on_one_partition,
        Load { workers: 3, ..on_one_partition },
    ]);
}

/// These lose more than a tenth. To a queue without savings, a few jobs on every partition look the
/// same as steady jobs, for which it must not send more requests than the JVM gateway (ADR 0017).
#[test]
fn thin_bursts_on_many_partitions_lose_no_more_than_is_known() {
    let thin = Load { partitions: 120, ..STEADY };
    let slow = Load { workers: 20, work: Millis(1_000), ..thin };
    for (load, kept) in [
        (Load { backlog: 3, goal: 300, ..thin }, 0.85),
        (Load { backlog: 10, goal: 300, ..thin }, 0.5),
        (Load { backlog: 4, goal: 240, ..thin }, 0.3),
        (Load { backlog: 2, goal: 240, ..slow }, 0.6),
        (Load { backlog: 6, goal: 640, ..slow }, 0.7),
        (Load { polls_at: 9, backlog: 6, goal: 640, ..slow }, 0.7),
        (Load { backlog: 16, goal: 1_920, ..slow }, 0.85),
        (Load { partitions: 30, backlog: 22, goal: 640, ..slow }, 0.85),
    ] {
        let share = run(load, true).jobs_per_second / run(load, false).jobs_per_second;
        assert!(share >= kept, "{load:?} keeps only {share:.2}");
    }
}

#[test]
fn workers_that_take_time_keep_their_throughput() {
    let mut loads = Vec::new();
    // The Java client polls when 30 % of its maximum are left. A simple loop finishes all first.
    for (workers, polls_at) in [(1, 9), (1, 0), (20, 9), (20, 0)] {
        let slow = Load { workers, polls_at, work: Millis(1_000), ..STEADY };
        let capacity = workers * MAX_JOBS;
        loads.push(Load { jobs_per_second: 0.6 * capacity as f64, goal: 12 * capacity, ..slow });
        for rounds in [1, 3, 10] {
            if workers == 20 && polls_at == 0 && rounds == 1 {
                // This is the last of the thin bursts above.
                continue;
            }
            let goal = rounds * capacity;
            loads.push(Load { backlog: goal.div_ceil(slow.partitions.into()), goal, ..slow });
        }
    }
    assert_throughput(&loads);
}

#[test]
fn job_rules_keep_their_throughput() {
    let mut loads = Vec::new();
    for limit in [Some(Effect::Limit(40.0)), Some(Effect::Concurrency(10))] {
        let limited =
            Load { limit, workers: 3, work: Millis(200), polls_at: 9, goal: 600, ..STEADY };
        loads.push(limited);
        loads.push(Load { jobs_per_second: 30.0, ..limited });
        loads.push(Load { workers: 1, ..limited });
        loads.push(Load { jobs_per_second: 10.0, backlog: 600, backlog_partitions: 1, ..limited });
    }
    assert_throughput(&loads);
}

#[test]
fn a_stuck_partition_costs_no_more_throughput() {
    let stuck = Load { stuck: 1, goal: 2_000, ..STEADY };
    assert_throughput(&[
        stuck,
        Load { workers: 3, ..stuck },
        Load {
            limit: Some(Effect::Concurrency(10)),
            work: Millis(200),
            polls_at: 9,
            goal: 1_000,
            ..stuck
        },
    ]);
}

/// Panics if a load's stuck partitions delay it by clearly more than one request timeout.
fn assert_loses_one_timeout(load: Load) {
    let seconds = |load: Load| load.goal as f64 / run(load, true).jobs_per_second;
    let stuck = seconds(load);
    let healthy = seconds(Load { stuck: 0, ..load });
    let timeout = REQUEST_TIMEOUT.0 as f64 / 1e3;
    assert!(stuck <= healthy + 1.1 * timeout, "{stuck} s instead of {healthy} s");
}

#[test]
fn a_backlog_waits_only_once_for_a_stuck_partition() {
    assert_loses_one_timeout(Load { stuck: 1, backlog: 200, goal: 5_800, ..STEADY });
}

#[test]
fn a_poll_does_not_wait_for_each_partition_of_a_stuck_broker_in_turn() {
    let stuck = Load { stuck: LED_BY_A_BROKER, ..STEADY };
    assert_throughput(&[Load { partitions: 12, ..stuck }]);
    assert_loses_one_timeout(Load { partitions: 120, ..stuck });
}
