//! Runs beegate as a child process, optionally with a separate broker, and reads its resource
//! usage.

mod log;
mod running;
mod started;

use std::path::PathBuf;
use std::process::{Child, Command, Output, Stdio};
use std::sync::Arc;
use std::time::{Duration, Instant};

use beegate_broker::{self as broker, BrokerHandle};
use beegate_config::Config;
use beegate_proto::gateway as pb;
use beegate_proto::gateway::gateway_client::GatewayClient;
use tempfile::TempDir;
use tokio::sync::{Mutex, mpsc};
use tonic::Status;
use tonic::transport::Channel;

use self::log::LogCheck;
pub use self::running::{Lines, Running, signal};
use self::started::Started;
use crate::metrics::Metrics;
use crate::{Retry, TEST_TIMEOUT, eventually, models, ports, web};

/// One mebibyte.
pub const MIB: usize = 1 << 20;

/// A configuration with unused ports on loopback. Appended lines belong to `[broker]`.
fn listeners() -> String {
    let [grpc, rest, monitoring, admin, cluster, command, internal] =
        std::array::from_fn(|_| ports::next());
    format!(
        r#"
grpc = {{ host = "127.0.0.1", port = {grpc} }}
rest = {{ host = "127.0.0.1", port = {rest} }}
monitoring = {{ host = "127.0.0.1", port = {monitoring} }}
admin = {{ port = {admin} }}
cluster = {{ host = "127.0.0.1", port = {cluster} }}
[broker]
command_port = {command}
internal_port = {internal}
"#
    )
}

/// The binary that `TEST_BINARY` names, or else the one that cargo built for this test.
fn binary() -> PathBuf {
    let named = std::env::var_os("TEST_BINARY");
    let built = std::env::var_os("CARGO_BIN_EXE_beegate");
    named.or(built).expect("run this through cargo, or set TEST_BINARY").into()
}

/// A command for the binary, with an empty environment and without the machine's certificate
/// authorities, which take longer to read than most commands take to run.
pub fn beegate() -> Command {
    let mut command = Command::new(binary());
    command.env_clear().env("SSL_CERT_FILE", "/dev/null");
    command
}

/// Like [`beegate`], with ports that the operating system chooses.
pub fn on_free_ports() -> Command {
    let mut command = beegate();
    for key in ["GRPC", "REST", "MONITORING", "ADMIN", "BROKER_COMMAND", "BROKER_INTERNAL"] {
        command.env(format!("BEEGATE_{key}_PORT"), "0");
    }
    command
}

/// Like [`on_free_ports`], for a gateway that is not `beegate dev` and would listen everywhere.
pub fn on_loopback() -> Command {
    let mut command = on_free_ports();
    for table in ["GRPC", "REST", "MONITORING", "CLUSTER"] {
        command.env(format!("BEEGATE_{table}_HOST"), "127.0.0.1");
    }
    command.env("BEEGATE_CLUSTER_PORT", "0");
    command
}

/// The URL of `grpc`, `rest`, `admin` or `monitoring` in the log line of `event=started`.
pub fn logged_url(started: &str, port: &str) -> String {
    let name = format!("{port}=");
    let address = started.split([' ', '"']).find_map(|part| part.strip_prefix(&name));
    format!("http://{}", address.expect("an address"))
}

/// Runs a command to completion and returns its exit code, stdout and stderr.
pub fn run(command: &mut Command) -> (i32, String, String) {
    let Output { status, stdout, stderr } = command.output().expect("runs");
    let text = |bytes| String::from_utf8(bytes).expect("a string");
    let out = text(stdout);
    let err = text(stderr);
    assert!(!err.lines().any(log::is_panic), "{err}");
    let Some(code) = status.code() else { panic!("{command:?} ended with {status}: {err}") };
    (code, out, err)
}

/// Host and port of a URL.
pub fn address(url: &str) -> &str {
    url.trim_start_matches("http://")
}

/// A running gateway, killed when it is dropped. A panic in its log then fails the test.
pub struct Process {
    child: Child,
    started: Started,
    /// `None` if it uses its embedded broker.
    broker: Option<Arc<Broker>>,
    folder: TempDir,
    listeners: String,
    log: Mutex<mpsc::UnboundedReceiver<String>>,
    /// The URL of the gRPC port.
    pub grpc: String,
    /// The URL of the REST port.
    pub rest: String,
    /// The URL of the admin port.
    pub admin: String,
    /// The URL of the monitoring port.
    pub monitoring: String,
    _panics: LogCheck,
}

/// A broker in this process.
pub struct Broker(Option<BrokerHandle>);

