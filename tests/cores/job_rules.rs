//! Simulates fleets that pause and throttle one job type: the rules and the long polling scheduler
//! of each gateway, workers of different speeds, a broker with an endless backlog, and a network
//! that delays and loses messages.

use std::collections::BTreeMap;
use std::sync::Arc;

use beegate_jobs::job_rules::{Effect, Exchange, JobRules, Rule, Scope, Source};
use beegate_jobs::long_poll::{
    ActivationId, LongPolls, NewPoll, Output, PartitionResponse, PollId, QueueKey, Settings, Wait,
};
use beegate_model::{DEFAULT_PHYSICAL_TENANT, Millis, PartitionId};
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};

use crate::setting;

const STEP: i64 = 5;
const START: i64 = 1_000_000;

#[derive(Clone, Copy, Debug)]
struct Worker {
    gateway: usize,
    tenants: &'static [&'static str],
    max_jobs: i32,
    /// The time between two polls.
    pause: i64,
    waits: bool,
}

fn eager(gateway: usize) -> Worker {
    Worker { gateway, tenants: &["a"], max_jobs: 32, pause: 0, waits: true }
}

struct Gateway {
    rules: JobRules,
    polls: LongPolls,
    /// The offset of its clock.
    skew: i64,
    workers: BTreeMap<PollId, usize>,
}

impl Gateway {
    fn new(skew: i64, now: i64) -> Self {
        let probe_interval = Millis(10_000);
        let settings =
            Settings { probe_interval, polls_per_queue: 100, overload_ends_polls: false };
        let mut polls = LongPolls::new(settings);
        let now = Millis(now + skew);
        let rules = JobRules::new(true, now);
        polls.set_partitions((1..=3).map(PartitionId).collect(), now, &mut Vec::new());
        polls.set_gate(Arc::new(rules.gate(DEFAULT_PHYSICAL_TENANT)), now, &mut Vec::new());
        Self { rules, polls, skew, workers: BTreeMap::new() }
    }
}

enum Event {
    Poll(usize),
    Jobs { gateway: usize, activation: ActivationId, worker: usize, count: usize },
    Request { from: usize, to: usize, message: Exchange },
    Response { from: usize, to: usize, message: Exchange },
}

struct Fleet {
    now: i64,
    random: StdRng,
    loss: f64,
    gateways: Vec<Gateway>,
    workers: Vec<Worker>,
    events: Vec<(i64, Event)>,
    /// The time and tenant of each activated job.
    jobs: Vec<(i64, String)>,
}

fn rule(tenant: Option<&str>, jobs_per_second: Option<f64>) -> Rule {
    let physical_tenant = DEFAULT_PHYSICAL_TENANT.to_owned();
    let job_type = "t".to_owned();
    Rule {
        scope: Scope { physical_tenant, job_type, tenant: tenant.map(str::to_owned) },
        effect: jobs_per_second.map_or(Effect::Pause, Effect::Limit),
        expires_at: None,
        source: Source::Admin,
        gateway: None,
        set_by: None,
        reason: None,
        is_stored: false,
    }
}

impl Fleet {
    /// A fleet whose first gateway has this rule from the start.
    fn new(seed: u64, size: usize, workers: &[Worker], loss: f64, rule: Rule) -> Self {
        let mut random = StdRng::seed_from_u64(seed);
        let mut gateway = |_| Gateway::new(random.random_range(-60_000..60_000), START);
        let mut gateways: Vec<_> = (0..size).map(&mut gateway).collect();
        gateways[0].rules.set(rule, Millis(START)).expect("the first rule");
        let events = (0..workers.len()).map(|worker| (START, Event::Poll(worker))).collect();
        let workers = workers.to_vec();
        Self { now: START, random, loss, gateways, workers, events, jobs: Vec::new() }
    }

    fn clock(&self, gateway: usize) -> Millis {
        Millis(self.now + self.gateways[gateway].skew)
    }

    fn send(&mut self, event: Event) {
        if !self.random.random_bool(self.loss) {
            self.events.push((self.now + self.random.random_range(1..30), event));
        }
    }

    /// Runs for this many seconds, and returns the jobs per second of each tenant.
    fn run(&mut self, seconds: i64) -> BTreeMap<String, f64> {
        self.jobs.clear();
        for _ in 0..seconds * 1_000 / STEP {
            self.now += STEP;
            let now = self.now;
            let due: Vec<_> = self.events.extract_if(.., |(at, _)| *at <= now).collect();
            due.into_iter().for_each(|(_, event)| self.handle(event));
            (0..self.gateways.len()).for_each(|gateway| self.tick(gateway));
        }
        let mut rates = BTreeMap::new();
        for (_, tenant) in &self.jobs {
            *rates.entry(tenant.clone()).or_default() += 1.0 / seconds as f64;
        }
        rates
    }

