//! One simulation run: load, faults, recovery and the final checks.

use std::cell::Cell;
use std::fmt;
use std::rc::Rc;
use std::sync::Once;
use std::time::{Duration, SystemTime};

use beegate_model::PartitionId;
use beegate_runtime::random;
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use turmoil::Sim;

use crate::hosts::{self, BROKER, GATEWAYS, PARTITIONS, SharedState, gateway_name};

/// The resolution of simulated time.
const TICK: Duration = Duration::from_millis(10);
/// Time for the initial discovery.
const DISCOVERY: Duration = Duration::from_secs(5);
/// Time after the last fault within which every gateway must know all leaders again.
const LEADERS: Duration = Duration::from_secs(30);
/// Time for the effects of faults to clear: half-open connections, job locks and pending calls.
const SETTLING: Duration = Duration::from_secs(40);
/// Time under load without faults, during which no call may fail.
const QUIET: Duration = Duration::from_secs(10);
/// Time for workers to complete all remaining jobs.
const DRAINING: Duration = Duration::from_secs(40);

/// Statistics of a run.
#[derive(Debug, PartialEq)]
pub struct Outcome {
    pub simulated: Duration,
    responses: u64,
    jobs: u64,
    created: usize,
    broker_generation: u64,
    gateway_starts: u64,
    /// A hash of everything that clients observed.
    trace: u64,
    healed_in: Duration,
    errors: std::collections::BTreeMap<String, u64>,
}

impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{:?}, responses {}, created {}, jobs {}, starts of the broker {}, of \
             gateways {}, leaders known again after {:?}, errors {:?}",
            self.simulated,
            self.responses,
            self.created,
            self.jobs,
            self.broker_generation,
            self.gateway_starts,
            self.healed_in,
            self.errors
        )
    }
}

thread_local! {
    /// Number of panics on this thread, including those that a runtime catches.
    static PANICS: Cell<usize> = const { Cell::new(0) };
}

fn count_panics() {
    static ONCE: Once = Once::new();
    ONCE.call_once(|| {
        let previous = std::panic::take_hook();
        std::panic::set_hook(Box::new(move |info| {
            PANICS.set(PANICS.get() + 1);
            previous(info);
        }));
    });
}

struct World {
    seed: u64,
    rng: StdRng,
    sim: Sim<'static>,
    state: Rc<SharedState>,
    /// Event log for failure messages.
    events: Vec<String>,
    panics: usize,
}

/// Runs a simulation with `faults` faults.
pub fn run(seed: u64, faults: u64) -> Outcome {
    count_panics();
    let mut world = World::new(seed);
    world.until("leaders", DISCOVERY, World::knows_leaders);
    world.state.ledger.borrow_mut().faulty = true;
    for _ in 0..faults {
        world.inject_fault();
    }
    let healed_in = world.heal();
    world.run(SETTLING);
    world.run_without_faults();
    world.drain();
    let ledger = world.state.ledger.borrow();
    Outcome {
        simulated: world.sim.elapsed(),
        responses: ledger.responses,
        jobs: ledger.jobs,
        created: ledger.created_count(),
        broker_generation: ledger.broker_generation,
        gateway_starts: ledger.gateway_starts,
        trace: ledger.trace,
        healed_in,
        errors: ledger.errors.clone(),
    }
}

/// A network without hosts.
pub fn simulation(seed: u64) -> Sim<'static> {
    random::seed(seed);
    hosts::DATA_THREADS.set([2, 1, 16, 8][(seed % 4) as usize]);
    let epoch = SystemTime::UNIX_EPOCH + Duration::from_secs(1_700_000_000);
    turmoil::Builder::new()
        .rng_seed(seed)
        .epoch(epoch)
        .simulation_duration(Duration::MAX)
        .tick_duration(TICK)
        .min_message_latency(Duration::from_millis(1))
        .max_message_latency(Duration::from_millis(10))
        .tcp_capacity(4096)
        .udp_capacity(1024)
        .enable_random_order()
        .build()
}

