//! A fleet's breakers in simulated time, with outages, bad jobs, restarts and lost messages.
//!
//! The rules, their exchange and what gateways do to failures are the real ones. The broker is a
//! model of Camunda's: a failure stores its retries, message and backoff in the job.

mod grace;

use std::ops::Range;

use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};

use super::*;
use crate::jobs::failure::ensure_message;
use crate::jobs::job_return::command;
use beegate_jobs::breaker::Protection;
use beegate_jobs::job_rules::{Effect, JobRules, Rule, Scope, Source};
use beegate_model::jobs::BreakerSettings;
use beegate_model::{Command, CommandKind, DEFAULT_PHYSICAL_TENANT, Key, Route};
use beegate_wire::record::{AuthInfo, JobRecord, Record as _};

const SEEDS: Range<u64> = 0..60;
const TICK: i64 = 250;
const MINUTE: i64 = 60_000;
const JOB_TIMEOUT: i64 = 20_000;
const TENANTS: [&str; 2] = ["a", "b"];

struct Gateway {
    rules: JobRules,
    /// How far its clock is ahead.
    skew: i64,
}

struct Job {
    record: JobRecord,
    /// When it can be activated.
    due: i64,
    /// Whether it fails without an outage too.
    is_bad: bool,
    /// When it reached a worker, and with how many retries.
    attempts: Vec<(i64, i32)>,
    is_completed: bool,
}

impl Job {
    fn is_open(&self) -> bool {
        !self.is_completed && self.record.retries > 0
    }

    fn fail(&mut self, failure: JobRecord, now: i64) {
        self.record.retries = failure.retries;
        self.record.error_message = failure.error_message;
        self.record.retry_backoff = failure.retry_backoff;
        self.due = now + failure.retry_backoff;
    }
}

struct World {
    seed: u64,
    rng: StdRng,
    now: i64,
    breaker: Option<Protection>,
    gateways: Vec<Gateway>,
    jobs: Vec<Job>,
    /// The tenants whose jobs all fail.
    down: &'static [&'static str],
    /// The share of the other attempts that fail.
    flakiness: f64,
    /// The backoff of the workers' failures.
    backoff: i64,
    /// The message of the workers' failures.
    error: &'static str,
    /// The share of the deliveries, returns and exchanges that are lost.
    loss: f64,
    holds: usize,
}

impl World {
    fn new(seed: u64, breaker: Option<Protection>) -> Self {
        let mut world = Self {
            seed,
            rng: StdRng::seed_from_u64(seed),
            now: 0,
            breaker,
            gateways: Vec::new(),
            jobs: Vec::new(),
            down: &[],
            error: "connection refused",
            flakiness: 0.0,
            backoff: 0,
            loss: 0.0,
            holds: 0,
        };
        world.gateways = (0..=seed % 3).map(|_| world.start_gateway()).collect();
        world
    }

    fn start_gateway(&mut self) -> Gateway {
        let skew = self.rng.random_range(0..100 * MINUTE);
        let mut rules = JobRules::new(false, Millis(self.now + skew));
        if let Some(breaker) = self.breaker {
            let physical_tenant = DEFAULT_PHYSICAL_TENANT.to_owned();
            let job_type = "pay".to_owned();
            let scope = Scope { physical_tenant, job_type, tenant: None };
            rules.configure(vec![Rule::new(
                scope,
                Effect::Breaker(breaker),
                Source::Configuration,
            )]);
        }
        rules.refresh(Millis(self.now + skew));
        Gateway { rules, skew }
    }

    fn restart_a_gateway(&mut self) {
        let index = self.rng.random_range(0..self.gateways.len());
        self.gateways[index] = self.start_gateway();
    }

