//! Tests a rolling restart of two gateways under load: no call fails and no job is lost.
//!
//! The balancer behaves like a Kubernetes service. It probes readiness, sends each new connection
//! to a ready gateway, and leaves existing connections alone.

use std::collections::HashSet;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use beegate_api::grpc::proto as pb;
use beegate_api::grpc::proto::gateway_client::GatewayClient;
use harness::{Retry, TEST_TIMEOUT, web};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tonic::Status;
use tonic::transport::Channel;

use crate::process::{Process, complete, creation, never_sent, poll, stream, take};

/// The interval of the balancer's readiness probes.
const PROBE_INTERVAL: Duration = Duration::from_millis(100);

/// A gateway that can receive new connections.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Backend {
    /// The address it listens on.
    pub address: String,
    pub monitoring: String,
}

impl Backend {
    pub fn of(process: &Process) -> Self {
        Self { address: process.grpc.clone(), monitoring: process.monitoring.clone() }
    }

    async fn ready(&self) -> bool {
        let response = web::get(format!("{}/ready", self.monitoring)).await;
        response.is_ok_and(|response| response.status() == 200)
    }
}

#[derive(Default)]
pub struct Balancer {
    pub backends: Mutex<Vec<Backend>>,
    ready: Mutex<Vec<Backend>>,
    next: AtomicUsize,
}

impl Balancer {
    /// Starts the balancer once it has probed its backends, and returns it with its address.
    pub async fn start(backends: Vec<Backend>) -> (Arc<Self>, String) {
        let balancer = Arc::new(Self { backends: Mutex::new(backends), ..Self::default() });
        balancer.probe().await;
        let listener = TcpListener::bind(harness::ports::address()).await.expect("a port");
        let address = format!("http://{}", listener.local_addr().expect("an address"));
        let probing = Arc::clone(&balancer);
        tokio::spawn(async move {
            loop {
                probing.probe().await;
                tokio::time::sleep(PROBE_INTERVAL).await;
            }
        });
        let accepting = Arc::clone(&balancer);
        tokio::spawn(async move {
            while let Ok((client, _)) = listener.accept().await {
                tokio::spawn(Arc::clone(&accepting).forward(client));
            }
        });
        (balancer, address)
    }

    async fn probe(&self) {
        let backends = self.backends.lock().expect("not poisoned").clone();
        let mut ready = Vec::new();
        for backend in backends {
            if backend.ready().await {
                ready.push(backend);
            }
        }
        *self.ready.lock().expect("not poisoned") = ready;
    }

    async fn forward(self: Arc<Self>, mut client: TcpStream) {
        let chosen = {
            let ready = self.ready.lock().expect("not poisoned");
            let turn = self.next.fetch_add(1, Relaxed);
            (!ready.is_empty()).then(|| ready[turn % ready.len()].address.clone())
        };
        let Some(chosen) = chosen else { return };
        let Ok(mut server) = TcpStream::connect(chosen.trim_start_matches("http://")).await else {
            return;
        };
        drop(client.set_nodelay(true));
        drop(server.set_nodelay(true));
        // The connection ends when either side closes it.
        drop(tokio::io::copy_bidirectional(&mut client, &mut server).await);
    }

    fn replace(&self, old: &Backend, new: Backend) {
        let mut backends = self.backends.lock().expect("not poisoned");
        for backend in backends.iter_mut().filter(|backend| *backend == old) {
            *backend = new.clone();
        }
    }
}

/// State and counters of the load generator.
#[derive(Default)]
struct Tally {
    /// Set to stop creating instances.
    stop_creating: AtomicBool,
    /// Set to stop the workers too.
    stop: AtomicBool,
    /// Number of tasks that are still creating instances.
    creators: AtomicUsize,
    created: AtomicUsize,
    other_calls: AtomicUsize,
    polls: AtomicUsize,
    streams: AtomicUsize,
    completed: Mutex<HashSet<i64>>,
    failed: Mutex<Vec<String>>,
    /// Calls that were retried because they had never been sent.
    resent: AtomicUsize,
    /// Polls and streams that ended with an error. They are not unary calls, but must not fail
    /// either.
    broken: Mutex<Vec<String>>,
}

impl Tally {
    fn fail(&self, what: &str, status: &Status) {
        self.failed.lock().expect("not poisoned").push(format!("{what}: {status:?}"));
    }

    fn running(&self) -> bool {
        !self.stop.load(Relaxed)
    }
}

type Client = GatewayClient<Channel>;

