//! Polls on several threads.

use std::assert_matches;

use super::broker::{Arrived, FakeBroker, messenger, serve, view};
use super::panics::{poll, with_endless_jobs};
use super::*;
use beegate_model::{ActivateJobs, BrokerId, ErrorCode};
use beegate_net::Handlers;
use beegate_wire::record::{JobBatchRecord, JobRecord, Record as _};
use harness::soon;
use tokio::sync::mpsc::UnboundedReceiver;

#[tokio::test]
async fn job_types_are_spread_over_the_threads_and_reported_as_one_sum() {
    let broker = FakeBroker::start(&[1]).await;
    with_endless_jobs(&broker);
    let (gateway, _shutdown) = gateway(config(), view(1, &[Some(&broker.address)]));
    let client = SessionInfo { frontend: Frontend::Grpc, peer: None, principal: None };
    let session = gateway.open_session_on(1, client).unwrap();
    for number in 0..20 {
        let poll = ActivateJobs { job_type: format!("type-{number}"), max_jobs: 2, ..poll() };
        let mut deliveries = session.activate_jobs(poll);
        let jobs = tokio::time::timeout(TEST_TIMEOUT, deliveries.next()).await.expect("a response");
        jobs.unwrap().unwrap().delivered();
    }
    let actors = gateway.actors();
    let named = |name: &str| actors.iter().find(|actor| actor.name == name).expect(name);
    for thread in ["", "[thread=1]"] {
        let requested = named(&format!("job-activation{thread}")).messages_out;
        assert!((1..20).contains(&requested), "{thread}: {requested}");
    }
    let dispatched = ["dispatcher", "dispatcher[thread=1]"].map(|name| named(name).messages_out);
    assert_eq!(dispatched, [0, 20], "all activations are sent from the thread of their client");
    let sums = &named("job-activation").observed;
    assert_eq!((&sums["polls"], &sums["jobs_delivered"]), (&20.into(), &40.into()));
}

#[tokio::test]
async fn a_waiting_poll_is_probed_for_on_the_thread_of_its_actor() {
    let broker = FakeBroker::start(&[1]).await;
    let mut config = config();
    broker.on_command(|arrived| arrived.respond(JobBatchRecord::default().to_bytes()));
    config.long_polling.probe_timeout = Duration::from_millis(20);
    let (gateway, shutdown) = gateway(config, view(1, &[Some(&broker.address)]));
    let shards = shutdown.jobs().activation();
    let other = shards.all().position(|one| !std::ptr::eq(one, shards.of("t"))).unwrap();
    let client = SessionInfo { frontend: Frontend::Grpc, peer: None, principal: None };
    let session = gateway.open_session_on(other, client).unwrap();
    let _waiting = session.activate_jobs(poll());
    let dispatched = |thread: usize| {
        let name = ["dispatcher", "dispatcher[thread=1]"][thread];
        gateway.actors().into_iter().find(|actor| actor.name == name).expect(name).messages_out
    };
    eventually("probed", || dispatched(1 - other) >= 3).await;
    assert!(dispatched(other) >= 1, "its first activation is sent from the client's thread");
}

#[tokio::test]
async fn a_cancelled_poll_has_left_its_queue_when_the_next_one_arrives() {
    let broker = FakeBroker::start(&[1]).await;
    let mut config = config();
    let mut was_asked = broker.hold();
    config.limits.polls_per_job_type = 1;
    let (gateway, _shutdown) = gateway(config, view(1, &[Some(&broker.address)]));
    let session = session(&gateway);
    let mut unanswered = Vec::new();
    for _ in 0..4 {
        let mut poll = session.activate_jobs(ActivateJobs { request_timeout_ms: -1, ..poll() });
        tokio::select! {
            activation = soon(was_asked.recv()) => unanswered.push(activation),
            end = poll.next() => panic!("the poll ended with {end:?}"),
        }
    }
    assert_eq!(unanswered.iter().flatten().count(), 4);
}

