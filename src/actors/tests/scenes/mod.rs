//! Scenes in simulated time, which check what the actors do and what they report.
//!
//! The gateway and its broker run on the test's thread, with real sockets. The clock moves only in
//! [`Scene::pass`], so a busy machine changes no result.

mod claims;
mod dispatcher;
mod leader;
pub(super) mod link;
mod runtime;
mod session;
mod topology;

use std::cell::RefCell;
use std::sync::{Arc, Once};
use std::time::Instant;

use harness::soon;
use serde_json::{Value, json};
use tokio::net::UdpSocket;
use tokio::sync::mpsc;

use super::broker::{Arrived, FakeBroker, view};
use super::fixture::fatal;
use super::holding::patient;
use super::*;
use crate::leader::{Connector, LeaderHint};
use crate::runtime::{spawner::Spawner, supervise::install_panic_hook};
use crate::shared::Shared;
use beegate_model::ErrorCode;
use link::{Link, Mode};

const LEADER: &str = "leader-connection[partition=1]";
/// The clock moves by this many milliseconds at a time, so a timer can be that late.
const STEP: u64 = 25;

thread_local! {
    static LOG: RefCell<Vec<String>> = const { RefCell::new(Vec::new()) };
    /// Receives the lines of a thread other than the test's.
    static LOG_COPY: RefCell<Option<mpsc::UnboundedSender<String>>> = const { RefCell::new(None) };
}

struct Capture;

impl log::Log for Capture {
    fn enabled(&self, _: &log::Metadata<'_>) -> bool {
        true
    }

    fn log(&self, record: &log::Record<'_>) {
        let line = format!("{} {}", record.level(), record.args());
        let _nobody_reads =
            LOG_COPY.try_with(|to| to.borrow().as_ref().map(|to| to.send(line.clone())));
        let _thread_has_ended = LOG.try_with(|lines| lines.borrow_mut().push(line));
    }

    fn flush(&self) {}
}

/// How many of this test's log lines contain `text`.
fn logged(text: &str) -> usize {
    LOG.with_borrow(|lines| lines.iter().filter(|line| line.contains(text)).count())
}

struct Scene {
    gateway: Gateway,
    session: SessionHandle,
    broker: FakeBroker,
    /// A second address of the broker, which a test can disturb.
    link: Link,
    arrived: mpsc::UnboundedReceiver<Arrived>,
    echo: UdpSocket,
    _stopped_clock: std::sync::mpsc::Sender<()>,
}

impl Scene {
    /// A gateway without gossip that is connected to the leader of partition 1, through the link.
    async fn start(config: Config) -> Self {
        let scene = Self::around(async {
            let shared = Shared::new(config, Default::default(), Spawner::here(2), fatal());
            let leader_hint = Arc::new(|hint: LeaderHint| log::info!("hint={:?}", hint.evidence));
            let endpoint = endpoint(Address::new("127.0.0.1", 1));
            Gateway::without_gossip(shared, Connector { endpoint, leader_hint, membership: None }).0
        })
        .await;
        scene.elect(1, &scene.link.address).await;
        scene
    }

    async fn around(gateway: impl Future<Output = Gateway>) -> Self {
        static LOGGER: Once = Once::new();
        LOGGER.call_once(|| log::set_logger(&Capture).unwrap());
        log::set_max_level(log::LevelFilter::Info);
        LOG.take();
        install_panic_hook();
        tokio::time::pause();
        // While a blocking task runs, tokio does not skip ahead to the next timer.
        let (_stopped_clock, end) = std::sync::mpsc::channel();
        tokio::task::spawn_blocking(move || end.recv_timeout(TEST_TIMEOUT));
        let echo = UdpSocket::bind(harness::ports::address()).await.unwrap();
        echo.connect(echo.local_addr().unwrap()).await.unwrap();
        let gateway = gateway.await;
        let broker = FakeBroker::start(&[1, 2, 9, 10]).await;
        let link = Link::to(&broker.address).await;
        let arrived = broker.hold();
        Self { session: session(&gateway), gateway, broker, link, arrived, echo, _stopped_clock }
    }

