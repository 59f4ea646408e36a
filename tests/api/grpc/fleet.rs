//! `beegate.fleet.v1.Fleet` with a real client.

use beegate::config::TopologyAddresses;
use beegate_api::grpc::fleet_proto as fleet;
use beegate_api::grpc::fleet_proto::fleet_client::FleetClient;
use harness::{Retry, TEST_TIMEOUT};

use super::*;

async fn client(stage: &Stage) -> FleetClient<Channel> {
    stage.fixture.gateway.fleet().serve(1001, None);
    let mut retry = Retry::default();
    while stage.fixture.gateway.fleet().view().members.is_empty() {
        retry.pause("the gateway is not in its own view").await;
    }
    FleetClient::new(stage.channel.clone())
}

#[tokio::test]
async fn the_fleet_is_reported_on_request_and_on_every_change() {
    let stage = stage(|config| {
        config.fleet.member_id = "one".to_owned();
        config.fleet.topology_addresses = TopologyAddresses::Gateways;
    })
    .await;
    let mut client = client(&stage).await;
    let request = || fleet::GatewaysRequest { client: "me".to_owned(), ..Default::default() };
    let response = client.gateways(request()).await.unwrap().into_inner();
    let gateway = &response.gateways[0];
    assert_eq!((gateway.member_id.as_str(), gateway.grpc.as_str()), ("one", "127.0.0.1:1001"));
    assert_eq!((gateway.rest.as_str(), gateway.draining), ("", false));
    let mapped = |p: &fleet::PartitionMapping| (p.partition, p.broker, p.gateway.clone());
    let mapping: Vec<_> = response.mapping.iter().map(mapped).collect();
    assert_eq!(mapping[0], (1, Some(0), "one".to_owned()));
    assert_eq!(mapping.len(), 3);

    let mut watch = client.watch(request()).await.unwrap().into_inner();
    let first = watch.message().await.unwrap().expect("the fleet");
    assert_eq!(first.mapping, response.mapping);
    stage.fixture.gateway.fleet().leave();
    let leaving =
        async { while !watch.message().await.unwrap().expect("the fleet").gateways[0].draining {} };
    tokio::time::timeout(TEST_TIMEOUT, leaving).await.expect("the change is reported");
    let brokers = stage.client().topology(pb::TopologyRequest {}).await.unwrap().into_inner();
    assert_eq!((brokers.brokers[0].host.as_str(), brokers.brokers[0].port), ("127.0.0.1", 1001));

    // A watch does not delay the shutdown.
    stage.fixture.frontends.close().await;
    let ended = tokio::time::timeout(TEST_TIMEOUT, async {
        while watch.message().await.unwrap().is_some() {}
    });
    ended.await.expect("the watch ends with OK");
}

#[tokio::test]
async fn long_requests_are_refused_and_exact_mode_hides_the_service() {
    let served = stage(|_| {}).await;
    let long = fleet::GatewaysRequest { client: "c".repeat(300), ..Default::default() };
    let status = client(&served).await.gateways(long).await.unwrap_err();
    assert_eq!(status.code(), Code::InvalidArgument);
    let exact = stage(|config| config.compatibility.exact = true).await;
    let request = fleet::GatewaysRequest::default();
    let status = client(&exact).await.gateways(request).await.unwrap_err();
    assert_eq!(status.code(), Code::Unimplemented);
    assert_eq!(status.message(), "Method not found: beegate.fleet.v1.Fleet/Gateways");
}
