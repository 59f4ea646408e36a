//! A busy fleet gets orders with idempotency keys, and retries of them at any gateway, while its
//! gateways restart, freeze, lose links in both directions or in one, and crash, and leaders change.
//!
//! No order may run twice, and each acknowledgement must name its order's only instance. Only a join,
//! or a fault that loses a response, may cause an unknown outcome. After each fault, a new key must
//! again cost no lookup.

mod brokers;

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::net::IpAddr;
use std::rc::Rc;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use beegate_actors::Gateway;
use beegate_actors::gateway::{Fingerprint, SessionHandle, SessionInfo};
use beegate_error::GatewayError;
use beegate_model::Frontend;
use beegate_runtime::random;
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use tokio::task::spawn_local;
use tokio::time::sleep;
use turmoil::Sim;

use crate::commands;
use crate::hosts::{self, INTERNAL_PORT, WORK, gateway_name};
use crate::scenario::simulation;
use brokers::{BROKERS, Log};

const GATEWAYS: usize = 4;
/// The time between two calls at each gateway.
const PACE: Duration = Duration::from_millis(30);
/// Each retry is for one of this many of the latest orders.
const RETRIED: [usize; 3] = [40, RECENT, usize::MAX];
const RECENT: usize = 150;
/// A client that has no response after this long may retry, while its first call still runs.
const PATIENCE: Duration = Duration::from_millis(250);

#[derive(Clone, Copy, Debug)]
enum Fault {
    Restart,
    /// Nothing reaches the gateway, and its clients wait.
    Freeze,
    /// Nothing passes between the gateway and its neighbour.
    Cut,
    /// Nobody reaches the gateway's port, but its own connections work.
    OneWay,
    /// The same, while its neighbour restarts and hands its keys over.
    OneWayRestart,
    Crash,
    /// The next process starts at once, while the others still know the crashed one.
    Bounce,
    /// All gateways crash.
    Blackout,
    /// Both partitions get another leader.
    Election,
}

/// Two consecutive seeds share these among their first six faults. Nothing is lost in a restart or a
/// short freeze, so each seed begins with those.
const FAULTS: [Fault; 12] = [
    Fault::Restart,
    Fault::Freeze,
    Fault::Election,
    Fault::OneWay,
    Fault::Bounce,
    Fault::Blackout,
    Fault::Restart,
    Fault::Cut,
    Fault::Crash,
    Fault::OneWayRestart,
    Fault::Freeze,
    Fault::Election,
];

#[derive(Default)]
struct Order {
    /// Whether a call has ended.
    has_ended: bool,
    called_at: Duration,
    /// The instances that responses have named.
    acknowledged: BTreeSet<i64>,
}

impl Order {
    fn is_overdue(&self, now: Duration) -> bool {
        !self.has_ended && now >= self.called_at + PATIENCE
    }
}

#[derive(Default)]
struct Host {
    is_frozen: Cell<bool>,
    must_stop: Cell<bool>,
    /// When its current process has started, as that announces it.
    started: Cell<Option<i64>>,
    /// Whether it sees the current processes of all gateways as healthy.
    sees_fleet: Cell<bool>,
    /// The messages that its idempotency actors have received.
    messages: Cell<u64>,
}

#[derive(Default)]
struct Shop {
    hosts: [Host; GATEWAYS],
    orders: RefCell<Vec<Order>>,
    is_open: Cell<bool>,
    /// Whether clients repeat earlier orders.
    retries: Cell<bool>,
    calls: Cell<u64>,
    failures: Cell<u64>,
    /// The failures with an unknown outcome.
    unknown: Cell<u64>,
    /// Whether a gateway has started that gossip has not announced to all others.
    is_joining: Cell<bool>,
    /// Whether a fault may have lost responses or claims.
    may_have_lost: Cell<bool>,
}

impl Shop {
    /// The number of a new order, or of one to retry.
    fn next_order(&self) -> usize {
        let mut orders = self.orders.borrow_mut();
        let mut rng = random::rng();
        let now = turmoil::sim_elapsed().expect("in the simulation");
        if self.retries.get() && rng.random_bool(0.4) {
            let recent = orders.len().saturating_sub(RECENT);
            let oldest = orders.len().saturating_sub(RETRIED[rng.random_range(0..RETRIED.len())]);
            let is_overdue = |number: &usize| orders[*number].is_overdue(now);
            let overdue = (recent..orders.len()).rev().find(is_overdue);
            let number = match overdue {
                Some(number) if rng.random_bool(0.5) => number,
                _ => rng.random_range(oldest..orders.len()),
            };
            let order = &mut orders[number];
            if order.has_ended || order.is_overdue(now) {
                order.called_at = now;
                return number;
            }
        }
        orders.push(Order { called_at: now, ..Order::default() });
        orders.len() - 1
    }

