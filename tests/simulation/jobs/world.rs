//! One run: load, faults and rules, then recovery and the final checks.

use std::rc::Rc;

use beegate_actors::gateway::{Effect, RuleRequest, Scope};
use beegate_model::Millis;
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use turmoil::Sim;

use super::hosts::{self, JobResult, State};
use super::ledger::{Delivery, Freeze, RETRIES, Rule};
use super::worker::Worker;
use super::{EPOCH, GATEWAYS, HOLD_MAX, TIMEOUT, WORK, WRONG_CLOCK};
use crate::hosts::{BROKER, gateway_name};
use crate::scenario::simulation;

const WORKERS: usize = 4;
/// Instances per second beside the bursts. One worker could keep up with that.
const LOAD: f64 = 2.0;
/// The time in which every gateway learns of a rule, and the jobs from before it arrive.
const SPREADING: i64 = 3_000;
/// The share of jobs that a healthy worker may finish too late although the gateway paced them. It
/// paces no pushes, and does not know what a worker still has from an earlier stream (ADR 0017).
const LATE_MAX: f64 = 0.02;

/// Statistics of a run.
#[derive(Debug, Default, PartialEq)]
pub struct Outcome {
    deliveries: usize,
    finished: usize,
    late_unpaced: usize,
    late: usize,
    unconfirmed_pushes: usize,
}

struct World {
    seed: u64,
    rng: StdRng,
    sim: Sim<'static>,
    state: Rc<State>,
    has_load: bool,
    results: u64,
    outcome: Outcome,
    /// Event log for failure messages.
    events: Vec<String>,
}

/// Runs a simulation with `events` faults, bursts and changes of rules.
pub fn run(seed: u64, events: u64) -> Outcome {
    let mut world = World::new(seed);
    world.run(10_000);
    for _ in 0..events {
        world.inject();
        let pause = world.rng.random_range(1_000..12_000);
        world.run(pause);
    }
    world.drain();
    let ledger = world.state.ledger.borrow();
    let Outcome { finished, late, .. } = world.outcome;
    if late as f64 > finished as f64 * LATE_MAX {
        world.fail(&format!("healthy workers finished {late} of {finished} jobs too late"));
    }
    let deliveries = ledger.deliveries;
    Outcome { deliveries, unconfirmed_pushes: ledger.unconfirmed_pushes, ..world.outcome }
}

impl World {
    fn new(seed: u64) -> Self {
        let mut sim = simulation(seed);
        let mut rng = StdRng::seed_from_u64(seed);
        let state = Rc::<State>::default();
        // The first worker streams, and in half of the runs all do.
        let has_pollers = rng.random_bool(0.5);
        let worker = |index| Worker::new(!has_pollers || index < WORKERS - 1, &mut rng);
        state.workers.replace((0..WORKERS).map(worker).collect());
        let shared = Rc::clone(&state);
        sim.host(BROKER, move || hosts::broker(Rc::clone(&shared)));
        for number in 0..GATEWAYS {
            let shared = Rc::clone(&state);
            let mut skew = Millis(rng.random_range(-60_000..60_000));
            if number != WRONG_CLOCK {
                skew = Millis(skew.0 / 100);
            }
            sim.host(gateway_name(number), move || {
                hosts::gateway(Rc::clone(&shared), number, skew)
            });
        }
        let outcome = Outcome::default();
        Self { seed, rng, sim, state, has_load: true, results: 0, outcome, events: Vec::new() }
    }

    fn now(&self) -> i64 {
        EPOCH + Millis::from(self.sim.elapsed()).0
    }

    fn fail(&self, text: &str) -> ! {
        let events = self.events.join("\n");
        panic!("SIM_SEED={} at {}: {text}\n{events}", self.seed, self.now());
    }

    fn record(&mut self, text: &str) {
        self.events.push(format!("{} {text}", self.now()));
    }

    fn run(&mut self, time: i64) {
        let end = self.now() + time;
        while self.now() < end {
            let before = self.now();
            if let Err(error) = self.sim.step() {
                self.fail(&error.to_string());
            }
            let chance = LOAD * (self.now() - before) as f64 / 1_000.0;
            if self.has_load && self.rng.random_bool(chance) {
                self.state.to_create.update(|count| count + 1);
            }
            (0..WORKERS).for_each(|index| self.work(index));
            if let Some(violation) = self.state.ledger.borrow().violations.first() {
                self.fail(violation);
            }
        }
        for gateway in self.state.gateways.borrow().iter().flatten() {
            if let Some(actor) = gateway.actors().iter().find(|actor| actor.restarts.panic > 0) {
                self.fail(&format!("{}: {:?}", actor.name, actor.last_panic));
            }
        }
    }

