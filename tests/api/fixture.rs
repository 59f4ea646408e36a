//! Test fixture: a complete gateway with gRPC and REST in front of an embedded broker.

use std::net::SocketAddr;
use std::time::Duration;

use beegate::actors::gateway::{Gateway, Shutdown};
use beegate::api::grpc::proto as pb;
use beegate::api::grpc::proto::gateway_client::GatewayClient;
use beegate::broker::{self, BrokerHandle};
use beegate::config::Config;
use bytes::Bytes;
use harness::{Retry, eventually};
use serde_json::Value;
use tonic::transport::Channel;
use tonic::{Code, Status};

use crate::http::{Request, Response};
use crate::setup::{self, Frontends};

/// Engine counts that never return to zero, because definitions are retained.
const RETAINED: [&str; 1] = ["process_definitions"];

pub struct Fixture {
    pub config: Config,
    pub broker: Option<BrokerHandle>,
    pub gateway: Gateway,
    pub grpc: SocketAddr,
    pub rest: SocketAddr,
    frontends: Frontends,
    shutdown: Option<Shutdown>,
}

impl Fixture {
    pub async fn start(change: impl FnOnce(&mut Config)) -> Self {
        Self::open(change, false).await
    }

    /// Like [`Self::start`], with searches forwarded to the embedded broker.
    pub async fn with_searches(change: impl FnOnce(&mut Config)) -> Self {
        Self::open(change, true).await
    }

    async fn open(change: impl FnOnce(&mut Config), has_searches: bool) -> Self {
        let mut config = setup::config();
        config.drain.timeout = Duration::from_secs(2);
        change(&mut config);
        let broker = broker::start(&config.broker, &config.cluster).expect("a broker");
        if has_searches {
            config.use_embedded_broker(broker.reads().expect("a search API"));
        }
        // A restarted broker reuses these ports.
        config.broker.command_port = broker.command_address().port;
        config.broker.internal_port = broker.internal_address().port;
        let (gateway, shutdown) = setup::start_gateway(&config, &broker).await;
        let frontends = Frontends::open(&config, &gateway);
        Self {
            config,
            broker: Some(broker),
            gateway,
            grpc: frontends.grpc,
            rest: frontends.rest,
            frontends,
            shutdown: Some(shutdown),
        }
    }

    pub async fn channel(&self) -> Channel {
        self.frontends.channel().await
    }

    pub async fn client(&self) -> GatewayClient<Channel> {
        GatewayClient::new(self.channel().await)
    }

    pub async fn post(&self, path: &str, body: &[u8]) -> Response {
        let mut request = Request::new("POST", path).json("");
        request.body = Some(body.to_vec());
        request.send(self.rest).await
    }

    /// Deploys over gRPC and waits until every partition has the deployment.
    pub async fn deploy(&self, xml: &str) -> Result<(), Status> {
        let resource =
            pb::Resource { name: "p.bpmn".into(), content: Bytes::copy_from_slice(xml.as_bytes()) };
        let request =
            pb::DeployResourceRequest { resources: vec![resource], tenant_id: String::new() };
        let known = |engine: &Value| engine["process_definitions"].as_u64();
        self.client().await.deploy_resource(request).await?;
        eventually("every partition has the definition", || {
            let engines = self.engines();
            engines.iter().all(|e| known(e) > Some(0) && known(e) == known(&engines[0]))
        })
        .await;
        Ok(())
    }

    /// The state counts of each engine.
    pub fn engines(&self) -> Vec<Value> {
        let observed = self.broker.as_ref().expect("a broker").observe();
        let partitions = observed["partitions"].as_array().expect("partitions");
        partitions.iter().map(|partition| partition["stats"]["engine"].clone()).collect()
    }

    /// Sums one count over all engines.
    pub fn count(&self, name: &str) -> u64 {
        self.engines().iter().filter_map(|engine| engine[name].as_u64()).sum()
    }

    /// Waits until the engines hold nothing but definitions.
    pub async fn engines_empty(&self) {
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

    /// Lists the gateway's outstanding work, by actor.
    pub fn work(&self) -> Vec<String> {
        // A connection's entries for abandoned requests are not counted: they are bounded in number
        // and age and hold no resources.
        const COUNTS: [&str; 5] = [
            "in_flight",
            "waiting_for_connection",
            "waiting_for_retry",
            "open",
            "questions_under_way",
        ];
        let actors = self.gateway.actors();
        let mut work = Vec::new();
        for actor in &actors {
            for count in COUNTS {
                if actor.observed[count].as_u64().is_some_and(|count| count > 0) {
                    work.push(format!("{} {count}={}", actor.name, actor.observed[count]));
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
            let (work, sessions) = (self.work(), self.sessions());
            if work.is_empty() && sessions == 0 {
                return;
            }
            retry.pause(&format!("left: {sessions} sessions, {work:?}")).await;
        }
    }

    /// Asserts that nothing leaked or panicked, then stops everything.
    pub async fn end(mut self) {
        self.wait_until_idle().await;
        for actor in self.gateway.actors() {
            assert_eq!((actor.restarts.panic, actor.restarts.error), (0, 0), "{}", actor.name);
        }
        if let Some(broker) = self.broker.take() {
            for partition in broker.observe()["partitions"].as_array().expect("partitions") {
                assert_eq!(partition["healthy"], true, "{partition}");
            }
            self.finish().await;
            broker.stop();
        } else {
            self.finish().await;
        }
    }

    /// Stops the gateway while clients are connected, then the broker.
    pub async fn stop_with_clients_connected(mut self) {
        self.finish().await;
        if let Some(broker) = self.broker.take() {
            broker.stop();
        }
    }

    /// Shuts down in the same order as the binary: threads exit after the last connection closes.
    pub async fn drain(self) {
        self.frontends.close().await;
        self.shutdown.as_ref().expect("it runs").retire();
        self.frontends.grpc_ended.cancelled().await;
        self.stop_with_clients_connected().await;
    }

    async fn finish(&mut self) {
        self.frontends.close().await;
        let shutdown = self.shutdown.take().expect("stopped once");
        // Cancelled requests are pruned once a second, so some may remain.
        let left = shutdown.stop(Duration::from_secs(5)).await;
        assert_eq!(left, 0, "permits are still held");
    }
}

/// A process with one service task of this type.
pub fn task_process(id: &str, job_type: &str) -> String {
    process(
        id,
        &format!(
            r#"<startEvent id="start"/><sequenceFlow id="f1" sourceRef="start" targetRef="task"/>
            <serviceTask id="task"><extensionElements><zeebe:taskDefinition type="{job_type}"/>
            </extensionElements></serviceTask>
            <sequenceFlow id="f2" sourceRef="task" targetRef="end"/><endEvent id="end"/>"#
        ),
    )
}

/// A process that completes immediately.
pub fn empty_process(id: &str) -> String {
    process(
        id,
        r#"<startEvent id="s"/><sequenceFlow id="f" sourceRef="s" targetRef="e"/><endEvent id="e"/>"#,
    )
}

/// A process that contains these elements.
pub fn process(id: &str, inner: &str) -> String {
    format!(
        r#"<?xml version="1.0" encoding="UTF-8"?>
<definitions xmlns="http://www.omg.org/spec/BPMN/20100524/MODEL"
    xmlns:zeebe="http://camunda.org/schema/zeebe/1.0"
    xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" targetNamespace="t">
  <process id="{id}" isExecutable="true">{inner}</process>
</definitions>"#
    )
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
