//! A leader that is slow, frozen, lost or replaced.

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpListener;

use super::*;
use crate::tests::failures::raw_broker;
use beegate_net::Messenger;
use beegate_wire::frame::Handshake;

#[actix_rt::test]
async fn each_command_is_counted_until_its_response_or_a_minute_after_its_timeout() {
    let mut scene = Scene::start(patient()).await;
    scene.rests(LEADER).await;
    scene.shows(LEADER, json!({"sent": 0, "bursts": 0, "in_flight": 0, "latency_ms": 0.0})).await;
    let (_answered, first) = scene.send(keyed(1, 1)).await;
    let kind = CommandKind::CreateProcessInstanceWithResult;
    let (abandoned, second) = scene.send(Command { kind, ..creation() }).await;
    scene.pass(1_600).await;
    scene.shows(LEADER, json!({"sent": 2, "bursts": 2, "in_flight": 2, "received": 0})).await;
    first.complete();
    scene.shows(LEADER, json!({"received": 1, "latency_ms": 100.0, "abandoned": 0})).await;
    scene.pass(4_000).await;
    abandoned.abort();
    scene.pass(1_100).await;
    scene.shows(LEADER, json!({"in_flight": 0, "abandoned": 1, "late_replies": 0})).await;
    scene.pass(4_000).await;
    second.complete();
    scene.rests(LEADER).await;
    scene.shows(LEADER, json!({"abandoned": 0, "late_replies": 1, "timeouts": 0})).await;

    let (timed_out, third) = scene.send(within(100, keyed(1, 3))).await;
    scene.pass(150).await;
    assert_failed(timed_out, "timed out in PT0.1S");
    scene.pass(59_000).await;
    scene.shows(LEADER, json!({"abandoned": 1, "timeouts": 1, "unknown_replies": 0})).await;
    scene.rests(LEADER).await;
    third.complete();
    scene.shows(LEADER, json!({"abandoned": 0, "unknown_replies": 1, "probes": 1})).await;
    scene.shows(LEADER, json!({"connects": 1, "ejections": 0})).await;
    assert_eq!([logged("hint=Responded"), logged("hint=Lost")], [1, 0]);
    let outcomes = ["SUCCESS", "Timeout"];
    assert_eq!(outcomes.map(|it| scene.metric("zeebe_messaging_response_count", it)), [1.0, 1.0]);
    scene.send(keyed(1, 4)).await.0.abort();
    scene.rests(LEADER).await;
}

#[actix_rt::test]
async fn a_leader_is_lost_and_comes_back() {
    let mut scene = Scene::start(patient()).await;
    let address = scene.link.address.to_string();
    let since = scene.gateway.now();
    let (lost, _unanswered) = scene.send(unrepeatable(1, 1)).await;
    scene.pass(1_100).await;
    scene.elect(1, &scene.link.address).await;
    let connection = json!({"leader": 0, "address": address, "since": since});
    scene.shows(LEADER, json!({"connection": connection, "in_flight": 1, "losses": 0})).await;

    // The connection has worked, so the first attempt to connect follows at once.
    scene.link.set(Mode::Cut);
    let since = scene.gateway.now();
    let connection = json!({"state": "backing_off", "failures_in_a_row": 1, "since": since});
    scene.shows(LEADER, json!({"connection": connection, "losses": 2, "ejections": 1})).await;
    assert_failed(lost, "was closed");
    assert_eq!(scene.metric("zeebe_messaging_response_count", "ConnectionClosed"), 1.0);
    assert_eq!([logged("hint=Lost"), logged("event=partition_ejected")], [1, 0]);
    scene.pass(5_000).await;
    let ejected = json!({"health": "unreachable", "ejected_since": since, "in_flight": 0});
    scene.shows(LEADER, ejected).await;
    assert!(scene.actor(LEADER)["connection"]["error"].as_str().unwrap().contains(&address));
    assert!((5..=9).contains(&scene.actor(LEADER)["losses"].as_u64().unwrap()), "it backs off");
    assert_eq!(logged("WARN event=leader_unreachable partition=1"), 1);
    assert_eq!(logged("WARN event=partition_ejected partition=1 cause=unreachable"), 1);

    scene.link.set(Mode::Open);
    scene.pass_until("restored", || logged("event=partition_restored partition=1") == 1).await;
    let connection = json!({"state": "connected", "failures_in_a_row": 0, "error": null});
    scene.shows(LEADER, json!({"connection": connection, "connects": 2})).await;
    scene.shows(LEADER, json!({"health": "healthy", "ejected_since": null})).await;
    scene.send(keyed(1, 2)).await.1.complete();
    scene.shows(LEADER, json!({"received": 1})).await;
    scene.gateway.publish(view(1, &[None]));
    scene.shows(LEADER, json!({"connection": {"state": "no_leader", "error": null}})).await;
    scene.elect(1, &scene.link.address).await;
    scene.rests(LEADER).await;
    scene.link.set(Mode::Cut);
    scene.shows(LEADER, json!({"connection": {"failures_in_a_row": 1}, "ejections": 2})).await;
    scene.pass_until("logged without a command", || logged("event=partition_ejected") == 2).await;

    // The fault outlasts a time without a leader, but not the partition.
    scene.gateway.publish(view(1, &[None]));
    scene.shows(LEADER, json!({"connection": {"state": "no_leader", "leader": null}})).await;
    assert!(scene.actor(LEADER)["connection"]["error"].is_string());
    scene.link.set(Mode::Frozen);
    scene.gateway.publish(view(1, &[Some(&scene.link.address)]));
    let connection = json!({"state": "connecting"});
    scene.shows(LEADER, json!({"connection": connection, "health": "unreachable"})).await;
    scene.gateway.publish(view(2, &[]));
    scene.link.set(Mode::Open);
    scene.rests(LEADER).await;
    scene.shows(LEADER, json!({"connection": {"state": "no_leader"}, "health": "healthy"})).await;
}