    async fn call(self: Rc<Self>, session: SessionHandle) {
        let number = self.next_order();
        let command = commands::create(WORK, number as u64).with_reference(Some(number as u64));
        let key = format!("order-{number}");
        let fingerprint = Fingerprint::of(&command);
        let (response, _) =
            session.execute_once(key.as_bytes(), None, fingerprint, command, None).await;
        let is_unknown = matches!(response, Err(GatewayError::OutcomeUnknown { .. }));
        assert!(!is_unknown || self.may_have_lost.get() || self.is_joining.get(), "{key} in doubt");
        self.calls.update(|calls| calls + 1);
        self.failures.update(|failures| failures + u64::from(response.is_err()));
        self.unknown.update(|unknown| unknown + u64::from(is_unknown));
        let order = &mut self.orders.borrow_mut()[number];
        order.acknowledged.extend(response.map(|reply| reply.key.0));
        order.has_ended = true;
    }
}

fn session(gateway: &Gateway) -> turmoil::Result<SessionHandle> {
    let info = SessionInfo { frontend: Frontend::Grpc, peer: None, principal: None };
    Ok(gateway.open_session(info)?)
}

async fn gateway(shop: Rc<Shop>, number: usize) -> turmoil::Result {
    let mut config = hosts::config();
    config.fleet.cluster_id = "fleet".to_owned();
    config.fleet.secret = "sixteen-characters-or-more".to_owned();
    // Up to three idempotency actors.
    config.idempotency.keys *= 3;
    config.idempotency.bytes *= 3;
    let (gateway, shutdown) = hosts::start_gateway(config, number).await?;
    gateway.fleet().serve(1, None);
    let session = session(&gateway)?;
    let host = &shop.hosts[number];
    while !host.must_stop.get() {
        sleep(PACE).await;
        let fleet = gateway.fleet().view();
        host.started.set(fleet.own().map(|own| own.announcement.started));
        let healthy = fleet.members.iter().zip(&shop.hosts).filter(|(member, host)| {
            member.is_usable() && host.started.get() == Some(member.announcement.started)
        });
        host.sees_fleet.set(healthy.count() == GATEWAYS);
        let actors = gateway.actors_of(|kind| kind == "idempotency");
        host.messages.set(actors.iter().map(|actor| actor.messages_in).sum());
        if shop.is_open.get() && !host.is_frozen.get() {
            spawn_local(Rc::clone(&shop).call(session.clone()));
        }
    }
    gateway.fleet().leave();
    shutdown.stop(Duration::from_secs(5)).await;
    host.must_stop.set(false);
    std::future::pending().await
}

struct World {
    seed: u64,
    rng: StdRng,
    sim: Sim<'static>,
    shop: Rc<Shop>,
    log: Arc<Mutex<Log>>,
    /// The gateway whose port nobody reaches.
    deaf: Option<IpAddr>,
}