#[tokio::test]
async fn shedding_spares_the_connections_that_renew_a_stream() {
    let (gateway, _shutdown) = gateway(config(), view(1, &[None]));
    let clients =
        [("127.0.0.1:1", "a"), ("127.0.0.1:2", "a"), ("127.0.0.1:3", "b"), ("127.0.0.2:1", "a")];
    let sessions = clients.map(|(peer, caller)| {
        let info =
            SessionInfo { frontend: Frontend::Grpc, peer: peer.parse().ok(), principal: None };
        let session = gateway.open_session(info).unwrap();
        session.client().set_principal(Some(caller.into()));
        session
    });
    sessions[0].pin_caller();
    let peer = "127.0.0.1:4".parse().ok();
    let rest = SessionInfo { frontend: Frontend::Rest, peer, principal: None };
    let rest = gateway.open_session(rest).unwrap();
    rest.client().set_principal(Some("a".into()));
    assert_eq!(gateway.shed(Frontend::Grpc, 9), 2);
    assert_eq!(gateway.shed(Frontend::Rest, 9), 1, "only polls over gRPC renew a stream");

    let info = SessionInfo { frontend: Frontend::Rest, peer, principal: None };
    let pinned = gateway.open_session(info).unwrap();
    drop(rest);
    pinned.pin_connection();
    eventually("only the pinned one is left", || gateway.shared().admission().sessions() == 5)
        .await;
    assert_eq!(gateway.shed(Frontend::Rest, 9), 0);
}

#[tokio::test]
async fn a_new_leader_is_asked_for_the_jobs_that_the_old_one_did_not_have() {
    let old = FakeBroker::start(&[1]).await;
    let new = FakeBroker::start(&[1, 2]).await;
    let mut at_old = old.hold();
    let mut at_new = new.hold();
    let mut config = config();
    config.long_polling.probe_timeout = Duration::from_secs(3_600);
    let leaders = [Some(&old.address), Some(&new.address)];
    let (gateway, _shutdown) = gateway(config, view(1, &leaders));
    let session = session(&gateway);
    let _poll = session.activate_jobs(ActivateJobs { request_timeout_ms: 3_600_000, ..poll() });
    let has_none = async |broker: &mut UnboundedReceiver<Arrived>| {
        soon(broker.recv()).await.unwrap().respond(JobBatchRecord::default().to_bytes());
    };
    tokio::join!(has_none(&mut at_old), has_none(&mut at_new));
    eventually("both responses", || observed(&gateway, 1)["received"] == 1).await;

    let mut moved = view(2, &leaders);
    moved.partitions[0].leader = Some(BrokerId(1));
    gateway.publish(moved);
    assert_eq!(soon(at_new.recv()).await.unwrap().partition, 1);
}

#[tokio::test]
async fn a_reload_changes_how_often_a_waiting_poll_is_probed_for() {
    let broker = FakeBroker::start(&[1]).await;
    let mut was_asked = broker.hold();
    let mut config = config();
    config.long_polling.probe_timeout = Duration::from_secs(3_600);
    let (gateway, _shutdown) = gateway(config.clone(), view(1, &[Some(&broker.address)]));
    let session = session(&gateway);
    // Its activation shows that the actor has started with the old setting.
    let once = session.activate_jobs(ActivateJobs { request_timeout_ms: -1, ..poll() });
    soon(was_asked.recv()).await.unwrap().respond(JobBatchRecord::default().to_bytes());
    drop(once);
    config.long_polling.probe_timeout = Duration::from_millis(10);
    gateway.reconfigure(config);
    let _poll = session.activate_jobs(ActivateJobs { request_timeout_ms: 3_600_000, ..poll() });
    for _ in 0..3 {
        soon(was_asked.recv()).await.unwrap().respond(JobBatchRecord::default().to_bytes());
    }
}

#[tokio::test]
async fn a_poll_that_waits_for_memory_continues_when_some_is_freed() {
    let broker = FakeBroker::start(&[1]).await;
    let mut was_asked = broker.hold();
    let mut config = config();
    config.long_polling.probe_timeout = Duration::from_secs(3_600);
    let (gateway, _shutdown) = gateway(config, view(1, &[Some(&broker.address)]));
    let memory = &gateway.shared().admission().responses.total;
    let all = memory.take_always(memory.limit());
    let session = session(&gateway);
    let mut deliveries =
        session.activate_jobs(ActivateJobs { request_timeout_ms: 3_600_000, ..poll() });
    let status = || gateway.actors_of(|kind| kind == "job-activation").remove(0).observed;
    eventually("the poll waits", || status()["open"] == 1).await;
    assert_eq!(status()["requests"], 0);

    drop(all);
    activate_one(soon(was_asked.recv()).await.unwrap());
    soon(deliveries.next()).await.unwrap().unwrap().delivered();
}

