//! The fixture of all tests: a gateway with its frontends, usually in front of an embedded broker.
//!
//! Dropping it stops everything, and fails the test if something has panicked. [`Fixture::end`]
//! first checks that nothing has leaked.

use std::net::SocketAddr;
use std::time::Duration;

use beegate::config::{Config, ReadsApi};
use beegate_actors::gateway::{Gateway, Shutdown};
use beegate_admin::{Components, Diagnosis, serve_admin, serve_monitoring};
use beegate_api::grpc::proto as pb;
use beegate_api::grpc::proto::gateway_client::GatewayClient;
use beegate_broker::BrokerHandle;
use beegate_metrics::Exposition;
use beegate_model::ClusterView;
use bytes::Bytes;
use harness::metrics::Metrics;
pub use harness::models::one_task as task_process;
use harness::models::{self, end, flows, start};
use harness::panics::PanicCheck;
use harness::{Retry, TEST_TIMEOUT, eventually};
use serde_json::Value;
use tonic::transport::Channel;
use tonic::{Code, Status};

use crate::http::{Request, Response};
use crate::setup::{self, Frontends, StopOnDrop, with_unused_ports};

/// Engine counts that never return to zero, because definitions are retained.
const RETAINED: [&str; 1] = ["process_definitions"];

/// The counts of outstanding work, by the kind of actor that publishes them. A connection's entries
/// for abandoned requests are not counted: they are bounded in number and age and hold no resources.
const WORK: [(&str, &[&str]); 4] = [
    ("session", &["in_flight"]),
    ("dispatcher", &["waiting_for_retry"]),
    ("leader-connection", &["in_flight", "waiting_for_connection"]),
    ("job-activation", &["open", "requests_in_flight"]),
];

/// The fields are dropped in this order, so the gateway stops before its broker.
pub struct Fixture {
    pub config: Config,
    pub api: ReadsApi,
    pub gateway: Gateway,
    pub grpc: SocketAddr,
    pub rest: SocketAddr,
    pub frontends: Frontends,
    shutdown: StopOnDrop,
    pub broker: Option<BrokerHandle>,
    _panics: PanicCheck,
}

impl Fixture {
    /// A gateway with its own embedded broker.
    pub async fn start(change: impl FnOnce(&mut Config)) -> Self {
        Self::embedded(change, false).await
    }

    /// Like [`Self::start`], with searches forwarded to the embedded broker.
    pub async fn with_searches(change: impl FnOnce(&mut Config)) -> Self {
        Self::embedded(change, true).await
    }

    /// A gateway that joins a running broker.
    pub async fn joining(config: Config, broker: &BrokerHandle) -> Self {
        let started = setup::start_gateway(&config, broker).await;
        Self::open(config, started)
    }

    /// A gateway that has this view of its cluster, and no gossip.
    pub fn detached(config: Config, view: ClusterView) -> Self {
        let started = setup::detached_gateway(&config, view);
        Self::open(config, started)
    }

    /// Like [`Self::detached`]. It reads from `api`, whatever the configuration says.
    pub fn reading(config: Config, api: ReadsApi, view: ClusterView) -> Self {
        let started = setup::detached_gateway(&config, view);
        Self::open_with(config, api, started)
    }

    /// A gateway that has never seen a broker.
    pub fn without_brokers(config: Config) -> Self {
        Self::detached(config, ClusterView::default())
    }

    async fn embedded(change: impl FnOnce(&mut Config), has_searches: bool) -> Self {
        let mut config = setup::config();
        config.drain.timeout = Duration::from_secs(2);
        // A broker sends no notifications to a gateway that it suspects, and no jobs to one that it
        // cannot dial. A busy machine must cause neither.
        config.cluster.membership.probe_timeout = TEST_TIMEOUT;
        config.cluster.connect_timeout = TEST_TIMEOUT;
        change(&mut config);
        let broker = setup::start_broker(&config);
        if has_searches {
            config.multi_tenancy.open = config.multi_tenancy.enabled && !config.compatibility.exact;
        }
        // A restarted broker reuses these ports.
        config.broker.command_port = broker.command_address().port;
        config.broker.internal_port = broker.internal_address().port;
        let embedded = has_searches.then(|| broker.reads().expect("a search API"));
        let api = ReadsApi::choose(&config, embedded);
        let started = setup::start_gateway(&config, &broker).await;
        let fixture = Self::open_with(config, api, started);
        Self { broker: Some(broker), ..fixture }
    }

    pub fn open(config: Config, started: (Gateway, Shutdown)) -> Self {
        let api = ReadsApi::choose(&config, None);
        Self::open_with(config, api, started)
    }

    fn open_with(config: Config, api: ReadsApi, (gateway, shutdown): (Gateway, Shutdown)) -> Self {
        let shutdown = shutdown.into();
        let _panics = PanicCheck::start();
        gateway.request_log().open_logs(&config).expect("the logs open");
        let frontends = Frontends::open(&config, &api, &gateway);
        let grpc = frontends.grpc;
        let rest = frontends.rest;
        Self { config, api, gateway, grpc, rest, frontends, shutdown, broker: None, _panics }
    }