    fn tick(&mut self, index: usize) {
        let now = self.clock(index);
        let mut out = Vec::new();
        if self.now % 50 == 0 {
            let names: Vec<_> = (0..self.gateways.len()).map(|it| it.to_string()).collect();
            let others = names.iter().filter(|name| **name != names[index]);
            let peers: Vec<_> = others.map(|name| (name.as_str(), false)).collect();
            let gateway = &mut self.gateways[index];
            gateway.rules.set_peers(&peers, true, now);
            if gateway.rules.refresh(now).is_some() {
                let gate = Arc::new(gateway.rules.gate(DEFAULT_PHYSICAL_TENANT));
                gateway.polls.set_gate(gate, now, &mut out);
            }
            for (to, message) in gateway.rules.requests(now) {
                self.send(Event::Request { from: index, to: to.parse().expect("a name"), message });
            }
        }
        self.gateways[index].polls.handle_timeout(now, &mut out);
        self.perform(index, out);
    }

    fn handle(&mut self, event: Event) {
        let mut out = Vec::new();
        match event {
            Event::Poll(index) => {
                let Worker { gateway, tenants, max_jobs, waits, .. } = self.workers[index];
                let tenants: Vec<_> = tenants.iter().map(|it| (*it).to_owned()).collect();
                let wait = if waits { Wait::For(Millis(10_000)) } else { Wait::Never };
                let queue = QueueKey::new("t", &tenants);
                let poll =
                    NewPoll { queue, params: index as u64, max_jobs, wait, connection: None };
                let now = self.clock(gateway);
                let id = self.gateways[gateway].polls.arrive(poll, now, &mut out).expect("room");
                self.gateways[gateway].workers.insert(id, index);
                self.perform(gateway, out);
            }
            Event::Jobs { gateway, activation, worker, count } => {
                let now = self.clock(gateway);
                let polls = &mut self.gateways[gateway].polls;
                // The first of the requested tenants has the oldest jobs.
                let narrowed = polls.permit(activation).and_then(|it| it.tenants.clone());
                let own = || self.workers[worker].tenants[0].to_owned();
                let tenant = narrowed.map_or_else(own, |tenants| tenants[0].clone());
                for _ in 0..count {
                    polls
                        .permit(activation)
                        .into_iter()
                        .for_each(|permit| drop(permit.count_job(&tenant, now)));
                    self.jobs.push((self.now, tenant.clone()));
                }
                let response = PartitionResponse::Jobs { count, truncated: false };
                for share in polls.responded(activation, response, now, &mut out) {
                    polls.taken(share.poll, share.count, share.count, now, &mut out);
                }
                self.perform(gateway, out);
            }
            Event::Request { from, to, message } => {
                let now = self.clock(to);
                let message = self.gateways[to].rules.respond(&from.to_string(), message, now);
                self.send(Event::Response { from: to, to: from, message });
            }
            Event::Response { from, to, message } => {
                let now = self.clock(to);
                self.gateways[to].rules.responded(&from.to_string(), message, now);
            }
        }
    }

    fn perform(&mut self, gateway: usize, out: Vec<Output>) {
        for output in out {
            match output {
                Output::Activate { activation, poll, max_jobs, .. } => {
                    let worker = self.gateways[gateway].workers[&poll];
                    let count = max_jobs as usize;
                    let at = self.now + self.random.random_range(1..15);
                    self.events.push((at, Event::Jobs { gateway, activation, worker, count }));
                }
                Output::Complete { poll } => {
                    let worker = self.gateways[gateway].workers.remove(&poll).expect("its worker");
                    self.events
                        .push((self.now + 1 + self.workers[worker].pause, Event::Poll(worker)));
                }
                Output::Exhausted { .. } => panic!("a worker saw an error"),
            }
        }
    }

    /// Replaces a gateway with one that has no state. Its workers reconnect at once.
    fn restart(&mut self, index: usize) {
        let new = Gateway::new(self.gateways[index].skew, self.now);
        let old = std::mem::replace(&mut self.gateways[index], new);
        let is_own =
            |event: &Event| matches!(event, Event::Jobs { gateway, .. } if *gateway == index);
        self.events.retain(|(_, event)| !is_own(event));
        self.events.extend(old.workers.into_values().map(|worker| (self.now, Event::Poll(worker))));
    }
}

