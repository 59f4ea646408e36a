//! The faults that the orders go through.

use std::rc::Rc;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use turmoil::Sim;

use super::brokers::{self, BROKERS, Log, Term};
use super::shop::{self, GATEWAYS, Order, Shop};
use crate::hosts::gateway_name;
use crate::scenario::simulation;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scene {
    /// One partition refuses all commands for 4 s.
    OneBusy,
    /// All partitions refuse four of five commands for 4 s.
    AllBusy,
    /// A leader pauses for longer than its connections last, and then executes what it was sent.
    PausedLeader,
    LeaderChange,
    /// One partition has no leader and then a busy one, and more orders wait for it than a gateway may
    /// have in flight. The shop keeps repeating them.
    Crowded,
    /// The gateways restart one by one.
    Restarts,
    /// The same in the scene [`Self::AllBusy`].
    BusyRestarts,
    /// One gateway is killed, and later all are.
    Kills,
}

impl Scene {
    pub const ALL: [Self; 8] = [
        Self::OneBusy,
        Self::AllBusy,
        Self::PausedLeader,
        Self::LeaderChange,
        Self::Crowded,
        Self::Restarts,
        Self::BusyRestarts,
        Self::Kills,
    ];

    /// Whether the bystanders' partitions and gateways stay healthy.
    pub fn spares_bystanders(self) -> bool {
        !matches!(self, Self::AllBusy | Self::BusyRestarts | Self::Kills)
    }

    /// Returns the orders, each with the number of its instances.
    pub fn play(self, seed: u64, has_keys: bool) -> Vec<(Order, usize)> {
        let (in_flight, attempts) = if self == Self::Crowded { (Some(32), 20) } else { (None, 3) };
        let mut world = World::start(seed, Shop::new(seed, has_keys, attempts), in_flight);
        world.shop.next_order = Some(world.sim.elapsed());
        world.pass(500);
        match self {
            Self::OneBusy => world.overload([0.0, 0.0, 1.0], |world| world.pass(4_000)),
            Self::AllBusy => world.overload([0.8; 3], |world| world.pass(4_000)),
            Self::PausedLeader => world.pause_leader(),
            Self::LeaderChange => world.elect(1_000),
            Self::Crowded => {
                world.elect(3_000);
                world.overload([0.0, 0.0, 1.0], |world| world.pass(5_000));
            }
            Self::Restarts => world.restart_all(),
            Self::BusyRestarts => world.overload([0.8; 3], World::restart_all),
            Self::Kills => {
                world.replace(&[0]);
                world.replace(&[0, 1]);
            }
        }
        world.pass(500);
        world.shop.next_order = None;
        world.wait_for("the verdicts", |shop| shop.orders.iter().all(|it| it.verdict().is_some()));
        // Commands that are still on their way arrive.
        world.pass(200);
        let instances = std::mem::take(&mut world.log().instances);
        let counts = (0..).map(|number| instances.get(&number).copied().unwrap_or(0));
        std::mem::take(&mut world.shop.orders).into_iter().zip(counts).collect()
    }
}

struct World {
    seed: u64,
    /// It is dropped first, because its tasks respond to the shop.
    sim: Sim<'static>,
    shop: Shop,
    log: Arc<Mutex<Log>>,
}

impl World {
    fn start(seed: u64, shop: Shop, in_flight: Option<usize>) -> Self {
        let mut sim = simulation(seed);
        let log: Arc<Mutex<Log>> = Arc::default();
        for (node, name) in BROKERS.into_iter().enumerate() {
            let log = Arc::clone(&log);
            sim.host(name, move || brokers::run(node, Arc::clone(&log)));
        }
        for (number, host) in shop.hosts.clone().into_iter().enumerate() {
            let start = move || shop::gateway(Rc::clone(&host), number, in_flight);
            sim.host(gateway_name(number), start);
        }
        let mut world = Self { seed, sim, shop, log };
        world.wait_for_gateways();
        world
    }

    fn log(&self) -> MutexGuard<'_, Log> {
        self.log.lock().unwrap()
    }

    fn step(&mut self) {
        self.shop.step(self.sim.elapsed());
        self.sim.step().expect("no host fails");
    }

    fn pass(&mut self, millis: u64) {
        let end = self.sim.elapsed() + Duration::from_millis(millis);
        while self.sim.elapsed() < end {
            self.step();
        }
    }

    fn wait_for(&mut self, what: &str, condition: impl Fn(&Shop) -> bool) {
        let deadline = self.sim.elapsed() + Duration::from_secs(90);
        while !condition(&self.shop) {
            assert!(self.sim.elapsed() < deadline, "SIM_SEED={}: {what}", self.seed);
            self.step();
        }
    }

    fn wait_for_gateways(&mut self) {
        self.wait_for("the gateways", |shop| shop.hosts.iter().all(|host| host.is_ready.get()));
    }

    fn overload(&mut self, backpressure: [f64; 3], meanwhile: impl FnOnce(&mut Self)) {
        self.log().backpressure = backpressure;
        meanwhile(self);
        self.log().backpressure = [0.0; 3];
    }

    fn pause_leader(&mut self) {
        let [first, second, paused] = BROKERS;
        let others = (0..GATEWAYS).map(gateway_name).chain([first, second].map(str::to_owned));
        let others = Vec::from_iter(others);
        others.iter().for_each(|other| self.sim.hold(paused, other.as_str()));
        self.pass(18_000);
        others.iter().for_each(|other| self.sim.release(paused, other.as_str()));
    }

    fn elect(&mut self, vacancy: u64) {
        for (term, millis) in [(Term::Ending, 300), (Term::Vacant, vacancy), (Term::Second, 1_000)]
        {
            self.log().term = term;
            self.pass(millis);
        }
    }

    /// Stops each gateway gracefully, and replaces it.
    fn restart_all(&mut self) {
        for number in 0..GATEWAYS {
            self.shop.hosts[number].must_stop.set(true);
            self.pass(1_000);
            self.closed(|world| {
                world.wait_for("the stop", |shop| !shop.hosts[number].must_stop.get());
            });
            self.replace(&[number]);
        }
    }

    /// Ends the processes of these gateways, and starts others a second later.
    fn replace(&mut self, numbers: &[usize]) {
        for &number in numbers {
            self.sim.crash(gateway_name(number));
            self.shop.hosts[number].is_ready.set(false);
        }
        self.pass(1_000);
        numbers.iter().for_each(|number| self.sim.bounce(gateway_name(*number)));
        self.closed(Self::wait_for_gateways);
        self.pass(1_000);
    }

    /// Places no new orders during a wait whose length varies, so that both runs have the same.
    fn closed(&mut self, wait: impl FnOnce(&mut Self)) {
        let (began, next_order) = (self.sim.elapsed(), self.shop.next_order.take());
        wait(self);
        self.shop.next_order = next_order.map(|due| due + (self.sim.elapsed() - began));
    }
}
