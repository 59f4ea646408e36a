//! Tests of the fleet information that gateways report to clients and operators.

use beegate::config::{Config, TopologyAddresses};
use beegate_actors::Gateway;
use beegate_actors::gateway::{Effect, RuleRequest, Scope};
use beegate_broker::BrokerHandle;
use beegate_model::DEFAULT_PHYSICAL_TENANT;
use harness::eventually;
use harness::views::one_broker;
use serde_json::{Value, json};

use crate::fixture::Fixture;
use crate::http::{Request, get};
use crate::setup::{config, start_broker};

/// A gateway that announces gRPC at port 1001 and REST at port 1002.
async fn start(change: impl FnOnce(&mut Config)) -> Fixture {
    let mut config = config();
    config.fleet.member_id = "one".to_owned();
    config.fleet.rack_id = "a".to_owned();
    change(&mut config);
    let fixture = Fixture::detached(config, one_broker(2, "127.0.0.5:1"));
    let fleet = fixture.gateway.fleet();
    fleet.serve(1001, Some(1002));
    eventually("the gateway is in its fleet view", || !fleet.view().members.is_empty()).await;
    fixture
}

#[tokio::test]
async fn a_single_gateway_maps_every_partition_to_itself() {
    let fixture = start(|_| {}).await;
    let rest = fixture.rest;
    let admin = fixture.open_admin();
    let expected = json!({
        "gateways": [{
            "member_id": "one",
            "rack": "a",
            "grpc": "127.0.0.1:1001",
            "rest": "127.0.0.1:1002",
            "version": env!("CARGO_PKG_VERSION"),
            "draining": false,
            "load": { "connections": 0, "streams": 0, "polls": 0, "in_flight": 0 },
        }],
        "mapping": [
            { "partition": 1, "broker": 0, "gateway": "one" },
            { "partition": 2, "broker": 0, "gateway": "one" },
        ],
    });
    for to in [rest, admin] {
        let response = get(to, "/cluster/gateways?client=me&rack=b").await;
        let mut fleet = response.json();
        // Whether these requests are counted depends on when the load was sampled.
        let load = fleet["gateways"][0]["load"].as_object_mut().expect("an object");
        assert!(load.remove("rest_connections").is_some());
        assert_eq!((response.status, fleet), (200, expected.clone()));
        let plain = get(to, "/cluster/gateways?format=plain").await;
        assert_eq!(plain.body, "127.0.0.1:1001\n");
        let accept = Request::new("GET", "/cluster/gateways").header("Accept", "text/plain");
        let plain = accept.send(to).await;
        assert_eq!(plain.body, "127.0.0.1:1001\n", "{plain:?}");
        assert_eq!(get(to, "/cluster/gateways?format=xml").await.status, 400);
        let long = format!("/cluster/gateways?client={}", "c".repeat(300));
        assert_eq!(get(to, &long).await.status, 400);
    }
    let fleet_status = get(admin, "/fleet").await.json();
    assert_eq!(fleet_status["members"][0]["own"], true);
    assert_eq!(fleet_status["mapping"], expected["mapping"]);
    assert_eq!(fleet_status["announced"], 0);
}

#[tokio::test]
async fn behind_a_balancer_only_its_address_is_advertised() {
    let fixture = start(|config| {
        config.fleet.internal_load_balancing = false;
        config.fleet.advertised_listener = "lb.example:443".parse().expect("valid");
        config.fleet.advertised_rest = "lb.example:8443".parse().expect("valid");
        config.fleet.topology_addresses = TopologyAddresses::Gateways;
    })
    .await;
    let rest = fixture.rest;
    let response = get(rest, "/cluster/gateways").await.json();
    assert_eq!(response["gateways"][0]["grpc"], "lb.example:443");
    assert_eq!(response["gateways"][0]["rest"], "lb.example:8443");
    assert_eq!(response["mapping"][1]["gateway"], "one");
    let plain = get(rest, "/cluster/gateways?format=plain").await;
    assert_eq!(plain.body, "lb.example:443\n");
    let topology = get(rest, "/v2/topology").await.json();
    assert_eq!(topology["brokers"][0]["host"], "lb.example");
    assert_eq!(topology["brokers"][0]["port"], 8443);
}

