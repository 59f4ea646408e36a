//! The calls of a session, and the end of its connection.

use std::assert_matches;
use std::future::{pending, poll_fn};

use futures::FutureExt as _;
use tokio::task::JoinHandle;

use super::*;
use crate::gateway::{ConnectionLimits, Effect, EndReason, RuleRequest, Scope};
use crate::jobs::job_return::{JobReturn, JobReturner, ReturnReason};
use crate::jobs::lock::JobLock;
use crate::submitter::Submitter;
use crate::tests::{panics::poll, physical_tenants::wanted, polls::activate_one};
use beegate_limits::budget::Purpose;
use beegate_metrics::connections::{Connections, Reason};
use beegate_model::{ActivateJobs, Millis};
use beegate_request_log::Headers;

const SESSION: &str = "session[id=1]";

/// A session with a connection, whose task ends when the connection must close.
fn connect(scene: &Scene) -> (SessionHandle, JoinHandle<()>, Arc<Connections>) {
    let peer = "127.0.0.1:7".parse().ok();
    let info = SessionInfo { frontend: Frontend::Grpc, peer, principal: None };
    let session = scene.gateway.open_session(info).unwrap();
    let config = scene.gateway.config();
    let metrics = Arc::new(Connections::new("grpc"));
    let limits = ConnectionLimits::grpc(&config.grpc, &config.abuse);
    let control = session.attach(limits, Arc::clone(&metrics));
    session.activity().set_incomplete(false);
    let connection =
        tokio::spawn(control.run(pending::<()>(), pending::<()>(), || log::info!("GOAWAY")));
    (session, connection, metrics)
}

#[actix_rt::test]
async fn a_session_counts_its_calls_and_ends_without_a_failure() {
    let mut config = patient();
    config.limits.in_flight_per_session = 1;
    config.quotas.tenant.concurrency = 1;
    config.multi_tenancy.enabled = true;
    let mut scene = Scene::start(config).await;
    scene.pass(100).await;
    let counts = |n: u32| json!({"commands": n, "in_flight": n, "refused": n, "messages_in": 0, "messages_out": 0});
    scene.shows(SESSION, counts(0)).await;
    let _open = scene.send(creation()).await;
    scene.session.record_error(&execute(&scene.session, creation()).await.unwrap_err());
    scene.shows(SESSION, counts(1)).await;
    scene.shows(SESSION, json!({"in_flight_limit": 1, "idle_ms": 0, "polls": 0})).await;
    assert_eq!(scene.gateway.limits().iter().map(|limit| limit.refused).sum::<u64>(), 1);
    let worker = scene.session.clone();
    let mut result = async move { worker.execute(keyed(1, 1)).await }.boxed();
    let waits_for_room = tokio::spawn(poll_fn(move |context| {
        log::info!("woken");
        result.poll_unpin(context)
    }));
    scene.pass(0).await;
    assert_eq!((waits_for_room.is_finished(), logged("INFO woken")), (false, 1));
    let polls = [poll(), poll()].map(|poll| scene.session.activate_jobs(poll));
    let (watcher, revoked) = tokio::sync::oneshot::channel();
    let revoked = revoked.map(Result::unwrap).boxed();
    let stream = scene.session.stream_jobs(wanted()).end_when(Some(revoked));
    scene.shows(SESSION, json!({"open_polls": 2, "open_streams": 1, "messages_out": 3})).await;
    drop((polls, stream));
    scene
        .shows(SESSION, json!({"open_polls": 0, "open_streams": 0, "polls": 2, "streams": 1}))
        .await;
    assert!(watcher.is_closed());
    let tenant = scene.session.clone().with_job_quotas(vec!["acme".into()]);
    let _over_quota = [poll(), poll()].map(|poll| tenant.activate_jobs(poll));
    scene.shows(SESSION, json!({"refused": 2})).await;
    assert_eq!(scene.gateway.failures().recent(scene.gateway.now()).len(), 2, "limit and quota");

    // The reason of an internal rejection may quote variables, so it stays out of the log.
    let rejection = beegate_model::RejectionType::ProcessingError;
    let error = GatewayError::Rejected { intent: "CREATE", rejection, reason: "secret".into() };
    let log = scene.gateway.request_log();
    let client = scene.session.client();
    let mut entry = log.begin(client, Frontend::Grpc, Default::default(), Default::default());
    entry.during(std::pin::pin!(async { scene.session.record_error(&error) })).await;
    assert_eq!(entry.note().error.as_deref(), Some("PROCESSING_ERROR"));

    // The admin port may have listed a session just before its end.
    let other = session(&scene.gateway);
    let listed = scene.gateway.shared().registry().cells();
    drop(other);
    scene.shows("session[id=2]", Value::Null).await;
    let ended = listed.iter().find(|cell| cell.name() == "session[id=2]").unwrap().snapshot();
    assert_eq!(json!([ended.state, ended.restarts.error]), json!(["stopped", 0]));
    assert!(!scene.gateway.terminate_session(2));
}