impl World {
    fn new(seed: u64) -> Self {
        let mut sim = simulation(seed);
        let state = SharedState::new();
        // Errors are expected during the cold start, before any broker can respond.
        state.ledger.borrow_mut().faulty = true;
        let shared = Rc::clone(&state);
        sim.host(BROKER, move || hosts::broker(Rc::clone(&shared)));
        for number in 0..GATEWAYS {
            let shared = Rc::clone(&state);
            sim.host(gateway_name(number), move || hosts::gateway(Rc::clone(&shared), number));
        }
        let rng = StdRng::seed_from_u64(seed);
        let panics = PANICS.get();
        Self { seed, rng, sim, state, events: Vec::new(), panics }
    }

    fn fail(&self, text: &str) -> ! {
        let events = self.events.join("\n");
        panic!("SIM_SEED={} at {:?}: {text}\n{events}", self.seed, self.sim.elapsed());
    }

    fn record(&mut self, text: String) {
        log::info!("event=fault at={:?} text=\"{text}\"", self.sim.elapsed());
        self.events.push(format!("{:?} {text}", self.sim.elapsed()));
    }

    fn step(&mut self) {
        if let Err(error) = self.sim.step() {
            self.fail(&error.to_string());
        }
        if PANICS.get() != self.panics {
            self.fail("panicked");
        }
    }

    fn run(&mut self, time: Duration) {
        let end = self.sim.elapsed() + time;
        while self.sim.elapsed() < end {
            self.step();
            if self.sim.elapsed().subsec_millis() == 0 {
                self.check();
            }
        }
        self.check();
    }

    /// Runs until the condition holds, for at most `time`, and returns the elapsed time.
    fn until(&mut self, what: &str, time: Duration, condition: impl Fn(&Self) -> bool) -> Duration {
        let begin = self.sim.elapsed();
        while !condition(self) {
            if self.sim.elapsed() - begin > time {
                self.fail(&format!("not within {time:?}: {what}"));
            }
            self.run(10 * TICK);
        }
        self.sim.elapsed() - begin
    }

    /// Fails if an invariant is violated.
    fn check(&self) {
        let mut ledger = self.state.ledger.borrow_mut();
        ledger.check(self.sim.elapsed());
        let mut violations = ledger.violations.clone();
        drop(ledger);
        for gateway in self.state.gateways.borrow().iter().flatten() {
            for actor in gateway.actors() {
                if actor.restarts.panic > 0 {
                    violations.push(format!("{}: {:?}", actor.name, actor.last_panic));
                }
            }
        }
        if !violations.is_empty() {
            self.fail(&violations.join("\n"));
        }
    }

    fn knows_leaders(&self) -> bool {
        let leads = |gateway: &beegate_actors::Gateway| {
            let view = gateway.view();
            (1..=PARTITIONS).all(|partition| view.has_leader(PartitionId(partition)))
        };
        self.state.gateways.borrow().iter().all(|gateway| gateway.as_ref().is_some_and(leads))
    }

    fn seconds(&mut self, from: u64, to: u64) -> Duration {
        Duration::from_millis(self.rng.random_range(from * 1000..to * 1000))
    }

    fn any_gateway(&mut self) -> usize {
        self.rng.random_range(0..GATEWAYS)
    }

    fn inject_fault(&mut self) {
        let number = self.any_gateway();
        let gateway = gateway_name(number);
        match self.rng.random_range(0..8) {
            0 => {
                self.record(format!("{gateway} and the broker are cut off from each other"));
                self.sim.partition(gateway.as_str(), BROKER);
            }
            1 => {
                self.record(format!("nothing gets from {gateway} to the broker"));
                self.sim.partition_oneway(gateway.as_str(), BROKER);
            }
            2 => {
                self.record(format!("nothing gets from the broker to {gateway}"));
                self.sim.partition_oneway(BROKER, gateway.as_str());
            }
            3 => {
                self.record(format!("all traffic between {gateway} and the broker is held"));
                self.sim.hold(gateway.as_str(), BROKER);
            }
            4 => {
                let latency = Duration::from_millis(self.rng.random_range(50..2_000));
                self.record(format!("{gateway} to the broker takes {latency:?}"));
                self.sim.set_link_latency(gateway.as_str(), BROKER, latency);
            }
            5 => self.crash_broker(),
            6 => self.crash_gateway(number),
            _ => {
                self.record("all hosts are partitioned from each other".to_owned());
                let all_hosts = self.all_hosts();
                for (one, other) in [(0, 1), (0, 2), (1, 2)] {
                    self.sim.partition(all_hosts[one].as_str(), all_hosts[other].as_str());
                }
            }
        }
        let time = self.seconds(1, 40);
        self.run(time);
        // Often leave the network unrepaired, so that faults overlap.
        if self.rng.random_bool(0.6) {
            self.repair();
            let time = self.seconds(0, 20);
            self.run(time);
        }
    }

