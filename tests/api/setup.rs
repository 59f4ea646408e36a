//! The parts of a [`Fixture`](crate::fixture::Fixture): a configuration, a broker, a gateway and its
//! frontends.

use std::net::SocketAddr;
use std::num::NonZeroU32;
use std::time::Duration;

use beegate::config::{Config, ReadsApi, User};
use beegate_actors::gateway::{Fatal, Gateway, MemberOptions, Shutdown};
use beegate_admin::{Components, Diagnosis};
use beegate_api::lifecycle::Lifecycle;
use beegate_api::server::ServerHandle;
use beegate_api::{grpc, http};
use beegate_auth::Authenticator;
use beegate_broker::{self as broker, BrokerHandle};
use beegate_metrics as metrics;
use beegate_model::{ClusterView, PartitionId};
use beegate_net::{Endpoint, EndpointOptions};
use beegate_wire::Address;
use harness::{TEST_TIMEOUT, eventually, ports};
use serde_json::Value;
use tokio_util::sync::CancellationToken;
use tonic::transport::Channel;

/// The `authorization` header of [`demo_user`].
pub const DEMO: &str = "Basic ZGVtbzpkZW1v";

/// The default test configuration.
pub fn config() -> Config {
    let mut config = Config::defaults();
    for (host, port) in [
        (&mut config.grpc.host, &mut config.grpc.port),
        (&mut config.rest.host, &mut config.rest.port),
        (&mut config.monitoring.host, &mut config.monitoring.port),
        (&mut config.admin.host, &mut config.admin.port),
    ] {
        (*host, *port) = ("127.0.0.1".to_owned(), 0);
    }
    (config.broker.command_port, config.broker.internal_port) = (ports::next(), ports::next());
    (config.threads.grpc, config.threads.http, config.threads.data) = (1, 1, 1);
    // On a busy machine a password takes long to check.
    config.authentication.timeout = TEST_TIMEOUT;
    // Disable load shedding, which a busy machine would trigger. `tests/overload` covers it.
    config.limits.max_queue_time = Duration::ZERO;
    config
}

/// The user `demo`, with the password `demo`.
pub fn demo_user(tenants: &[&str]) -> User {
    let password_hash = beegate_auth::hashed(b"demo", NonZeroU32::MIN).expect("a hash");
    let tenants = tenants.iter().map(|&tenant| tenant.to_owned()).collect();
    User { name: "demo".to_owned(), password_hash, tenants }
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

pub fn start_broker(config: &Config) -> BrokerHandle {
    broker::start(&config.broker, &config.cluster, config.limits.frame_size).expect("a broker")
}

fn fatal() -> Fatal {
    Fatal::new(|cause| panic!("escalated: {cause}"))
}

/// Starts a gateway and waits until it has discovered the broker and all partition leaders.
pub async fn start_gateway(config: &Config, broker: &BrokerHandle) -> (Gateway, Shutdown) {
    let member = MemberOptions::for_embedded_broker(broker.internal_address());
    let started = Gateway::start(config.clone(), member, metrics::Registry::default(), fatal());
    let (gateway, shutdown) = started.await.expect("a gateway");
    eventually("leaders", || {
        let view = gateway.view();
        let has_leader = |partition| view.has_leader(PartitionId(partition));
        !view.awaits_configuration && (1..=config.broker.partitions).all(has_leader)
    })
    .await;
    (gateway, shutdown)
}

/// Starts a gateway with this cluster view and without gossip.
pub fn detached_gateway(config: &Config, view: ClusterView) -> (Gateway, Shutdown) {
    let frame_bytes_max = config.limits.frame_size;
    let options = EndpointOptions { connect_timeout: TEST_TIMEOUT, frame_bytes_max };
    let endpoint = Endpoint::new(&config.cluster.name, Address::new("127.0.0.1", 1), options);
    Gateway::detached(config.clone(), endpoint, view, fatal()).expect("a gateway")
}

/// Stops a gateway when its test ends. Otherwise it would call its broker's ports until the process
/// exits.
pub struct StopOnDrop(pub Option<Shutdown>);

impl From<Shutdown> for StopOnDrop {
    fn from(shutdown: Shutdown) -> Self {
        Self(Some(shutdown))
    }
}

impl Drop for StopOnDrop {
    fn drop(&mut self) {
        let Some(shutdown) = self.0.take() else { return };
        // A destructor cannot wait on the test's own runtime.
        let stop = || actix_rt::System::new().block_on(shutdown.stop(Duration::ZERO));
        let stopped = std::thread::spawn(stop).join();
        assert!(stopped.is_ok() || std::thread::panicking(), "the shutdown panicked");
    }
}

/// Access rules, each from the content of an inline table of TOML.
pub fn access_rules(rules: &[&str]) -> beegate::config::Access {
    let tables: Vec<_> = rules.iter().map(|rule| format!("{{{rule}}}")).collect();
    let file = Some(("rules.toml".to_owned(), format!("access.rules = [{}]", tables.join(","))));
    let layers = beegate::config::Layers { file, ..Default::default() };
    layers.load().expect("rules").config.access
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
    pub authenticator: Option<Authenticator>,
    pub lifecycle: Lifecycle,
    /// Cancelled when the last gRPC connection has closed.
    pub grpc_ended: CancellationToken,
    stop: CancellationToken,
    web: ServerHandle,
}

impl Frontends {
    /// Starts the frontends, with an authenticator if the configuration needs one.
    pub fn open(config: &Config, api: &ReadsApi, gateway: &Gateway) -> Self {
        let authenticator = Authenticator::start(config, api).expect("starts");
        let config = &with_unused_ports(config);
        let stop = CancellationToken::new();
        let lifecycle = Lifecycle::default();
        let served = grpc::serve(config, api, gateway.clone(), authenticator.clone(), stop.clone());
        let served = served.expect("gRPC listens");
        let grpc = served.address();
        let grpc_ended = served.stopped();
        let diagnosis = Diagnosis::new(config, api, gateway.clone(), Components::default());
        let listening = http::serve(
            config,
            api,
            gateway.clone(),
            authenticator.clone(),
            lifecycle.clone(),
            diagnosis,
        );
        let (listening, _) = listening.expect("REST listens");
        Self {
            grpc,
            rest: listening.addresses[0],
            authenticator,
            lifecycle,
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

    /// Stops both frontends gracefully, and waits until their connections have closed.
    pub async fn drain(&self) {
        self.stop.cancel();
        self.lifecycle.drain("a test");
        self.web.stop(true).await;
        self.grpc_ended.cancelled().await;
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