    /// Creates jobs of random tenants and tasks within this time. The share `bad` of them always fails.
    fn create(&mut self, count: usize, within: i64, retries: Range<i32>, bad: f64) {
        for _ in 0..count {
            let record = JobRecord {
                job_type: "pay".into(),
                element_id: ["charge", "refund"][self.rng.random_range(0..2)].into(),
                tenant_id: TENANTS[self.rng.random_range(0..TENANTS.len())].into(),
                retries: self.rng.random_range(retries.clone()),
                ..JobRecord::default()
            };
            let due = self.now + self.rng.random_range(0..within);
            let is_bad = self.rng.random_bool(bad);
            self.jobs.push(Job { record, due, is_bad, attempts: Vec::new(), is_completed: false });
        }
    }

    /// Runs for this long, or until every good job has ended.
    fn run(&mut self, time: i64) {
        let end = self.now + time;
        while self.now < end && self.open_good_jobs() > 0 {
            for index in 0..self.jobs.len() {
                // A worker can use up a job's retries before any other job arrives.
                while self.jobs[index].due <= self.now && self.jobs[index].is_open() {
                    self.activate(index);
                }
            }
            if self.now % 1_000 == 0 {
                self.exchange();
            }
            self.now += TICK;
        }
    }

    fn exchange(&mut self) {
        for from in 0..self.gateways.len() {
            for to in 0..self.gateways.len() {
                if from == to || self.rng.random_bool(self.loss) {
                    continue;
                }
                let Gateway { rules, skew } = &self.gateways[from];
                let request = rules.update_for(&to.to_string(), Millis(self.now + skew));
                let Gateway { rules, skew } = &mut self.gateways[to];
                rules.respond(&from.to_string(), request, Millis(self.now + *skew));
            }
        }
    }

    /// The breakers and the time of the gateway that a load balancer picks.
    fn any_gateway(&mut self) -> (std::sync::Arc<Breakers>, Millis) {
        let gateway = &self.gateways[self.rng.random_range(0..self.gateways.len())];
        (gateway.rules.breakers(), Millis(self.now + gateway.skew))
    }

    fn activate(&mut self, index: usize) {
        let (breakers, clock) = self.any_gateway();
        let seed = self.seed;
        let stored = &mut self.jobs[index];
        stored.due = self.now + JOB_TIMEOUT;
        let mut job = ActivatedJob::new(Key(index as i64), stored.record.clone());
        let lock = JobLock { since: clock, timeout: Millis(JOB_TIMEOUT) };
        if self.rng.random_bool(self.loss) {
            self.give_back(index, JobReturn::unsent(job, lock, &breakers));
        } else if let Some(hold) = judge(&mut job, lock, &breakers, DEFAULT_PHYSICAL_TENANT, clock)
        {
            assert!(!stored.attempts.is_empty(), "seed {seed}: a first attempt is held");
            self.holds += 1;
            self.give_back(index, hold);
        } else if self.rng.random_bool(self.loss) {
            self.give_back(index, JobReturn::new(&job, lock));
        } else {
            assert!(job.record.retries >= stored.record.retries, "seed {seed}: retries are hidden");
            self.work(index, &job);
        }
    }

    fn give_back(&mut self, index: usize, job: JobReturn) {
        let failure = JobRecord::from_bytes(&command(job, NOT_SENT).value).expect("a job");
        let stored = &mut self.jobs[index];
        let seed = self.seed;
        assert_eq!(failure.retries, stored.record.retries, "seed {seed}: a return changes retries");
        if !self.rng.random_bool(self.loss) {
            stored.fail(failure, self.now);
        }
    }

    /// Like the official workers, this one fails a job with one retry less.
    fn work(&mut self, index: usize, job: &ActivatedJob) {
        let (breakers, clock) = self.any_gateway();
        let stored = &mut self.jobs[index];
        stored.attempts.push((self.now, job.record.retries));
        let is_unlucky = self.rng.random_bool(self.flakiness);
        if stored.is_bad || is_unlucky || self.down.contains(&&*job.record.tenant_id) {
            let retries = job.record.retries - 1;
            let error_message = self.error.to_owned();
            let failure = JobRecord { retries, error_message, ..JobRecord::default() };
            let failure = JobRecord { retry_backoff: self.backoff, ..failure };
            stored.fail(through_gateway(job.key, &failure, &breakers), self.now);
            breakers.failed(facts(DEFAULT_PHYSICAL_TENANT, job.key, &stored.record), clock);
        } else {
            stored.is_completed = true;
            breakers.completed(facts(DEFAULT_PHYSICAL_TENANT, job.key, &stored.record), clock);
        }
    }