    fn repair(&mut self) {
        self.record("the network is repaired".to_owned());
        let all_hosts = self.all_hosts();
        for one in &all_hosts {
            for other in &all_hosts {
                if one != other {
                    self.sim.release(one.as_str(), other.as_str());
                    self.sim.repair(one.as_str(), other.as_str());
                    let few = Duration::from_millis(5);
                    self.sim.set_link_latency(one.as_str(), other.as_str(), few);
                }
            }
        }
    }

    fn all_hosts(&self) -> Vec<String> {
        (0..GATEWAYS).map(gateway_name).chain([BROKER.to_owned()]).collect()
    }

    /// Crashes the broker's process or its machine, then restarts it.
    fn crash_broker(&mut self) {
        let down = self.seconds(0, 25);
        self.record(format!("the broker is down for {down:?} and loses its state"));
        self.sim.crash(BROKER);
        self.state.broker.replace(None);
        self.run(down);
        self.sim.bounce(BROKER);
    }

    fn crash_gateway(&mut self, number: usize) {
        let down = self.seconds(0, 25);
        self.record(format!("gateway {number} is down for {down:?}"));
        self.sim.crash(gateway_name(number));
        self.state.gateways.borrow_mut()[number] = None;
        self.state.ledger.borrow_mut().drop_pending(number);
        self.run(down);
        self.sim.bounce(gateway_name(number));
    }

    fn heal(&mut self) -> Duration {
        self.repair();
        self.until("all leaders are known", LEADERS, Self::knows_leaders)
    }

    /// Checks that no call fails in the absence of faults.
    fn run_without_faults(&mut self) {
        self.state.ledger.borrow_mut().faulty = false;
        let before = self.state.ledger.borrow().created_count();
        self.run(QUIET);
        let created = self.state.ledger.borrow().created_count() - before;
        if created < 8 {
            self.fail(&format!("only {created} creations within {QUIET:?} without faults"));
        }
        let members = self.observed(|broker| broker["members"].as_u64());
        if members != Some(GATEWAYS as u64) {
            self.fail(&format!("the broker knows {members:?} gateways"));
        }
    }

    fn observed<T>(&self, what: impl Fn(&serde_json::Value) -> T) -> T {
        let broker = self.state.broker.borrow();
        what(&broker.as_ref().expect("the broker runs").observe())
    }

    /// Checks that no created instance is lost and that the parked polls are served.
    fn drain(&mut self) {
        self.state.ledger.borrow_mut().faulty = true; // parked: the first creation finds no process
        self.state.creating.set(false);
        let served = self.state.parked_served.get();
        self.state.wake_parked.set(true);
        self.until("a parked poll is served", DRAINING, |world| {
            world.state.parked_served.get() > served
        });
        // The broker's status can be up to 100 ms old.
        self.run(Duration::from_secs(1));
        self.until("all work is done", DRAINING, |world| {
            world.state.ledger.borrow().is_idle()
                && world.observed(|broker| {
                    let partitions = broker["partitions"].as_array().expect("partitions");
                    partitions
                        .iter()
                        .all(|partition| partition["stats"]["engine"]["process_instances"] == 0)
                })
        });
        let ledger = self.state.ledger.borrow();
        let unseen = ledger.unseen();
        if unseen.len() > ledger.strays {
            self.fail(&format!("no client got the jobs of {unseen:#?}"));
        }
    }
}
