//! Leaders that go silent or lose their partition while commands are in flight.

use std::time::Instant;

use super::broker::{Arrived, FakeBroker, view};
use super::failures::raw_broker;
use super::*;

fn rest(command: Command) -> Command {
    Command { transport_retry: false, ..command }
}

fn brief(command: Command) -> Command {
    Command { timeout: Some(Duration::from_millis(100)), ..command }
}

#[tokio::test]
async fn creations_avoid_a_stalled_leader_until_it_recovers() {
    let (stalled, well) = (FakeBroker::start(&[1]).await, FakeBroker::start(&[2]).await);
    let mut held = stalled.hold();
    let both = view(1, &[Some(&stalled.address), Some(&well.address)]);
    let (gateway, shutdown) = gateway(config(), both);
    let session = session(&gateway);
    let stuck = call(&session, creation());
    let arrived = held.recv().await.unwrap();
    // Meanwhile the other partition is unaffected.
    let keyed_elsewhere = async {
        while observed(&gateway, 1)["health"] != "silent" {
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
    assert!(error.to_string().contains("partition 1 does not respond (silent)"), "{error}");
    let own = call(&session, keyed(1, 7));
    let own_arrived = held.recv().await.unwrap();
    assert_eq!(observed(&gateway, 1)["probes"], 0, "the pending commands act as probes");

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
async fn a_partition_that_times_out_is_probed_until_it_responds() {
    let (bad, well) = (FakeBroker::start(&[1]).await, FakeBroker::start(&[2]).await);
    let mut held = bad.hold();
    let (gateway, shutdown) =
        gateway(config(), view(1, &[Some(&bad.address), Some(&well.address)]));
    let session = session(&gateway);
    connected(&gateway).await;
    // Only these commands reveal that the partition is unhealthy, because its broker is alive.
    let mut timed_out = Vec::new();
    for n in 0..3 {
        let error = execute(&session, brief(rest(keyed(1, n)))).await.unwrap_err();
        assert!(error.to_string().ends_with("timed out in PT0.1S (partition 1)"), "{error}");
        timed_out.push(held.recv().await.unwrap());
    }
    assert_eq!(observed(&gateway, 1)["health"], "timing_out");
    assert_eq!(observed(&gateway, 1)["ejections"], 1);
    // One command per second probes it, since nothing else would detect its recovery.
    let begin = Instant::now();
    while observed(&gateway, 1)["probes"] != 2 {
        let response = execute(&session, brief(creation())).await;
        // On a busy machine the healthy partition may miss the brief timeout, too.
        let timed_out = matches!(response, Err(GatewayError::Timeout { .. }));
        assert!(timed_out || response.is_ok_and(|reply| reply.partition.0 == 2));
        assert!(begin.elapsed() < TEST_TIMEOUT, "no second probe");
    }
    timed_out.extend(std::iter::from_fn(|| held.try_recv().ok()));
    assert!(timed_out.len() <= 3 + 2, "only the probes reach it");
    assert!(begin.elapsed() >= Duration::from_millis(1_000), "{:?}", begin.elapsed());
    bad.on_command(Arrived::complete);
    let healed = async {
        while execute(&session, creation()).await.is_ok_and(|reply| reply.partition.0 == 2) {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::time::timeout(TEST_TIMEOUT, healed).await.expect("probed again");
    assert_eq!(observed(&gateway, 1)["health"], "healthy");
    shutdown.stop(TEST_TIMEOUT).await;
}

#[tokio::test]
async fn no_partition_is_avoided_if_all_are_unresponsive() {
    let broker = FakeBroker::start(&[1]).await;
    let mut held = broker.hold();
    let (gateway, shutdown) = gateway(config(), view(1, &[Some(&broker.address)]));
    let session = session(&gateway);
    let first = call(&session, creation());
    let one = held.recv().await.unwrap();
    eventually("ejected", || observed(&gateway, 1)["health"] == "silent").await;
    let second = call(&session, creation());
    let two = tokio::time::timeout(TEST_TIMEOUT, held.recv()).await.expect("sent").unwrap();
    [one, two].into_iter().for_each(Arrived::complete);
    assert!(first.await.unwrap().is_ok() && second.await.unwrap().is_ok());
    shutdown.stop(TEST_TIMEOUT).await;
}

#[tokio::test]
async fn requests_to_a_former_leader_fail_soon_and_name_the_partition() {
    let (old, new) = (FakeBroker::start(&[1]).await, FakeBroker::start(&[1]).await);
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
            assert!(matches!(error, GatewayError::LeaderChanged { .. }), "{error}");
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
    let (mut executed, mut unknown) = (0, 0);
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
async fn a_suspected_leader_that_responds_is_restored() {
    let (first, second) = (FakeBroker::start(&[1]).await, FakeBroker::start(&[2]).await);
    let clear = view(1, &[Some(&first.address), Some(&second.address)]);
    let (gateway, shutdown) = gateway(config(), clear.clone());
    let session = session(&gateway);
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
    eventually("suspected", || observed(&gateway, 1)["health"] == "suspected").await;
    for _ in 0..4 {
        assert_eq!(execute(&session, creation()).await.unwrap().partition.0, 2);
    }
    assert!(execute(&session, keyed(1, 1)).await.is_ok(), "keyed commands are not held back");
    assert_eq!(observed(&gateway, 1)["health"], "healthy", "its response refutes the suspicion");
    shutdown.stop(TEST_TIMEOUT).await;
}
