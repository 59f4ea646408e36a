//! The metrics of a partition whose leader is slow, lost, unreachable or overloaded.

use beegate_model::ErrorCode;
use harness::broker::{FakeBroker, view};
use harness::views::one_broker;
use harness::{Retry, TEST_TIMEOUT, ports, soon};
use serde_json::json;
use tokio::task::JoinHandle;

use crate::fixture::{Fixture, complete, creation};
use crate::http::{get, post};
use crate::setup::config;

/// A gateway that waits for the leader of partition 1 as long as the test does.
fn gateway(leader: &impl ToString, adaptive: bool) -> Fixture {
    let mut config = config();
    config.cluster.request_timeout = 3 * TEST_TIMEOUT;
    config.cluster.connect_timeout = 3 * TEST_TIMEOUT;
    config.limits.in_flight_per_partition = 77;
    config.limits.adaptive_concurrency = adaptive;
    Fixture::detached(config, one_broker(1, &leader.to_string()))
}

/// Completes a job of partition 1 in the background. The task returns whether that succeeded.
async fn completion(fixture: &Fixture) -> JoinHandle<bool> {
    let mut client = fixture.client().await;
    tokio::spawn(async move { complete(&mut client, (1 << 51) + 1).await.is_ok() })
}

#[tokio::test]
async fn commands_are_counted_until_their_response_even_if_it_is_late() {
    let broker = FakeBroker::start(&[1]).await;
    let mut arrived = broker.hold();
    let fixture = gateway(&broker.address, false);
    let metrics = fixture.monitor();
    metrics.show(r#"beegate_partition_latency_seconds{partition="1"} 0"#).await;
    metrics.show(r#"beegate_partition_probes_total{partition="1"} 0"#).await;
    let failing = completion(&fixture).await;
    let first = soon(arrived.recv()).await.expect("a command");
    let abandoned = completion(&fixture).await;
    let second = soon(arrived.recv()).await.expect("a command");
    metrics.show(r#"beegate_partition_in_flight{partition="1"} 2"#).await;
    metrics.until(r#"beegate_partition_probes_total{partition="1"}"#, |count| count > 0.0).await;

    first.fail(ErrorCode::InternalError, "a fault");
    assert!(!soon(failing).await.expect("no panic"));
    metrics.until(r#"beegate_partition_latency_seconds{partition="1"}"#, |time| time > 0.0).await;
    let labels = r#"partition="1",requestType="JOB#COMPLETE""#;
    metrics.show(&format!("zeebe_gateway_total_requests_total{{{labels}}} 1")).await;
    let failed =
        format!(r#"zeebe_gateway_failed_requests_total{{{labels},error="INTERNAL_ERROR"}} 1"#);
    metrics.show(&failed).await;

    abandoned.abort();
    metrics.show(r#"beegate_partition_in_flight{partition="1"} 0"#).await;
    metrics.show(r#"beegate_partition_late_replies_total{partition="1"} 0"#).await;
    second.complete();
    metrics.show(r#"beegate_partition_late_replies_total{partition="1"} 1"#).await;
}

#[tokio::test]
async fn the_admin_port_shows_commands_in_their_partition_and_in_the_history() {
    let broker = FakeBroker::start(&[1]).await;
    let fixture = gateway(&broker.address, false);
    let admin = fixture.open_admin();
    let first_point_with = async |field: &str| {
        let mut retry = Retry::default();
        loop {
            let history = get(admin, "/history").await.json();
            let points = history["points"].as_array().expect("a list");
            if let Some(index) = points.iter().position(|point| point[field].as_f64() > Some(0.0)) {
                return (index, points[index].clone());
            }
            retry.pause(field).await;
        }
    };
    // The thread that responds has then taken the first sample.
    assert_eq!(get(admin, "/history").await.json()["interval_ms"], 5_000);
    assert!(soon(completion(&fixture).await).await.expect("no panic"));
    let (success, _) = first_point_with("p50_ms").await;
    broker.on_command(|arrived| arrived.fail(ErrorCode::InternalError, "a fault"));
    assert!(!soon(completion(&fixture).await).await.expect("no panic"));
    let (failure, point) = first_point_with("errors_per_second").await;
    assert!(success < failure, "the earlier point stays");
    // One error in an interval of at least 5 s.
    assert!(point["errors_per_second"].as_f64() <= Some(0.2), "{point}");

    let partition = get(admin, "/partitions").await.json()[0].take();
    let counts = ["term", "requests", "errors", "ejections"].map(|field| &partition[field]);
    assert_eq!(json!(counts), json!([1, 2, {"INTERNAL_ERROR": 1}, 0]), "{partition}");
    assert_eq!(partition["by_type"][0]["type"], "JOB#COMPLETE");
}

#[tokio::test]
async fn a_lost_leader_is_ejected_until_it_is_back() {
    let broker = FakeBroker::start(&[1]).await;
    let address = broker.address.clone();
    let fixture = gateway(&address, false);
    let metrics = fixture.monitor();
    metrics.show(r#"beegate_partition_connects_total{partition="1"} 1"#).await;
    metrics.show(r#"beegate_partition_losses_total{partition="1"} 0"#).await;
    metrics.show(r#"beegate_partition_ejections_total{partition="1"} 0"#).await;

    drop(broker);
    metrics.show(r#"beegate_partition_connected{partition="1"} 0"#).await;
    metrics.show(r#"beegate_partition_ejected{partition="1"} 1"#).await;
    metrics.show(r#"beegate_partition_ejections_total{partition="1"} 1"#).await;
    metrics.until(r#"beegate_partition_losses_total{partition="1"}"#, |count| count > 1.0).await;

    let _broker = FakeBroker::start_at(&[1], address.port).await;
    metrics.show(r#"beegate_partition_connects_total{partition="1"} 2"#).await;
    metrics.show(r#"beegate_partition_connected{partition="1"} 1"#).await;
    metrics.show(r#"beegate_partition_ejected{partition="1"} 0"#).await;
    assert!(soon(completion(&fixture).await).await.expect("no panic"));
    let labels = r#"partition="1",requestType="JOB#COMPLETE",le="+Inf""#;
    metrics.show(&format!("zeebe_gateway_request_latency_seconds_bucket{{{labels}}} 1")).await;
}

#[tokio::test]
async fn commands_wait_for_a_connection_until_their_timeout() {
    // It never completes a handshake.
    let silent = std::net::TcpListener::bind(ports::address()).expect("a port");
    let fixture = gateway(&silent.local_addr().expect("bound"), false);
    let metrics = fixture.monitor();
    let _waiting = completion(&fixture).await;
    metrics.show(r#"beegate_partition_pending{partition="1"} 1"#).await;
    metrics.show(r#"beegate_partition_timeouts_total{partition="1"} 0"#).await;
    let brief = r#"{"processDefinitionId":"p","awaitCompletion":true,"requestTimeout":1000}"#;
    assert_eq!(post(fixture.rest, "/v2/process-instances", brief).await.status, 504);
    metrics.show(r#"beegate_partition_timeouts_total{partition="1"} 1"#).await;
    fixture.gateway.publish(view(2, &[None]));
    metrics.show(r#"beegate_partition_pending{partition="1"} 0"#).await;
}

#[tokio::test]
async fn backpressure_lowers_the_adaptive_limit() {
    const LIMIT: &str = r#"beegate_partition_limit{partition="1"}"#;
    const LOWERED: &str = r#"beegate_partition_limit_lowered_total{partition="1"}"#;
    const THROTTLED: &str = r#"beegate_partition_throttled_total{partition="1"}"#;
    let broker = FakeBroker::start(&[1]).await;
    // The commands that it keeps fill the lowered limit.
    let mut kept = Vec::new();
    broker.on_command(move |arrived| {
        if kept.len() < 10 {
            kept.push(arrived);
        } else {
            arrived.fail(ErrorCode::ResourceExhausted, "full");
        }
    });
    let fixture = gateway(&broker.address, true);
    let metrics = fixture.monitor();
    for sample in [format!("{LIMIT} 77"), format!("{LOWERED} 0"), format!("{THROTTLED} 0")] {
        metrics.show(&sample).await;
    }
    let client = fixture.client().await;
    let mut retry = Retry::default();
    // The limit recovers by itself, so the load continues until it is seen.
    while metrics.value(THROTTLED).await == Some(0.0) || metrics.value(LIMIT).await == Some(77.0) {
        let mut client = client.clone();
        tokio::spawn(async move { client.create_process_instance(creation("p", "")).await });
        retry.pause("a lowered limit refuses no command").await;
    }
    metrics.until(LOWERED, |count| count > 0.0).await;
}
