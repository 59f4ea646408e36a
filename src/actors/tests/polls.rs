//! Polls on several threads.

use super::broker::{FakeBroker, view};
use super::panics::{poll, with_endless_jobs};
use super::*;
use beegate_model::ActivateJobs;
use beegate_wire::record::{JobBatchRecord, Record as _};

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
    let (broker, mut config) = (FakeBroker::start(&[1]).await, config());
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
    assert_eq!(gateway.shed_all(), 2);
}
