//! Commands during pauses, step-downs and replacements of the cluster.

use beegate_model::{ErrorCode, Millis, RejectionType};
use harness::soon;

use super::broker::{FakeBroker, view};
use super::holding::{patient, reaches};
use super::*;

/// The replies of a paused leader: as recorded from 8.6.0, and as in the source of 8.10.
const PAUSES: [(ErrorCode, &str); 3] = [
    (ErrorCode::InternalError, "Processing paused for partition '1'"),
    (ErrorCode::PartitionUnavailable, "Processing paused for partition '1'"),
    (
        ErrorCode::ResourceExhausted,
        "partition '1', because it is paused for a leadership transfer.",
    ),
];

#[tokio::test]
async fn a_paused_partition_holds_its_commands_and_creations_go_elsewhere() {
    for (code, text) in PAUSES {
        let paused = FakeBroker::start(&[1]).await;
        let other = FakeBroker::start(&[2]).await;
        paused.on_command(move |arrived| arrived.fail(code, text));
        let leaders = view(1, &[Some(&paused.address), Some(&other.address)]);
        let (gateway, shutdown) = gateway(patient(), leaders);
        let session = session(&gateway);
        let held = call(&session, unrepeatable(1, 1));
        reaches(&gateway, "beegate_holds_total", "1", 1).await;
        for _ in 0..4 {
            assert_eq!(execute(&session, creation()).await.unwrap().partition.0, 2, "{code}");
        }
        paused.on_command(broker::Arrived::complete);
        assert_eq!(held.await.unwrap().unwrap().partition.0, 1);
        shutdown.stop(TEST_TIMEOUT).await;
    }
}

#[tokio::test]
async fn only_completions_are_repeated_when_a_leader_steps_down_without_responding() {
    use CommandKind::{CompleteJob, CompleteUserTask, FailJob, ThrowError};

    let old = FakeBroker::start(&[1]).await;
    let new = FakeBroker::start(&[1]).await;
    let mut dropped = old.hold();
    let mut repeated = new.hold();
    let (gateway, shutdown) = gateway(patient(), view(1, &[Some(&old.address)]));
    let session = session(&gateway);
    let mut calls = Vec::new();
    let kinds = [CompleteJob; 5].into_iter().chain([FailJob, ThrowError, CompleteUserTask]);
    for (job, kind) in (0..).zip(kinds) {
        calls.push(call(&session, Command { kind, ..keyed(1, job) }));
        soon(dropped.recv()).await.unwrap();
    }
    gateway.publish(view(2, &[Some(&new.address)]));
    for _ in 0..5 {
        let arrived = soon(repeated.recv()).await.unwrap();
        match arrived.request.key - keyed(1, 0).key.0 {
            0 => arrived.complete(),
            1 => arrived.reject(RejectionType::InvalidState),
            2 => arrived.reject(RejectionType::NotFound),
            3 => arrived.fail(ErrorCode::ResourceExhausted, "out of disk space"),
            _ => drop(arrived),
        }
    }
    gateway.publish(view(3, &[Some(&old.address)]));
    let mut results = futures::future::try_join_all(calls).await.unwrap().into_iter();
    assert!(results.next().unwrap().is_ok());
    assert_eq!(results.next().unwrap().unwrap_err().http_status(), 409);
    for error in results.map(Result::unwrap_err) {
        assert_eq!(error.http_status(), 502);
        assert!(error.to_string().contains("leads in term 2"), "the original error: {error}");
    }
    assert!(repeated.is_empty() && dropped.is_empty(), "nothing else was sent");
    shutdown.stop(TEST_TIMEOUT).await;
}

#[tokio::test]
async fn a_message_waits_for_the_configuration_and_is_hashed_again() {
    let broker = FakeBroker::start(&[1, 2]).await;
    let leader = Some(&broker.address);
    let unconfirmed_brokers = vec![broker.address.to_string()];
    let (gateway, shutdown) =
        gateway(patient(), ClusterView { unconfirmed_brokers, ..view(1, &[leader]) });
    let session = session(&gateway);
    // The hash of "a" is 97.
    let route = Route::CorrelationKey("a".into());
    let held = call(&session, Command { kind: CommandKind::PublishMessage, route, ..creation() });
    reaches(&gateway, "beegate_holds_total", "1", 1).await;
    execute(&session, keyed(1, 1)).await.expect("other commands do not wait");
    gateway.publish(view(1, &[leader, leader]));
    assert_eq!(held.await.unwrap().unwrap().partition.0, 2);
    shutdown.stop(TEST_TIMEOUT).await;
}

#[tokio::test]
async fn idempotency_keys_end_with_the_data_of_the_cluster() {
    let broker = FakeBroker::start(&[1]).await;
    let mut instances = 0;
    broker.on_command(move |mut arrived| {
        instances += 1;
        arrived.request.key = instances;
        arrived.complete();
    });
    let leaders = view(1, &[Some(&broker.address)]);
    let (gateway, shutdown) = gateway(config(), leaders.clone());
    let session = session(&gateway);
    let purged = Some(Millis(5));
    for (replaced_at, instance) in [(None, 1), (None, 1), (purged, 2), (purged, 2)] {
        broker.on_claim(super::broker::accept_once());
        gateway.publish(ClusterView { replaced_at, ..leaders.clone() });
        let fingerprint = crate::gateway::Fingerprint::of(&creation());
        let (reply, _) = session.execute_once(b"order", None, fingerprint, creation(), None).await;
        assert_eq!(reply.unwrap().key, Key(instance));
    }
    shutdown.stop(TEST_TIMEOUT).await;
}
