//! Tests of the xDS service for gRPC clients that balance load themselves.

use std::assert_matches;
use std::time::Duration;

use beegate::config::{AuthenticationMode, Config};
use beegate_api::grpc::proto as pb;
use beegate_api::grpc::xds::ResourceType;
use beegate_api::grpc::xds::proto::envoy::config::core::v3 as core;
use beegate_api::grpc::xds::proto::envoy::config::endpoint::v3 as eds;
use beegate_api::grpc::xds::proto::envoy::service::discovery::v3 as discovery;
use beegate_api::grpc::xds::proto::google::rpc;
use harness::TEST_TIMEOUT;
use prost::Message as _;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Code, Status, Streaming};

use crate::fixture::Fixture;
use discovery::aggregated_discovery_service_client::AggregatedDiscoveryServiceClient as Client;
use discovery::{DeltaDiscoveryRequest, DiscoveryRequest, DiscoveryResponse};

fn in_fleet(config: &mut Config) {
    config.fleet.cluster_id = "blue".to_owned();
    config.fleet.rack_id = "zone-a".to_owned();
    config.fleet.load_interval = Duration::from_millis(100);
}

/// The client side of a discovery stream.
struct XdsStream {
    requests: mpsc::Sender<DiscoveryRequest>,
    responses: Streaming<DiscoveryResponse>,
}

impl XdsStream {
    async fn open(fixture: &Fixture) -> Result<Self, Status> {
        let (requests, outgoing) = mpsc::channel(16);
        let mut client = Client::new(fixture.channel().await);
        let responses = client.stream_aggregated_resources(ReceiverStream::new(outgoing)).await?;
        Ok(Self { requests, responses: responses.into_inner() })
    }

    async fn subscribe(&self, kind: ResourceType, nonce: &str, error: Option<&str>) {
        let locality =
            Some(core::Locality { zone: "zone-b".to_owned(), ..core::Locality::default() });
        let node = core::Node { id: "worker".to_owned(), locality, metadata: None };
        let request = DiscoveryRequest {
            node: Some(node),
            type_url: kind.url(),
            resource_names: vec!["beegate".to_owned()],
            response_nonce: nonce.to_owned(),
            error_detail: error.map(|text| rpc::Status { code: 3, message: text.to_owned() }),
            ..DiscoveryRequest::default()
        };
        self.requests.send(request).await.expect("the stream is open");
    }

    async fn recv(&mut self) -> Result<Option<DiscoveryResponse>, Status> {
        tokio::time::timeout(TEST_TIMEOUT, self.responses.message()).await.expect("in time")
    }

    async fn next_response(&mut self) -> DiscoveryResponse {
        self.recv().await.expect("no error").expect("a response")
    }
}