    fn work(&mut self, index: usize) {
        let now = self.now();
        let done = self.state.workers.borrow_mut()[index].advance(&mut self.rng, now);
        done.into_iter().for_each(|delivery| self.finish(delivery, now));
    }

    fn finish(&mut self, delivery: Delivery, now: i64) {
        let state = Rc::clone(&self.state);
        let worker = &state.workers.borrow()[delivery.worker];
        self.outcome.finished += 1;
        let is_late = now > delivery.deadline && delivery.activated() > worker.thawed_at;
        self.outcome.late += usize::from(is_late && delivery.is_paced);
        self.outcome.late_unpaced += usize::from(is_late && !delivery.is_paced);
        // A failure that arrives after the deadline would break another worker's lock.
        let may_fail = delivery.retries == RETRIES && now + HOLD_MAX + 3_000 < delivery.deadline;
        let failure = (may_fail && self.rng.random_bool(0.1)).then_some(RETRIES - 1);
        state.ledger.borrow_mut().finished(&delivery, failure.is_some(), now);
        // A restarted broker reuses keys.
        if delivery.job.0 == state.tag.get() {
            let gateway = if worker.scatters_results { self.any_gateway() } else { worker.gateway };
            let result = JobResult { job: delivery.job, failure, gateway, is_sent: false };
            self.results += 1;
            state.results.borrow_mut().insert(self.results, result);
        }
    }

    /// One of the gateways that run.
    fn any_gateway(&mut self) -> usize {
        loop {
            let number = self.rng.random_range(0..GATEWAYS);
            if self.state.gateways.borrow()[number].is_some() {
                return number;
            }
        }
    }

    fn inject(&mut self) {
        let index = self.rng.random_range(0..WORKERS);
        let gateway = self.any_gateway();
        match self.rng.random_range(0..20) {
            0..3 => {
                let count = self.rng.random_range(100..400);
                self.record(&format!("{count} instances are created"));
                self.state.to_create.update(|waiting| waiting + count);
            }
            3..7 => self.freeze_worker(index, gateway),
            7..9 => {
                self.record(&format!("a proxy resets worker {index}, which moves to {gateway}"));
                self.state.workers.borrow_mut()[index].reconnect(gateway);
            }
            9..12 => self.freeze_host(Some(gateway)),
            12 => self.freeze_host(None),
            13..15 => self.crash_gateway(gateway),
            15 => self.crash_broker(),
            _ => self.change_rule(gateway),
        }
    }

    /// Freezes a worker, mostly until its jobs have timed out. Then it wakes up or is replaced.
    fn freeze_worker(&mut self, index: usize, gateway: usize) {
        let time = self.rng.random_range(TIMEOUT / 2..2 * TIMEOUT);
        let is_killed = self.rng.random_bool(0.6);
        self.record(&format!("worker {index} is frozen for {time} ms, then killed: {is_killed}"));
        self.state.workers.borrow_mut()[index].is_frozen = true;
        self.run(time);
        let worker = &mut self.state.workers.borrow_mut()[index];
        if is_killed {
            worker.restart(gateway, self.now());
        } else {
            worker.thaw(self.now());
        }
    }

    /// Holds all messages from and to a gateway, or else the broker.
    fn freeze_host(&mut self, gateway: Option<usize>) {
        let time = self.rng.random_range(3_000..HOLD_MAX);
        let host = gateway.map_or(BROKER.to_owned(), gateway_name);
        self.record(&format!("{host} is frozen for {time} ms"));
        let affected = (0..GATEWAYS).filter(|number| gateway.is_none_or(|own| own == *number));
        let now = self.now();
        self.state.ledger.borrow_mut().outages.extend(affected.map(|number| (number, now)));
        self.state.ledger.borrow_mut().freezes.push(Freeze {
            gateway,
            from: now,
            until: now + time,
        });
        let hosts = (0..GATEWAYS).map(gateway_name).chain([BROKER.to_owned()]);
        let others: Vec<_> = hosts.filter(|other| *other != host).collect();
        others.iter().for_each(|other| self.sim.hold(host.as_str(), other.as_str()));
        self.run(time);
        others.iter().for_each(|other| self.sim.release(host.as_str(), other.as_str()));
        self.run(SPREADING);
    }