impl Broker {
    /// Starts a broker on unused ports.
    pub fn start() -> Arc<Self> {
        let mut config = Config::defaults();
        (config.broker.command_port, config.broker.internal_port) = (ports::next(), ports::next());
        Arc::new(Self(Some(
            broker::start(&config.broker, &config.cluster, config.limits.frame_size)
                .expect("a broker"),
        )))
    }

    fn contact(&self) -> String {
        self.0.as_ref().expect("the broker runs until it is dropped").internal_address().to_string()
    }
}

impl Drop for Broker {
    fn drop(&mut self) {
        if let Some(broker) = self.0.take() {
            broker.stop();
        }
    }
}

impl Process {
    /// Starts a broker and a gateway, and waits until the gateway has discovered all leaders.
    pub async fn start(settings: &[&str]) -> Self {
        Self::with_broker(Broker::start(), settings).await
    }

    /// Starts a gateway in front of an existing broker.
    pub async fn with_broker(broker: Arc<Broker>, settings: &[&str]) -> Self {
        Self::starting(broker, settings).await.once_ready().await
    }

    /// Like [`Self::with_broker`], but does not wait until the gateway serves calls.
    pub async fn starting(broker: Arc<Broker>, settings: &[&str]) -> Self {
        let contact = format!("cluster.initial_contact_points={}", broker.contact());
        // Disable load shedding, which a busy machine would trigger. Only one test needs it.
        let settings =
            [&["broker.enabled=false", "limits.max_queue_time=0s", &contact], settings].concat();
        Self::spawn(Some(broker), "", &settings).await
    }

    /// Starts a gateway with its embedded broker and these lines in its configuration file.
    pub async fn embedded(lines: &str) -> Self {
        Self::spawn(None, lines, &[]).await.once_ready().await
    }

    /// Like [`Self::embedded`], with settings. It also suits a gateway that demands credentials.
    pub async fn embedded_with(lines: &str, settings: &[&str]) -> Self {
        let process = Self::spawn(None, lines, settings).await;
        process.metrics().show("beegate_partitions_with_leader 3").await;
        process
    }

    async fn spawn(broker: Option<Arc<Broker>>, lines: &str, settings: &[&str]) -> Self {
        let folder = tempfile::tempdir().expect("a folder");
        let listeners = listeners();
        write_config(&folder, &listeners, lines);
        let mut command = beegate();
        command.arg("--config").arg(folder.path().join("gate.toml"));
        command.args(settings.iter().flat_map(|setting| ["--set", setting]));
        let mut child = command.stderr(Stdio::piped()).spawn().expect("starts");
        let errors = child.stderr.take().expect("a pipe");
        let started = Started::new(&command, &child);
        let (sender, log) = mpsc::unbounded_channel();
        let _panics = log::read(errors, move |line| drop(sender.send(line)));
        let log = Mutex::new(log);
        let (grpc, rest, admin, monitoring) = Default::default();
        let mut process = Self {
            child,
            started,
            broker,
            folder,
            listeners,
            log,
            grpc,
            rest,
            admin,
            monitoring,
            _panics,
        };
        let started = process.logged("event=started").await;
        [process.grpc, process.rest, process.admin, process.monitoring] =
            ["grpc", "rest", "admin", "monitoring"].map(|port| logged_url(&started, port));
        process
    }

    async fn once_ready(self) -> Self {
        let mut retry = Retry::default();
        while !self.is_ready().await {
            retry.pause(&format!("waited for the readiness of {}", self.started)).await;
        }
        self
    }

    async fn is_ready(&self) -> bool {
        let endpoint = Channel::from_shared(self.grpc.clone()).expect("an address");
        let Ok(channel) = endpoint.connect().await else { return false };
        let topology = GatewayClient::new(channel).topology(pb::TopologyRequest {}).await;
        let leaders = topology.map_or(0, |topology| {
            let brokers = topology.into_inner().brokers;
            let roles = brokers.iter().flat_map(|broker| &broker.partitions);
            roles.filter(|partition| partition.role == 0).count()
        });
        // Some tests put the monitoring port behind TLS or a base path, so only a 503 counts.
        let ready = web::get(format!("{}/ready", self.monitoring)).await;
        leaders == 3 && !ready.is_ok_and(|response| response.status() == 503)
    }

    /// Waits for a log line that contains `text`.
    pub async fn logged(&self, text: &str) -> String {
        let mut log = self.log.lock().await;
        let begin = Instant::now();
        loop {
            let next = tokio::time::timeout_at((begin + TEST_TIMEOUT).into(), log.recv()).await;
            let Ok(Some(line)) = next else { panic!("{}", self.started.lacks_line(text, begin)) };
            if line.contains(text) {
                return line;
            }
        }
    }

    /// Its configuration file.
    pub fn config_file(&self) -> std::path::PathBuf {
        self.folder.path().join("gate.toml")
    }

