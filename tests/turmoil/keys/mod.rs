//! A busy fleet gets orders with idempotency keys, and retries of them at any gateway, while its
//! gateways restart, freeze, lose links in both directions or in one, and crash.
//!
//! An order may run twice only if it was retried while a gateway could not respond, or was joining. A
//! crash loses keys, so the orders from before it are not retried. After each fault, a new key must
//! again cost almost no lookups. `history` names the cause of each duplicate, and checks that no promise
//! is broken.

pub mod history;
mod start;

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::rc::Rc;
use std::time::Duration;

use beegate_actors::Gateway;
use beegate_actors::gateway::{Fingerprint, SessionHandle, SessionInfo};
use beegate_model::{ActivateJobs, Frontend};
use beegate_runtime::random;
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use tokio::task::spawn_local;
use tokio::time::sleep;
use turmoil::Sim;

use crate::commands;
use crate::hosts::{self, BROKER, INTERNAL_PORT, SharedState, WORK, gateway_name};
use crate::scenario::simulation;
use history::{Cause, HISTORY};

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
    /// The next process starts at once, while the promises of the crashed one still hold.
    Bounce,
}

/// Two consecutive seeds share these among their first five faults.
const FAULTS: [Fault; 10] = [
    Fault::Restart,
    Fault::Freeze,
    Fault::OneWay,
    Fault::Cut,
    Fault::Bounce,
    Fault::Restart,
    Fault::Freeze,
    Fault::OneWayRestart,
    Fault::Bounce,
    Fault::Crash,
];

#[derive(Default)]
struct Order {
    /// Whether a call has ended.
    has_ended: bool,
    called_at: Duration,
    began_in_split: bool,
    may_run_twice: bool,
    instances: usize,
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
    /// The oldest order that they may repeat.
    first_retried: Cell<usize>,
    /// Whether some gateway cannot respond to another, or is unknown to it.
    is_split: Cell<bool>,
    calls: Cell<u64>,
    failures: Cell<u64>,
}

impl Shop {
    /// The number of a new order, or of one to retry.
    fn next_order(&self) -> usize {
        let mut orders = self.orders.borrow_mut();
        let mut rng = random::rng();
        let now = turmoil::sim_elapsed().expect("in the simulation");
        let is_split = self.is_split.get();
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
            if (order.has_ended || order.is_overdue(now)) && number >= self.first_retried.get() {
                order.may_run_twice |= is_split || (order.began_in_split && !order.has_ended);
                order.called_at = now;
                return number;
            }
        }
        orders.push(Order { called_at: now, began_in_split: is_split, ..Order::default() });
        orders.len() - 1
    }

    async fn call(self: Rc<Self>, session: SessionHandle) {
        let number = self.next_order();
        let command = commands::create(WORK, number as u64);
        let key = key_of(number);
        let fingerprint = Fingerprint::of(&command);
        let (response, _) =
            session.execute_once(key.as_bytes(), None, fingerprint, command, None).await;
        self.calls.set(self.calls.get() + 1);
        self.failures.set(self.failures.get() + u64::from(response.is_err()));
        let order = &mut self.orders.borrow_mut()[number];
        order.may_run_twice |= order.has_ended && self.is_split.get();
        order.has_ended = true;
    }

    /// Counts the instances of each order by their jobs.
    async fn count_instances(&self, session: &SessionHandle) {
        loop {
            let poll = ActivateJobs { max_jobs: 500, ..commands::poll(WORK, 3_600_000, 2_000) };
            let mut deliveries = session.activate_jobs(poll);
            let mut is_empty = true;
            while let Some(delivery) = deliveries.next().await {
                let delivery = delivery.expect("the cluster is healthy");
                for job in &delivery.jobs {
                    self.orders.borrow_mut()[commands::number(&job.record) as usize].instances += 1;
                    is_empty = false;
                }
                delivery.delivered();
            }
            if is_empty {
                return;
            }
        }
    }
}

