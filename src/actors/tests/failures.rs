//! Brokers that misbehave, clients that leave, limits that are reached.

use std::assert_matches;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

use super::broker::{Arrived, CLUSTER, FakeBroker, view};
use super::*;
use beegate_model::{ErrorCode, ValueType};
use beegate_wire::frame::{Handshake, cluster_preamble};
use beegate_wire::record::{JobBatchRecord, JobRecord, Record as _};

/// Accepts connections, performs the handshake and passes each to `act`.
pub(super) async fn raw_broker<F, A>(act: F) -> Address
where
    F: Fn(TcpStream, usize) -> A + Send + Sync + 'static,
    A: Future<Output = ()> + Send + 'static,
{
    let listener = TcpListener::bind(harness::ports::address()).await.unwrap();
    let address = Address::new("127.0.0.1", listener.local_addr().unwrap().port());
    tokio::spawn(async move {
        for number in 0..usize::MAX {
            let (mut stream, _) = listener.accept().await.unwrap();
            let mut offer = [0; Handshake::LEN];
            stream.read_exact(&mut offer).await.unwrap();
            let response = Handshake::offer(cluster_preamble(CLUSTER)).encode();
            stream.write_all(&response).await.unwrap();
            tokio::spawn(act(stream, number));
        }
    });
    address
}

fn creations(error: &GatewayError) -> Vec<String> {
    let GatewayError::AllPartitionsFailed { attempts } = error else { panic!("{error}") };
    attempts.iter().map(ToString::to_string).collect()
}

#[tokio::test]
async fn a_command_on_a_broken_connection_may_have_been_executed() {
    let address = raw_broker(|mut stream, _| async move {
        let mut some = [0; 64];
        // Part of the request has arrived; now close the connection.
        assert!(stream.read(&mut some).await.unwrap() > 0);
    })
    .await;
    let (gateway, shutdown) = gateway(config(), view(1, &[Some(&address)]));
    let session = session(&gateway);
    let rest = Command { transport_retry: false, ..unrepeatable(1, 1) };
    for (connects, command) in (2..).zip([creation(), unrepeatable(1, 1), rest]) {
        let error = execute(&session, command).await.unwrap_err();
        let GatewayError::ConnectionClosed { detail } = &error else { panic!("{error}") };
        assert!(
            detail.contains("partition 1") && detail.contains(&address.to_string()),
            "{detail}"
        );
        assert!(detail.starts_with("Connection ") && detail.ends_with(" was closed"), "{detail}");
        eventually("connected again", || {
            let again = |actor: &beegate_model::ActorSnapshot| {
                actor.observed["connection"]["state"] == "connected"
                    && actor.observed["connects"] == connects
            };
            gateway.actors().iter().any(again)
        })
        .await;
    }
    shutdown.stop(TEST_TIMEOUT).await;
}

#[tokio::test]
async fn garbage_and_giant_frames_end_the_connection_and_nothing_else() {
    let garbage: &[&[u8]] = &[
        b"\x00\x01h\x00\x00\x00\x01\x09\x01\x02",
        b"\x00\x01h\x00\x00\x00\x01\x02\x01\xff\xff\xff\xff\x07",
        b"HTTP/1.1 400 Bad Request\r\n\r\n",
    ];
    let address = raw_broker(move |mut stream, number| async move {
        let mut some = [0; 64];
        let _read = stream.read(&mut some).await.unwrap();
        stream.write_all(garbage[number % garbage.len()]).await.unwrap();
        let mut rest = Vec::new();
        let _closed = stream.read_to_end(&mut rest).await;
    })
    .await;
    let (gateway, shutdown) = gateway(config(), view(1, &[Some(&address)]));
    let session = session(&gateway);
    for _ in garbage {
        let error = execute(&session, unrepeatable(1, 1)).await.unwrap_err();
        assert_matches!(error, GatewayError::ConnectionClosed { .. }, "{error}");
    }
    assert!(gateway.actors().iter().all(|actor| actor.restarts.panic == 0));
    shutdown.stop(TEST_TIMEOUT).await;
}

