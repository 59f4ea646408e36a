//! End to end: client, gRPC, actors, gossip, transport and the embedded broker.

use beegate::actors::gateway::Shutdown;
use beegate::broker::{self, BrokerHandle};
use harness::{Retry, TEST_TIMEOUT, eventually};

use super::*;
use crate::setup::{Frontends, start_gateway};

const PROCESS: &str = r#"<?xml version="1.0" encoding="UTF-8"?>
<definitions xmlns="http://www.omg.org/spec/BPMN/20100524/MODEL"
    xmlns:zeebe="http://camunda.org/schema/zeebe/1.0" targetNamespace="t">
  <process id="waits" isExecutable="true">
    <startEvent id="start"/>
    <sequenceFlow id="f1" sourceRef="start" targetRef="task"/>
    <serviceTask id="task"><extensionElements>
      <zeebe:taskDefinition type="t"/></extensionElements></serviceTask>
    <sequenceFlow id="f2" sourceRef="task" targetRef="end"/>
    <endEvent id="end"/>
  </process>
</definitions>"#;

struct System {
    client: GatewayClient<Channel>,
    gateway: Gateway,
    _frontends: Frontends,
    shutdown: Option<Shutdown>,
    _broker: BrokerHandle,
}

async fn system() -> System {
    let mut config = crate::setup::config();
    // No probe may rescue a poll that misses its notification before the test times out.
    config.long_polling.probe_timeout = Duration::from_secs(600);
    let broker = broker::start(&config.broker, &config.cluster).unwrap();
    let (gateway, shutdown) = start_gateway(&config, &broker).await;
    let frontends = Frontends::open(&config, &gateway);
    let mut client = GatewayClient::new(frontends.channel().await);
    let resource = pb::Resource { name: "p.bpmn".into(), content: PROCESS.into() };
    let deploy = pb::DeployResourceRequest { resources: vec![resource], tenant_id: String::new() };
    client.deploy_resource(deploy).await.unwrap();
    System { client, gateway, _frontends: frontends, shutdown: Some(shutdown), _broker: broker }
}

impl System {
    /// Starts an instance; deployments reach the other partitions a moment later.
    async fn create(&mut self) -> i64 {
        let mut retry = Retry::default();
        loop {
            let request = pb::CreateProcessInstanceRequest {
                bpmn_process_id: "waits".into(),
                version: -1,
                variables: r#"{"a":1}"#.into(),
                ..Default::default()
            };
            match self.client.create_process_instance(request).await {
                Ok(created) => return created.into_inner().process_instance_key,
                Err(status) if status.code() == Code::NotFound => {
                    retry.pause(&format!("{status}")).await;
                }
                Err(status) => panic!("{status}"),
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_notification_wakes_a_poll_and_a_stream_gets_pushed_jobs() {
    let mut system = system().await;
    let mut poller = system.client.clone();
    let poll = tokio::spawn(async move {
        let mut stream = poller.activate_jobs(activation(60_000)).await?.into_inner();
        stream.message().await
    });
    // The poll waits once all three partitions have replied without jobs.
    eventually("the poll waits", || {
        let actors = system.gateway.actors();
        let jobs = actors.iter().find(|actor| actor.kind == "job-activation").unwrap();
        jobs.observed["questions"] == 3 && jobs.observed["questions_under_way"] == 0
    })
    .await;
    let instance = system.create().await;
    let polled = tokio::time::timeout(TEST_TIMEOUT, poll).await.expect("woken").unwrap().unwrap();
    let job = polled.unwrap().jobs.remove(0);
    assert_eq!((job.process_instance_key, job.variables.as_str()), (instance, r#"{"a":1}"#));
    let complete = pb::CompleteJobRequest { job_key: job.key, ..Default::default() };
    system.client.complete_job(complete).await.unwrap();

    let open = pb::StreamActivatedJobsRequest {
        r#type: "t".into(),
        worker: "w".into(),
        timeout: 60_000,
        ..Default::default()
    };
    let mut stream = system.client.stream_activated_jobs(open).await.unwrap().into_inner();
    eventually("the stream is registered", || {
        let actors = system.gateway.actors();
        let streams = actors.iter().find(|actor| actor.kind == "job-streams").unwrap();
        streams.observed["shown"][0]["brokers"] == 1
    })
    .await;
    let instance = system.create().await;
    let pushed = tokio::time::timeout(TEST_TIMEOUT, stream.message()).await.expect("pushed");
    let job = pushed.unwrap().unwrap();
    assert_eq!((job.process_instance_key, job.worker.as_str()), (instance, "w"));
    let complete = pb::CompleteJobRequest { job_key: job.key, ..Default::default() };
    system.client.complete_job(complete).await.unwrap();

    // Shutdown closes the stream cleanly.
    let shutdown = system.shutdown.take().unwrap();
    let left = tokio::time::timeout(TEST_TIMEOUT, shutdown.stop(Duration::from_secs(5))).await;
    assert_eq!(left.expect("stops in time"), 0);
    assert!(stream.message().await.unwrap().is_none());
}
