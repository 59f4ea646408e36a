//! Polls on several threads.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use super::broker::{Arrived, FakeBroker, view};
use super::panics::{poll, with_endless_jobs};
use super::*;
use crate::activation::JobsAvailable;
use crate::gateway::JobDeliveries;
use beegate_model::ActivateJobs;
use beegate_wire::record::{JobBatchRecord, JobRecord, Record as _};

#[tokio::test]
async fn job_types_are_spread_over_the_threads_and_shown_as_one_sum() {
    let broker = FakeBroker::start(&[1]).await;
    with_endless_jobs(&broker);
    let (gateway, _shutdown) = gateway(config(), view(1, &[Some(&broker.address)]));
    let client = SessionInfo { frontend: Frontend::Grpc, peer: None, principal: None };
    let session = gateway.open_session_on(1, client).unwrap();
    for number in 0..20 {
        let poll = ActivateJobs { job_type: format!("type-{number}"), max_jobs: 2, ..poll() };
        let mut deliveries = session.activate_jobs(poll);
        let jobs = tokio::time::timeout(PATIENCE, deliveries.next()).await.expect("an answer");
        jobs.unwrap().unwrap().delivered();
    }
    let actors = gateway.actors();
    let named = |name: &str| actors.iter().find(|actor| actor.name == name).expect(name);
    for thread in ["", "[thread=1]"] {
        let asked = named(&format!("job-activation{thread}")).messages_out;
        assert!((1..20).contains(&asked), "{thread}: {asked}");
    }
    let dispatched = ["dispatcher", "dispatcher[thread=1]"].map(|name| named(name).messages_out);
    assert_eq!(dispatched, [0, 20], "all questions go out on the thread of their client");
    let sums = &named("job-activation").observed;
    assert_eq!((&sums["polls"], &sums["jobs_delivered"]), (&20.into(), &40.into()));
}

#[tokio::test]
async fn a_waiting_poll_is_probed_for_on_the_thread_of_its_actor() {
    let (broker, mut config) = (FakeBroker::start(&[1]).await, config());
    broker.on_command(|arrived| answer(arrived, false));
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
    assert!(dispatched(other) >= 1, "its own question goes out on the client's thread");
}

/// With all jobs that are asked for, or with none.
fn answer(arrived: Arrived, has_jobs: bool) {
    let mut batch = JobBatchRecord::from_bytes(&arrived.request.value).unwrap();
    let count = if has_jobs { batch.max_jobs_to_activate as usize } else { 0 };
    (batch.job_keys, batch.jobs) = (vec![7; count], vec![JobRecord::default(); count]);
    arrived.answer(batch.to_bytes());
}

async fn take_jobs(mut deliveries: JobDeliveries) -> usize {
    let mut count = 0;
    while let Some(next) = tokio::time::timeout(PATIENCE, deliveries.next()).await.expect("an end")
    {
        let delivery = next.unwrap();
        count += delivery.jobs.len();
        delivery.delivered();
    }
    count
}

#[tokio::test]
async fn polls_stay_on_their_threads_during_a_backlog_and_wait_in_one_place_after_it() {
    let (broker, has_jobs) = (FakeBroker::start(&[1]).await, Arc::new(AtomicBool::new(true)));
    let backlog = Arc::clone(&has_jobs);
    broker.on_command(move |arrived| answer(arrived, backlog.load(Relaxed)));
    let (gateway, shutdown) = gateway(config(), view(1, &[Some(&broker.address)]));
    let shards = shutdown.jobs().activation();
    let home = shards.of("t");
    let other = shards.all().position(|one| !std::ptr::eq(one, home)).unwrap();
    let client = SessionInfo { frontend: Frontend::Grpc, peer: None, principal: None };
    let session = gateway.open_session_on(other, client).unwrap();
    let actor = |thread: usize| {
        let name = ["job-activation", "job-activation[thread=1]"][thread];
        gateway.actors().into_iter().find(|actor| actor.name == name).expect(name)
    };
    let questions = || [1 - other, other].map(|thread| actor(thread).messages_out);

    for _ in 0..50 {
        assert_eq!(take_jobs(session.activate_jobs(poll())).await, 4);
    }
    assert_eq!(questions(), [17, 33], "at home, and as guests");

    has_jobs.store(false, Relaxed);
    let first = session.activate_jobs(poll());
    let waiting = async |polls: u64, asked: [u64; 2]| {
        let wait = async {
            while questions() != asked
                || actor(0).observed["questions_under_way"] != 0
                || actor(0).observed["open"] != polls
            {
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
        };
        tokio::time::timeout(PATIENCE, wait).await.unwrap_or_else(|_| panic!("{:?}", questions()));
    };
    waiting(1, [18, 34]).await;
    let second = session.activate_jobs(poll());
    waiting(2, [18, 34]).await;

    has_jobs.store(true, Relaxed);
    home.send(JobsAvailable { job_type: "t".to_owned(), sender: broker.address.clone() });
    assert_eq!([take_jobs(first).await, take_jobs(second).await], [4, 4]);
    assert_eq!(questions(), [19, 34], "one question for both");
    assert_eq!(actor(0).observed["polls"], 52);
}

#[tokio::test]
async fn a_poll_goes_home_when_its_thread_has_all_guests_it_may() {
    let broker = FakeBroker::start(&[1]).await;
    broker.on_command(|arrived| answer(arrived, true));
    let mut config = config();
    config.limits.polls_per_job_type = 1;
    let (gateway, shutdown) = gateway(config, view(1, &[Some(&broker.address)]));
    let shards = shutdown.jobs().activation();
    let other = shards.all().position(|one| !std::ptr::eq(one, shards.of("t"))).unwrap();
    let client = SessionInfo { frontend: Frontend::Grpc, peer: None, principal: None };
    let session = gateway.open_session_on(other, client).unwrap();
    for _ in 0..20 {
        assert_eq!(take_jobs(session.activate_jobs(poll())).await, 4);
    }

    let mut held = broker.hold();
    let polls = [(); 2].map(|()| session.activate_jobs(poll()));
    let mut question = async || tokio::time::timeout(PATIENCE, held.recv()).await.unwrap().unwrap();
    for arrived in [question().await, question().await] {
        answer(arrived, true);
    }
    for deliveries in polls {
        assert_eq!(take_jobs(deliveries).await, 4);
    }
}
