//! The simulated hosts: a broker, and gateways with their clients.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

use beegate::config::Config;
use beegate_actors::Gateway;
use beegate_actors::gateway::{
    Fatal, JobDeliveries, JobDelivery, MemberOptions, SessionHandle, SessionInfo, Shutdown,
};
use beegate_broker as broker;
use beegate_error::{ErrorClass, GatewayError};
use beegate_metrics as metrics;
use beegate_model::{Command, CommandKind, Frontend, Key, Reply};
use beegate_runtime::random;
use beegate_wire::record::{ProcessInstanceCreationRecord, Record as _};
use rand::RngExt as _;

use crate::commands;
use crate::ledger::Ledger;

pub const PARTITIONS: u16 = 3;
pub const GATEWAYS: usize = 2;
pub const BROKER: &str = "broker";
/// The timeout of each command.
pub const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
pub const COMMAND_PORT: u16 = 26501;
pub const INTERNAL_PORT: u16 = 26502;
/// The job timeout.
const LOCK_MS: i64 = 5_000;
const POLL_MS: i64 = 8_000;
/// A poll timeout that outlasts the simulation.
const PARKED_MS: i64 = 3_600_000;

/// The process ids, which are also the job types.
pub const WORK: &str = "work";
pub const PARKED: &str = "parked";

pub fn gateway_name(gateway: usize) -> String {
    format!("gateway-{gateway}")
}

/// State shared between the hosts and the test.
pub struct SharedState {
    pub ledger: RefCell<Ledger>,
    pub broker: RefCell<Option<broker::BrokerHandle>>,
    pub gateways: RefCell<[Option<Gateway>; GATEWAYS]>,
    /// Whether clients create instances.
    pub creating: Cell<bool>,
    /// Set to create one instance for the clients that wait for [`PARKED`].
    pub wake_parked: Cell<bool>,
    /// Number of parked polls that received a job.
    pub parked_served: Cell<u64>,
}

impl SharedState {
    pub fn new() -> Rc<Self> {
        Rc::new(Self {
            ledger: RefCell::default(),
            broker: RefCell::default(),
            gateways: RefCell::default(),
            creating: Cell::new(true),
            wake_parked: Cell::new(false),
            parked_served: Cell::new(0),
        })
    }
}

thread_local! {
    /// The data threads of each gateway in the simulation that this thread runs.
    pub static DATA_THREADS: Cell<usize> = const { Cell::new(1) };
}

pub fn config() -> Config {
    let mut config = Config::defaults();
    config.threads.data = DATA_THREADS.get();
    // The broker has a host of its own.
    config.broker.enabled = false;
    config.broker.node_id = 0;
    // Searches run on a separate thread, which would make the simulation nondeterministic.
    config.broker.finished_instances = 0;
    config.broker.partitions = PARTITIONS;
    config.broker.host = BROKER.to_owned();
    (config.broker.command_port, config.broker.internal_port) = (COMMAND_PORT, INTERNAL_PORT);
    config.cluster.request_timeout = REQUEST_TIMEOUT;
    config
}

/// Runs the broker's host.
pub async fn broker(state: Rc<SharedState>) -> turmoil::Result {
    let config = config();
    let handle = broker::start_here(&config.broker, &config.cluster).await?;
    state.ledger.borrow_mut().broker_generation += 1;
    state.broker.replace(Some(handle));
    std::future::pending().await
}

/// Starts a gateway on the current host. It keeps its member id across restarts.
pub async fn start_gateway(
    mut config: Config,
    number: usize,
) -> turmoil::Result<(Gateway, Shutdown)> {
    config.cluster.member_id = gateway_name(number);
    let member = MemberOptions {
        host: gateway_name(number),
        port: INTERNAL_PORT,
        advertised_host: gateway_name(number),
        advertised_port: 0,
        contact_points: vec![format!("{BROKER}:{INTERNAL_PORT}").parse()?],
    };
    let fatal = Fatal::new(|cause| panic!("escalated: {cause}"));
    Ok(Gateway::start_here(config, member, metrics::Registry::default(), fatal).await?)
}

/// Runs a gateway's host.
pub async fn gateway(state: Rc<SharedState>, number: usize) -> turmoil::Result {
    let (gateway, _shutdown) = start_gateway(config(), number).await?;
    state.ledger.borrow_mut().gateway_starts += 1;
    state.gateways.borrow_mut()[number] = Some(gateway.clone());
    let clients = |name| Client::new(&state, &gateway, number, name);
    for _ in 0..2 {
        tokio::task::spawn_local(clients("creator").create());
        tokio::task::spawn_local(clients("poller").poll());
    }
    tokio::task::spawn_local(clients("streamer").stream());
    tokio::task::spawn_local(clients("parked").park());
    std::future::pending().await
}

/// A client of a gateway.
#[derive(Clone)]
struct Client {
    state: Rc<SharedState>,
    session: SessionHandle,
    gateway: usize,
}

impl Client {
    fn new(state: &Rc<SharedState>, gateway: &Gateway, number: usize, name: &str) -> Self {
        let info = SessionInfo { frontend: Frontend::Grpc, peer: None, principal: None };
        let session = gateway.open_session(info).unwrap_or_else(|error| panic!("{name}: {error}"));
        Self { state: Rc::clone(state), session, gateway: number }
    }