#[tokio::test]
async fn a_poll_reports_a_full_disk_while_the_broker_states_it() {
    let broker = FakeBroker::start(&[1]).await;
    let (gateway, _shutdown) = gateway(config(), view(1, &[Some(&broker.address)]));
    let session = session(&gateway);
    for (message, reason) in [("out of disk space", "DISK_FULL"), ("busy", "BACKPRESSURE")] {
        broker.on_command(move |arrived| arrived.fail(ErrorCode::ResourceExhausted, message));
        let poll = ActivateJobs { request_timeout_ms: -1, ..poll() };
        let error = soon(session.activate_jobs(poll).next()).await.unwrap().unwrap_err();
        assert_eq!(error.exhausted_reason(), Some(reason));
    }
    let failures = gateway.failures().recent(gateway.now());
    assert!(failures.iter().any(|it| it.detail.contains("out of disk space")), "{failures:?}");
}

/// Responds to an activation with one job, and returns its key.
pub(super) fn activate_one(arrived: Arrived) -> Key {
    let key = Key::new(PartitionId(arrived.partition), 7);
    let mut batch = arrived.activation().unwrap();
    batch.job_keys.push(key.0);
    batch.jobs.push(JobRecord { retries: 3, ..Default::default() });
    arrived.respond(batch.to_bytes());
    key
}

/// Longer than the requests to a former leader wait.
const AFTER_RETIREMENT: Duration = Duration::from_millis(1_500);

#[tokio::test]
async fn a_broker_that_takes_the_gateway_back_is_asked_for_the_jobs_that_it_did_not_announce() {
    let broker = FakeBroker::start(&[1]).await;
    let mut config = config();
    let mut was_asked = broker.hold();
    config.long_polling.probe_timeout = Duration::from_secs(3_600);
    let (gateway, shutdown) = gateway(config, view(1, &[Some(&broker.address)]));
    let mut handlers = Handlers::new();
    shutdown.jobs().register(&mut handlers);
    let (address, _stop) = serve(harness::ports::next(), handlers).await;
    let session = session(&gateway);
    let mut deliveries =
        session.activate_jobs(ActivateJobs { request_timeout_ms: 3_600_000, ..poll() });
    soon(was_asked.recv()).await.unwrap().respond(JobBatchRecord::default().to_bytes());

    let messenger = messenger(broker.address.clone());
    messenger.request(&address, "stream-recreate", Bytes::new(), TEST_TIMEOUT).await.unwrap();
    activate_one(soon(was_asked.recv()).await.unwrap());
    soon(deliveries.next()).await.unwrap().unwrap().delivered();
}

#[tokio::test]
async fn a_poll_gets_its_job_although_another_thread_could_not_connect() {
    let broker = FakeBroker::start(&[1]).await;
    let mut held = broker.hold();
    let mut view = view(1, &[Some(&broker.address)]);
    let (gateway, _shutdown) = gateway(config(), view.clone());
    let session = session(&gateway);
    let mut deliveries = session.activate_jobs(poll());
    let activation = soon(held.recv()).await.unwrap();
    view.partitions[0].leader = None;
    view.doubted_leaders.insert(PartitionId(1), BrokerId(0));
    gateway.publish(view);
    tokio::time::sleep(AFTER_RETIREMENT).await;
    let key = activate_one(activation);
    assert_eq!(soon(deliveries.next()).await.unwrap().unwrap().jobs[0].key, key);
}

#[tokio::test]
async fn jobs_that_a_former_leader_sends_late_go_back_to_the_new_one() {
    for times_out_first in [false, true] {
        let old = FakeBroker::start(&[1]).await;
        let new = FakeBroker::start(&[1]).await;
        let mut at_old = old.hold();
        let mut at_new = new.hold();
        let mut config = config();
        config.cluster.request_timeout = Duration::from_secs(3);
        let (gateway, _shutdown) = gateway(config, view(1, &[Some(&old.address)]));
        let session = session(&gateway);
        let mut poll = session.activate_jobs(ActivateJobs { request_timeout_ms: -1, ..poll() });
        let activation = soon(at_old.recv()).await.unwrap();
        if times_out_first {
            assert!(soon(poll.next()).await.is_none());
        }
        gateway.publish(view(2, &[Some(&new.address)]));
        assert!(times_out_first || soon(poll.next()).await.is_none());
        tokio::time::sleep(AFTER_RETIREMENT).await;
        let key = activate_one(activation);
        let returned = soon(at_new.recv()).await.unwrap().request;
        assert_eq!((returned.key, returned.intent), (key.0, CommandKind::FailJob.intent()));
    }
}