#[actix_rt::test]
async fn a_frozen_leader_is_ejected_after_a_second_and_loses_its_connection_after_15() {
    let scene = Scene::start(patient()).await;
    scene.link.set(Mode::Frozen);
    let lost = call(&scene.session, unrepeatable(1, 1));
    for (millis, health, is_reachable) in
        [(950, "healthy", true), (100, "silent", true), (14_200, "silent", false)]
    {
        scene.pass(millis).await;
        scene.shows(LEADER, json!({"health": health, "losses": 0})).await;
        let status = scene.gateway.statuses::<crate::leader::LeaderStatus>().remove(0).observed;
        assert_eq!(status.is_reachable(scene.gateway.now()), is_reachable);
    }
    scene.pass(500).await;
    assert_failed(lost, "nothing received from the peer for 15s");

    // A new leader inherits no fault. Commands wait while it does not complete the handshake.
    scene.gateway.publish(view(2, &[Some(&scene.link.address)]));
    let connection = json!({"state": "connecting", "failures_in_a_row": 0});
    scene.shows(LEADER, json!({"connection": connection, "health": "healthy"})).await;
    let [brief, abandoned, _patient] =
        [2_000, 60_000, 60_000].map(|millis| call(&scene.session, within(millis, keyed(1, 1))));
    scene.pass(1_100).await;
    scene.shows(LEADER, json!({"waiting_for_connection": 3, "timeouts": 0})).await;
    abandoned.abort();
    scene.pass(950).await;
    assert_failed(brief, "timed out after PT2S");
    scene.pass(1_100).await;
    scene.shows(LEADER, json!({"waiting_for_connection": 1, "timeouts": 1})).await;
    scene.gateway.publish(view(3, &[None]));
    scene.shows("dispatcher", json!({"waiting_for_retry": 1})).await;
    scene.shows(LEADER, json!({"messages_out": 1})).await;
}

#[actix_rt::test]
async fn a_write_that_is_blocked_for_15_seconds_closes_the_connection() {
    let scene = Scene::start(patient()).await;
    scene.link.set(Mode::Frozen);
    let large = Command { value: vec![0; 16 << 20].into(), ..unrepeatable(1, 1) };
    let blocked = call(&scene.session, large);
    scene.pass(14_900).await;
    let unsent = call(&scene.session, unrepeatable(1, 2));
    assert!(!blocked.is_finished());
    scene.pass_until("closed", || blocked.is_finished()).await;
    assert_failed(blocked, "the peer accepted no data for 15s");
    assert!(!unsent.is_finished(), "it waits for the next connection");
}

#[actix_rt::test]
async fn a_write_of_another_message_may_be_blocked_for_10_seconds() {
    let scene = Scene::start(patient()).await;
    let frozen = raw_broker(|socket, _| async move {
        let _unread = socket;
        std::future::pending::<()>().await;
    })
    .await;
    let messenger = Messenger::new(endpoint(Address::new("127.0.0.1", 1)), Default::default());
    let blocked = tokio::spawn(async move {
        messenger.request(&frozen, "large", vec![0; 16 << 20].into(), TEST_TIMEOUT).await
    });
    scene.pass(9_900).await;
    assert!(!blocked.is_finished());
    scene.pass_until("closed", || blocked.is_finished()).await;
    let error = blocked.await.unwrap().unwrap_err().to_string();
    assert!(error.contains("the peer accepted no data for 10s"), "{error}");
}