#[actix_rt::test]
async fn a_session_shows_its_client_and_the_bytes_that_it_holds() {
    let mut scene = Scene::start(patient()).await;
    scene.shows(SESSION, json!({"user_agent": null, "forwarded_for": null, "caller": null})).await;
    let log = scene.gateway.request_log();
    let client = scene.session.client();
    let forwarded_for = "192.0.2.1".parse().ok();
    let headers = Headers { user_agent: Some(b"sdk/1"), forwarded_for, ..Default::default() };
    drop(log.begin(client, Frontend::Grpc, Default::default(), headers));
    client.set_principal(Some("shop".into()));
    let identity = json!({"user_agent": "sdk/1", "forwarded_for": "192.0.2.1", "caller": "shop"});
    scene.shows(SESSION, identity).await;

    let requests =
        [Purpose::Ordinary, Purpose::JobResult].map(|it| scene.session.request_bytes(it));
    for request in &requests {
        request.hold(100_000).unwrap();
    }
    scene.shows(SESSION, json!({"bytes": 200_000})).await;
    drop(requests);
    scene.shows(SESSION, json!({"bytes": 0})).await;
    let unread = scene.session.activate_jobs(ActivateJobs { max_jobs: 1, ..poll() });
    activate_one(soon(scene.arrived.recv()).await.unwrap());
    scene.pass_until("a job counts", || scene.actor(SESSION)["bytes"].as_u64() > Some(0)).await;
    drop(unread);
    scene.shows(SESSION, json!({"bytes": 0})).await;
}

#[actix_rt::test]
async fn an_operator_ends_job_calls_at_once_and_the_connection_after_a_second() {
    let scene = Scene::start(config()).await;
    let (session, connection, metrics) = connect(&scene);
    let stream = session.stream_jobs(wanted());
    scene.shows("session[id=2]", json!({"closing": false, "peer": "127.0.0.1:7"})).await;
    assert!(scene.gateway.terminate_session(session.id()));
    let late = session.stream_jobs(wanted());
    scene.pass(950).await;
    scene.shows("session[id=2]", json!({"closing": true, "open_streams": 0})).await;
    assert!(format!("{:?}", stream.end_reason()).contains("An operator ended"));
    assert_matches!(late.end_reason(), Some(EndReason::Unavailable(_)));
    assert_eq!((logged("INFO GOAWAY"), metrics.count(Reason::Operator)), (1, 1));
    assert_eq!(scene.gateway.fleet().connections(Frontend::Grpc), 1, "only the other one is load");
    assert!(!connection.is_finished());
    scene.pass(100).await;
    assert!(connection.is_finished());
}

#[actix_rt::test]
async fn the_limits_of_a_connection_count_from_its_last_call_and_from_each_request_head() {
    let mut config = config();
    config.grpc.max_connection_idle = Duration::from_secs(2);
    config.abuse.header_timeout = Duration::from_secs(1);
    let scene = Scene::start(config).await;
    let (session, connection, metrics) = connect(&scene);
    let call = session.activity().begin();
    scene.pass(3_000).await;
    drop(call);
    for (millis, count) in [(1_900, 0), (200, 1)] {
        scene.pass(millis).await;
        assert_eq!(metrics.count(Reason::Idle), count);
    }
    let stream = session.stream_jobs(wanted());
    for is_incomplete in [true, false, false, true, true] {
        assert!(!connection.is_finished());
        session.activity().set_incomplete(is_incomplete);
        scene.pass(600).await;
    }
    assert!(connection.is_finished() && stream.end_reason().is_some());
    assert_eq!(metrics.count(Reason::SlowHeaders), 1);
    let (session, connection, _) = connect(&scene);
    scene.pass(0).await;
    LOG.take();
    session.activity().set_incomplete(true);
    scene.pass(1_100).await;
    assert!(connection.is_finished() && logged("INFO GOAWAY") == 1, "without another timer");
}

