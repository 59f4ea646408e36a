//! A busy fleet gets orders with idempotency keys, and retries of them at any gateway, while its
//! gateways restart, freeze, lose a link and crash.
//!
//! An order may run twice only if it was retried while a gateway could not respond, or was joining. A
//! crash loses keys, so the orders from before it are not retried. After each fault, a new key must
//! again cost almost no lookups.

use std::cell::{Cell, RefCell};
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
use crate::hosts::{self, BROKER, SharedState, WORK, gateway_name};
use crate::scenario::simulation;

const GATEWAYS: usize = 4;
/// The time between two calls at each gateway.
const PACE: Duration = Duration::from_millis(30);
/// Half of the retries are for this many of the latest orders.
const RECENT: usize = 150;

#[derive(Clone, Copy, Debug)]
enum Fault {
    Restart,
    /// Nothing reaches the gateway, and its clients wait.
    Freeze,
    /// Nothing passes between the gateway and its neighbour.
    Cut,
    Crash,
}

#[derive(Default)]
struct Order {
    /// Whether its first call has ended.
    is_due: bool,
    may_run_twice: bool,
    instances: usize,
}

#[derive(Default)]
struct Host {
    is_frozen: Cell<bool>,
    must_stop: Cell<bool>,
    /// Whether it sees all gateways as healthy.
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
        if self.retries.get() && rng.random_bool(0.4) {
            let oldest = if rng.random_bool(0.5) { orders.len().saturating_sub(RECENT) } else { 0 };
            let number = rng.random_range(oldest..orders.len());
            if orders[number].is_due && number >= self.first_retried.get() {
                orders[number].may_run_twice |= self.is_split.get();
                return number;
            }
        }
        orders.push(Order::default());
        orders.len() - 1
    }

    async fn call(self: Rc<Self>, session: SessionHandle) {
        let number = self.next_order();
        let command = commands::create(WORK, number as u64);
        let key = format!("order-{number}");
        let fingerprint = Fingerprint::of(&command);
        let (response, _) =
            session.execute_once(key.as_bytes(), None, fingerprint, command, None).await;
        self.calls.set(self.calls.get() + 1);
        self.failures.set(self.failures.get() + u64::from(response.is_err()));
        let order = &mut self.orders.borrow_mut()[number];
        order.may_run_twice |= order.is_due && self.is_split.get();
        order.is_due = true;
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
    let mut has_joined = false;
    while !host.must_stop.get() {
        sleep(PACE).await;
        let fleet = gateway.fleet().view();
        let healthy = fleet.members.iter().filter(|member| member.is_usable());
        host.sees_fleet.set(healthy.count() == GATEWAYS);
        has_joined |= host.sees_fleet.get();
        let actors = gateway.actors_of(|kind| kind == "idempotency");
        host.messages.set(actors.iter().map(|actor| actor.messages_in).sum());
        if has_joined && shop.is_open.get() && !host.is_frozen.get() {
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
}

impl World {
    fn pass(&mut self, millis: u64) {
        let end = self.sim.elapsed() + Duration::from_millis(millis);
        while self.sim.elapsed() < end {
            self.sim.step().expect("no host fails");
        }
    }

    fn wait_for(&mut self, what: &str, condition: impl Fn(&Shop) -> bool) {
        let deadline = self.sim.elapsed() + Duration::from_secs(90);
        while !condition(&self.shop) {
            assert!(self.sim.elapsed() < deadline, "SIM_SEED={}: {what}", self.seed);
            self.sim.step().expect("no host fails");
        }
    }

    /// Holds all messages between a gateway and these hosts for a while.
    fn split(&mut self, name: &str, others: &[String]) {
        self.shop.is_split.set(true);
        others.iter().for_each(|other| self.sim.hold(name, other.as_str()));
        let millis = self.rng.random_range(200..6_000);
        self.pass(millis);
        others.iter().for_each(|other| self.sim.release(name, other.as_str()));
    }

    fn suffer(&mut self, fault: Fault) {
        let number = self.rng.random_range(0..GATEWAYS);
        let name = gateway_name(number);
        let shop = Rc::clone(&self.shop);
        let host = &shop.hosts[number];
        match fault {
            Fault::Restart => {
                host.must_stop.set(true);
                self.wait_for("the stop", |_| !host.must_stop.get());
            }
            Fault::Freeze => {
                let mut others = Vec::from_iter((0..=GATEWAYS).map(gateway_name));
                others[number] = BROKER.to_owned();
                host.is_frozen.set(true);
                self.split(&name, &others);
                host.is_frozen.set(false);
            }
            Fault::Cut => self.split(&name, &[gateway_name((number + 1) % GATEWAYS)]),
            Fault::Crash => {
                // A retry that is under way would find its key lost, too.
                shop.retries.set(false);
                self.pass(1_000);
                shop.first_retried.set(shop.orders.borrow().len());
                shop.retries.set(true);
            }
        }
        if matches!(fault, Fault::Restart | Fault::Crash) {
            self.sim.crash(name.as_str());
            host.sees_fleet.set(false);
            self.pass(1_000);
            // Until gossip reaches them, the others do not ask the new gateway for its keys.
            shop.is_split.set(true);
            self.sim.bounce(name.as_str());
        }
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
    let mut world = World { seed, rng: StdRng::seed_from_u64(seed), sim, shop: Rc::clone(&shop) };
    world.wait_for("the deployment", |shop| shop.is_open.get());
    world.pass(1_000);
    let mut messages = world.messages_per_key();
    let faults = [Fault::Restart, Fault::Freeze, Fault::Cut, Fault::Restart, Fault::Crash]
        .into_iter()
        .cycle();
    for fault in faults.take(events as usize) {
        world.suffer(fault);
        messages = messages.max(world.messages_per_key());
    }
    shop.is_open.set(false);
    world.sim.run().expect("no host fails");

    let orders = shop.orders.borrow();
    let twice = Vec::from_iter(orders.iter().filter(|order| order.instances > 1));
    let forbidden = twice.iter().filter(|order| !order.may_run_twice).count();
    let created = orders.iter().filter(|order| order.instances > 0).count();
    let outcome = format!(
        "{} calls, {} failed; {created} of {} orders ran, {} twice, {forbidden} of those without a \
         cause; at most {messages:.2} messages for a key",
        shop.calls.get(),
        shop.failures.get(),
        orders.len(),
        twice.len(),
    );
    let is_right = forbidden == 0 && messages < 2.5 && created > orders.len() * 9 / 10;
    assert!(is_right, "SIM_SEED={seed}: {outcome}");
    outcome
}