impl World {
    fn step(&mut self) {
        if let Some(deaf) = self.deaf {
            // Its links are held, because turmoil's own one-way cut also loses the responses.
            self.sim.links(|links| {
                for sent in links.flatten() {
                    let (from, to) = sent.pair();
                    if from.ip() == deaf || (to.ip() == deaf && to.port() != INTERNAL_PORT) {
                        sent.deliver();
                    }
                }
            });
        }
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

    /// Holds all messages between a gateway and these hosts for a while, and then runs `at_end`.
    fn split(&mut self, name: &str, others: &[String], at_end: impl FnOnce(&mut Self)) {
        others.iter().for_each(|other| self.sim.hold(name, other.as_str()));
        let millis = self.rng.random_range(200..6_000);
        self.pass(millis);
        at_end(self);
        others.iter().for_each(|other| self.sim.release(name, other.as_str()));
    }

    /// Stops a gateway in order.
    fn stop(&mut self, number: usize) {
        self.shop.hosts[number].must_stop.set(true);
        self.wait_for("the stop", |shop| !shop.hosts[number].must_stop.get());
    }

    /// Ends the processes of these gateways, and starts others after this many milliseconds.
    fn replace(&mut self, numbers: &[usize], pause: u64) {
        for &number in numbers {
            self.sim.crash(gateway_name(number));
            self.shop.hosts[number].started.set(None);
            self.shop.hosts[number].sees_fleet.set(false);
        }
        self.pass(pause);
        self.shop.is_joining.set(true);
        numbers.iter().for_each(|number| self.sim.bounce(gateway_name(*number)));
    }

    fn wait_for_fleet(&mut self) {
        self.wait_for("the fleet", |shop| shop.hosts.iter().all(|host| host.sees_fleet.get()));
        self.shop.is_joining.set(false);
    }

    fn suffer(&mut self, fault: Fault) {
        let number = self.rng.random_range(0..GATEWAYS);
        let neighbour = (number + 1) % GATEWAYS;
        let name = gateway_name(number);
        let mut others = Vec::from_iter((0..GATEWAYS).map(gateway_name));
        others.splice(number..=number, BROKERS.map(str::to_owned));
        let shop = Rc::clone(&self.shop);
        match fault {
            Fault::Restart => {
                self.stop(number);
                self.replace(&[number], 1_000);
            }
            Fault::Freeze => {
                shop.hosts[number].is_frozen.set(true);
                self.split(&name, &others, |_| {});
                shop.hosts[number].is_frozen.set(false);
            }
            Fault::Cut => self.split(&name, &[gateway_name(neighbour)], |_| {}),
            Fault::OneWay => {
                self.deaf = Some(self.sim.lookup(name.as_str()));
                self.split(&name, &others, |_| {});
            }
            Fault::OneWayRestart => {
                self.deaf = Some(self.sim.lookup(name.as_str()));
                self.split(&name, &others, |world| {
                    world.stop(neighbour);
                    world.replace(&[neighbour], 1_000);
                });
            }
            Fault::Crash => self.replace(&[number], 1_000),
            Fault::Bounce => self.replace(&[number], 0),
            Fault::Blackout => self.replace(&Vec::from_iter(0..GATEWAYS), 1_000),
            Fault::Election => {
                self.log.lock().unwrap().is_electing = true;
                self.pass(300);
                let mut log = self.log.lock().unwrap();
                (log.is_electing, log.elections) = (false, log.elections + 1);
            }
        }
        self.deaf = None;
        self.pass(200);
        self.wait_for_fleet();
        self.pass(3_000);
    }

    /// The messages to idempotency actors for each new key. Its creation and its end are two.
    fn messages_per_key(&mut self) -> f64 {
        let count = |shop: &Shop| shop.hosts.iter().map(|host| host.messages.get()).sum::<u64>();
        self.shop.retries.set(false);
        self.pass(300);
        let messages = count(&self.shop);
        let calls = self.shop.calls.get();
        self.pass(1_500);
        self.shop.retries.set(true);
        (count(&self.shop) - messages) as f64 / (self.shop.calls.get() - calls) as f64
    }
}

/// Runs a simulation with this many faults.
pub fn run(seed: u64, events: u64) -> String {
    let mut sim = simulation(seed);
    let shop = Rc::new(Shop::default());
    let log: Arc<Mutex<Log>> = Arc::default();
    for (node, name) in BROKERS.into_iter().enumerate() {
        let log = Arc::clone(&log);
        sim.host(name, move || brokers::run(node, Arc::clone(&log)));
    }
    for number in 0..GATEWAYS {
        let shop = Rc::clone(&shop);
        sim.host(gateway_name(number), move || gateway(Rc::clone(&shop), number));
    }
    let rng = StdRng::seed_from_u64(seed);
    let mut world = World { seed, rng, sim, shop: Rc::clone(&shop), log, deaf: None };
    world.wait_for_fleet();
    shop.is_open.set(true);
    world.pass(1_000);
    let mut messages = world.messages_per_key();
    let faults = FAULTS.into_iter().cycle().skip(seed as usize % 2 * FAULTS.len() / 2);
    for fault in faults.take(events as usize) {
        let loses_nothing = matches!(fault, Fault::Restart | Fault::Freeze | Fault::Cut);
        shop.may_have_lost.update(|before| before || !loses_nothing);
        world.suffer(fault);
        messages = messages.max(world.messages_per_key());
    }
    shop.is_open.set(false);
    world.pass(2_000);

    let log = world.log.lock().unwrap();
    let orders = shop.orders.borrow();
    for (number, order) in (0..).zip(orders.iter()) {
        let instances = log.instances.get(&number).map_or(&[][..], Vec::as_slice);
        let is_right =
            instances.len() <= 1 && order.acknowledged.iter().all(|key| instances.contains(key));
        assert!(
            is_right,
            "SIM_SEED={seed}: order {number}: {instances:?}, {:?}",
            order.acknowledged
        );
    }
    let acknowledged = orders.iter().filter(|order| !order.acknowledged.is_empty()).count();
    let outcome = format!(
        "{} calls, {} failed, {} of them in doubt; {acknowledged} of {} orders acknowledged, {} ran, \
         none twice; at most {messages:.2} messages for a key",
        shop.calls.get(),
        shop.failures.get(),
        shop.unknown.get(),
        orders.len(),
        log.instances.len(),
    );
    assert!(messages < 2.5 && acknowledged > orders.len() * 8 / 10, "SIM_SEED={seed}: {outcome}");
    outcome
}
