//! Commands that wait for a leader.

use std::assert_matches;

use beegate_metrics::Exposition;
use beegate_model::{BrokerId, ErrorCode};

use super::broker::{Arrived, FakeBroker, view};
use super::*;
use beegate_error::Limit;

/// A command as the REST frontend builds it.
fn rest(kind: CommandKind, route: Route) -> Command {
    Command { kind, route, transport_retry: false, ..keyed(1, 1) }
}

fn completion() -> Command {
    Command { transport_retry: false, ..keyed(1, 1) }
}

fn message() -> Command {
    rest(CommandKind::PublishMessage, Route::Partition(PartitionId(1)))
}

fn rest_creation() -> Command {
    rest(CommandKind::CreateProcessInstance, Route::RoundRobin)
}

/// A configuration in which no command times out during a test.
pub(super) fn patient() -> Config {
    let mut config = config();
    config.cluster.request_timeout = Duration::from_secs(3600);
    config.cluster.leader_wait = Duration::from_secs(3600);
    config
}

pub(super) async fn reaches(gateway: &Gateway, metric: &str, partition: &str, value: u32) {
    let sample = format!("{metric}{{partition=\"{partition}\"");
    eventually(&format!("{sample} is {value}"), || {
        let mut metrics = Exposition::default();
        gateway.metrics().expose(&mut metrics);
        let metrics = metrics.finish();
        let line = metrics.lines().find(|line| line.starts_with(&sample));
        line.and_then(|line| line.rsplit(' ').next()?.parse().ok()) == Some(f64::from(value))
    })
    .await;
}

#[tokio::test]
async fn no_command_waits_for_a_partition_in_recovery_mode() {
    use beegate_model::{PartitionHealth, PartitionRole, ReplicaTransition, ReplicaView};
    let broker = FakeBroker::start(&[1]).await;
    let stopped = |version, transition| {
        let mut view = view(version, &[Some(&broker.address)]);
        view.partitions[0].leader = None;
        view.partitions[0].inactive.push(view.brokers[0].id);
        let partition = PartitionId(1);
        let role = PartitionRole::Inactive;
        let health = PartitionHealth::Healthy;
        view.brokers[0].replicas = vec![ReplicaView { partition, role, health, transition }];
        view
    };
    let (gateway, shutdown) = gateway(patient(), stopped(1, None));
    let session = session(&gateway);
    let held = [completion(), creation()].map(|command| call(&session, command));
    reaches(&gateway, "beegate_held_commands", "1", 1).await;
    reaches(&gateway, "beegate_held_commands", "any", 1).await;

    gateway.publish(stopped(2, Some(ReplicaTransition::Recovering)));
    let later = [completion(), creation()].map(|command| call(&session, command));
    for calls in [held, later] {
        for (call, subject) in calls.into_iter().zip(["Partition 1 is", "All partitions are"]) {
            let error = call.await.unwrap().unwrap_err();
            let expected = format!(
                "{subject} in recovery mode, so the command was not executed. Try again when the \
                 cluster has returned to processing"
            );
            assert_eq!((error.http_status(), error.http_detail()), (503, expected));
        }
    }
    reaches(&gateway, "beegate_held_commands", "any", 0).await;
    shutdown.stop(Duration::ZERO).await;
}

#[tokio::test]
async fn every_kind_of_command_waits_for_a_leader_but_a_job_activation() {
    let broker = FakeBroker::start(&[1]).await;
    let mut inactive = view(1, &[None]);
    inactive.partitions[0].inactive.push(BrokerId(0));
    for leaderless in [view(1, &[None]), inactive] {
        let (gateway, shutdown) = gateway(patient(), leaderless);
        let session = session(&gateway);
        let poll = rest(CommandKind::ActivateJobs, Route::Partition(PartitionId(1)));
        assert!(execute(&session, poll).await.is_err());
        let hashed = rest(CommandKind::PublishMessage, Route::CorrelationKey("key".into()));
        let signal = rest(CommandKind::BroadcastSignal, Route::RoundRobin);
        let commands = [keyed(1, 1), completion(), hashed, signal, creation(), rest_creation()];
        let calls = commands.map(|command| call(&session, command));
        reaches(&gateway, "beegate_held_commands", "1", 3).await;
        reaches(&gateway, "beegate_held_commands", "any", 3).await;
        gateway.publish(view(2, &[Some(&broker.address)]));
        for call in calls {
            call.await.unwrap().unwrap();
        }
        for partition in ["1", "any"] {
            reaches(&gateway, "beegate_partition_pauses_total", partition, 1).await;
            reaches(&gateway, "beegate_holds_total", partition, 3).await;
            reaches(&gateway, "beegate_held_commands", partition, 0).await;
        }
        shutdown.stop(TEST_TIMEOUT).await;
    }
}