    fn open_good_jobs(&self) -> usize {
        self.jobs.iter().filter(|job| !job.is_bad && job.is_open()).count()
    }

    fn incidents(&self) -> usize {
        self.jobs.iter().filter(|job| job.record.retries == 0).count()
    }
}

/// A worker's failure as its broker gets it.
fn through_gateway(key: Key, failure: &JobRecord, breakers: &Breakers) -> JobRecord {
    let mut command = Command {
        kind: CommandKind::FailJob,
        key,
        route: Route::Key(key),
        operation_reference: None,
        value: failure.to_bytes(),
        authorization: AuthInfo::own(),
        requirement: None,
        transport_retry: false,
        timeout: None,
    };
    ensure_message(&mut command, breakers);
    JobRecord::from_bytes(&command.value).expect("a job")
}

/// Each activation also checks that no first attempt is held, and that no retry is taken away.
#[test]
fn every_held_job_runs_after_a_recovery() {
    for seed in SEEDS {
        let breaker = BreakerSettings { after: 1 + seed as u32 % 4, rate: 1 + seed as u32 };
        let mut world = World::new(seed, Some(Protection { breaker, grace: None }));
        world.loss = 0.1;
        if seed % 5 == 0 {
            world.error = "";
        }
        for down in [&TENANTS[..1], &[], &TENANTS] {
            world.down = down;
            world.create(15, 20_000, 1..5, 0.2);
            let time = world.rng.random_range(0..2 * MINUTE);
            world.run(time);
            world.restart_a_gateway();
            world.run(20_000);
        }
        // No new job arrives, so a free attempt has to get past the bad ones.
        world.down = &[];
        world.run(10 * MINUTE);
        assert!(world.holds > 0, "seed {seed}");
        assert_eq!(world.open_good_jobs(), 0, "seed {seed}");
    }
}

#[test]
fn without_failures_the_rule_changes_nothing() {
    for seed in SEEDS {
        let attempts = |breaker| {
            let mut world = World::new(seed, breaker);
            world.loss = 0.2;
            world.create(30, 20_000, 1..5, 0.0);
            world.run(10_000);
            world.restart_a_gateway();
            world.run(10 * MINUTE);
            assert_eq!(world.open_good_jobs(), 0, "seed {seed}");
            Vec::from_iter(world.jobs.into_iter().map(|job| job.attempts))
        };
        let breaker = BreakerSettings { after: 1, rate: 1 };
        let strictest = Protection { breaker, grace: Some(Millis(MINUTE)) };
        assert_eq!(attempts(Some(strictest)), attempts(None), "seed {seed}");
    }
}

#[test]
fn an_outage_causes_no_incidents_even_across_restarts() {
    for seed in SEEDS {
        let incidents = |breaker| {
            let mut world = World::new(seed, breaker);
            world.create(10, 1_000, 3..4, 0.0);
            world.run(MINUTE);
            world.down = &TENANTS;
            world.create(30, 3_000, 3..4, 0.0);
            for _ in 0..3 {
                world.run(20_000);
                world.restart_a_gateway();
            }
            world.down = &[];
            world.run(MINUTE);
            assert_eq!(world.open_good_jobs(), 0, "seed {seed}");
            world.incidents()
        };
        assert_eq!(incidents(None), 30, "seed {seed}");
        assert_eq!(incidents(Some(Protection::default())), 0, "seed {seed}");
    }
}
