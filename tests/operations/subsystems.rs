//! A task or thread of a running gateway panics.
//!
//! No input causes such a panic, so the logger does, when that task logs a chosen event. Each test
//! runs in a process of its own, because it replaces the logger and lowers the limit on open files.
#![cfg(target_os = "linux")]

use std::net::{SocketAddr, UdpSocket};
use std::process::Command;
use std::sync::Mutex;
use std::thread::JoinHandle;

use beegate::bootstrap::{self, RunError};
use beegate::config::{Layers, LiveConfig};
use beegate_api::grpc::proto as pb;
use beegate_api::grpc::proto::gateway_client::GatewayClient;
use harness::{Retry, eventually, models, ports, web};
use rlimit::Resource;
use serde_json::{Value, json};
use tokio::net::TcpSocket;

use crate::process::{creation, run, signal};

/// What the next line that panics contains.
static TRAP: Mutex<Option<&str>> = Mutex::new(None);
static LINES: Mutex<Vec<String>> = Mutex::new(Vec::new());
/// The watchdog logs nothing while all is well, but it flushes the log.
const WATCHDOG_FLUSHES: &str = "the watchdog flushes";

struct Logger;

impl Logger {
    fn spring_trap(line: &str) {
        let trap = TRAP.lock().unwrap().take_if(|trap| line.contains(*trap));
        assert!(trap.is_none(), "injected");
    }
}

impl log::Log for Logger {
    fn enabled(&self, metadata: &log::Metadata<'_>) -> bool {
        metadata.target().starts_with("beegate")
    }

    fn log(&self, record: &log::Record<'_>) {
        if self.enabled(record.metadata()) {
            let line = format!("{} {}", record.level(), record.args());
            Self::spring_trap(&line);
            LINES.lock().unwrap().push(line);
        }
    }

    fn flush(&self) {
        if std::thread::current().name() == Some("watchdog") {
            Self::spring_trap(WATCHDOG_FLUSHES);
        }
    }
}

/// Runs the test in a child process and returns false, or prepares that child and returns true.
fn is_child(test: &str) -> bool {
    const CHILD: &str = "SUBSYSTEMS_CHILD";
    if std::env::var_os(CHILD).is_none() {
        let mut this = Command::new(std::env::current_exe().expect("the test binary"));
        this.args(["--exact", &format!("subsystems::{test}")]).env(CHILD, "1");
        let (code, output, errors) = run(&mut this);
        assert!(code == 0 && output.contains("1 passed"), "{output}{errors}");
        return false;
    }
    log::set_logger(&Logger).expect("the only logger");
    log::set_max_level(log::LevelFilter::Debug);
    true
}

struct Gateway {
    thread: JoinHandle<Result<(), RunError>>,
    grpc: SocketAddr,
    rest: SocketAddr,
    monitoring: SocketAddr,
    admin: SocketAddr,
}

impl Gateway {
    /// Starts one with an embedded broker, and with a process that takes two seconds.
    async fn start() -> Self {
        let [grpc, rest, monitoring, admin] = std::array::from_fn(|_| ports::address());
        let mut file = "broker = { command_port = 0, internal_port = 0, partitions = 1 }\n\
                        limits.max_queue_time = '0s'\n"
            .to_owned();
        let tables = [("grpc", grpc), ("rest", rest), ("monitoring", monitoring), ("admin", admin)];
        for (table, address) in tables {
            file += &format!("{table} = {{ host = '127.0.0.1', port = {} }}\n", address.port());
        }
        let layers = Layers { file: Some(("config.toml".to_owned(), file)), ..Layers::default() };
        let live = LiveConfig::new(layers.load().expect("known keys"), None);
        LINES.lock().unwrap().clear();
        let thread = std::thread::spawn(move || bootstrap::run(&live, None));
        logged("INFO event=started ").await;

        let timer = models::catch("t", &models::on_timer("timeDuration", "PT2S"));
        let body = models::start("s") + &timer + &models::flows("s>t");
        let content = models::process("slow", &body).into();
        let resources = vec![pb::Resource { name: "slow.bpmn".to_owned(), content }];
        let deployment = pb::DeployResourceRequest { resources, ..Default::default() };
        let mut client = GatewayClient::connect(format!("http://{grpc}")).await.expect("connects");
        client.deploy_resource(deployment).await.expect("deploys");
        Self { thread, grpc, rest, monitoring, admin }
    }

