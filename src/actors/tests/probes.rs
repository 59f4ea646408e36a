//! The gateway asks a partition before it ejects it.

use std::assert_matches;

use harness::soon;
use tokio::sync::mpsc;

use super::broker::{Arrived, FakeBroker, view};
use super::holding::patient;
use super::panics::poll;
use super::polls::activate_one;
use super::*;
use beegate_error::Limit;
use beegate_model::ActivateJobs;
use beegate_wire::record::{JobBatchRecord, Record as _};
use beegate_wire::sbe::{ExecuteCommandRequest, Message as _};

/// One side of an exchange in which a broker of 8.6.0 rejected an activation with a timeout of 0.
fn recorded(side: &str) -> Bytes {
    let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/../../tests/vectors/command/grpc");
    let file = format!("{folder}/activate-jobs-invalid-timeout.{side}.hex");
    harness::unhex(&std::fs::read_to_string(file).unwrap()).into()
}

/// Withholds the responses to commands with a key, and has a job for each poll.
fn withhold(broker: &FakeBroker) -> mpsc::UnboundedReceiver<Arrived> {
    let (sender, withheld) = mpsc::unbounded_channel();
    broker.on_command(move |arrived| {
        if arrived.request.key == Key::NONE.0 {
            activate_one(arrived);
        } else {
            sender.send(arrived).unwrap();
        }
    });
    withheld
}

/// Each kind of command has a partition to itself, so that no other response hides its delay.
async fn delay_each_kind(threads: usize) {
    let partitions: Vec<u16> = (1..).take(CommandKind::ALL.len()).collect();
    let broker = FakeBroker::of_group("default", &partitions).await;
    let mut withheld = withhold(&broker);
    let mut leaders = view(1, &vec![Some(&broker.address); partitions.len()]);
    for broker in &mut leaders.brokers {
        broker.version = "8.10.0".to_owned();
    }
    let mut config = patient();
    config.threads.data = threads;
    config.limits.max_queue_time = Duration::ZERO;
    let (gateway, _shutdown) = gateway(config, leaders);
    let mut calls = Vec::new();
    for (&kind, &partition) in CommandKind::ALL.iter().zip(&partitions) {
        let command = Command { kind, ..keyed(partition, 1) };
        calls.push((call(&session(&gateway), command), soon(withheld.recv()).await));
    }

    // The third probe follows the time in which a stall is found. A result is not expected soon, so
    // its partition gets only one.
    let mut retry = harness::Retry::default();
    loop {
        let mut is_probed = true;
        for leader in gateway.statuses::<crate::gateway::LeaderStatus>() {
            let partition: usize = leader.labels["partition"].parse().unwrap();
            let kind = CommandKind::ALL[partition - 1];
            assert_ne!(leader.observed.health, "stuck", "{kind:?}");
            let awaits_result = kind == CommandKind::CreateProcessInstanceWithResult;
            is_probed &= leader.observed.probes >= if awaits_result { 1 } else { 3 };
        }
        if is_probed {
            break;
        }
        retry.pause("a partition was not probed").await;
    }

    let request = ActivateJobs { max_jobs: 1_000, ..poll() };
    let mut served = std::collections::BTreeSet::new();
    let worker = session(&gateway);
    while served.len() < partitions.len() {
        let mut deliveries = worker.activate_jobs(request.clone());
        while let Some(delivery) = soon(deliveries.next()).await {
            let delivery = delivery.unwrap();
            served.extend(delivery.jobs.iter().map(|job| job.key.partition_number()));
            delivery.delivered();
        }
        retry.pause("polls skip a partition").await;
    }
    assert!(calls.iter().all(|(call, _)| !call.is_finished()), "the commands still wait");
}

#[tokio::test]
async fn no_delayed_response_ejects_its_partition_with_one_thread() {
    delay_each_kind(1).await;
}

#[tokio::test]
async fn no_delayed_response_ejects_its_partition_with_eight_threads() {
    delay_each_kind(8).await;
}

#[tokio::test]
async fn the_probe_is_an_activation_that_a_real_broker_rejected() {
    let stalled = FakeBroker::start(&[1]).await;
    let well = FakeBroker::start(&[2]).await;
    let (sender, mut probes) = mpsc::unbounded_channel();
    stalled.on_probe(move |probe| sender.send(probe).unwrap());
    stalled.on_command(drop);
    let leaders = view(1, &[Some(&stalled.address), Some(&well.address)]);
    let (gateway, _shutdown) = gateway(config(), leaders);
    connected(&gateway).await;
    let brief = Command { timeout: Some(Duration::from_secs(1)), ..unrepeatable(1, 1) };
    execute(&session(&gateway), brief).await.unwrap_err();
    let probe = soon(probes.recv()).await.unwrap();

    let request = ExecuteCommandRequest::decode(&recorded("req")).unwrap();
    let record = JobBatchRecord {
        job_type: "beegate-probe".to_owned(),
        worker: "beegate".to_owned(),
        max_jobs_to_activate: 0,
        ..JobBatchRecord::from_bytes(&request.value).unwrap()
    };
    // This is what the recorded gateway sent with activations over REST.
    let authorization = beegate_wire::record::AuthInfo::unknown();
    let expected = ExecuteCommandRequest { value: record.to_bytes(), authorization, ..request };
    assert_eq!(probe.request, expected);

    eventually("ejected", || observed(&gateway, 1)["health"] == "stuck").await;
    probe.responder.reply(recorded("rsp"));
    eventually("restored", || observed(&gateway, 1)["health"] == "healthy").await;
    let status = observed(&gateway, 1);
    assert_eq!([&status["sent"], &status["unknown_replies"]], [1, 0], "it is no client's command");
}

#[tokio::test]
async fn commands_that_wait_for_their_listeners_leave_room_for_the_listeners_polls() {
    let broker = FakeBroker::start(&[1]).await;
    let mut config = patient();
    let mut withheld = withhold(&broker);
    config.limits.in_flight_per_partition = 8;
    let (gateway, _shutdown) = gateway(config, view(1, &[Some(&broker.address)]));
    let session = session(&gateway);
    let completion = Command { kind: CommandKind::CompleteUserTask, ..keyed(1, 1) };
    let mut waiting = Vec::new();
    for _ in 0..7 {
        waiting.push((call(&session, completion.clone()), soon(withheld.recv()).await));
    }
    let error = execute(&session, completion).await.unwrap_err();
    assert_matches!(error, GatewayError::Overloaded { limit: Limit::PerPartition, .. }, "{error}");

    let request = ActivateJobs { max_jobs: 1, request_timeout_ms: -1, ..poll() };
    let delivery = soon(session.activate_jobs(request).next()).await.unwrap().unwrap();
    assert_eq!(delivery.jobs.len(), 1);
    delivery.delivered();
}
