//! A shop that places orders through a load balancer, and repeats them as far as that is safe.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

use beegate_actors::gateway::{Fingerprint, SessionHandle, SessionInfo};
use beegate_error::{ErrorClass, GatewayError};
use beegate_model::{Command, Frontend, PartitionId, Reply, Route};
use rand::rngs::StdRng;
use rand::seq::IteratorRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use tokio::sync::oneshot::{self, error::TryRecvError};
use tokio::task::spawn_local;
use tokio::time::sleep;

use super::brokers::FAULTY;
use crate::commands;
use crate::hosts::{self, WORK};

pub const GATEWAYS: usize = 2;
/// The mean time between two orders, in milliseconds.
const PACE: u64 = 25;
/// The pause before a retry, as in the manual's samples.
const PAUSE: Duration = Duration::from_secs(1);
/// One order in so many is a bystander.
const BYSTANDERS: usize = 5;

type Response = Result<Reply, GatewayError>;

struct Call {
    command: Command,
    key: Option<String>,
    caller: oneshot::Sender<Response>,
}

/// A gateway as the load balancer and its operator see it.
#[derive(Default)]
pub struct Host {
    /// Whether it gets calls.
    pub is_ready: Cell<bool>,
    /// It is reset once the gateway has stopped.
    pub must_stop: Cell<bool>,
    calls: RefCell<Vec<Call>>,
}

/// Runs a gateway's host.
pub async fn gateway(host: Rc<Host>, number: usize, in_flight: Option<usize>) -> turmoil::Result {
    let mut config = hosts::config();
    config.cluster.request_timeout = beegate::config::Config::defaults().cluster.request_timeout;
    config.fleet.cluster_id = "fleet".to_owned();
    config.fleet.secret = "sixteen-characters-or-more".to_owned();
    config.limits.in_flight = in_flight.unwrap_or(config.limits.in_flight);
    let grace = config.drain.timeout;
    let (gateway, shutdown) = hosts::start_gateway(config, number).await?;
    gateway.fleet().serve(1, None);
    // The sessions, and so the orders, are spread over the data threads.
    let info = || SessionInfo { frontend: Frontend::Grpc, peer: None, principal: None };
    let sessions = [gateway.open_session(info())?, gateway.open_session(info())?];
    let mut sessions = sessions.iter().cycle();
    while !host.must_stop.get() {
        sleep(Duration::from_millis(10)).await;
        let has_leaders = (1..=FAULTY).all(|id| gateway.view().has_leader(PartitionId(id)));
        let has_fleet = gateway.fleet().view().members.iter().filter(|it| it.is_usable()).count();
        host.is_ready.update(|is_ready| is_ready || (has_leaders && has_fleet == GATEWAYS));
        for (call, session) in host.calls.take().into_iter().zip(&mut sessions) {
            spawn_local(serve(call, session.clone()));
        }
    }
    host.is_ready.set(false);
    gateway.fleet().leave();
    shutdown.stop(grace).await;
    sleep(Duration::from_millis(10)).await;
    host.must_stop.set(false);
    std::future::pending().await
}

async fn serve(Call { command, key, caller }: Call, session: SessionHandle) {
    let response = match key {
        Some(key) => {
            let fingerprint = Fingerprint::of(&command);
            session.execute_once(key.as_bytes(), None, fingerprint, command, None).await.0
        }
        None => session.execute(command).await,
    };
    caller.send(response).expect("the shop waits");
}

/// What the shop knows of an order in the end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    Started,
    /// It may have started.
    Doubt,
    /// All its attempts were refused.
    Failed,
}

enum State {
    Due(Duration),
    Calling(oneshot::Receiver<Response>),
    Ended(Verdict),
}