    /// Opens the admin port, which closes with the gateway.
    pub fn open_admin(&self) -> SocketAddr {
        let config = with_unused_ports(&self.config);
        let diagnosis =
            Diagnosis::new(&config, &self.api, self.gateway.clone(), Components::default());
        let admin = serve_admin(&config, diagnosis, self.frontends.lifecycle.clone(), Vec::new());
        admin.expect("the admin port listens").addresses[0]
    }

    /// Opens the monitoring port, which closes with the gateway.
    pub fn open_monitoring(&self) -> SocketAddr {
        let config = with_unused_ports(&self.config);
        let live = beegate::config::LiveConfig::of(config.clone());
        let diagnosis =
            Diagnosis::new(&config, &self.api, self.gateway.clone(), Components::default());
        let lifecycle = self.frontends.lifecycle.clone();
        let monitoring = serve_monitoring(&config, &live, diagnosis, lifecycle, None);
        monitoring.expect("the monitoring port listens").addresses[0]
    }

    /// Opens the monitoring port, which has more metrics than [`Self::metrics`].
    pub fn monitor(&self) -> Metrics {
        Metrics(format!("http://{}", self.open_monitoring()))
    }

    pub fn broker(&self) -> &BrokerHandle {
        self.broker.as_ref().expect("a broker")
    }

    pub async fn channel(&self) -> Channel {
        self.frontends.channel().await
    }

    pub async fn client(&self) -> GatewayClient<Channel> {
        GatewayClient::new(self.channel().await)
    }

    pub async fn post(&self, path: &str, body: &[u8]) -> Response {
        Request::new("POST", path).body("application/json", body).send(self.rest).await
    }

    /// Deploys a new process over gRPC and waits until every partition has it.
    pub async fn deploy(&self, xml: &str) -> Result<(), Status> {
        let resource =
            pb::Resource { name: "p.bpmn".into(), content: Bytes::copy_from_slice(xml.as_bytes()) };
        let request =
            pb::DeployResourceRequest { resources: vec![resource], tenant_id: String::new() };
        let known = |engine: &Value| engine["process_definitions"].as_u64();
        let before = self.engines().iter().filter_map(known).max().or(Some(0));
        self.client().await.deploy_resource(request).await?;
        eventually("every partition has the definition", || {
            let engines = self.engines();
            engines.iter().all(|e| known(e) > before && known(e) == known(&engines[0]))
        })
        .await;
        Ok(())
    }

    /// Waits until the counts include all earlier commands, by deploying one more process.
    pub async fn refresh_counts(&self) {
        let id = format!("marker-{}", self.count("process_definitions"));
        self.deploy(&empty_process(&id)).await.expect("deploys");
    }

    /// The state counts of each engine, which it publishes some time after its responses.
    pub fn engines(&self) -> Vec<Value> {
        let observed = self.broker().observe();
        let partitions = observed["partitions"].as_array().expect("partitions");
        partitions.iter().map(|partition| partition["stats"]["engine"].clone()).collect()
    }

    /// Sums one count over all engines.
    pub fn count(&self, name: &str) -> u64 {
        self.engines().iter().filter_map(|engine| engine[name].as_u64()).sum()
    }

    /// Waits until the engines hold nothing but definitions.
    pub async fn engines_empty(&self) {
        self.refresh_counts().await;
        let left = || {
            let mut left = Vec::new();
            for engine in self.engines() {
                for (name, value) in engine.as_object().expect("counts") {
                    let nothing = value == 0
                        || value.is_null()
                        || value.as_array().is_some_and(Vec::is_empty);
                    if !nothing && !RETAINED.contains(&name.as_str()) {
                        left.push(format!("{name}={value}"));
                    }
                }
            }
            left
        };
        let mut retry = Retry::default();
        while !left().is_empty() {
            retry.pause(&format!("the engines still hold {:?}", left())).await;
        }
    }

    /// What the first actor of a kind publishes.
    pub fn observed(&self, kind: &str) -> Value {
        let actors = self.gateway.actors_of(|other| other == kind);
        actors.into_iter().next().expect(kind).observed
    }

    /// All metrics, as they are scraped.
    pub fn metrics(&self) -> String {
        let mut out = Exposition::default();
        self.gateway.metrics().expose(&mut out);
        out.finish()
    }

    /// The value of a series, which is a metric's name with its labels.
    pub fn metric(&self, series: &str) -> Option<u64> {
        let metrics = self.metrics();
        let value = metrics.lines().find_map(|line| line.strip_prefix(series)?.strip_prefix(' '));
        value.map(|value| value.parse().expect("a whole number"))
    }

    /// Waits until a counter has reached a value, and fails if it has passed it.
    pub async fn metric_reaches(&self, series: &str, expected: u64) {
        let what = format!("{series} reaches {expected}");
        eventually(&what, || self.metric(series) >= Some(expected)).await;
        assert_eq!(self.metric(series), Some(expected), "{series}");
    }

