//! A gateway that is called over one API, and what each call does to it.

use std::collections::BTreeMap;

use beegate::config::{AuthenticationMode, Config};
use beegate_error::ErrorClass;
use beegate_model::Frontend;
use beegate_request_log::Entry;
use harness::{mock, soon};
use prost::Message as _;
use prost_reflect::DynamicMessage;
use serde_json::{Value, json};
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};
use tonic::transport::Channel;
use tonic::{Code, Status};

use super::requests::{NAME_LENGTH, Pair};
use crate::fields::cluster::Cluster;
use crate::grpc::{Raw, service};
use crate::setup::{DEMO, demo_user};

/// The tenants of the user `demo`. `full` may have one open call.
pub const OWN: [&str; 4] = ["a", "b", "full", "<default>"];

/// The fields of an entry that describe the transport, or are measured.
const OF_TRANSPORT: &str = "time frontend method status session peer user_agent request_bytes \
                            response_bytes total_us queue_us broker_us cause";

pub type Headers = [(&'static str, String)];

#[derive(Debug, PartialEq)]
pub struct Effects {
    /// The HTTP status, or the one that stands for the gRPC code. Any success is 200.
    pub status: u16,
    pub commands: Vec<Value>,
    /// The quotas' counters that grew, such as `tenants a /admitted`.
    pub charged: BTreeMap<String, u64>,
    pub logged: Value,
}

pub struct Stage {
    pub cluster: Cluster,
    frontend: Frontend,
    channel: Channel,
    entries: UnboundedReceiver<Entry>,
}

/// The gateway refuses the tenants that `demo` lacks.
pub fn with_passwords(config: &mut Config) {
    config.authentication.mode = AuthenticationMode::Basic;
    config.authentication.users = vec![demo_user(&OWN)];
}

/// The gateway leaves those tenants to the brokers.
pub fn with_cluster_users(config: &mut Config) {
    config.authentication.mode = AuthenticationMode::Cluster;
    config.rest.reads_from = vec![
        mock::serve(|request| {
            if request.headers.get("authorization").is_none_or(|header| header != DEMO) {
                return mock::Response::new(401);
            }
            let tenants = OWN.map(|id| json!({"tenantId": id, "name": id}));
            mock::Response::new(200).set_body_json(json!({"username": "demo", "tenants": tenants}))
        })
        .into(),
    ];
}

impl Stage {
    pub async fn start(frontend: Frontend, change: fn(&mut Config)) -> Self {
        let configure = |config: &mut Config| {
            config.multi_tenancy.open = false;
            config.idempotency.enabled = true;
            config.limits.name_length = NAME_LENGTH;
            (config.quotas.client.concurrency, config.quotas.tenant.concurrency) = (100, 100);
            config.quotas.tenants = vec!["full concurrency=1".parse().expect("valid")];
            change(config);
        };
        let (log, entries) = unbounded_channel();
        // The log has one observer, which would otherwise be the diagnosis.
        let cluster = Cluster::prepared("8.10.0", configure, |gateway| {
            // Calls that are still open outlive the receiver.
            gateway.request_log().observe(move |entry| _ = log.send(entry.clone()));
        })
        .await;
        Self { channel: cluster.fixture.channel().await, cluster, frontend, entries }
    }

    /// Sends its half of the pair, and returns the [status](Effects::status). It has no
    /// deadline, because one call stays open throughout a comparison.
    pub fn send(&self, pair: &Pair, headers: &Headers) -> impl Future<Output = u16> + use<> {
        let method = service().methods().find(|it| it.name() == pair.rpc).expect("an rpc");
        let message = DynamicMessage::deserialize(method.input(), &pair.message).expect(pair.rpc);
        let mut call = tonic::Request::new(message.encode_to_vec().into());
        let mut request = pair.request.clone();
        for (name, value) in headers {
            call.metadata_mut().insert(*name, value.parse().expect("ASCII"));
            request = request.header(name, value);
        }
        let path = format!("/gateway_protocol.Gateway/{}", pair.rpc).parse().expect("a path");
        let mut client = tonic::client::Grpc::new(self.channel.clone());
        let frontend = self.frontend;
        let rest = self.cluster.fixture.rest;
        let rpc = pair.rpc;
        async move {
            if frontend == Frontend::Rest {
                let status = request.send_without_deadline(rest).await.status;
                return if status == 204 { 200 } else { status };
            }
            client.ready().await.expect("connected");
            client.unary(call, path, Raw).await.map_or_else(|it| http_status(&it, rpc), |_| 200)
        }
    }

    pub async fn effects(&mut self, pair: &Pair, headers: &Headers) -> Effects {
        let before = self.counters();
        let status = soon(self.send(pair, headers)).await;
        let entry = soon(self.entries.recv()).await.expect("an entry");
        let mut logged: Value = serde_json::from_str(&entry.line("audit", true)).expect("JSON");
        for field in OF_TRANSPORT.split(' ') {
            logged[field] = Value::Null;
        }
        logged["is_audited"] = entry.note.operation.changes.into();
        // Over REST, only a valid body shows whether a creation waits.
        logged["waits"] = (status == 200 && entry.waits()).into();
        let mut charged = self.counters();
        charged.retain(|name, count| {
            *count -= before.get(name).unwrap_or(&0);
            *count > 0
        });
        Effects { status, commands: self.cluster.take_commands(), charged, logged }
    }

    fn counters(&self) -> BTreeMap<String, u64> {
        let quotas = self.cluster.fixture.gateway.quotas();
        let mut counters = BTreeMap::new();
        for side in ["clients", "tenants"] {
            for account in quotas[side]["busiest"].as_array().expect("accounts") {
                let name = account["name"].as_str().expect("a name");
                for counter in ["/admitted", "/exempt", "/over/concurrency"] {
                    let count = account.pointer(counter).and_then(Value::as_u64).expect(counter);
                    counters.insert(format!("{side} {name} {counter}"), count);
                }
            }
        }
        counters
    }
}

fn http_status(status: &Status, rpc: &str) -> u16 {
    match status.code() {
        Code::Unauthenticated => 401,
        Code::PermissionDenied if rpc != "ActivateJobs" => 403,
        Code::ResourceExhausted if !status.message().starts_with("quota") => 503,
        code => ErrorClass::TABLE.iter().find(|row| row.1 == code).expect("a known code").2,
    }
}
