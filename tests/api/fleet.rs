//! Tests of the fleet information that gateways report to clients and operators.

use std::net::SocketAddr;
use std::time::Duration;

use beegate::actors::Gateway;
use beegate::actors::gateway::RuleRequest;
use beegate::api::admin::{Lifecycle, serve_admin};
use beegate::api::http;
use beegate::config::{Config, JobRule, TopologyAddresses};
use harness::{Retry, eventually};
use serde_json::{Value, json};

use crate::http::{Request, get};
use crate::rest::{config, gateway};
use crate::rest_broker::view;
use crate::setup;

/// Runs `test` against REST and the admin port of a gateway that serves gRPC at port 1001.
fn served<F: Future<Output = ()>>(
    change: impl FnOnce(&mut Config),
    test: impl FnOnce(SocketAddr, SocketAddr, Gateway) -> F,
) {
    let mut config = config();
    config.fleet.member_id = "one".to_owned();
    config.fleet.rack_id = "a".to_owned();
    change(&mut config);
    actix_rt::System::new().block_on(async {
        let (gateway, shutdown) = gateway(&config, view(2, "10.0.0.5:26501"));
        let rest = http::serve(&config, gateway.clone()).expect("listens");
        let lifecycle = Lifecycle::default();
        let admin = serve_admin(&config, gateway.clone(), lifecycle, Vec::new()).expect("listens");
        let (rest_at, admin_at) = (rest.addresses[0], admin.addresses[0]);
        let handles = [rest.server.handle(), admin.server.handle()];
        actix_rt::spawn(rest.server);
        actix_rt::spawn(admin.server);
        gateway.fleet().serve(1001, Some(1002));
        let mut retry = Retry::default();
        while gateway.fleet().view().members.is_empty() {
            retry.pause("the gateway is not in its fleet view").await;
        }
        test(rest_at, admin_at, gateway.clone()).await;
        for handle in handles {
            handle.stop(false).await;
        }
        shutdown.stop(Duration::ZERO).await;
    });
}

#[test]
fn a_single_gateway_maps_every_partition_to_itself() {
    served(
        |_| {},
        |rest, admin, _| async move {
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
                let accept =
                    Request::new("GET", "/cluster/gateways").header("Accept", "text/plain");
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
        },
    );
}

#[test]
fn behind_a_balancer_only_its_address_is_advertised() {
    served(
        |config| {
            config.fleet.internal_load_balancing = false;
            config.fleet.advertised_listener = "lb.example:443".to_owned();
            config.fleet.advertised_rest = "lb.example:8443".to_owned();
            config.fleet.topology_addresses = TopologyAddresses::Gateways;
        },
        |rest, _, _| async move {
            let response = get(rest, "/cluster/gateways").await.json();
            assert_eq!(response["gateways"][0]["grpc"], "lb.example:443");
            assert_eq!(response["gateways"][0]["rest"], "lb.example:8443");
            assert_eq!(response["mapping"][1]["gateway"], "one");
            let plain = get(rest, "/cluster/gateways?format=plain").await;
            assert_eq!(plain.body, "lb.example:443\n");
            let topology = get(rest, "/v2/topology").await.json();
            assert_eq!(topology["brokers"][0]["host"], "lb.example");
            assert_eq!(topology["brokers"][0]["port"], 8443);
        },
    );
}

fn broker_of(topology: &Value) -> (&Value, &Value) {
    (&topology["brokers"][0]["host"], &topology["brokers"][0]["port"])
}

#[test]
fn topology_lists_brokers_unless_configured_to_list_gateways() {
    served(
        |_| {},
        |rest, _, _| async move {
            let topology = get(rest, "/v2/topology").await.json();
            assert_eq!(broker_of(&topology), (&json!("10.0.0.5"), &json!(26501)));
        },
    );
    let gateways = |config: &mut Config| {
        config.fleet.topology_addresses = TopologyAddresses::Gateways;
    };
    served(gateways, |rest, _, _| async move {
        let topology = get(rest, "/v2/topology").await.json();
        assert_eq!(broker_of(&topology), (&json!("127.0.0.1"), &json!(1002)));
    });
    let exact = |config: &mut Config| {
        gateways(config);
        config.compatibility.exact = true;
    };
    served(exact, |rest, _, _| async move {
        let topology = get(rest, "/v2/topology").await.json();
        assert_eq!(broker_of(&topology), (&json!("10.0.0.5"), &json!(26501)));
        assert_eq!(get(rest, "/cluster/gateways").await.status, 404);
    });
}

#[tokio::test]
async fn a_command_that_another_one_undoes_names_it() {
    let mut config = setup::config();
    config.fleet.cluster_id = "rules".to_owned();
    config.fleet.secret =
        serde_json::from_value(json!("the secret of this fleet")).expect("a secret");
    let broker = beegate::broker::start(&config.broker, &config.cluster).expect("a broker");
    let mut member = async |name: &str| {
        (config.cluster.member_id, config.fleet.member_id) = (name.to_owned(), name.to_owned());
        let (gateway, shutdown) = setup::start_gateway(&config, &broker).await;
        gateway.fleet().serve(harness::ports::next(), None);
        (gateway, setup::StopOnDrop::from(shutdown))
    };
    let ((first, _first), (second, _second)) = (member("g0").await, member("g1").await);
    let sees_both = |gateway: &Gateway| gateway.fleet().view().members.len() == 2;
    eventually("a fleet", || sees_both(&first) && sees_both(&second)).await;
    let request = |remove| RuleRequest {
        rule: JobRule { job_type: "mail".to_owned(), ..JobRule::default() },
        duration: None,
        remove,
        by: None,
        reason: Some("still down".to_owned()),
    };
    let (first, second) = (first.workers(), second.workers());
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