fn key_of(order: usize) -> String {
    format!("order-{order}")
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

/// Deploys the process, and counts its instances once the shop has closed. It is in no fleet.
async fn auditor(shop: Rc<Shop>) -> turmoil::Result {
    let (gateway, _shutdown) = hosts::start_gateway(hosts::config(), GATEWAYS).await?;
    let session = session(&gateway)?;
    sleep(Duration::from_secs(8)).await;
    session.execute(commands::deploy(WORK, 0)).await?;
    sleep(Duration::from_secs(1)).await;
    shop.is_open.set(true);
    while shop.is_open.get() {
        sleep(Duration::from_secs(1)).await;
    }
    sleep(Duration::from_secs(2)).await;
    shop.count_instances(&session).await;
    Ok(())
}

struct World {
    seed: u64,
    rng: StdRng,
    sim: Sim<'static>,
    shop: Rc<Shop>,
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
        self.shop.is_split.set(true);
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

    /// Ends the retries of all orders so far.
    fn forget_orders(&mut self) {
        // A retry that is under way would find its key lost, too.
        self.shop.retries.set(false);
        self.pass(1_000);
        self.shop.first_retried.set(self.shop.orders.borrow().len());
        self.shop.retries.set(true);
    }

    /// Ends a gateway's process, and starts another after this many milliseconds.
    fn replace(&mut self, number: usize, pause: u64) {
        let name = gateway_name(number);
        self.sim.crash(name.as_str());
        HISTORY.with_borrow_mut(|history| history.ended(&name));
        self.shop.hosts[number].started.set(None);
        self.shop.hosts[number].sees_fleet.set(false);
        self.pass(pause);
        // Until gossip reaches them, the others do not ask the new gateway for its keys.
        self.shop.is_split.set(true);
        self.sim.bounce(name.as_str());
    }

    fn suffer(&mut self, fault: Fault) {
        let number = self.rng.random_range(0..GATEWAYS);
        let neighbour = (number + 1) % GATEWAYS;
        let name = gateway_name(number);
        let mut others = Vec::from_iter((0..=GATEWAYS).map(gateway_name));
        others[number] = BROKER.to_owned();
        let shop = Rc::clone(&self.shop);
        match fault {
            Fault::Restart => {
                self.stop(number);
                self.replace(number, 1_000);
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
                    world.replace(neighbour, 1_000);
                });
            }
            Fault::Crash => {
                self.forget_orders();
                self.replace(number, 1_000);
            }
            Fault::Bounce => {
                self.forget_orders();
                self.replace(number, 0);
            }
        }
        self.deaf = None;
        self.pass(200);
        self.wait_for("the fleet", |shop| shop.hosts.iter().all(|host| host.sees_fleet.get()));
        shop.is_split.set(false);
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
    let state = SharedState::new();
    sim.host(BROKER, move || hosts::broker(Rc::clone(&state)));
    for number in 0..GATEWAYS {
        let shop = Rc::clone(&shop);
        sim.host(gateway_name(number), move || gateway(Rc::clone(&shop), number));
    }
    sim.client(gateway_name(GATEWAYS), auditor(Rc::clone(&shop)));
    let rng = StdRng::seed_from_u64(seed);
    let mut world = World { seed, rng, sim, shop: Rc::clone(&shop), deaf: None };
    world.wait_for("the deployment", |shop| shop.is_open.get());
    world.pass(1_000);
    let mut messages = world.messages_per_key();
    let faults = FAULTS.into_iter().cycle().skip(seed as usize % 2 * FAULTS.len() / 2);
    for fault in faults.take(events as usize) {
        world.suffer(fault);
        messages = messages.max(world.messages_per_key());
    }
    shop.is_open.set(false);
    world.sim.run().expect("no host fails");

    let history = HISTORY.take();
    let orders = shop.orders.borrow();
    let mut twice: BTreeMap<Cause, usize> = BTreeMap::new();
    let mut forbidden = Vec::new();
    for (number, order) in orders.iter().enumerate().filter(|(_, order)| order.instances > 1) {
        match history.cause(&key_of(number)) {
            Some(cause) if order.may_run_twice => *twice.entry(cause).or_default() += 1,
            cause => forbidden.push((number, cause)),
        }
    }
    let created = orders.iter().filter(|order| order.instances > 0).count();
    let outcome = format!(
        "{} calls, {} failed; {created} of {} orders ran, twice {twice:?}, forbidden \
         {forbidden:?}; {} skips, wrong {:?}; at most {messages:.2} messages for a key",
        shop.calls.get(),
        shop.failures.get(),
        orders.len(),
        history.skips,
        history.wrong_skips,
    );
    let are_promises_kept = history.skips > 0 && history.wrong_skips.is_empty();
    let is_right = forbidden.is_empty() && messages < 2.5 && created > orders.len() * 9 / 10;
    assert!(are_promises_kept && is_right, "SIM_SEED={seed}: {outcome}");
    outcome
}