    /// Replaces the additional lines in the configuration file.
    pub fn rewrite(&self, lines: &str) {
        write_config(&self.folder, &self.listeners, lines);
    }

    /// Like [`Self::rewrite`], and sets `admin.token`.
    pub fn rewrite_with_token(&self, token: &str, lines: &str) {
        let admin = format!("admin = {{ token = {token:?},");
        write_config(&self.folder, &self.listeners.replace("admin = {", &admin), lines);
    }

    /// Returns the body of a GET request to one of the ports.
    pub async fn get(&self, url: &str, path: &str) -> String {
        let response = web::get(format!("{url}{path}")).await.expect("a response");
        response.text().await.expect("a string")
    }

    /// The response of the admin port to a GET request.
    pub async fn admin_json(&self, path: &str) -> serde_json::Value {
        serde_json::from_str(&self.get(&self.admin, path).await).expect("JSON")
    }

    /// The process id.
    pub fn pid(&self) -> u32 {
        self.child.id()
    }

    /// Returns a client with a new connection.
    pub async fn client(&self) -> GatewayClient<Channel> {
        let endpoint = Channel::from_shared(self.grpc.clone()).expect("an address");
        GatewayClient::new(endpoint.connect().await.expect("connects"))
            .max_encoding_message_size(usize::MAX)
    }

    /// Reads a memory figure from `/proc/<pid>/status`, in bytes.
    fn memory(&self, name: &str) -> usize {
        let status = std::fs::read_to_string(format!("/proc/{}/status", self.pid()));
        let status = status.expect("the process is running");
        let line = status.lines().find_map(|line| line.strip_prefix(name)).expect("a number");
        let kib: usize = line.trim_matches([':', ' ', '\t', 'k', 'B']).parse().expect("a number");
        kib * 1024
    }

    /// User and system CPU time so far, with a resolution of 10 ms.
    pub fn cpu(&self) -> Duration {
        let stat = std::fs::read_to_string(format!("/proc/{}/stat", self.pid()));
        let stat = stat.expect("the process is running");
        // The name in parentheses may contain spaces, so count fields after it.
        let fields = stat.rsplit_once(')').expect("a name").1.split_whitespace();
        let ticks: u64 = fields.skip(11).take(2).map(|n| n.parse::<u64>().expect("a number")).sum();
        Duration::from_millis(ticks * 10)
    }

    /// The value of a metric for the limit `limits.request_bytes`.
    pub async fn request_bytes_metric(&self, name: &str) -> u64 {
        self.metric(&format!("{name}{{limit=\"limits.request_bytes\"}}")).await
    }

    /// Its metrics, for values that are written later or are no whole numbers.
    pub fn metrics(&self) -> Metrics {
        Metrics(self.monitoring.clone())
    }

    /// The value of a series.
    pub async fn metric(&self, series: &str) -> u64 {
        let text = self.get(&self.monitoring, "/metrics").await;
        let value = text.lines().find_map(|one| one.strip_prefix(series));
        value.expect("the metric").trim().parse().expect("a number")
    }

    /// Waits until a counter has reached a value, and fails if it has passed it.
    pub async fn metric_reaches(&self, series: &str, expected: u64) {
        let mut retry = Retry::default();
        while self.metric(series).await < expected {
            retry.pause(&format!("{series} is below {expected}")).await;
        }
        assert_eq!(self.metric(series).await, expected, "{series}");
    }

    /// The gateway's broker.
    pub fn broker(&self) -> Arc<Broker> {
        self.broker.clone().expect("started with a separate broker")
    }

    /// Sends a signal: TERM, INT, HUP.
    pub fn signal(&self, name: &str) {
        signal(self.pid(), name);
    }

    /// Sends SIGSTOP and waits for its effect. On Linux, threads run on until one takes the signal.
    pub async fn freeze(&self) {
        self.signal("STOP");
        if !cfg!(target_os = "linux") {
            return;
        }
        eventually("all threads have stopped", || {
            let threads = std::fs::read_dir(format!("/proc/{}/task", self.pid()));
            threads.expect("the process exists").all(|thread| {
                let status =
                    thread.and_then(|thread| std::fs::read_to_string(thread.path().join("status")));
                status.is_ok_and(|status| status.contains("T (stopped)"))
            })
        })
        .await;
    }

    /// Waits for the process to exit and returns its exit code, if any.
    pub async fn ended(&mut self) -> Option<i32> {
        self.started.ended(&mut self.child).await
    }

    /// Whether the readiness probe succeeds.
    pub async fn ready(&self) -> bool {
        let response = web::get(format!("{}/ready", self.monitoring)).await;
        response.is_ok_and(|response| response.status() == 200)
    }