async fn creator(mut client: Client, tally: Arc<Tally>) {
    while !tally.stop_creating.load(Relaxed) {
        match client.create_process_instance(creation("work", String::new())).await {
            Ok(_) => drop(tally.created.fetch_add(1, Relaxed)),
            Err(status) if never_sent(&status) => drop(tally.resent.fetch_add(1, Relaxed)),
            Err(status) => tally.fail("create", &status),
        }
        match client.topology(pb::TopologyRequest {}).await {
            Ok(_) => drop(tally.other_calls.fetch_add(1, Relaxed)),
            Err(status) if never_sent(&status) => drop(tally.resent.fetch_add(1, Relaxed)),
            Err(status) => tally.fail("topology", &status),
        }
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    tally.creators.fetch_sub(1, Relaxed);
}

async fn finish(client: &mut Client, tally: &Tally, job: i64) {
    let mut outcome = complete(client, job).await;
    while outcome.as_ref().is_err_and(never_sent) {
        tally.resent.fetch_add(1, Relaxed);
        outcome = complete(client, job).await;
    }
    match outcome {
        Ok(()) => assert!(
            tally.completed.lock().expect("not poisoned").insert(job),
            "{job} was delivered twice"
        ),
        Err(status) => tally.fail("complete", &status),
    }
}

/// Jobs are locked for ten minutes, so a lost job does not reappear during the test.
async fn polling_worker(mut client: Client, tally: Arc<Tally>) {
    while tally.running() {
        let request = pb::ActivateJobsRequest { max_jobs_to_activate: 3, ..poll("work", "polls") };
        tally.polls.fetch_add(1, Relaxed);
        let mut jobs = match client.activate_jobs(request).await {
            Ok(jobs) => jobs.into_inner(),
            Err(status) if never_sent(&status) => {
                tally.resent.fetch_add(1, Relaxed);
                continue;
            }
            Err(status) => {
                tally.broken.lock().expect("not poisoned").push(format!("poll: {status:?}"));
                continue;
            }
        };
        loop {
            match jobs.message().await {
                Ok(Some(message)) => {
                    for job in message.jobs {
                        finish(&mut client, &tally, job.key).await;
                    }
                }
                Ok(None) => break,
                Err(status) => {
                    tally.broken.lock().expect("not poisoned").push(format!("poll: {status:?}"));
                    break;
                }
            }
        }
    }
}

async fn streaming_worker(mut client: Client, tally: Arc<Tally>) {
    while tally.running() {
        tally.streams.fetch_add(1, Relaxed);
        let mut jobs = match client.stream_activated_jobs(stream("work", "streams")).await {
            Ok(jobs) => jobs.into_inner(),
            Err(status) if never_sent(&status) => {
                tally.resent.fetch_add(1, Relaxed);
                continue;
            }
            Err(status) => {
                tally.broken.lock().expect("not poisoned").push(format!("stream: {status:?}"));
                continue;
            }
        };
        while tally.running() {
            // Wake up regularly to check whether the test is over.
            let next = tokio::time::timeout(Duration::from_millis(200), jobs.message());
            match next.await {
                Ok(Ok(Some(job))) => finish(&mut client, &tally, job.key).await,
                Ok(Ok(None)) => break,
                Ok(Err(status)) => {
                    tally.broken.lock().expect("not poisoned").push(format!("stream: {status:?}"));
                    break;
                }
                Err(_elapsed) => {}
            }
        }
    }
}

/// Starts all clients, each with a separate connection.
fn load(address: &str, tally: &Arc<Tally>) -> JoinSet<()> {
    let client = || {
        let endpoint = Channel::from_shared(address.to_owned()).expect("an address");
        GatewayClient::new(endpoint.connect_lazy())
    };
    let mut all = JoinSet::new();
    for _ in 0..6 {
        tally.creators.fetch_add(1, Relaxed);
        all.spawn(creator(client(), Arc::clone(tally)));
    }
    for _ in 0..3 {
        all.spawn(polling_worker(client(), Arc::clone(tally)));
        all.spawn(streaming_worker(client(), Arc::clone(tally)));
    }
    all
}

/// The delay must outlast a round of the balancer's probes, even on a busy machine.
pub const DRAIN: [&str; 2] = ["drain.delay=3s", "drain.timeout=20s"];

/// Replaces a gateway, like a rolling update with a surge of one.
async fn restart(balancer: &Balancer, mut old: Process) -> Process {
    let new = Process::with_broker(old.broker(), &DRAIN).await;
    balancer.replace(&Backend::of(&old), Backend::of(&new));
    let begin = Instant::now();
    old.signal("TERM");
    assert_eq!(old.ended().await, Some(0));
    println!("a gateway exited after {:?}", begin.elapsed());
    while !new.ready().await {
        assert!(begin.elapsed() < TEST_TIMEOUT, "the new gateway is not ready");
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    new
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_rolling_restart_fails_no_call_and_loses_no_job() {
    let first = Process::start(&DRAIN).await;
    let mut second = Process::with_broker(first.broker(), &DRAIN).await;
    let mut first = first;
    first.deploy("work").await;
    let mut client = first.client().await;
    for key in take(&mut client, "work", 100).await {
        complete(&mut client, key).await.expect("completes");
    }
    let (balancer, address) =
        Balancer::start(vec![Backend::of(&first), Backend::of(&second)]).await;
    let tally = Arc::new(Tally::default());
    let clients = load(&address, &tally);
    for round in 1..=2 {
        harness::eventually("there is load", || tally.created.load(Relaxed) > 100 * round).await;
        first = restart(&balancer, first).await;
        second = restart(&balancer, second).await;
    }
    tally.stop_creating.store(true, Relaxed);
    // Keep the workers running, because jobs streamed to a disconnecting client would stay locked.
    let mut retry = Retry::default();
    let done = || tally.completed.lock().expect("not poisoned").len();
    let left = || tally.created.load(Relaxed).saturating_sub(done());
    while tally.creators.load(Relaxed) > 0 || left() > 0 {
        let failed = tally.failed.lock().expect("not poisoned").clone();
        retry.pause(&format!("{} jobs are lost; failed: {failed:?}", left())).await;
    }
    tally.stop.store(true, Relaxed);
    clients.join_all().await;
    let created = tally.created.load(Relaxed);
    let failed = tally.failed.lock().expect("not poisoned");
    let broken = tally.broken.lock().expect("not poisoned");
    println!(
        "created={created} other={} completed={} polls={} streams={} resent={} failed={} broken={}",
        tally.other_calls.load(Relaxed),
        tally.completed.lock().expect("not poisoned").len(),
        tally.polls.load(Relaxed),
        tally.streams.load(Relaxed),
        tally.resent.load(Relaxed),
        failed.len(),
        broken.len(),
    );
    assert_eq!((&*failed, &*broken), (&Vec::<String>::new(), &Vec::new()));
}