#[tokio::test]
async fn a_refused_connection_fails_at_once_or_is_retried() {
    let port = harness::ports::next();
    let address = Address::new("127.0.0.1", port);
    let (gateway, shutdown) = gateway(exact(), view(1, &[Some(&address)]));
    let session = session(&gateway);
    let attempts = creations(&execute(&session, creation()).await.unwrap_err());
    assert_eq!(attempts.len(), 1);
    assert!(attempts[0].contains(&address.to_string()), "{attempts:?}");
    let rest = Command { transport_retry: false, ..keyed(1, 1) };
    let error = execute(&session, rest).await.unwrap_err();
    assert_matches!(error, GatewayError::Connect { .. }, "{error}");

    // With transport retry the command waits for the broker to come up.
    let waiting = call(&session, keyed(1, 9));
    tokio::time::sleep(Duration::from_millis(60)).await;
    let _broker = FakeBroker::start_at(&[1], port).await;
    let responded = tokio::time::timeout(TEST_TIMEOUT, waiting).await.unwrap().unwrap();
    assert_eq!(responded.unwrap().key, Key::new(PartitionId(1), 9));
    shutdown.stop(TEST_TIMEOUT).await;
}

#[tokio::test]
async fn a_stale_leader_is_retried_until_the_new_one_is_known() {
    let stale = FakeBroker::start(&[2]).await;
    let new = FakeBroker::start(&[1]).await;
    let (gateway, shutdown) = gateway(exact(), view(1, &[Some(&stale.address)]));
    let session = session(&gateway);
    let rest = Command { transport_retry: false, ..keyed(1, 1) };
    let error = execute(&session, rest).await.unwrap_err();
    let expected =
        format!("no remote handler for command-api-1 at {} (partition 1)", stale.address);
    assert_eq!(error.to_string(), expected);
    let waiting = call(&session, keyed(1, 4));
    tokio::time::sleep(Duration::from_millis(60)).await;
    gateway.publish(view(2, &[Some(&new.address)]));
    assert!(tokio::time::timeout(TEST_TIMEOUT, waiting).await.unwrap().unwrap().is_ok());
    shutdown.stop(TEST_TIMEOUT).await;
}

#[tokio::test]
async fn a_command_over_a_limit_is_rejected_at_once() {
    let broker = FakeBroker::start(&[1, 2]).await;
    let mut arrived = broker.hold();
    let mut config = config();
    config.limits.in_flight_per_session = 3;
    config.limits.in_flight_per_partition = 2;
    let leaders = [Some(&broker.address), Some(&broker.address)];
    let (gateway, shutdown) = gateway(config, view(1, &leaders));
    let session = session(&gateway);
    let call = |command| call(&session, command);
    let held = [call(keyed(1, 1)), call(keyed(1, 2))];
    let one = arrived.recv().await.unwrap();
    let two = arrived.recv().await.unwrap();
    let limit = |error: GatewayError| match error {
        GatewayError::Overloaded { limit, .. } => limit.key(),
        other => panic!("{other}"),
    };
    let other =
        |partition| Command { kind: CommandKind::CancelProcessInstance, ..keyed(partition, 3) };
    let refused = execute(&session, other(1)).await.unwrap_err();
    assert_eq!(limit(refused), "limits.in_flight_per_partition");
    // A full partition affects only itself: creations go elsewhere.
    let elsewhere = call(creation());
    let three = arrived.recv().await.unwrap();
    assert_eq!(three.partition, 2);
    let refused = execute(&session, other(2)).await.unwrap_err();
    assert_eq!(limit(refused), "limits.in_flight_per_session");
    [one, two, three].into_iter().for_each(Arrived::complete);
    for call in held.into_iter().chain([elsewhere]) {
        assert!(call.await.unwrap().is_ok());
    }
    broker.on_command(Arrived::complete);
    execute(&session, keyed(1, 5)).await.expect("there is room again");
    shutdown.stop(Duration::from_millis(50)).await;
}

#[tokio::test]
async fn an_abandoned_command_releases_its_permit() {
    let broker = FakeBroker::start(&[1]).await;
    let mut arrived = broker.hold();
    let mut config = config();
    config.limits.in_flight = 1;
    let (gateway, shutdown) = gateway(config, view(1, &[Some(&broker.address)]));
    let session = session(&gateway);
    let long = Command { timeout: Some(Duration::from_secs(3600)), ..creation() };
    let call = call(&session, long);
    let late = arrived.recv().await.unwrap();
    call.abort();
    assert!(call.await.unwrap_err().is_cancelled());
    let short = Command { timeout: Some(Duration::from_millis(20)), ..creation() };
    let mut retry = harness::Retry::default();
    while let Err(GatewayError::Overloaded { .. }) = execute(&session, short.clone()).await {
        retry.pause("the permit is not released").await;
    }
    late.complete();
    eventually("the late reply is recognised", || {
        gateway.actors().iter().any(|actor| actor.observed["late_replies"] == 1)
    })
    .await;
    shutdown.stop(TEST_TIMEOUT).await;
}