#[actix_rt::test]
async fn creations_that_queue_before_a_slow_link_are_refused_unsent() {
    let mut config = patient();
    config.limits.max_queue_time = Duration::from_millis(100);
    config.limits.request_bytes = 1 << 30;
    let scene = Scene::start(config).await;
    let listener = TcpListener::bind(harness::ports::address()).await.unwrap();
    let slow = Address::new("127.0.0.1", listener.local_addr().unwrap().port());
    scene.gateway.publish(view(2, &[Some(&slow)]));
    let (mut socket, _) = soon(listener.accept()).await.unwrap();
    let mut handshake = [0; Handshake::LEN];
    let mut buffer = vec![0; 200_000];
    let large = Command { value: buffer.clone().into(), ..creation() };
    let mut calls: Vec<Call> = (0..400).map(|_| call(&scene.session, large.clone())).collect();
    scene.shows(LEADER, json!({"concurrency": {"in_flight": 400}})).await;
    scene.pass(500).await;
    socket.read_exact(&mut handshake).await.unwrap();
    socket.write_all(&handshake).await.unwrap();
    let connected = scene.gateway.now();
    while !calls[399].is_finished() {
        soon(socket.read_exact(&mut buffer)).await.unwrap();
        scene.pass(STEP).await;
    }
    // Connecting is no queue time, so the queue was short once in its first second.
    assert!((scene.gateway.now() - connected).0 >= 2_000);
    calls.retain(Call::is_finished);
    scene.shows(LEADER, json!({"sent": 400 - calls.len(), "timeouts": 0})).await;
    for call in calls {
        let error = call.await.unwrap().unwrap_err();
        assert!(format!("{error:?}").contains("QueueTime"), "{error:?}");
    }
}

#[actix_rt::test]
async fn a_former_leader_has_a_second_to_respond_and_its_commands_count_until_then() {
    let mut scene = Scene::start(patient()).await;
    let (deposed, _unanswered) = scene.send(unrepeatable(1, 1)).await;
    let (brief, _unanswered) = scene.send(within(700, unrepeatable(1, 2))).await;
    scene.pass(500).await;
    scene.link.set(Mode::Frozen);
    scene.elect(2, &scene.broker.address).await;
    let _current = scene.send(unrepeatable(1, 3)).await;
    scene.pass(250).await;
    assert_failed(brief, "timed out in PT0.7S");
    scene.pass(700).await;
    scene.shows(LEADER, json!({"connection": {"retiring": 1}, "in_flight": 2})).await;
    scene.pass(100).await;
    assert_failed(deposed, "does not lead partition 1 any more (broker 0 leads in term 2)");
    scene.pass(1_000).await;
    scene.shows(LEADER, json!({"connection": {"retiring": 0}, "in_flight": 1})).await;
    scene.gateway.publish(view(3, &[None]));
    scene.gateway.dispatcher().send(crate::test_panic::PanicLeaders);
    scene.shows(LEADER, json!({"state": "backing_off", "in_flight": 0, "ejections": 0})).await;
}

#[actix_rt::test]
async fn backpressure_lowers_the_adaptive_limit_for_two_seconds_or_until_the_next_leader() {
    let mut config = patient();
    config.limits.adaptive_concurrency = true;
    let max = config.limits.in_flight_per_partition;
    let mut scene = Scene::start(config).await;
    for lowered in 0..2 {
        scene.rests(LEADER).await;
        scene.shows(LEADER, json!({"concurrency": {"limit": max, "lowered": lowered}})).await;
        for _ in 0..2 {
            scene.send(creation()).await.1.fail(ErrorCode::ResourceExhausted, "full");
            scene.pass(200).await;
        }
        scene.shows(LEADER, json!({"concurrency": {"limit": 8, "refused": 0}})).await;
    }
    let _calls = [(); 10].map(|()| call(&scene.session, creation()));
    scene.shows(LEADER, json!({"concurrency": {"in_flight": 6, "refused": 4}})).await;
    scene.elect(2, &scene.broker.address).await;
    scene.shows(LEADER, json!({"concurrency": {"limit": max}})).await;
}