    fn crash_gateway(&mut self, number: usize) {
        let down = self.rng.random_range(0..30_000);
        self.record(&format!("gateway {number} is down for {down} ms"));
        self.sim.crash(gateway_name(number));
        self.state.gateways.borrow_mut()[number] = None;
        self.state.ledger.borrow_mut().outages.push((number, self.now()));
        let other = self.any_gateway();
        let mut workers = self.state.workers.borrow_mut();
        workers
            .iter_mut()
            .filter(|worker| worker.gateway == number)
            .for_each(|w| w.reconnect(other));
        drop(workers);
        let mut results = self.state.results.borrow_mut();
        results.retain(|_, result| result.gateway != number || result.failure.is_none());
        for result in results.values_mut().filter(|result| result.gateway == number) {
            (result.gateway, result.is_sent) = (other, false);
        }
        drop(results);
        self.run(down);
        self.sim.bounce(gateway_name(number));
        // Long enough for it to load the rules.
        self.run(10_000);
    }

    /// The broker loses its state. It stays down until no command for an old key is left.
    fn crash_broker(&mut self) {
        self.record("the broker restarts");
        self.sim.crash(BROKER);
        self.state.broker.replace(None);
        self.state.tag.update(|tag| tag + 1);
        self.state.results.borrow_mut().clear();
        self.run(TIMEOUT);
        self.sim.bounce(BROKER);
        self.run(10_000);
    }

    /// Removes the rule, or sets one if there is none.
    fn change_rule(&mut self, gateway: usize) {
        let old = self.state.ledger.borrow_mut().rule.take().map(|(rule, _)| rule);
        let rule = old.unwrap_or_else(|| match self.rng.random_range(0..5) {
            0 => Rule::Pause,
            1 => Rule::Rate(self.rng.random_range(1..5)),
            _ => Rule::Concurrent(self.rng.random_range(1..12)),
        });
        let remove = old.is_some();
        self.record(&format!("{rule:?} at gateway {gateway}, removed: {remove}"));
        let scope =
            Scope { physical_tenant: "default".into(), job_type: WORK.into(), tenant: None };
        let effects = vec![match rule {
            Rule::Pause => Effect::Pause,
            Rule::Rate(rate) => Effect::Limit(rate.into()),
            Rule::Concurrent(limit) => Effect::Concurrency(limit),
        }];
        let request =
            RuleRequest { scope, effects, duration: None, remove, by: None, reason: None };
        self.state.rule_request.replace(Some((gateway, request)));
        self.run(SPREADING);
        self.state.ledger.borrow_mut().rule = (!remove).then_some((rule, self.now()));
    }

    /// Checks that every job completes, although all workers but one that streams are frozen.
    fn drain(&mut self) {
        self.has_load = false;
        if self.state.ledger.borrow().rule.is_some() {
            self.change_rule(0);
        }
        self.run(self.state.to_create.get() as i64 * 30 + SPREADING);
        let mut open = self.open_jobs();
        let mut progress_at = self.now();
        while open > 0 {
            // Only for the last jobs, to keep the run short.
            if open < 50 {
                self.state.workers.borrow_mut()[1..].iter_mut().for_each(|w| w.is_frozen = true);
            }
            // Each of them still gets one job at a time, so they can keep that many among themselves.
            if open < WORKERS as u64 {
                self.state.workers.borrow_mut()[1..].iter_mut().for_each(Worker::stop);
            }
            self.run(1_000);
            if self.open_jobs() < open {
                progress_at = self.now();
            } else if self.now() > progress_at + 4 * TIMEOUT {
                self.fail(&format!("{open} jobs starve"));
            }
            open = self.open_jobs();
        }
    }

    fn open_jobs(&self) -> u64 {
        let status = self.state.broker.borrow().as_ref().expect("the broker runs").observe();
        let partitions = status["partitions"].as_array().expect("partitions").iter();
        let instances = |partition: &serde_json::Value| {
            partition["stats"]["engine"]["process_instances"].as_u64().expect("a count")
        };
        partitions.map(instances).sum()
    }
}