fn broker_of(topology: &Value) -> (&Value, &Value) {
    (&topology["brokers"][0]["host"], &topology["brokers"][0]["port"])
}

#[tokio::test]
async fn topology_lists_brokers_unless_configured_to_list_gateways() {
    let fixture = start(|_| {}).await;
    let topology = get(fixture.rest, "/v2/topology").await.json();
    assert_eq!(broker_of(&topology), (&json!("127.0.0.5"), &json!(1)));
    let gateways = |config: &mut Config| {
        config.fleet.topology_addresses = TopologyAddresses::Gateways;
    };
    let fixture = start(gateways).await;
    let topology = get(fixture.rest, "/v2/topology").await.json();
    assert_eq!(broker_of(&topology), (&json!("127.0.0.1"), &json!(1002)));
    let exact = |config: &mut Config| {
        gateways(config);
        config.compatibility.exact = true;
    };
    let fixture = start(exact).await;
    let rest = fixture.rest;
    let topology = get(rest, "/v2/topology").await.json();
    assert_eq!(broker_of(&topology), (&json!("127.0.0.5"), &json!(1)));
    assert_eq!(get(rest, "/cluster/gateways").await.status, 404);
}

/// The gateways `g0` and `g1` of one fleet, and their broker.
async fn two_members(mut config: Config) -> (Fixture, Fixture, BrokerHandle) {
    config.fleet.cluster_id = "rules".to_owned();
    config.fleet.secret =
        serde_json::from_value(json!("the secret of this fleet")).expect("a secret");
    let broker = start_broker(&config);
    let mut member = async |name: &str| {
        (config.cluster.member_id, config.fleet.member_id) = (name.to_owned(), name.to_owned());
        let member = Fixture::joining(config.clone(), &broker).await;
        member.gateway.fleet().serve(member.grpc.port(), None);
        member
    };
    let first = member("g0").await;
    let second = member("g1").await;
    let sees_both = |gateway: &Gateway| gateway.fleet().view().members.len() == 2;
    eventually("a fleet", || sees_both(&first.gateway) && sees_both(&second.gateway)).await;
    (first, second, broker)
}

#[tokio::test]
async fn behind_a_balancer_a_gateway_names_no_other_member() {
    let mut config = config();
    config.fleet.internal_load_balancing = false;
    config.fleet.advertised_listener = "lb.example:443".parse().expect("valid");
    config.fleet.topology_addresses = TopologyAddresses::Gateways;
    let members = two_members(config).await;
    for (member, other) in [(&members.0, "g1"), (&members.1, "g0")] {
        let fleet = get(member.rest, "/cluster/gateways").await;
        assert!(fleet.status == 200 && !fleet.body.contains(other), "{fleet:?}");
        // It announces no address for REST.
        let topology = get(member.rest, "/v2/topology").await.json();
        assert_eq!(broker_of(&topology), (&json!("lb.example"), &json!(443)));
        assert_eq!(fleet.header("cache-control"), Some("no-store"));
    }
}

#[tokio::test]
async fn a_command_that_another_one_undoes_names_it() {
    let members = two_members(config()).await;
    let first = &members.0.gateway;
    let second = &members.1.gateway;
    let request = |remove| RuleRequest {
        scope: Scope {
            physical_tenant: DEFAULT_PHYSICAL_TENANT.to_owned(),
            job_type: "mail".to_owned(),
            tenant: None,
        },
        effects: vec![Effect::Pause],
        duration: None,
        remove,
        by: None,
        reason: Some("still down".to_owned()),
    };
    let first = first.workers();
    let second = second.workers();
    first.change(request(false)).await.expect("paused");
    eventually("the pause arrives", || !second.rules().is_empty()).await;
    // Without a budget, the resumption takes effect but reads no response until it is polled again.
    while tokio::task::coop::has_budget_remaining() {
        tokio::task::coop::consume_budget().await;
    }
    let mut resume = std::pin::pin!(first.change(request(true)));
    assert!(futures::poll!(&mut resume).is_pending());
    eventually("the resumption arrives", || second.rules().is_empty()).await;
    second.change(request(false)).await.expect("paused again");
    eventually("the second pause arrives", || !first.rules().is_empty()).await;
    let other = "'mail' was paused by another command meanwhile (gateway g1, reason: still down)";
    assert_eq!(resume.await.expect_err("a conflict").to_string(), other);
}
