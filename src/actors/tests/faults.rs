//! Leaders that go silent or lose their partition while commands are in flight.

use std::assert_matches;

use super::broker::{Arrived, FakeBroker, view};
use super::failures::raw_broker;
use super::holding::patient;
use super::*;

fn rest(command: Command) -> Command {
    Command { transport_retry: false, ..command }
}

fn brief(command: Command) -> Command {
    Command { timeout: Some(Duration::from_millis(100)), ..command }
}

#[tokio::test]
async fn creations_avoid_a_stalled_leader_until_it_recovers() {
    let stalled = FakeBroker::start(&[1]).await;
    let well = FakeBroker::start(&[2]).await;
    let mut held = stalled.hold();
    stalled.on_probe(drop);
    let both = view(1, &[Some(&stalled.address), Some(&well.address)]);
    let (gateway, shutdown) = gateway(patient(), both);
    let session = session(&gateway);
    let stuck = call(&session, creation());
    let arrived = held.recv().await.unwrap();
    // Meanwhile the other partition is unaffected.
    let keyed_elsewhere = async {
        while observed(&gateway, 1)["health"] != "stuck" {
            assert!(execute(&session, keyed(2, 1)).await.is_ok());
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    tokio::time::timeout(TEST_TIMEOUT, keyed_elsewhere).await.expect("ejected");
    assert!(observed(&gateway, 1)["ejected_since"].is_i64());
    for _ in 0..6 {
        assert_eq!(execute(&session, creation()).await.unwrap().partition.0, 2);
    }
    // Polls skip it too, but commands keyed to this partition are still sent.
    let poll = Command {
        kind: CommandKind::ActivateJobs,
        route: Route::Partition(PartitionId(1)),
        ..rest(keyed(1, 1))
    };
    let error = execute(&session, poll).await.unwrap_err();
    assert!(error.to_string().contains("partition 1 does not respond (stuck)"), "{error}");
    let own = call(&session, keyed(1, 7));
    let own_arrived = held.recv().await.unwrap();

    stalled.on_command(Arrived::complete);
    [arrived, own_arrived].into_iter().for_each(Arrived::complete);
    assert_eq!(stuck.await.unwrap().unwrap().partition.0, 1);
    assert!(own.await.unwrap().is_ok());
    assert_eq!(observed(&gateway, 1)["health"], "healthy");
    let picked = [execute(&session, creation()).await, execute(&session, creation()).await];
    let mut picked = picked.map(|reply| reply.unwrap().partition.0);
    picked.sort_unstable();
    assert_eq!(picked, [1, 2], "without a restart");
    shutdown.stop(TEST_TIMEOUT).await;
}

#[tokio::test]
async fn timeouts_name_their_partition_and_do_not_eject_it() {
    let slow = FakeBroker::start(&[1]).await;
    let well = FakeBroker::start(&[2]).await;
    slow.on_command(drop);
    let (gateway, shutdown) =
        gateway(config(), view(1, &[Some(&slow.address), Some(&well.address)]));
    let session = session(&gateway);
    connected(&gateway).await;
    for n in 0..4 {
        let error = execute(&session, brief(rest(keyed(1, n)))).await.unwrap_err();
        assert!(error.to_string().ends_with("timed out in PT0.1S (partition 1)"), "{error}");
    }
    assert_eq!(observed(&gateway, 1)["ejections"], 0);
    shutdown.stop(TEST_TIMEOUT).await;
}

#[tokio::test]
async fn a_frozen_broker_stays_ejected_although_it_accepts_a_new_connection() {
    let (sender, mut sockets) = tokio::sync::mpsc::unbounded_channel();
    let frozen = raw_broker(move |socket, _| {
        sender.send(socket).unwrap();
        async {}
    })
    .await;
    let well = FakeBroker::start(&[2]).await;
    let (gateway, _shutdown) = gateway(patient(), view(1, &[Some(&frozen), Some(&well.address)]));
    let session = session(&gateway);
    let lost = call(&session, unrepeatable(1, 1));
    eventually("ejected", || observed(&gateway, 1)["health"] == "silent").await;
    drop(sockets.recv().await);
    lost.await.unwrap().unwrap_err();
    eventually("reconnected", || {
        let status = observed(&gateway, 1);
        status["connects"] == 2 && status["connection"]["state"] == "connected"
    })
    .await;
    assert_eq!(observed(&gateway, 1)["health"], "silent");
    for _ in 0..4 {
        assert_eq!(execute(&session, creation()).await.unwrap().partition.0, 2);
    }
}

#[tokio::test]
async fn no_partition_is_avoided_if_all_are_unresponsive() {
    let broker = FakeBroker::start(&[1]).await;
    let mut held = broker.hold();
    broker.on_probe(drop);
    let (gateway, shutdown) = gateway(patient(), view(1, &[Some(&broker.address)]));
    let session = session(&gateway);
    let first = call(&session, creation());
    let one = held.recv().await.unwrap();
    eventually("ejected", || observed(&gateway, 1)["health"] == "stuck").await;
    let second = call(&session, creation());
    let two = tokio::time::timeout(TEST_TIMEOUT, held.recv()).await.expect("sent").unwrap();
    assert_eq!(gateway.budget(beegate_error::Limit::HeldCommands).used(), 0);
    [one, two].into_iter().for_each(Arrived::complete);
    assert!(first.await.unwrap().is_ok() && second.await.unwrap().is_ok());
    shutdown.stop(TEST_TIMEOUT).await;
}

#[tokio::test]
async fn requests_to_a_former_leader_fail_soon_and_name_the_partition() {
    let old = FakeBroker::start(&[1]).await;
    let new = FakeBroker::start(&[1]).await;
    let other = FakeBroker::start(&[2]).await;
    let mut held = old.hold();
    let with = |term, leader| view(term, &[leader, Some(&other.address)]);
    let (gateway, shutdown) = gateway(config(), with(1, Some(&old.address)));
    let session = session(&gateway);
    // Another broker leads; the same one leads again; there is no leader.
    let successors = [(2, Some(&new.address)), (4, Some(&old.address)), (5, None)];
    for (term, successor) in successors {
        gateway.publish(with(term - 1, Some(&old.address)));
        let returns =
            [creation(), unrepeatable(1, 1), rest(unrepeatable(1, 2))].map(|c| call(&session, c));
        let mut timed_out = Vec::new();
        // The creation may arrive here too.
        let is_keyed = |arrived: &&Arrived| arrived.request.key != Key::NONE.0;
        while timed_out.iter().filter(is_keyed).count() < 2 {
            timed_out.push(held.recv().await.unwrap());
        }
        gateway.publish(with(term, successor));
        for call in returns {
            let response =
                tokio::time::timeout(TEST_TIMEOUT, call).await.expect("answered").unwrap();
            // The creation may have been one for the other partition.
            let Err(error) = response else { continue };
            assert_matches!(error, GatewayError::LeaderChanged { .. }, "{error}");
            assert_eq!(error.grpc_code(), tonic::Code::Aborted, "clients do not retry this code");
            assert!(error.to_string().contains("partition 1"), "{error}");
        }
        drop(timed_out);
        while held.try_recv().is_ok() {}
    }
    shutdown.stop(TEST_TIMEOUT).await;
}

#[tokio::test]
async fn unsent_commands_go_to_the_new_leader() {
    // It never reads, so only what fits into the socket buffers is written.
    let deaf = raw_broker(|stream, _| async move {
        let _open = stream;
        std::future::pending::<()>().await;
    })
    .await;
    let new = FakeBroker::start(&[1]).await;
    let (gateway, shutdown) = gateway(config(), view(1, &[Some(&deaf)]));
    let session = session(&gateway);
    let large = |n| Command { value: vec![b'x'; 1 << 20].into(), ..rest(unrepeatable(1, n)) };
    let calls: Vec<Call> = (0..24).map(|n| call(&session, large(n))).collect();
    eventually("some are sent, then no more fit", || {
        let observed = observed(&gateway, 1);
        observed["sent"].as_u64().is_some_and(|sent| sent > 0) && observed["health"] == "silent"
    })
    .await;
    gateway.publish(view(2, &[Some(&new.address)]));
    let mut executed = 0;
    let mut unknown = 0;
    for call in calls {
        match tokio::time::timeout(TEST_TIMEOUT, call).await.expect("answered").unwrap() {
            Ok(_) => executed += 1,
            Err(GatewayError::LeaderChanged { .. }) => unknown += 1,
            Err(other) => panic!("{other}"),
        }
    }
    assert!(executed > 0 && unknown > 0, "{executed} executed, {unknown} perhaps");
    shutdown.stop(TEST_TIMEOUT).await;
}

#[tokio::test]
async fn a_suspected_leader_that_replies_to_a_ping_is_restored() {
    let first = FakeBroker::start(&[1]).await;
    let second = FakeBroker::start(&[2]).await;
    let clear = view(1, &[Some(&first.address), Some(&second.address)]);
    let (gateway, shutdown) = gateway(config(), clear.clone());
    connected(&gateway).await;
    let mut suspicious = clear.clone();
    suspicious.members.push(beegate_model::MemberView {
        id: beegate_model::MemberId::new("0"),
        address: first.address.to_string(),
        state: beegate_model::MemberState::Suspect,
        incarnation: 1,
        version: None,
        is_broker: true,
        last_seen: beegate_model::Millis(0),
    });
    gateway.publish(suspicious);
    eventually("suspected", || observed(&gateway, 1)["ejections"] == 1).await;
    eventually("restored", || observed(&gateway, 1)["health"] == "healthy").await;
    assert_eq!(observed(&gateway, 1)["sent"], 0, "no client's call was needed");
    shutdown.stop(TEST_TIMEOUT).await;
}

#[tokio::test]
async fn a_slow_command_outlasts_a_doubt_about_its_leader_and_a_change_of_its_health() {
    let broker = FakeBroker::start(&[1]).await;
    let mut held = broker.hold();
    let healthy = view(1, &[Some(&broker.address)]);
    let mut doubted = healthy.clone();
    let mut unhealthy = healthy.clone();
    let leader = doubted.partitions[0].leader.take().unwrap();
    doubted.doubted_leaders.insert(PartitionId(1), leader);
    unhealthy.brokers[0].replicas[0].health = beegate_model::PartitionHealth::Unhealthy;
    let (gateway, _shutdown) = gateway(patient(), healthy);
    let slow = call(&session(&gateway), unrepeatable(1, 1));
    let arrived = harness::soon(held.recv()).await.unwrap();
    for view in [doubted, unhealthy] {
        gateway.publish(view);
        // Longer than the requests to a former leader wait.
        tokio::time::sleep(Duration::from_millis(1_500)).await;
    }
    arrived.complete();
    slow.await.unwrap().unwrap();
}