fn seeds() -> Vec<u64> {
    setting("SIM_SEED")
        .map_or_else(|| (0..setting("SIM_SEEDS").unwrap_or(2)).collect(), |it| vec![it])
}

#[track_caller]
fn assert_near(rate: f64, limit: f64, what: &str) {
    println!("{what}: {rate:.2} jobs/s of {limit}");
    assert!((rate / limit - 1.0).abs() <= 0.2, "{what}: {rate} jobs/s, but the limit is {limit}");
}

#[test]
fn a_limit_holds_within_20_percent_wherever_the_workers_are() {
    let slow = |gateway| Worker { max_jobs: 1, pause: 400, ..eager(gateway) };
    let periodic = Worker { max_jobs: 1_000, pause: 900, waits: false, ..eager(1) };
    let cases = [
        ("one gateway", 1, vec![eager(0), eager(0)]),
        ("workers everywhere", 3, vec![eager(0), eager(1), eager(2)]),
        ("workers at one gateway", 3, vec![eager(2), eager(2)]),
        ("slow workers beside a fast one", 3, vec![slow(0), slow(1), eager(2)]),
        ("a worker without long polling", 3, vec![periodic]),
        ("twelve gateways", 12, vec![eager(3), eager(7), slow(9)]),
    ];
    for seed in seeds() {
        for (name, size, workers) in &cases {
            for limit in [1.0, 20.0, 500.0] {
                let mut fleet = Fleet::new(seed, *size, workers, 0.02, rule(None, Some(limit)));
                fleet.run(6);
                assert_near(fleet.run(30)["a"], limit, &format!("seed {seed}, {name}"));
                for (index, (from, _)) in fleet.jobs.iter().enumerate() {
                    let allowed = (2.0 * limit) as usize + size;
                    let beyond = fleet.jobs.get(index + allowed).map_or(i64::MAX, |(at, _)| *at);
                    assert!(beyond >= from + 500, "seed {seed}, {name}: a burst above {allowed}");
                }
            }
        }
    }
}

#[test]
fn rare_polls_that_do_not_wait_get_jobs_when_a_share_is_less_than_one_job() {
    let rare = |gateway| Worker { max_jobs: 1, pause: 5_000, waits: false, ..eager(gateway) };
    for seed in seeds() {
        for workers in [vec![rare(1)], vec![rare(0), rare(1), rare(2)]] {
            let mut fleet = Fleet::new(seed, 3, &workers, 0.0, rule(None, Some(2.0)));
            fleet.run(12);
            let rate = fleet.run(50).get("a").copied().unwrap_or_default();
            assert_near(rate, workers.len() as f64 / 5.0, &format!("seed {seed}, a job per poll"));
        }
    }
}

#[test]
fn tenants_share_a_common_limit_and_ignore_each_others_limits() {
    let of = |tenants| Worker { tenants, ..eager(1) };
    for seed in seeds() {
        for limit in [4.0, 400.0] {
            let mut fleet =
                Fleet::new(seed, 3, &[of(&["a"]), of(&["b"])], 0.0, rule(None, Some(limit)));
            fleet.run(5);
            let rates = fleet.run(30);
            assert_near(rates.values().sum(), limit, &format!("seed {seed}, both tenants"));
            let is_fair = rates.len() == 2 && rates.values().all(|rate| *rate > limit / 4.0);
            assert!(is_fair, "seed {seed}: {rates:?}");
        }
        let mut fleet = Fleet::new(seed, 3, &[of(&["a", "b"])], 0.0, rule(Some("a"), Some(10.0)));
        fleet.run(5);
        let rates = fleet.run(10);
        assert_near(rates["a"], 10.0, &format!("seed {seed}, the limited tenant"));
        assert!(rates["b"] > 500.0, "seed {seed}: {rates:?}");
    }
}

#[test]
fn a_pause_survives_a_rolling_restart_and_a_resume_spreads_despite_losses() {
    for seed in seeds() {
        let workers = [eager(0), eager(1), eager(2)];
        let mut fleet = Fleet::new(seed, 3, &workers, 0.2, rule(None, None));
        for gateway in [0, 1, 2, 0] {
            assert_eq!(fleet.run(6), BTreeMap::new(), "seed {seed}");
            fleet.restart(gateway);
        }
        assert_eq!(fleet.run(6), BTreeMap::new(), "seed {seed}");
        let now = fleet.clock(1);
        fleet.gateways[1].rules.remove(rule(None, None), now);
        assert!(fleet.run(5)["a"] > 100.0, "seed {seed}");
        assert!(fleet.gateways.iter().all(|it| it.rules.active().count() == 0), "seed {seed}");
    }
}