#[tokio::test]
async fn a_job_is_delivered_although_its_broker_took_most_of_the_job_timeout() {
    let broker = FakeBroker::start(&[1]).await;
    let mut held = broker.hold();
    let (gateway, _shutdown) = gateway(config(), view(1, &[Some(&broker.address)]));
    let mut poll = session(&gateway).activate_jobs(ActivateJobs { timeout_ms: 5_000, ..poll() });
    let activation = soon(held.recv()).await.unwrap();
    tokio::time::sleep(Duration::from_secs(4)).await;
    let key = activate_one(activation);
    assert_eq!(soon(poll.next()).await.unwrap().unwrap().jobs[0].key, key);
}

#[tokio::test]
async fn only_other_polls_count_against_the_quota_of_a_poll() {
    let broker = FakeBroker::start(&[1]).await;
    let mut config = config();
    with_endless_jobs(&broker);
    config.quotas.client.concurrency = 1;
    let (gateway, _shutdown) = gateway(config, view(1, &[Some(&broker.address)]));
    let scope = CallScope { caller: Some("shop".into()), ..CallScope::default() };
    let session = session(&gateway).for_call(scope);
    let waiting_call = session.enter(None).unwrap();
    let mut first = session.activate_jobs(poll());
    soon(first.next()).await.unwrap().unwrap().delivered();

    let second = soon(session.activate_jobs(poll()).next()).await;
    assert_matches!(second, Some(Err(GatewayError::QuotaExceeded { .. })));
    drop(waiting_call);
    assert!(session.enter(None).is_err(), "the poll counts against other calls");
    drop(first);
    assert!(session.enter(None).is_ok());
}

#[tokio::test]
async fn a_search_over_its_quota_is_recorded_under_that_quota() {
    let broker = FakeBroker::start(&[1]).await;
    let mut config = config();
    config.quotas.client.concurrency = 1;
    let (gateway, _shutdown) = gateway(config, view(1, &[Some(&broker.address)]));
    let session = session(&gateway);
    let _open = session.enter(None).unwrap();
    assert!(session.enter(None).is_err());
    let failures = gateway.failures().recent(gateway.now());
    let recorded = failures.iter().find(|it| it.subject == "quotas.client.concurrency");
    assert_eq!(recorded.map(|it| it.count), Some(1), "{failures:?}");
}

#[tokio::test]
async fn a_stop_waits_for_the_return_of_jobs_that_are_still_in_a_mailbox() {
    let broker = FakeBroker::start(&[1]).await;
    let mut held = broker.hold();
    let (gateway, shutdown) = gateway(config(), view(1, &[Some(&broker.address)]));
    let shards = shutdown.jobs().activation();
    let is_on_first = |name: &String| std::ptr::eq(shards.of(name), shards.all().next().unwrap());
    let job_type = (0..100).map(|number| format!("type-{number}")).find(is_on_first).unwrap();
    let client = SessionInfo { frontend: Frontend::Grpc, peer: None, principal: None };
    let session = gateway.open_session_on(1, client).unwrap();
    let poll = session.activate_jobs(ActivateJobs { job_type, timeout_ms: 600_000, ..poll() });
    let activation = soon(held.recv()).await.unwrap();
    drop(poll);

    // The client's thread reads the response, while that of the job type's actor is busy.
    let (began, is_busy) = tokio::sync::oneshot::channel();
    gateway.first_thread().spawn(move || async move {
        began.send(()).unwrap();
        std::thread::sleep(Duration::from_secs(1));
    });
    soon(is_busy).await.unwrap();
    let key = activate_one(activation);
    let returned = async {
        let failure = soon(held.recv()).await.unwrap();
        assert_eq!(failure.request.key, key.0);
        failure.respond(JobRecord::default().to_bytes());
    };
    assert_eq!(tokio::join!(shutdown.stop(TEST_TIMEOUT), returned).0, 0);
}