    async fn pause(&self, millis: std::ops::Range<u64>) {
        let millis = random::rng().random_range(millis);
        tokio::time::sleep(Duration::from_millis(millis)).await;
    }

    async fn execute(&self, command: Command) -> Result<Reply, GatewayError> {
        let now = || turmoil::sim_elapsed().expect("in the simulation");
        let request_id =
            self.state.ledger.borrow_mut().requested(self.gateway, command.kind, now());
        let response = self.session.execute(command).await;
        self.state.ledger.borrow_mut().responded(request_id, now(), response.as_ref().err());
        response
    }

    /// Creates instances without waiting for earlier creations to complete.
    async fn create(self) {
        loop {
            self.pause(200..1500).await;
            if self.gateway == 0 && self.state.wake_parked.take() {
                let client = self.clone();
                tokio::task::spawn_local(async move { client.create_one(PARKED).await });
            }
            if self.state.creating.get() {
                let client = self.clone();
                tokio::task::spawn_local(async move { client.create_one(WORK).await });
            }
        }
    }

    async fn create_one(&self, process: &str) {
        let n = self.state.ledger.borrow_mut().next_creation();
        match self.execute(commands::create(process, n)).await {
            Ok(reply) => {
                let created = ProcessInstanceCreationRecord::from_bytes(&reply.value);
                let instance = created.expect("a creation").process_instance_key;
                self.state.ledger.borrow_mut().created(n, instance);
            }
            Err(error) if error.class() == ErrorClass::NotFound => {
                self.deploy(process).await;
                // The instance for a parked poll must not be lost, so retry.
                if process == PARKED {
                    self.state.wake_parked.set(true);
                }
            }
            Err(_) => {}
        }
    }

    async fn deploy(&self, process: &str) {
        let tag = {
            let mut ledger = self.state.ledger.borrow_mut();
            ledger.tags += 1;
            ledger.tags
        };
        // If this fails, the next creation fails too and triggers another deployment.
        drop(self.execute(commands::deploy(process, tag)).await);
    }

    /// Works on polled jobs.
    async fn poll(self) {
        loop {
            let mut deliveries = self.session.activate_jobs(commands::poll(WORK, LOCK_MS, POLL_MS));
            self.work(&mut deliveries).await;
            self.pause(0..200).await;
        }
    }

    /// Works on pushed jobs.
    async fn stream(self) {
        loop {
            let mut deliveries = self.session.stream_jobs(commands::stream(WORK, LOCK_MS));
            self.work(&mut deliveries).await;
            self.pause(0..200).await;
        }
    }

    /// Handles deliveries until they end, and sometimes disconnects early.
    async fn work(&self, deliveries: &mut JobDeliveries) {
        while let Some(delivery) = deliveries.next().await {
            let delivery = match delivery {
                Ok(delivery) => delivery,
                Err(error) => {
                    let request_id = self.state.ledger.borrow_mut().requested(
                        self.gateway,
                        CommandKind::ActivateJobs,
                        turmoil::sim_elapsed().expect("in the simulation"),
                    );
                    let now = turmoil::sim_elapsed().expect("in the simulation");
                    self.state.ledger.borrow_mut().responded(request_id, now, Some(&error));
                    return;
                }
            };
            if random::rng().random_bool(0.05) {
                // The client disconnects, so its jobs are returned.
                return;
            }
            self.take(delivery);
        }
    }

    fn take(&self, delivery: JobDelivery) {
        let generation = self.state.ledger.borrow().broker_generation;
        for job in &delivery.jobs {
            let n = commands::number(&job.record);
            let tag = commands::tag(&job.record);
            let execution = (tag, job.record.process_instance_key);
            let deadline = job.record.deadline;
            self.state.ledger.borrow_mut().activated(self.gateway, n, execution, deadline);
            let client = self.clone();
            let key = job.key;
            tokio::task::spawn_local(async move {
                client.pause(0..300).await;
                client.finish(generation, key).await;
            });
        }
        delivery.delivered();
    }

    /// Completes a job unless the broker has restarted since its activation. After a restart the
    /// key may belong to a different job.
    async fn finish(&self, generation: u64, job: Key) {
        for _ in 0..3 {
            if self.state.ledger.borrow().broker_generation != generation {
                return;
            }
            let response = self.execute(commands::complete(job)).await;
            match response {
                // Not found means that an earlier attempt or another worker completed the job.
                Err(error) if error.class() != ErrorClass::NotFound => {
                    self.pause(100..1000).await;
                }
                _ => return self.state.ledger.borrow_mut().completed(generation),
            }
        }
    }

    /// Waits for a job that is only created at the end of the simulation.
    async fn park(self) {
        loop {
            let poll = commands::poll(PARKED, LOCK_MS, PARKED_MS);
            let mut deliveries = self.session.activate_jobs(poll);
            while let Some(delivery) = deliveries.next().await {
                match delivery {
                    Ok(delivery) => {
                        self.take(delivery);
                        self.state.parked_served.set(self.state.parked_served.get() + 1);
                    }
                    Err(error) => {
                        let text = format!("a parked poll ended: {error}");
                        self.state.ledger.borrow_mut().violations.push(text);
                    }
                }
            }
            self.pause(0..200).await;
        }
    }
}