#[tokio::test]
async fn a_partition_that_exists_but_was_not_seen_yet_is_waited_for() {
    let broker = FakeBroker::start(&[1, 2]).await;
    let partial = ClusterView { partitions_count: 2, ..view(1, &[Some(&broker.address)]) };
    let (gateway, shutdown) = gateway(patient(), partial);
    let session = session(&gateway);
    assert_eq!(execute(&session, keyed(3, 1)).await, Err(GatewayError::PartitionNotFound(3)));
    let waiting = call(&session, keyed(2, 1));
    reaches(&gateway, "beegate_held_commands", "2", 1).await;
    gateway.publish(view(2, &[Some(&broker.address), Some(&broker.address)]));
    assert_eq!(waiting.await.unwrap().unwrap().partition.0, 2);
    shutdown.stop(TEST_TIMEOUT).await;
}

#[tokio::test]
async fn the_wait_ends_with_the_setting_or_the_commands_own_timeout() {
    let short = Duration::from_millis(50);
    let long = Duration::from_secs(3600);
    for (leader_wait, timeout) in [(short, long), (long, short), (Duration::ZERO, long)] {
        let mut config = patient();
        config.cluster.leader_wait = leader_wait;
        let (gateway, shutdown) = gateway(config, view(1, &[None]));
        for command in [keyed(1, 1), completion(), creation(), rest_creation()] {
            let command = Command { timeout: Some(timeout), ..command };
            let error = execute(&session(&gateway), command).await.unwrap_err();
            assert_eq!((error.grpc_code(), error.http_status()), (tonic::Code::Unavailable, 503));
            assert!(error.http_detail().contains("not executed"), "{error}");
        }
        shutdown.stop(TEST_TIMEOUT).await;
    }
}

#[tokio::test]
async fn a_command_whose_client_left_is_never_sent() {
    let broker = FakeBroker::start(&[1]).await;
    let mut arrived = broker.hold();
    let (gateway, shutdown) = gateway(patient(), view(1, &[None]));
    let session = session(&gateway);
    let abandoned = call(&session, keyed(1, 1));
    reaches(&gateway, "beegate_held_commands", "1", 1).await;
    let wanted = call(&session, keyed(1, 2));
    reaches(&gateway, "beegate_held_commands", "1", 2).await;
    abandoned.abort();
    assert!(abandoned.await.unwrap_err().is_cancelled());
    gateway.publish(view(2, &[Some(&broker.address)]));
    let first = harness::soon(arrived.recv()).await.unwrap();
    assert_eq!(first.request.key, Key::new(PartitionId(1), 2).0);
    first.complete();
    wanted.await.unwrap().unwrap();
    shutdown.stop(TEST_TIMEOUT).await;
}

#[tokio::test]
async fn held_commands_are_released_gradually_and_completions_first() {
    let broker = FakeBroker::start(&[1]).await;
    let mut arrived = broker.hold();
    let (gateway, shutdown) = gateway(patient(), view(1, &[None]));
    let session = session(&gateway);
    let commands = std::iter::repeat_n(message(), 50).chain(std::iter::repeat_n(completion(), 32));
    let calls: Vec<Call> = commands.map(|command| call(&session, command)).collect();
    reaches(&gateway, "beegate_held_commands", "1", 82).await;
    gateway.publish(view(2, &[Some(&broker.address)]));
    let mut window = Vec::new();
    while window.len() < 32 {
        window.push(harness::soon(arrived.recv()).await.unwrap());
    }
    let completes = CommandKind::CompleteJob.intent();
    assert!(window.iter().all(|arrived| arrived.request.intent == completes));
    reaches(&gateway, "beegate_held_commands", "1", 50).await;
    broker.on_command(Arrived::complete);
    window.into_iter().for_each(Arrived::complete);
    for call in calls {
        call.await.unwrap().unwrap();
    }
    shutdown.stop(TEST_TIMEOUT).await;
}

#[tokio::test]
async fn held_results_beyond_their_budget_are_refused_instead_of_stopping_others() {
    let broker = FakeBroker::start(&[2]).await;
    let mut config = patient();
    config.limits.request_bytes = crate::ticket::Ticket::bytes_of(&completion());
    let (gateway, _shutdown) = gateway(config, view(1, &[None, Some(&broker.address)]));
    let session = session(&gateway);
    let _held = call(&session, completion());
    reaches(&gateway, "beegate_held_commands", "1", 1).await;
    let error = execute(&session, completion()).await.unwrap_err();
    assert_matches!(error, GatewayError::Overloaded { limit: Limit::HeldResults, .. }, "{error}");
}

#[tokio::test]
async fn commands_for_an_unresponsive_leader_count_as_held() {
    let stalled = FakeBroker::start(&[1]).await;
    let healthy = FakeBroker::start(&[2]).await;
    let _unanswered = stalled.hold();
    stalled.on_probe(drop);
    let leaders = [Some(&stalled.address), Some(&healthy.address)];
    let (gateway, _shutdown) = gateway(patient(), view(1, &leaders));
    let session = session(&gateway);
    execute(&session, keyed(2, 1)).await.unwrap();
    let mut calls = Vec::new();
    let mut retry = harness::Retry::default();
    while gateway.budget(Limit::HeldCommands).used() == 0 {
        calls.push(call(&session, message()));
        retry.pause("no command counts as held").await;
    }
    assert!(calls.len() > 1 && !calls[0].is_finished());
}