pub struct Order {
    /// A bystander never has a key, and goes to a partition that is not [`FAULTY`].
    pub is_bystander: bool,
    has_key: bool,
    placed_at: Duration,
    pub attempts: usize,
    /// The time until its verdict.
    pub took: Duration,
    /// Whether an attempt has ended without a response, or with an error that is no refusal.
    may_have_started: bool,
    state: State,
}

impl Order {
    pub fn verdict(&self) -> Option<Verdict> {
        if let State::Ended(verdict) = self.state { Some(verdict) } else { None }
    }

    /// The state after an attempt. It has no response if its gateway was killed.
    fn after(&mut self, response: Option<Response>, attempts_max: usize, now: Duration) -> State {
        use ErrorClass::{Overloaded, ResourceExhausted, Unavailable};
        self.took = now - self.placed_at;
        let is_refused = match response {
            Some(Ok(_)) => return State::Ended(Verdict::Started),
            Some(Err(GatewayError::OutcomeUnknown { .. })) => return State::Ended(Verdict::Doubt),
            Some(Err(error)) => {
                matches!(error.class(), Overloaded | ResourceExhausted | Unavailable)
            }
            None => false,
        };
        self.may_have_started |= !is_refused;
        if (is_refused || self.has_key) && self.attempts < attempts_max {
            return State::Due(now + PAUSE);
        }
        State::Ended(if self.may_have_started { Verdict::Doubt } else { Verdict::Failed })
    }
}

pub struct Shop {
    pub hosts: [Rc<Host>; GATEWAYS],
    pub orders: Vec<Order>,
    /// When the next order is placed, while the shop is open.
    pub next_order: Option<Duration>,
    /// It is part of each key, so that the keys of two seeds belong to different partitions.
    seed: u64,
    has_keys: bool,
    attempts_max: usize,
    /// It draws nothing else, so that the orders are the same with and without keys.
    arrivals: StdRng,
    balancer: StdRng,
}

impl Shop {
    pub fn new(seed: u64, has_keys: bool, attempts_max: usize) -> Self {
        let [arrivals, balancer] = [seed, !seed].map(StdRng::seed_from_u64);
        let (hosts, orders) = Default::default();
        Self { hosts, orders, next_order: None, seed, has_keys, attempts_max, arrivals, balancer }
    }

    /// Places the orders that are due, and reads the responses.
    pub fn step(&mut self, now: Duration) {
        while let Some(due) = self.next_order.filter(|due| *due <= now) {
            let is_bystander = self.orders.len().is_multiple_of(BYSTANDERS);
            self.orders.push(Order {
                is_bystander,
                has_key: self.has_keys && !is_bystander,
                placed_at: now,
                attempts: 0,
                took: Duration::ZERO,
                may_have_started: false,
                state: State::Due(now),
            });
            let gap = self.arrivals.random_range(0..=2 * PACE);
            self.next_order = Some(due + Duration::from_millis(gap));
        }
        let is_ready = |host: &&Rc<Host>| host.is_ready.get() && !host.must_stop.get();
        for (number, order) in (0..).zip(&mut self.orders) {
            match &mut order.state {
                State::Due(due) if *due <= now => {
                    let host = self.hosts.iter().filter(is_ready).choose(&mut self.balancer);
                    let Some(host) = host else { continue };
                    let mut command = commands::create(WORK, number).with_reference(Some(number));
                    if order.is_bystander {
                        command.route =
                            Route::Partition(PartitionId(1 + u16::from(number % 2 == 0)));
                    }
                    let key = order.has_key.then(|| format!("order-{}-{number}", self.seed));
                    let (caller, response) = oneshot::channel();
                    host.calls.borrow_mut().push(Call { command, key, caller });
                    order.attempts += 1;
                    order.state = State::Calling(response);
                }
                State::Calling(call) => match call.try_recv() {
                    Err(TryRecvError::Empty) => {}
                    response => order.state = order.after(response.ok(), self.attempts_max, now),
                },
                State::Due(_) | State::Ended(_) => {}
            }
        }
    }
}
