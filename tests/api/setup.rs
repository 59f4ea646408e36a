//! Starts a gateway in front of the embedded broker, and its frontends on unused ports.

use std::net::SocketAddr;

use beegate::actors::gateway::{Fatal, Gateway, MemberOptions, Shutdown};
use beegate::api::lifecycle::Lifecycle;
use beegate::api::server::ServerHandle;
use beegate::api::{grpc, http};
use beegate::auth::Authenticator;
use beegate::broker::BrokerHandle;
use beegate::config::Config;
use beegate::metrics;
use beegate::model::PartitionId;
use harness::{eventually, ports};
use serde_json::Value;
use tokio_util::sync::CancellationToken;
use tonic::transport::Channel;

/// The default test configuration.
pub fn config() -> Config {
    let mut config = crate::rest::config();
    (config.broker.command_port, config.broker.internal_port) = (ports::next(), ports::next());
    (config.grpc.host, config.grpc.port) = ("127.0.0.1".to_owned(), 0);
    config.threads.grpc = 1;
    // Disable load shedding, which a busy machine would trigger. `tests/overload` covers it.
    config.limits.max_queue_time = std::time::Duration::ZERO;
    config
}

/// Replaces port 0 of the frontends, on which another test's client might arrive.
pub fn with_unused_ports(config: &Config) -> Config {
    let mut config = config.clone();
    let Config { grpc, rest, monitoring, admin, .. } = &mut config;
    for port in [&mut grpc.port, &mut rest.port, &mut monitoring.port, &mut admin.port] {
        if *port == 0 {
            *port = ports::next();
        }
    }
    config
}

/// Starts a gateway and waits until it has discovered the broker and all partition leaders.
pub async fn start_gateway(config: &Config, broker: &BrokerHandle) -> (Gateway, Shutdown) {
    let fatal = Fatal::new(|cause| panic!("escalated: {cause}"));
    let member = MemberOptions::for_embedded_broker(broker.internal_address());
    let started = Gateway::start(config.clone(), member, metrics::Registry::default(), fatal).await;
    let (gateway, shutdown) = started.expect("a gateway");
    leaders(config, &gateway).await;
    (gateway, shutdown)
}

/// Stops a gateway when its test ends. Otherwise it would call its broker's ports until the process
/// exits.
pub struct StopOnDrop(Option<Shutdown>);

impl From<Shutdown> for StopOnDrop {
    fn from(shutdown: Shutdown) -> Self {
        Self(Some(shutdown))
    }
}

impl Drop for StopOnDrop {
    fn drop(&mut self) {
        let stop = self.0.take().expect("dropped once").stop(std::time::Duration::ZERO);
        // The test's runtime is about to end.
        std::thread::spawn(move || actix_rt::System::new().block_on(stop));
    }
}

/// Waits until all partitions have a leader.
pub async fn leaders(config: &Config, gateway: &Gateway) {
    eventually("leaders", || {
        let view = gateway.view();
        let has_leader = |partition| view.has_leader(PartitionId(partition));
        !view.awaits_configuration && (1..=config.broker.partitions).all(has_leader)
    })
    .await;
}

/// Waits until the audit log has `count` entries of a caller, and returns all of them.
pub async fn audited(file: &std::path::Path, principal: &str, count: usize) -> Vec<Value> {
    let entries = || {
        let lines = std::fs::read_to_string(file).expect("the audit log");
        // The last line may be incomplete.
        let entries = lines.lines().map_while(|line| line.parse::<Value>().ok());
        Vec::from_iter(entries.filter(|entry| entry["principal"] == principal))
    };
    eventually("the audit log has every change", || entries().len() >= count).await;
    entries()
}

/// The gRPC and REST frontends of a gateway.
pub struct Frontends {
    pub grpc: SocketAddr,
    pub rest: SocketAddr,
    /// Cancelled when the last gRPC connection has closed.
    pub grpc_ended: CancellationToken,
    stop: CancellationToken,
    web: ServerHandle,
}

impl Frontends {
    /// Starts the frontends without authentication.
    pub fn open(config: &Config, gateway: &Gateway) -> Self {
        Self::guarded(config, gateway, Authenticator::start(config).expect("starts"))
    }

    /// Starts the frontends with an optional authenticator.
    pub fn guarded(
        config: &Config,
        gateway: &Gateway,
        authenticator: Option<Authenticator>,
    ) -> Self {
        let config = &with_unused_ports(config);
        let stop = CancellationToken::new();
        let served =
            grpc::serve_guarded(config, gateway.clone(), authenticator.clone(), stop.clone());
        let served = served.expect("gRPC listens");
        let (grpc, grpc_ended) = (served.address(), served.stopped());
        let listening =
            http::serve_guarded(config, gateway.clone(), authenticator, Lifecycle::default());
        let listening = listening.expect("REST listens");
        Self {
            grpc,
            rest: listening.addresses[0],
            grpc_ended,
            stop,
            web: listening.server.handle(),
        }
    }

    /// Opens a gRPC connection.
    pub async fn channel(&self) -> Channel {
        let address = format!("http://{}", self.grpc);
        Channel::from_shared(address).expect("an address").connect().await.expect("connects")
    }

    /// Stops accepting calls.
    pub async fn close(&self) {
        self.stop.cancel();
        self.web.stop(false).await;
    }
}

impl Drop for Frontends {
    fn drop(&mut self) {
        self.stop.cancel();
    }
}