/// Priority, zone and ports of each locality.
fn localities(response: &DiscoveryResponse) -> Vec<(u32, String, Vec<u32>)> {
    let [resource] = response.resources.as_slice() else { panic!("{response:?}") };
    let assignment = eds::ClusterLoadAssignment::decode(resource.value.as_slice()).expect("one");
    let summarize = |locality: eds::LocalityLbEndpoints| {
        let ports = locality.lb_endpoints.into_iter().filter_map(|one| {
            let eds::lb_endpoint::HostIdentifier::Endpoint(endpoint) = one.host_identifier?;
            let core::address::Address::SocketAddress(socket) = endpoint.address?.address?;
            let core::socket_address::PortSpecifier::PortValue(port) = socket.port_specifier?;
            (socket.address == "127.0.0.1").then_some(port)
        });
        let ports = ports.collect();
        (locality.priority, locality.locality.unwrap_or_default().zone, ports)
    };
    assignment.endpoints.into_iter().map(summarize).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn clients_receive_the_gateways_and_every_change() {
    let events = harness::events::Events::capture();
    use ResourceType::{Cluster, Endpoints, Listener, Route};
    let fixture = Fixture::start(in_fleet).await;
    fixture.gateway.fleet().serve(fixture.grpc.port(), None);
    let mut xds = XdsStream::open(&fixture).await.expect("opens");
    for kind in [Listener, Route, Cluster] {
        xds.subscribe(kind, "", None).await;
        let response = xds.next_response().await;
        assert_eq!((response.type_url, response.resources.len()), (kind.url(), 1));
        xds.subscribe(kind, &response.nonce, None).await;
    }
    xds.subscribe(Endpoints, "", None).await;
    let alone = xds.next_response().await;
    let first = u32::from(fixture.grpc.port());
    assert_eq!(localities(&alone), [(0, "zone-a".to_owned(), vec![first])]);
    xds.subscribe(Endpoints, &alone.nonce, Some("not today")).await;

    let mut config = fixture.config.clone();
    in_fleet(&mut config);
    config.fleet.rack_id = "zone-b".to_owned();
    let other = Fixture::joining(config, fixture.broker()).await;
    other.gateway.fleet().serve(1, None);
    let two = xds.next_response().await;
    let expected = [(0, "zone-b".to_owned(), vec![1]), (1, "zone-a".to_owned(), vec![first])];
    assert_eq!(localities(&two), expected);
    other.gateway.fleet().leave();
    let back = xds.next_response().await;
    assert_eq!((localities(&back), &back.version_info), (localities(&alone), &alone.version_info));
    drop(other);

    // A rejection has no response that would show its arrival.
    fixture.metric_reaches(r#"beegate_xds_nacks_total{type="eds"}"#, 1).await;
    let fields = r#"node="worker" cause="not today""#;
    events.logged_with("WARN event=xds_refused_by_client type=eds version=", fields).await;
    assert_eq!(fixture.metric("beegate_xds_streams"), Some(1));
    assert_eq!(fixture.metric(r#"beegate_xds_responses_total{type="eds"}"#), Some(3));
    drop(xds);
    fixture.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn request_sizes_and_client_counts_are_limited() {
    let fixture = Fixture::start(|config| {
        in_fleet(config);
        config.fleet.xds_clients = 3;
    })
    .await;
    fixture.gateway.fleet().serve(fixture.grpc.port(), None);
    let mut greedy = XdsStream::open(&fixture).await.expect("opens");
    let request = DiscoveryRequest {
        type_url: ResourceType::Listener.url(),
        resource_names: (0..65).map(|number| number.to_string()).collect(),
        ..DiscoveryRequest::default()
    };
    greedy.requests.send(request).await.expect("open");
    assert_eq!(greedy.recv().await.expect_err("too many").code(), Code::InvalidArgument);
    let mut large = XdsStream::open(&fixture).await.expect("opens");
    let request = DiscoveryRequest { type_url: "x".repeat(40_000), ..DiscoveryRequest::default() };
    large.requests.send(request).await.expect("open");
    assert_eq!(large.recv().await.expect_err("too large").code(), Code::OutOfRange);

    let mut streams = Vec::new();
    let refused = loop {
        match XdsStream::open(&fixture).await {
            Ok(xds) => streams.push(xds),
            Err(refused) => break refused,
        }
        assert!(streams.len() <= 3);
    };
    assert_eq!(refused.code(), Code::ResourceExhausted, "{refused:?}");
    assert!(refused.message().contains("fleet.xds_clients"), "{refused:?}");
    drop((greedy, large, streams));

    let none = tokio_stream::empty::<DeltaDiscoveryRequest>();
    let delta = Client::new(fixture.channel().await).delta_aggregated_resources(none).await;
    let delta = delta.expect_err("not served");
    assert_eq!(delta.code(), Code::Unimplemented);
    assert!(delta.message().contains("StreamAggregatedResources"), "{delta:?}");
    fixture.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_silent_client_times_out() {
    let fixture = Fixture::start(|config| {
        in_fleet(config);
        config.abuse.body_timeout = Duration::from_millis(200);
    })
    .await;
    let mut silent = XdsStream::open(&fixture).await.expect("opens");
    assert_eq!(silent.recv().await.expect_err("times out").code(), Code::DeadlineExceeded);
    drop(silent);
    fixture.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn streams_end_when_the_gateway_stops() {
    let fixture = Fixture::start(in_fleet).await;
    fixture.gateway.fleet().serve(fixture.grpc.port(), None);
    let mut xds = XdsStream::open(&fixture).await.expect("opens");
    xds.subscribe(ResourceType::Endpoints, "", None).await;
    xds.next_response().await;
    let ended = tokio::spawn(async move { xds.recv().await });
    fixture.stop_with_clients_connected().await;
    let ended = ended.await.expect("no panic");
    assert_matches!(ended, Ok(None));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn xds_is_not_served_without_a_fleet() {
    type Change = fn(&mut Config);
    let changes: [Change; 3] = [
        |_| (),
        |config| {
            in_fleet(config);
            config.fleet.xds = false;
        },
        |config| {
            in_fleet(config);
            config.compatibility.exact = true;
        },
    ];
    for change in changes {
        let fixture = Fixture::start(change).await;
        let refused = XdsStream::open(&fixture).await.err().expect("not there");
        assert_eq!(refused.code(), Code::Unimplemented, "{refused:?}");
        fixture.end().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn callers_must_authenticate_unless_anonymous_access_is_enabled() {
    for anonymous in [false, true] {
        let fixture = Fixture::start(|config| {
            in_fleet(config);
            config.fleet.xds_anonymous = anonymous;
            config.authentication.mode = AuthenticationMode::Basic;
            config.authentication.users = vec![crate::setup::demo_user(&[])];
        })
        .await;
        fixture.gateway.fleet().serve(fixture.grpc.port(), None);
        let opened = XdsStream::open(&fixture).await;
        match opened {
            Err(refused) => assert_eq!((anonymous, refused.code()), (false, Code::Unauthenticated)),
            Ok(mut xds) => {
                assert!(anonymous);
                xds.subscribe(ResourceType::Endpoints, "", None).await;
                xds.next_response().await;
                let other = fixture.client().await.topology(pb::TopologyRequest {}).await;
                let refused = other.expect_err("only this is open");
                assert_eq!(refused.code(), Code::Unauthenticated);
            }
        }
        fixture.end().await;
    }
}