#[tokio::test]
async fn stopping_waits_for_the_grace_period_and_then_fails_commands() {
    let broker = FakeBroker::start(&[1]).await;
    let mut arrived = broker.hold();
    let (gateway, shutdown) = gateway(config(), view(1, &[Some(&broker.address)]));
    let session = session(&gateway);
    let call = |n| call(&session, keyed(1, n));
    let responded = call(1);
    let stuck = call(2);
    let first = arrived.recv().await.unwrap();
    let _second = arrived.recv().await.unwrap();
    let began = std::time::Instant::now();
    let grace = Duration::from_millis(300);
    // It only begins here, so that it cannot give up before the test has responded.
    let mut stopping = std::pin::pin!(shutdown.stop(grace));
    assert!(futures::poll!(&mut stopping).is_pending() && gateway.is_stopping());
    assert_eq!(session.execute(keyed(1, 3)).await, Err(GatewayError::ShuttingDown));
    let key = first.request.key;
    first.complete();
    eventually("one has its response", || responded.is_finished() || stuck.is_finished()).await;
    assert_eq!(stopping.await, 1);
    assert!(began.elapsed() >= grace, "it gave up after {:?}", began.elapsed());
    let mut responses = [responded.await.unwrap(), stuck.await.unwrap()];
    responses.sort_by_key(Result::is_err);
    assert_eq!(responses[0].as_ref().unwrap().key.0, key);
    let cut = matches!(responses[1], Err(GatewayError::ConnectionClosed { .. }));
    assert!(cut, "the broker may have executed it: {:?}", responses[1]);
}

#[tokio::test]
async fn jobs_of_an_abandoned_activation_are_returned() {
    let broker = FakeBroker::start(&[1]).await;
    let mut arrived = broker.hold();
    let (gateway, shutdown) = gateway(config(), view(1, &[Some(&broker.address)]));
    let session = session(&gateway);
    let poll = |timeout| Command {
        kind: CommandKind::ActivateJobs,
        route: Route::Partition(PartitionId(1)),
        transport_retry: false,
        timeout: Some(Duration::from_millis(timeout)),
        ..keyed(1, 1)
    };
    connected(&gateway).await;
    // Two time out, the third's client leaves. All reach the broker before they are abandoned.
    let started = |timeout| call(&session, poll(timeout));
    let mut timed_out = async || {
        let call = started(500);
        let activation = harness::soon(arrived.recv()).await.unwrap();
        let error = call.await.unwrap().unwrap_err();
        assert_matches!(error, GatewayError::Timeout { .. }, "{error}");
        activation
    };
    let too_late = timed_out().await;
    let late = timed_out().await;
    let call = started(60_000);
    let unwanted = harness::soon(arrived.recv()).await.unwrap();
    call.abort();
    let _aborted = call.await;
    for (activation, counter) in [(too_late, 0), (late, 1), (unwanted, 2)] {
        let batch = JobBatchRecord {
            job_keys: vec![Key::new(PartitionId(1), counter).0],
            jobs: vec![JobRecord { retries: 3, ..Default::default() }],
            timeout: if counter == 0 { 10_400 } else { 600_000 },
            ..Default::default()
        };
        activation.respond(batch.to_bytes());
        // The lock of this one ends before a return is certain to arrive.
        if counter == 0 {
            continue;
        }
        let returned = harness::soon(arrived.recv()).await.unwrap();
        assert_eq!(returned.request.key, batch.job_keys[0]);
        assert_eq!(returned.value_type(), ValueType::Job);
        assert_eq!(JobRecord::from_bytes(&returned.request.value).unwrap().retries, 3);
        returned.complete();
    }
    shutdown.stop(TEST_TIMEOUT).await;
}

#[tokio::test]
async fn broker_errors_keep_their_code() {
    let broker = FakeBroker::start(&[1]).await;
    broker.on_command(|arrived| arrived.fail(ErrorCode::MalformedRequest, "what?"));
    let (gateway, shutdown) = gateway(config(), view(1, &[Some(&broker.address)]));
    let error = execute(&session(&gateway), keyed(1, 1)).await.unwrap_err();
    let code = ErrorCode::MalformedRequest;
    assert_eq!(error, GatewayError::Broker { code, message: "what?".into() });
    shutdown.stop(TEST_TIMEOUT).await;
}