#[actix_rt::test]
async fn a_command_is_not_written_after_its_timeout_or_without_its_caller() {
    let scene = Scene::start(patient()).await;
    let mut late = std::pin::pin!(scene.session.execute(within(100, keyed(1, 1))));
    assert!(futures::poll!(&mut late).is_pending());
    tokio::time::advance(Duration::from_millis(200)).await;
    scene.pass(STEP).await;
    assert!(late.await.unwrap_err().to_string().contains("timed out in PT0.1S"));
    for (term, end, held) in [(2, Mode::Open, 0), (3, Mode::Cut, 1)] {
        scene.link.set(Mode::Frozen);
        scene.gateway.publish(view(term, &[Some(&scene.link.address)]));
        let [abandoned, _wanted] = [1, 2].map(|n| call(&scene.session, unrepeatable(1, n)));
        scene.pass(0).await;
        abandoned.abort();
        scene.link.set(end);
        scene.shows("dispatcher", json!({"waiting_for_retry": held})).await;
        scene.shows(LEADER, json!({"sent": 1, "connection": {"failures_in_a_row": held}})).await;
    }
    scene.link.set(Mode::Open);
    scene.pass(3_000).await;
    scene.link.set(Mode::Cut);
    scene.shows(LEADER, json!({"sent": 2, "connection": {"failures_in_a_row": 1}})).await;
}

#[actix_rt::test]
async fn a_doubted_leader_keeps_its_commands_until_it_denies_leading_or_its_term_ends() {
    let mut scene = Scene::start(patient()).await;
    let doubted_leaders = [(PartitionId(1), beegate_model::BrokerId(0))];
    let doubted =
        |term| ClusterView { doubted_leaders: doubted_leaders.into(), ..view(term, &[None]) };
    let (slow, _unanswered) = scene.send(unrepeatable(1, 1)).await;
    scene.send(keyed(1, 2)).await.1.fail(ErrorCode::InternalError, "no proof of leadership");
    for confirmations in 1..=2 {
        scene.gateway.publish(doubted(1));
        scene.pass(2_200).await;
        assert_eq!(logged("hint=Responded"), confirmations, "each probe's reply ends a doubt");
    }
    scene.broker.on_probe(|probe| probe.fail(ErrorCode::PartitionLeaderMismatch, "not me"));
    scene.pass_until("denied", || logged("hint=Lost") == 1).await;
    scene.gateway.publish(doubted(1));
    scene.shows(LEADER, json!({"connection": {"state": "no_leader", "retiring": 1}})).await;
    scene.link.set(Mode::Cut);
    scene.pass(100).await;
    assert_failed(slow, "was closed");

    scene.elect(2, &scene.broker.address).await;
    let _slow = scene.send(unrepeatable(1, 3)).await;
    scene.gateway.publish(doubted(3));
    scene.pass(2_100).await;
    scene.shows(LEADER, json!({"connection": {"state": "no_leader"}, "in_flight": 0})).await;
}

#[actix_rt::test]
async fn a_former_leaders_connection_says_nothing_about_the_new_one() {
    let mut scene = Scene::start(patient()).await;
    let (old, arrived) = scene.send(unrepeatable(1, 1)).await;
    scene.link.set(Mode::Frozen);
    scene.pass(1_100).await;
    let successor = Link::to(&scene.broker.address).await;
    scene.elect(2, &successor.address).await;
    for _ in 0..2 {
        let poll = Command { kind: CommandKind::ActivateJobs, ..keyed(1, 1) };
        scene.send(poll).await.1.fail(ErrorCode::PartitionLeaderMismatch, "not yet");
    }
    scene.shows(LEADER, json!({"received": 2})).await;
    successor.set(Mode::Cut);
    scene.shows(LEADER, json!({"health": "unreachable", "losses": 1})).await;
    scene.link.set(Mode::Open);
    arrived.complete();
    old.await.unwrap().unwrap();
    assert_eq!(scene.actor(LEADER)["health"], "unreachable");
    assert_eq!([logged("hint=Lost"), logged("hint=Responded")], [1, 0]);
}

#[actix_rt::test]
async fn a_new_term_of_one_partition_leaves_a_shared_socket_and_a_removal_ends_a_stall() {
    let scene = Scene::start(patient()).await;
    let ninth = "leader-connection[partition=9]";
    let mut leaders = view(1, &[Some(&scene.link.address); 10]);
    for term in 1..=2 {
        leaders.partitions[8].term = term;
        scene.gateway.publish(leaders.clone());
        scene.shows(ninth, json!({"connects": term})).await;
    }
    assert_eq!(logged("event=leader_connected"), 8 + 2);
    scene.broker.on_probe(drop);
    scene.pass(STEP).await;
    let _unanswered = call(&scene.session, within(100, keyed(9, 1)));
    scene.pass_until("stuck", || scene.actor(ninth)["health"] == "stuck").await;
    scene.pass_until("probed again", || scene.actor(ninth)["probes"] == 2).await;
    scene.gateway.publish(view(1, &[None]));
    scene.shows(ninth, json!({"health": "healthy"})).await;
}