    /// Awaits a result over gRPC and over REST. The task fails unless both arrive.
    fn await_results(&self) -> tokio::task::JoinHandle<()> {
        let grpc = GatewayClient::connect(format!("http://{}", self.grpc));
        let order = json!({"processDefinitionId": "slow", "awaitCompletion": true});
        let rest = web::client().post(format!("http://{}/v2/process-instances", self.rest));
        let rest = rest.json(&order).send();
        tokio::spawn(async move {
            let request = pb::CreateProcessInstanceWithResultRequest {
                request: Some(creation("slow", String::new())),
                ..Default::default()
            };
            let mut grpc = grpc.await.expect("connects");
            let (grpc, rest) =
                tokio::join!(grpc.create_process_instance_with_result(request), rest);
            grpc.expect("a result");
            assert_eq!(rest.expect("a response").status(), 200);
        })
    }

    async fn admin_json(&self, path: &str) -> Value {
        let response = web::get(format!("http://{}{path}", self.admin)).await;
        response.expect("a response").json().await.expect("JSON")
    }

    /// The address at which brokers reach it.
    async fn cluster_port(&self) -> SocketAddr {
        let view = self.admin_json("/cluster").await;
        let members = view["members"].as_array().expect("members");
        let own = members.iter().find(|member| member["is_broker"] == false).expect("itself");
        own["address"].as_str().expect("an address").parse().expect("an IP address")
    }

    /// Waits until both calls of [`Self::await_results`] have reached the broker.
    async fn has_sent_both(&self) {
        let mut retry = Retry::default();
        loop {
            let leaders = self.admin_json("/actors?kind=leader-connection").await;
            let leaders = leaders.as_array().expect("actors").iter();
            let sent: u64 = leaders.filter_map(|actor| actor["observed"]["sent"].as_u64()).sum();
            // The deployment was the first.
            if sent >= 3 {
                return;
            }
            retry.pause("the commands were not sent").await;
        }
    }

    async fn result(self) -> Result<(), RunError> {
        eventually("the gateway stops", || self.thread.is_finished()).await;
        self.thread.join().expect("no panic")
    }
}

async fn logged(start: &str) {
    let is_logged = || LINES.lock().unwrap().iter().any(|line| line.starts_with(start));
    eventually(start, is_logged).await;
}

async fn died(name: &str) {
    logged(&format!(r#"ERROR event=subsystem_died name="{name}" cause="injected""#)).await;
}

/// Makes the loop that accepts connections panic when it logs that no descriptor is left.
async fn kill_port(name: &str, address: SocketAddr, event: &'static str) {
    let socket = TcpSocket::new_v4().expect("a socket");
    let (soft, hard) = Resource::NOFILE.get().expect("the limit");
    *TRAP.lock().unwrap() = Some(event);
    Resource::NOFILE.set(0, hard).expect("a lower limit");
    // The port may already have closed again.
    let _connected = socket.connect(address).await;
    died(name).await;
    Resource::NOFILE.set(soft, hard).expect("the old limit");
}

#[tokio::test]
async fn the_death_of_an_essential_task_stops_the_gateway_after_its_calls() {
    if !is_child("the_death_of_an_essential_task_stops_the_gateway_after_its_calls") {
        return;
    }
    for name in ["gossip", "the gRPC port", "the REST port", "the monitoring port"] {
        let gateway = Gateway::start().await;
        let cluster_port = gateway.cluster_port().await;
        let results = gateway.await_results();
        gateway.has_sent_both().await;
        match name {
            "gossip" => {
                *TRAP.lock().unwrap() = Some("event=datagram_ignored");
                let socket = UdpSocket::bind("127.0.0.1:0").expect("a socket");
                socket.send_to(b"rubbish", cluster_port).expect("sends");
                died(name).await;
            }
            "the gRPC port" => kill_port(name, gateway.grpc, "event=grpc_not_accepted").await,
            "the REST port" => kill_port(name, gateway.rest, "event=http_not_accepted").await,
            _ => kill_port(name, gateway.monitoring, "event=http_not_accepted").await,
        }
        results.await.expect("the calls finish");
        let error = gateway.result().await.expect_err("a failure");
        assert_eq!(error.to_string(), format!("gave up: {name} died: injected"));
    }
}

#[tokio::test]
async fn the_gateway_serves_without_its_admin_port_and_its_watchdog() {
    if !is_child("the_gateway_serves_without_its_admin_port_and_its_watchdog") {
        return;
    }
    let gateway = Gateway::start().await;
    kill_port("the admin port", gateway.admin, "event=http_not_accepted").await;
    *TRAP.lock().unwrap() = Some(WATCHDOG_FLUSHES);
    died("the watch for stalled actors").await;

    gateway.await_results().await.expect("the calls finish");
    let ready = web::get(format!("http://{}/ready", gateway.monitoring)).await;
    assert_eq!(ready.expect("a response").status(), 200);
    signal(std::process::id(), "TERM");
    gateway.result().await.expect("an orderly stop");
}