    /// Current resident memory in bytes.
    pub fn resident(&self) -> usize {
        self.memory("VmRSS")
    }

    /// Peak resident memory in bytes.
    pub fn peak(&self) -> usize {
        self.memory("VmHWM")
    }

    /// Deploys a process, which may not have reached every partition when this returns.
    pub async fn deploy_model(&self, id: &str, xml: String) {
        let resource = pb::Resource { name: format!("{id}.bpmn"), content: xml.into() };
        let request =
            pb::DeployResourceRequest { resources: vec![resource], tenant_id: String::new() };
        self.client().await.deploy_resource(request).await.expect("deploys");
    }

    /// Deploys a process with one service task whose job type is the process id.
    pub async fn deploy(&self, id: &str) {
        self.deploy_model(id, models::one_task(id, id)).await;
        // Creations are round-robin, so three successes in a row cover all partitions.
        let mut client = self.client().await;
        let begin = Instant::now();
        let mut known = 0;
        while known < 3 {
            let created = client.create_process_instance(creation(id, String::new())).await;
            known = if created.is_ok() { known + 1 } else { 0 };
            assert!(begin.elapsed() < TEST_TIMEOUT, "not deployed everywhere");
        }
    }
}

/// Replaces the file atomically, as Kubernetes does.
fn write_config(folder: &TempDir, listeners: &str, lines: &str) {
    let new = folder.path().join("gate.new");
    std::fs::write(&new, format!("{listeners}{lines}")).expect("writes");
    std::fs::rename(&new, new.with_extension("toml")).expect("renames");
}

impl Drop for Process {
    fn drop(&mut self) {
        drop(self.child.kill());
        drop(self.child.wait());
    }
}

/// Whether a call failed because its connection closed before it was sent, or because its stream id
/// is above the last one in the gateway's GOAWAY (RFC 9113 §6.8). Most gRPC libraries retry such
/// calls transparently, but tonic does not.
pub fn never_sent(status: &Status) -> bool {
    let mut cause = std::error::Error::source(status);
    while let Some(error) = cause {
        if error.downcast_ref::<hyper::Error>().is_some_and(hyper::Error::is_canceled) {
            return true;
        }
        let no_error = |e: &h2::Error| e.reason() == Some(h2::Reason::NO_ERROR);
        let graceful = |e: &h2::Error| e.is_go_away() && e.is_remote() && no_error(e);
        if error.downcast_ref::<h2::Error>().is_some_and(graceful) {
            return true;
        }
        cause = error.source();
    }
    false
}

/// A request to create an instance.
pub fn creation(id: &str, variables: String) -> pb::CreateProcessInstanceRequest {
    pb::CreateProcessInstanceRequest {
        bpmn_process_id: id.to_owned(),
        version: -1,
        variables,
        ..Default::default()
    }
}

/// A poll that waits for a second, and locks its jobs for ten minutes.
pub fn poll(job_type: &str, worker: &str) -> pb::ActivateJobsRequest {
    pb::ActivateJobsRequest {
        r#type: job_type.to_owned(),
        worker: worker.to_owned(),
        timeout: 600_000,
        max_jobs_to_activate: 32,
        request_timeout: 1_000,
        ..Default::default()
    }
}

/// A request for a stream, which locks its jobs for ten minutes.
pub fn stream(job_type: &str, worker: &str) -> pb::StreamActivatedJobsRequest {
    pb::StreamActivatedJobsRequest {
        r#type: job_type.to_owned(),
        worker: worker.to_owned(),
        timeout: 600_000,
        ..Default::default()
    }
}

/// A JSON document of about this size.
pub fn document(bytes: usize) -> String {
    format!(r#"{{"a":"{}"}}"#, "x".repeat(bytes))
}

/// Activates the currently available jobs of a type, without variables, and returns their keys.
pub async fn take(client: &mut GatewayClient<Channel>, job_type: &str, max: i32) -> Vec<i64> {
    let request = pb::ActivateJobsRequest {
        max_jobs_to_activate: max,
        fetch_variable: vec!["none".to_owned()],
        request_timeout: -1,
        ..poll(job_type, "w")
    };
    let mut stream = client.activate_jobs(request).await.expect("polls").into_inner();
    let mut jobs = Vec::new();
    while let Some(message) = stream.message().await.expect("jobs") {
        jobs.extend(message.jobs.into_iter().map(|job| job.key));
    }
    jobs
}

/// Completes a job.
pub async fn complete(client: &mut GatewayClient<Channel>, job_key: i64) -> Result<(), Status> {
    let request = pb::CompleteJobRequest { job_key, ..Default::default() };
    client.complete_job(request).await.map(drop)
}