    /// Lists the gateway's outstanding work, by actor. Fails if a kind or a count was renamed.
    pub fn work(&self) -> Vec<String> {
        let mut work = Vec::new();
        for (kind, counts) in WORK {
            let actors = self.gateway.actors_of(|other| other == kind);
            assert!(!actors.is_empty() || kind == "session", "no actor is a {kind}");
            for actor in actors {
                // The first thread's actor reports the totals of such a kind.
                if actor.observed.is_null() && actor.labels.contains_key("thread") {
                    continue;
                }
                for name in counts {
                    match actor.observed[name].as_u64() {
                        None => panic!("{} has no count {name}: {}", actor.name, actor.observed),
                        Some(0) => {}
                        Some(count) => work.push(format!("{} {name}={count}", actor.name)),
                    }
                }
            }
        }
        work
    }

    pub fn sessions(&self) -> usize {
        self.gateway.actors().iter().filter(|actor| actor.kind == "session").count()
    }

    /// Waits until no work is outstanding. All clients must have disconnected.
    pub async fn wait_until_idle(&self) {
        let mut retry = Retry::default();
        loop {
            let work = self.work();
            let sessions = self.sessions();
            if work.is_empty() && sessions == 0 {
                return;
            }
            retry.pause(&format!("left: {sessions} sessions, {work:?}")).await;
        }
    }

    /// Asserts that nothing leaked or panicked, then stops everything.
    pub async fn end(self) {
        self.wait_until_idle().await;
        for actor in self.gateway.actors() {
            assert_eq!((actor.restarts.panic, actor.restarts.error), (0, 0), "{}", actor.name);
        }
        if let Some(broker) = &self.broker {
            for partition in broker.observe()["partitions"].as_array().expect("partitions") {
                assert_eq!(partition["healthy"], true, "{partition}");
            }
        }
        self.stop_with_clients_connected().await;
    }

    /// Stops the gateway while clients are connected, then the broker.
    pub async fn stop_with_clients_connected(mut self) {
        self.frontends.close().await;
        let shutdown = self.shutdown.0.take().expect("it runs");
        // Cancelled requests are pruned once a second, so some may remain.
        let left = shutdown.stop(Duration::from_secs(5)).await;
        assert_eq!(left, 0, "permits are still held");
        if let Some(broker) = self.broker.take() {
            broker.stop();
        }
    }

    /// Shuts down in the same order as the binary: threads exit after the last connection closes.
    pub async fn drain(self) {
        self.frontends.close().await;
        self.shutdown.0.as_ref().expect("it runs").retire();
        self.frontends.grpc_ended.cancelled().await;
        self.stop_with_clients_connected().await;
    }
}

/// A process that completes immediately.
pub fn empty_process(id: &str) -> String {
    models::process(id, &[start("s"), end("e"), flows("s>e")].concat())
}

/// A process of elements that are written without the prefix `bpmn:`.
pub fn process(id: &str, elements: &str) -> String {
    process_with(id, elements, "")
}

/// Like [`process`], with the messages and signals that it refers to.
pub fn process_with(id: &str, elements: &str, roots: &str) -> String {
    models::process_with(id, elements, roots).replace("xmlns:bpmn", "xmlns").replace("bpmn:", "")
}

/// A request to create an instance with these variables.
pub fn creation(id: &str, variables: &str) -> pb::CreateProcessInstanceRequest {
    pb::CreateProcessInstanceRequest {
        bpmn_process_id: id.into(),
        version: -1,
        variables: variables.into(),
        ..Default::default()
    }
}

/// A poll for jobs of a type.
pub fn poll(job_type: &str, max: i32, request_timeout: i64) -> pb::ActivateJobsRequest {
    pb::ActivateJobsRequest {
        r#type: job_type.into(),
        worker: "w".into(),
        timeout: 60_000,
        max_jobs_to_activate: max,
        request_timeout,
        ..Default::default()
    }
}

/// Activates the currently available jobs.
pub async fn take(
    client: &mut GatewayClient<Channel>,
    job_type: &str,
    max: i32,
) -> Vec<pb::ActivatedJob> {
    let response = client.activate_jobs(poll(job_type, max, -1)).await.expect("polls");
    let mut stream = response.into_inner();
    let mut jobs = Vec::new();
    while let Some(message) = stream.message().await.expect("jobs") {
        jobs.extend(message.jobs);
    }
    jobs
}

/// Completes a job.
pub async fn complete(client: &mut GatewayClient<Channel>, key: i64) -> Result<(), Status> {
    let request = pb::CompleteJobRequest { job_key: key, ..Default::default() };
    client.complete_job(request).await.map(drop)
}

/// Returns the code and message of a call that must have failed.
pub fn refused<T: std::fmt::Debug>(result: Result<T, Status>) -> (Code, String) {
    let status = result.expect_err("must be refused");
    (status.code(), status.message().to_owned())
}