    /// Lets messages cross this many sockets. Each datagram queues behind what was sent before it.
    async fn hops(&self, count: usize) {
        for _ in 0..count {
            self.echo.send(&[0]).await.unwrap();
            self.echo.recv(&mut [0]).await.unwrap();
            tokio::task::yield_now().await;
        }
    }

    async fn pass(&self, millis: u64) {
        self.hops(10).await;
        for _ in 0..millis / STEP {
            tokio::time::advance(Duration::from_millis(STEP)).await;
            self.hops(2).await;
        }
        self.hops(10).await;
    }

    /// Lets time pass until a condition holds.
    async fn pass_until(&self, what: &str, condition: impl Fn() -> bool) {
        let end = self.gateway.now() + TEST_TIMEOUT.into();
        while !condition() {
            assert!(self.gateway.now() < end, "never: {what}\n{:#?}", LOG.take());
            self.pass(4 * STEP).await;
        }
    }

    async fn elect(&self, term: i64, leader: &Address) {
        self.gateway.publish(view(term, &[Some(leader)]));
        self.shows(LEADER, json!({"connection": {"state": "connected", "term": term}})).await;
    }

    /// Sends a command, and returns it as it reaches the broker.
    async fn send(&mut self, command: Command) -> (Call, Arrived) {
        (call(&self.session, command), soon(self.arrived.recv()).await.unwrap())
    }

    /// An actor as the admin port shows it, with its own state among the common fields.
    fn actor(&self, name: &str) -> Value {
        let found = self.gateway.actors().into_iter().find(|actor| actor.name == name);
        let Some(found) = found else { return Value::Null };
        let mut actor = json!(found);
        for (field, value) in actor["observed"].take().as_object().cloned().unwrap_or_default() {
            actor[field] = value;
        }
        actor
    }

    /// Waits, without moving the clock, until an actor has these fields.
    async fn shows(&self, name: &str, fields: Value) {
        let began = Instant::now();
        self.pass(0).await;
        while !includes(&self.actor(name), &fields) {
            assert!(began.elapsed() < TEST_TIMEOUT, "expected {fields} in {}", self.actor(name));
            self.pass(0).await;
        }
    }

    /// Checks that an actor soon has no timer left.
    async fn rests(&self, name: &str) {
        self.pass(3_000).await;
        self.pass_until("at rest", || self.actor(name)["idle_ms"].as_u64() > Some(1_500)).await;
    }

    /// The sum of a metric's samples whose labels contain `label`.
    fn metric(&self, name: &str, label: &str) -> f64 {
        let mut out = beegate_metrics::Exposition::default();
        self.gateway.metrics().expose(&mut out);
        let text = out.finish();
        let samples = text.lines().filter(|line| line.starts_with(name) && line.contains(label));
        samples.map(|line| line.rsplit(' ').next().unwrap().parse::<f64>().unwrap()).sum()
    }
}

impl Drop for Scene {
    fn drop(&mut self) {
        let is_expected = logged("event=actor_panicked") == logged("text=\"injected");
        assert!(is_expected || std::thread::panicking(), "{:#?}", LOG.take());
    }
}

fn includes(actual: &Value, expected: &Value) -> bool {
    match expected.as_object() {
        Some(fields) => fields.iter().all(|(name, field)| includes(&actual[name], field)),
        None => actual == expected,
    }
}

fn within(millis: u64, command: Command) -> Command {
    Command { timeout: Some(Duration::from_millis(millis)), ..command }
}

/// Checks that a call has failed by now, with this text in its error.
fn assert_failed(call: Call, text: &str) {
    let error = futures::FutureExt::now_or_never(call).expect(text).unwrap().unwrap_err();
    assert!(error.to_string().contains(text), "{text} is not in: {error}");
}
