//! The cluster, the fleet and the gateway's own actors, as an operator sees them.

use std::time::Duration;

use beegate_model::{ChangeStatus, ConfigurationView, Millis};
use beegate_model::{MemberId, MemberState, MemberView, PartitionRole};
use beegate_wire::Address;
use harness::broker::{FakeBroker, view};
use harness::events::Events;
use harness::process::{Running, on_loopback};
use harness::{Retry, TEST_TIMEOUT, ports};

use crate::fixture::Fixture;
use crate::http::{Request, get, post};
use crate::setup::config;

#[tokio::test]
async fn the_view_gives_the_numbers_of_brokers_partitions_and_leaders() {
    let fixture = Fixture::without_brokers(config());
    let metrics = fixture.monitor();
    metrics.show("beegate_brokers 0").await;
    metrics.show("beegate_partitions 0").await;
    let closed = Address::new("127.0.0.1", ports::next());
    let mut cluster = view(1, &[Some(&closed), None, Some(&closed), Some(&closed)]);
    cluster.cluster_size = 5;
    cluster.partitions[3].leader = None;
    cluster.brokers[2].replicas[0].role = PartitionRole::Follower;
    cluster.configuration = Some(ConfigurationView {
        version: 7,
        last_change: 0,
        change: 8,
        change_version: 1,
        status: ChangeStatus::Failed,
        pending: 2,
        completed: 1,
    });
    fixture.gateway.publish(cluster);
    metrics.show("zeebe_cluster_changes_operations_pending 2").await;
    metrics.show(r#"zeebe_cluster_changes_status{zeebe_cluster_changes_status="FAILED"} 1"#).await;
    metrics.show("beegate_cluster_size 5").await;
    metrics.show("beegate_partitions 4").await;
    metrics.show("beegate_brokers 3").await;
    metrics.show("beegate_partitions_with_leader 2").await;
    metrics.show(r#"zeebe_gateway_topology_partition_roles{partition="3",broker="2"} 3"#).await;
    metrics.show(r#"zeebe_gateway_topology_partition_roles{partition="4",broker="3"} 0"#).await;
}

#[tokio::test]
async fn a_gateway_that_hears_a_leader_but_cannot_reach_it_is_cut_off() {
    let events = Events::capture();
    let leader = Address::new("127.0.0.1", ports::next());
    let silent = Address::new("127.0.0.1", ports::next());
    let mut cluster = view(1, &[Some(&leader), Some(&silent)]);
    let fixture = Fixture::detached(config(), cluster.clone());
    let member = |id: &str, address: &Address, last_seen| MemberView {
        id: MemberId::new(id),
        address: address.to_string(),
        state: MemberState::Alive,
        incarnation: 42,
        version: None,
        is_broker: true,
        last_seen,
    };
    let mut retry = Retry::default();
    while events.with("WARN event=gateway_cut_off known_brokers=2").is_empty() {
        cluster.members =
            vec![member("0", &leader, fixture.gateway.now()), member("1", &silent, Millis(0))];
        fixture.gateway.publish(cluster.clone());
        retry.pause("the gateway is not cut off").await;
    }
    // The verdict needs no monitoring port.
    assert!(*fixture.gateway.cut_off().borrow());
    fixture.monitor().show(r#"zeebe_smp_members_incarnation_number{memberId="0"} 42"#).await;
    let _broker = FakeBroker::start_at(&[1], leader.port).await;
    events.logged("INFO event=gateway_reconnected").await;
}

#[tokio::test]
async fn failed_management_operations_and_searches_name_the_address() {
    let events = Events::capture();
    let closed = Address::new("127.0.0.1", ports::next());
    let mut config = config();
    config.authentication.mode = beegate::config::AuthenticationMode::None;
    config.rest.reads_from = vec![format!("http://{closed}").into()];
    let fixture = Fixture::detached(config, view(1, &[Some(&closed)]));
    Request::new("POST", "/actuator/rebalance").send(fixture.open_admin()).await;
    let cause = format!("cannot connect to {closed}");
    for event in [
        "WARN event=management_request_failed operation=rebalance asked_by=127.0.0.1",
        "INFO event=management_operation operation=rebalance parameters=\"Rebalance\" asked_by=",
    ] {
        events.logged_with(event, &cause).await;
    }
    post(fixture.rest, "/v2/jobs/search", "{}").await;
    events.logged(&format!("WARN event=reads_address_failed address=http://{closed} cause=")).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_members_of_a_fleet_are_counted_by_state() {
    let fixture = Fixture::start(|config| {
        config.fleet.cluster_id = "blue".to_owned();
        config.cluster.membership.probe_timeout = Duration::from_secs(2);
        config.cluster.membership.failure_timeout = 3 * TEST_TIMEOUT;
    })
    .await;
    let metrics = fixture.monitor();
    fixture.frontends.lifecycle.started();
    fixture.gateway.fleet().serve(fixture.grpc.port(), None);
    // A process, because a fixture cannot stop without leaving the cluster.
    let contact = format!("cluster.initial_contact_points={}", fixture.broker().internal_address());
    let other =
        Running::start(on_loopback().args(["--set=fleet.cluster_id=blue", "--set", &contact]));
    metrics.show(r#"beegate_fleet_members{state="usable"} 2"#).await;
    fixture.gateway.fleet().leave();
    metrics.show(r#"beegate_fleet_members{state="draining"} 1"#).await;
    metrics.show(r#"beegate_fleet_members{state="suspect"} 0"#).await;
    drop(other);
    metrics.show(r#"beegate_fleet_members{state="suspect"} 1"#).await;
    metrics.show(r#"beegate_fleet_members{state="usable"} 0"#).await;
    metrics.until("beegate_gossip_probes_failed_total", |count| count > 0.0).await;
    metrics.until("beegate_fleet_announced_total", |count| count > 0.0).await;
}

#[tokio::test]
async fn an_actor_is_counted_when_it_stalls_and_when_it_restarts() {
    let fixture = Fixture::without_brokers(config());
    let metrics = fixture.monitor();
    metrics.show(r#"beegate_actors{kind="dispatcher",state="running"} 1"#).await;
    let (release, released) = std::sync::mpsc::channel::<()>();
    fixture.gateway.first_thread().run(move || assert!(released.recv().is_err()));
    let mut retry = Retry::default();
    while metrics.value(r#"beegate_actor_depth{kind="dispatcher"}"#).await < Some(2.0) {
        fixture.gateway.publish(view(1, &[None]));
        retry.pause("no message waits").await;
    }
    metrics.show(r#"beegate_actors_stalled{kind="dispatcher"} 1"#).await;
    drop(release);
    metrics.show(r#"beegate_actor_depth{kind="dispatcher"} 0"#).await;
    metrics.show(r#"beegate_actors_stalled{kind="dispatcher"} 0"#).await;

    let restarts =
        r#"beegate_actor_restarts_total{actor="dispatcher",cause="panic",kind="dispatcher"}"#;
    metrics.show(&format!("{restarts} 0")).await;
    fixture.gateway.inject_panics("dispatcher").await.expect("a kind of actor");
    metrics.show(&format!("{restarts} 1")).await;
    let problems = get(fixture.open_admin(), "/problems").await.body;
    assert!(problems.contains("dispatcher failed and was restarted"), "{problems}");
}