#[tokio::test]
async fn held_commands_leave_capacity_for_the_other_partitions() {
    let broker = FakeBroker::start(&[1, 2]).await;
    let mut by_number = patient();
    by_number.limits.in_flight = 16;
    let mut by_size = patient();
    by_size.limits.request_bytes = 32 * crate::ticket::Ticket::bytes_of(&message());
    for (config, key) in [(by_number, "limits.in_flight"), (by_size, "limits.request_bytes")] {
        let (gateway, shutdown) = gateway(config, view(1, &[None, Some(&broker.address)]));
        let session = session(&gateway);
        let mut calls: Vec<Call> = (0..7).map(|_| call(&session, message())).collect();
        reaches(&gateway, "beegate_held_commands", "1", 7).await;
        let error = execute(&session, message()).await.unwrap_err();
        assert_matches!(error, GatewayError::Overloaded { limit, .. } if limit.key() == key,
            "{error}"
        );
        reaches(&gateway, "beegate_holds_rejected_total", "1", 1).await;
        // The last place is reserved for a worker.
        calls.push(call(&session, completion()));
        reaches(&gateway, "beegate_held_commands", "1", 8).await;
        assert_eq!(execute(&session, rest_creation()).await.unwrap().partition.0, 2);
        gateway.publish(view(2, &[Some(&broker.address), Some(&broker.address)]));
        for call in calls {
            call.await.unwrap().unwrap();
        }
        shutdown.stop(TEST_TIMEOUT).await;
    }
}

#[tokio::test]
async fn overload_is_rejected_at_once_and_a_rest_creation_tries_every_partition() {
    let first = FakeBroker::start(&[1]).await;
    let second = FakeBroker::start(&[2]).await;
    let overloaded = |arrived: Arrived| arrived.fail(ErrorCode::ResourceExhausted, "full");
    first.on_command(overloaded);
    let leaders = [Some(&first.address), Some(&second.address), None];
    let (gateway, shutdown) = gateway(patient(), view(1, &leaders));
    let session = session(&gateway);
    for _ in 0..3 {
        assert_eq!(execute(&session, rest_creation()).await.unwrap().partition.0, 2);
    }
    second.on_command(overloaded);
    for command in [rest_creation(), message()] {
        let error = execute(&session, command).await.unwrap_err();
        assert_eq!(error.exhausted_reason(), Some("BACKPRESSURE"), "{error}");
    }
    shutdown.stop(TEST_TIMEOUT).await;
}

#[tokio::test]
async fn the_wait_counts_from_the_start_of_each_outage() {
    let broker = FakeBroker::start(&[1]).await;
    let mut config = patient();
    config.cluster.leader_wait = Duration::from_secs(2);
    let (gateway, shutdown) = gateway(config, view(1, &[Some(&broker.address)]));
    let session = session(&gateway);
    for outage in 1..=2 {
        gateway.publish(view((2 * outage).into(), &[None]));
        for _ in 0..5 {
            execute(&session, message()).await.unwrap_err();
        }
        reaches(&gateway, "beegate_holds_expired_total", "1", 5 * outage).await;
        reaches(&gateway, "beegate_holds_total", "1", outage).await;
        gateway.publish(view((2 * outage + 1).into(), &[Some(&broker.address)]));
        reaches(&gateway, "beegate_partition_pauses_total", "1", outage).await;
    }
    shutdown.stop(TEST_TIMEOUT).await;
}

#[tokio::test]
async fn held_commands_leave_room_on_their_connection() {
    let broker = FakeBroker::start(&[1, 2]).await;
    let mut config = patient();
    config.limits.in_flight_per_session = 1;
    let (gateway, shutdown) = gateway(config, view(1, &[None, Some(&broker.address)]));
    let session = session(&gateway);
    let held = call(&session, message());
    reaches(&gateway, "beegate_held_commands", "1", 1).await;
    execute(&session, rest_creation()).await.unwrap();
    gateway.publish(view(2, &[Some(&broker.address), Some(&broker.address)]));
    held.await.unwrap().unwrap();
    shutdown.stop(TEST_TIMEOUT).await;
}

#[tokio::test]
async fn results_over_a_limit_wait_for_room_and_are_sent_once() {
    let mut configs = [patient(), patient(), patient()];
    configs[0].limits.in_flight = 2;
    configs[1].limits.in_flight_per_session = 2;
    configs[2].limits.in_flight_per_partition = 2;
    for config in configs {
        let broker = FakeBroker::start(&[1]).await;
        let mut arrived = broker.hold();
        let (gateway, shutdown) = gateway(config, view(1, &[Some(&broker.address)]));
        let session = session(&gateway);
        let calls: Vec<Call> = (1..=6).map(|job| call(&session, keyed(1, job))).collect();
        for _ in &calls {
            harness::soon(arrived.recv()).await.unwrap().complete();
        }
        for call in calls {
            call.await.unwrap().unwrap();
        }
        assert!(arrived.try_recv().is_err());
        shutdown.stop(TEST_TIMEOUT).await;
    }
}