#[actix_rt::test]
async fn a_poll_ends_after_an_hour_or_when_its_token_expires() {
    let scene = Scene::start(config()).await;
    scene.gateway.publish(view(2, &[None]));
    for (valid_for, minutes) in [(None, 60), (Some(120), 60), (Some(30), 30)] {
        let expires = valid_for.map(|it| beegate_runtime::clock::wall() + Millis(it * 60_000));
        let session = scene.session.for_call(CallScope { expires, ..CallScope::default() });
        let mut poll =
            session.activate_jobs(ActivateJobs { request_timeout_ms: 1 << 40, ..poll() });
        scene.pass(0).await;
        for (minutes, has_ended) in [(minutes - 2, false), (2, true)] {
            tokio::time::advance(Duration::from_mins(minutes)).await;
            scene.pass(100).await;
            assert_eq!(poll.next().now_or_never().is_some(), has_ended, "{valid_for:?}");
        }
    }
}

#[actix_rt::test]
async fn a_returned_job_frees_its_slot_but_a_held_job_ends_no_earlier_activation() {
    let scene = Scene::start(config()).await;
    scene.broker.on_command(|arrived| match arrived.activation() {
        Some(_) => _ = activate_one(arrived),
        None => arrived.complete(),
    });
    let scope = Scope { physical_tenant: "default".into(), job_type: "t".into(), tenant: None };
    let workers = scene.gateway.workers();
    let effects = vec![Effect::Concurrency(1)];
    let rule =
        RuleRequest { scope, effects, duration: None, remove: false, by: None, reason: None };
    workers.change(rule).await.unwrap();
    let counts = async || {
        scene.pass(2_000).await;
        let jobs = &workers.report(false).await.0.job_types[0].jobs;
        (jobs.in_progress, jobs.returned)
    };
    let shared = scene.gateway.shared().clone();
    let returner =
        JobReturner::new(Submitter::new(shared, vec![scene.gateway.dispatcher().clone()]));
    for returned in 0..2 {
        let mut poll = scene.session.activate_jobs(ActivateJobs { max_jobs: 1, ..poll() });
        assert_eq!(counts().await, (1, returned));
        let delivery = poll.try_next().unwrap().unwrap();
        let lock = JobLock { since: scene.gateway.now(), timeout: Millis(60_000) };
        returner.jobs(ReturnReason::Held, [JobReturn::new(&delivery.jobs[0], lock)], "held");
        assert_eq!(counts().await, (1, returned));
        drop((poll, delivery));
        assert_eq!(counts().await, (0, returned + 1));
    }
    let mut unread = scene.session.activate_jobs(ActivateJobs { max_jobs: 1, ..poll() });
    assert_eq!(counts().await, (1, 2));
    assert!(scene.session.execute(keyed(1, 7)).now_or_never().is_none());
    let mut next = scene.session.activate_jobs(ActivateJobs { max_jobs: 1, ..poll() });
    scene.pass(2_000).await;
    assert!(next.try_next().is_some(), "a result whose caller has left frees the slot too");
    unread.cancel();
    assert!(unread.try_next().is_none());
    scene.pass(500).await;
    drop((unread, next));
    assert_eq!(workers.report(false).await.0.job_types[0].workers[0].last_seen_ms_ago, 0);
}

#[actix_rt::test]
async fn idle_connections_are_shed_first_and_a_closed_one_has_no_job_calls() {
    let scene = Scene::start(config()).await;
    let (idle, connection, metrics) = connect(&scene);
    let _busy = scene.session.activity().begin();
    assert_eq!(scene.gateway.shed(Frontend::Grpc, 1), 1);
    scene.pass(1_000).await;
    assert_eq!(metrics.count(Reason::FleetBalance), 1);
    connection.abort();
    scene.gateway.clients().move_away();
    scene.shows(SESSION, json!({"closing": true})).await;
    assert!(soon(idle.stream_jobs(wanted()).next()).await.is_none());
    for (mut config, shedding, runs) in
        [(config(), false, false), (exact(), true, false), (config(), true, true)]
    {
        (config.fleet.cluster_id, config.fleet.shedding) = ("fleet".to_owned(), shedding);
        let balancing = tokio::spawn(scene.gateway.clone().balance_connections(config));
        scene.pass(1_100).await;
        assert_eq!((!balancing.is_finished(), logged("event=fleet_balance")), (runs, 0));
    }
}
