//! Job streams with the test acting as the broker: registration, pushes and their outcomes.

use std::assert_matches;
use std::sync::{Arc, Mutex};

use super::broker::{FakeBroker, StreamChange, messenger, on_streams, push, serve_as, view};
use super::fixture::gateway_as;
use super::*;
use crate::gateway::{EndReason, JobDeliveries, StreamsStatus};
use crate::shared::BrokerEvent;
use crate::test_panic::Panic;
use beegate_model::{ActorState, BrokerId, Millis, StreamErrorCode, StreamJobs};
use beegate_net::{Handlers, Messenger};
use beegate_wire::record::{JobPush, JobRecord, JobStreamMetadata, Record as _};
use beegate_wire::sbe::Message as _;
use beegate_wire::sbe::stream::{
    AddStreamRequest, PushStreamResponse, RemoveStreamRequest, StreamError,
};

/// A broker that records stream registrations, and a gateway without gossip in front of it.
struct StreamFixture {
    added: Arc<Mutex<Vec<AddStreamRequest>>>,
    removed: Arc<Mutex<Vec<RemoveStreamRequest>>>,
    /// The keys of returned jobs.
    returned_keys: tokio::sync::mpsc::UnboundedReceiver<i64>,
    session: SessionHandle,
    gateway_address: Address,
    messenger: Messenger,
    gateway: Gateway,
    shutdown: StopOnDrop,
    _ports: (FakeBroker, tokio_util::sync::DropGuard),
}

async fn fixture() -> StreamFixture {
    let mut config = config();
    config.broker.enabled = false;
    config.limits.pushed_jobs = 1;
    fixture_with(config).await
}

async fn fixture_with(config: Config) -> StreamFixture {
    let added = Arc::new(Mutex::new(Vec::new()));
    let removed = Arc::new(Mutex::new(Vec::new()));
    let mut handlers = Handlers::new();
    let all_added = Arc::clone(&added);
    let all_removed = Arc::clone(&removed);
    on_streams(&mut handlers, "", move |change| match change {
        StreamChange::Added(_, stream) => all_added.lock().unwrap().push(stream),
        StreamChange::Removed(stream) => all_removed.lock().unwrap().push(stream),
        StreamChange::AllRemoved => all_added.lock().unwrap().clear(),
    });
    let broker = FakeBroker::listen(&[""], &[1], harness::ports::next(), handlers).await;
    let (commands, returned_keys) = tokio::sync::mpsc::unbounded_channel();
    broker.on_command(move |arrived| {
        let key = arrived.request.key;
        // The streams' polls get no response.
        if key != Key::NONE.0 {
            commands.send(key).unwrap();
        }
    });
    let own = endpoint(Address::new("127.0.0.1", harness::ports::next()));
    let (gateway, shutdown) = gateway_as(own.clone(), config, view(1, &[Some(&broker.address)]));
    let mut handlers = Handlers::new();
    shutdown.jobs().register(&mut handlers);
    let (gateway_address, stop_gateway) = serve_as(own, handlers).await;
    StreamFixture {
        added,
        removed,
        returned_keys,
        session: session(&gateway),
        gateway_address,
        messenger: messenger(broker.address.clone()),
        gateway,
        shutdown,
        _ports: (broker, stop_gateway),
    }
}

impl StreamFixture {
    fn open(&self, worker: &str) -> JobDeliveries {
        self.open_type("t", worker)
    }

    fn open_type(&self, job_type: &str, worker: &str) -> JobDeliveries {
        self.open_for(job_type, worker, 600_000)
    }

    fn open_for(&self, job_type: &str, worker: &str, timeout_ms: i64) -> JobDeliveries {
        self.session.stream_jobs(StreamJobs {
            extra_properties: Vec::new(),
            job_type: job_type.to_owned(),
            worker: worker.to_owned(),
            timeout_ms,
            fetch_variables: vec![],
            tenant_ids: vec!["<default>".to_owned()],
            authorization: Default::default(),
            requirement: None,
        })
    }

    async fn push(&self, id: uuid::Uuid, key: i64) -> Bytes {
        self.send(id, JobPush { key, record: JobRecord { retries: 3, ..Default::default() } }).await
    }

    /// Pushes a job whose deadline is this many milliseconds away.
    async fn push_with_time_left(&self, id: uuid::Uuid, key: i64, left: i64) -> Bytes {
        let deadline = beegate_runtime::clock::wall().0 + left;
        let record = JobRecord { deadline, retries: 3, ..Default::default() };
        self.send(id, JobPush { key, record }).await
    }

    async fn send(&self, id: uuid::Uuid, job: JobPush) -> Bytes {
        push(&self.messenger, &self.gateway_address, id, job).await.unwrap()
    }

    fn status(&self) -> StreamsStatus {
        self.gateway.statuses().remove(0).observed
    }

    /// Waits until the broker knows exactly one stream, and returns its id.
    async fn only_stream(&self) -> uuid::Uuid {
        eventually("added", || self.added.lock().unwrap().len() == 1).await;
        self.added.lock().unwrap()[0].id
    }
}

#[tokio::test]
async fn equal_clients_share_a_stream_that_brokers_know_while_it_has_clients() {
    let fixture = fixture().await;
    let first = fixture.open("w");
    let second = fixture.open("w");
    eventually("added", || fixture.added.lock().unwrap().len() == 1).await;
    let added = fixture.added.lock().unwrap()[0].clone();
    assert_eq!(added.stream_type, "t");
    drop(first);
    let _other = fixture.open("x");
    eventually("the other added", || fixture.added.lock().unwrap().len() == 2).await;
    assert_eq!(*fixture.removed.lock().unwrap(), []);
    drop(second);
    eventually("removed", || fixture.removed.lock().unwrap().len() == 1).await;
    assert_eq!(fixture.removed.lock().unwrap()[0].id, added.id);
}

#[tokio::test]
async fn a_broker_that_takes_the_gateway_back_learns_its_streams_again() {
    let fixture = fixture().await;
    let _stream = fixture.open("w");
    let id = fixture.only_stream().await;
    fixture.added.lock().unwrap().clear();
    let messenger = &fixture.messenger;
    let gateway = &fixture.gateway_address;
    messenger.request(gateway, "stream-recreate", Bytes::new(), TEST_TIMEOUT).await.unwrap();
    assert_eq!(fixture.only_stream().await, id);
}

#[tokio::test]
async fn a_push_is_accepted_if_a_client_has_space_and_returned_if_that_one_drops_it() {
    let mut fixture = fixture().await;
    let mut deliveries = fixture.open("w");
    let id = fixture.only_stream().await;
    let [delivered, dropped, unread, refused] = [7, 8, 9, 10].map(|n| Key::new(PartitionId(1), n));
    assert!(PushStreamResponse::decode(&fixture.push(id, delivered.0).await).is_ok());
    let delivery = deliveries.next().await.unwrap().unwrap();
    assert_eq!(delivery.jobs[0].key, delivered);
    delivery.delivered();

    assert!(PushStreamResponse::decode(&fixture.push(id, dropped.0).await).is_ok());
    drop(deliveries.next().await.unwrap().unwrap());
    let returned = tokio::time::timeout(TEST_TIMEOUT, fixture.returned_keys.recv()).await;
    assert_eq!(returned, Ok(Some(dropped.0)));

    // A client that does not read fills its buffer. The next push is rejected with a detail per
    // client.
    assert!(PushStreamResponse::decode(&fixture.push(id, unread.0).await).is_ok());
    let error = StreamError::decode(&fixture.push(id, refused.0).await).unwrap();
    assert_eq!((error.code, error.details.len()), (StreamErrorCode::Exhausted, 1));
    assert_eq!(*fixture.removed.lock().unwrap(), []);
    let counts = |status: StreamsStatus| (status.pushed, status.accepted, status.refused);
    eventually("the pushes are counted", || counts(fixture.status()) == (4, 3, 1)).await;
}

#[tokio::test]
async fn a_broker_that_has_left_learns_no_more_streams() {
    let fixture = fixture().await;
    let _first = fixture.open("w");
    fixture.only_stream().await;
    eventually("the broker is counted", || fixture.status().brokers == 1).await;
    fixture.gateway.shared().publish_broker_event(&BrokerEvent::Removed(BrokerId(0)));
    eventually("it is forgotten", || fixture.status().brokers == 0).await;
    let _second = fixture.open("x");
    eventually("both are open", || fixture.status().streams == 2).await;
    assert!(fixture.status().registrations.iter().all(|stream| stream.brokers == 0));
}

#[tokio::test]
async fn a_reload_lets_an_open_stream_poll_for_its_backlog() {
    let mut config = config();
    config.limits.polled_jobs = 0;
    config.limits.library_polled_jobs = 0;
    let fixture = fixture_with(config.clone()).await;
    let mut was_asked = fixture._ports.0.hold();
    let _stream = fixture.open("w");
    fixture.only_stream().await;
    assert!(was_asked.is_empty());
    config.limits.polled_jobs = 8;
    fixture.gateway.reconfigure(config);
    assert!(harness::soon(was_asked.recv()).await.unwrap().activation().is_some());
}

#[tokio::test]
async fn streams_that_close_in_quick_succession_take_no_job() {
    let fixture = fixture().await;
    let leaving = [(); 3].map(|()| fixture.open("w"));
    let mut staying = fixture.open("w");
    let id = fixture.only_stream().await;
    eventually("all are open", || fixture.shutdown.jobs().open_streams() == 4).await;
    for (stream, left) in leaving.into_iter().zip([3, 2, 1]) {
        drop(stream);
        // Its response shows that the actor has read its mailbox up to here.
        fixture.push(uuid::Uuid::from_u128(1), 1).await;
        assert_eq!(fixture.shutdown.jobs().open_streams(), left);
    }
    for key in 1..=4 {
        PushStreamResponse::decode(&fixture.push(id, key).await).unwrap();
        let delivery = harness::soon(staying.next()).await.unwrap().unwrap();
        assert_eq!(delivery.jobs[0].key, Key(key));
        delivery.delivered();
    }
    drop(staying);
    let error = StreamError::decode(&fixture.push(id, 5).await).unwrap();
    assert_eq!(error.code, StreamErrorCode::NotFound);
}

#[tokio::test]
async fn a_gateway_takes_no_pushes_while_it_is_cut_off() {
    let fixture = fixture().await;
    let mut early = fixture.open("early");
    let id = fixture.only_stream().await;
    fixture.gateway.clients().set_cut_off(true);
    eventually("withdrawn", || fixture.removed.lock().unwrap().len() == 1).await;
    let _late = fixture.open("late");
    eventually("both are open", || fixture.shutdown.jobs().open_streams() == 2).await;
    let error = StreamError::decode(&fixture.push(id, 7).await).unwrap();
    assert_eq!(error.code, StreamErrorCode::NotFound);
    eventually("withdrawn again", || fixture.removed.lock().unwrap().len() == 2).await;
    assert_eq!(fixture.added.lock().unwrap().len(), 1);

    fixture.gateway.clients().move_away();
    fixture.gateway.clients().set_cut_off(false);
    eventually("both are added", || fixture.added.lock().unwrap().len() == 3).await;
    let added = fixture.added.lock().unwrap().clone();
    for (key, stream) in (8..).zip(&added[1..]) {
        PushStreamResponse::decode(&fixture.push(stream.id, key).await).unwrap();
    }
    assert_matches!(harness::soon(early.next()).await, Some(Ok(_)), "the stream has stayed open");
}

#[tokio::test]
async fn an_old_push_is_refused_only_if_a_stall_of_this_gateway_explains_its_age() {
    let start = std::time::Instant::now();
    let stall = Duration::from_secs(4);
    let fixture = fixture().await;
    let mut deliveries = fixture.open("w");
    let id = fixture.only_stream().await;
    let mut delivers = async |age: i64| {
        let reply = fixture.push_with_time_left(id, 7, 600_000 - age).await;
        if let Ok(error) = StreamError::decode(&reply) {
            assert_eq!(error.message, "the push arrived too late");
            assert!(deliveries.try_next().is_none());
            return false;
        }
        harness::soon(deliveries.next()).await.unwrap().unwrap().delivered();
        true
    };
    // The broker has first tried a frozen gateway. A very slow machine is a stall too.
    assert!(delivers(5_000).await || start.elapsed() >= stall);
    tokio::time::sleep(stall).await;
    assert!(!delivers(5_000).await, "nobody has reached this gateway meanwhile");
    assert!(delivers(3_600_000).await, "the broker's clock is behind");
    assert!(delivers(-3_600_000).await, "the broker's clock is ahead");
}

#[tokio::test]
async fn a_job_is_not_returned_if_a_detour_has_used_up_most_of_its_lock() {
    let mut fixture = fixture().await;
    let mut deliveries = fixture.open_for("t", "w", 25_000);
    let id = fixture.only_stream().await;
    let [late, punctual, by_a_slow_clock] = [7, 8, 9].map(|n| Key::new(PartitionId(1), n).0);
    for (key, left) in [(late, 9_999), (punctual, 25_000), (by_a_slow_clock, -60_000)] {
        PushStreamResponse::decode(&fixture.push_with_time_left(id, key, left).await).unwrap();
        drop(harness::soon(deliveries.next()).await.unwrap().unwrap());
    }
    let mut returned = Vec::new();
    for _ in 0..2 {
        returned.extend(harness::soon(fixture.returned_keys.recv()).await);
    }
    returned.sort_unstable();
    assert_eq!(returned, [punctual, by_a_slow_clock]);
}

#[tokio::test]
async fn pushes_to_unknown_streams_are_refused_and_the_stream_removed() {
    let fixture = fixture().await;
    let ghost = uuid::Uuid::from_u128(1);
    let reply = fixture.push(ghost, 1).await;
    assert_eq!(StreamError::decode(&reply).unwrap().code, StreamErrorCode::NotFound);
    eventually("removed", || {
        fixture.removed.lock().unwrap().iter().any(|removed| removed.id == ghost)
    })
    .await;
}

#[tokio::test]
async fn streams_of_an_actor_that_panics_end_once_and_can_be_opened_again() {
    let fixture = fixture().await;
    let mut reads = fixture.open("w");
    let mut waits = fixture.open("x");
    eventually("added", || fixture.added.lock().unwrap().len() == 2).await;
    let added = fixture.added.lock().unwrap().clone();
    let shape = |worker: &str| {
        let metadata = |add: &&AddStreamRequest| {
            JobStreamMetadata::from_bytes(&add.metadata).unwrap().worker == worker
        };
        added.iter().find(metadata).unwrap().id
    };
    // The actor panics while the client holds a pushed job.
    let pushed = fixture.push(shape("w"), 7);
    let panics = async {
        let delivery = reads.next().await.unwrap().unwrap();
        fixture.shutdown.jobs().streams().of("t").send(Panic);
        eventually("counted and running again", || {
            let actors = fixture.gateway.actors();
            let streams = actors.iter().find(|actor| actor.kind == "job-streams").unwrap();
            streams.restarts.panic == 1 && streams.state == ActorState::Running
        })
        .await;
        delivery.delivered();
    };
    let (reply, ()) = tokio::join!(pushed, panics);
    assert!(PushStreamResponse::decode(&reply).is_ok(), "accepted despite the restart");
    for deliveries in [&mut reads, &mut waits] {
        let ended = deliveries.next().await.unwrap();
        let restarted = GatewayError::ActorRestarted { actor: "job-streams", partition: None };
        assert_eq!(ended.unwrap_err(), restarted);
        assert!(deliveries.next().await.is_none(), "one end");
    }
    // Brokers learn that the old stream is gone; a new one works.
    let reply = fixture.push(shape("x"), 8).await;
    assert_eq!(StreamError::decode(&reply).unwrap().code, StreamErrorCode::NotFound);
    let mut again = fixture.open("w");
    eventually("added again", || fixture.added.lock().unwrap().len() == 3).await;
    let id = fixture.added.lock().unwrap()[2].id;
    let taken = async { again.next().await.unwrap().unwrap().delivered() };
    let (reply, ()) = tokio::join!(fixture.push(id, 9), taken);
    assert!(PushStreamResponse::decode(&reply).is_ok());
}

/// Opens a stream and has a job accepted for it that its client does not fetch.
async fn stream_with_queued_job(
    fixture: &StreamFixture,
    stream: JobDeliveries,
) -> (JobDeliveries, i64) {
    let id = fixture.only_stream().await;
    let Key(key) = Key::new(PartitionId(1), 7);
    assert!(PushStreamResponse::decode(&fixture.push(id, key).await).is_ok());
    (stream, key)
}

#[tokio::test]
async fn revoked_credentials_end_a_stream_and_return_its_queued_job() {
    let mut fixture = fixture().await;
    let (revoke, revoked) = tokio::sync::oneshot::channel();
    let stream = fixture.open("w").end_when(Some(Box::pin(async { revoked.await.unwrap() })));
    let (mut stream, key) = stream_with_queued_job(&fixture, stream).await;
    let reason = EndReason::Unauthenticated("revoked".to_owned());
    revoke.send(reason.clone()).unwrap();
    assert_eq!(harness::soon(fixture.returned_keys.recv()).await, Some(key));
    eventually("removed", || fixture.removed.lock().unwrap().len() == 1).await;
    assert!(stream.next().await.is_none());
    assert_eq!(stream.end_reason(), Some(reason));
}

#[tokio::test]
async fn a_session_that_panics_returns_queued_jobs_without_its_frontend() {
    let mut fixture = fixture().await;
    let (mut stream, key) = stream_with_queued_job(&fixture, fixture.open("w")).await;
    assert!(fixture.gateway.inject_session_panic(fixture.session.id()));
    assert_eq!(harness::soon(fixture.returned_keys.recv()).await, Some(key));
    eventually("removed", || fixture.removed.lock().unwrap().len() == 1).await;
    assert!(stream.next().await.is_none());
    assert_matches!(stream.end_reason(), Some(EndReason::Unavailable(_)));
    assert!(fixture.open("w").next().await.is_none(), "a failed session opens no stream");
}

#[tokio::test]
async fn expired_credentials_end_only_their_own_stream() {
    let mut fixture = fixture().await;
    let mut lasting = fixture.open("w");
    let expires = Some(fixture.gateway.now() + Millis(50));
    fixture.session = fixture.session.for_call(CallScope { expires, ..CallScope::default() });
    let mut expiring = fixture.open("w");
    assert!(tokio::time::timeout(TEST_TIMEOUT, expiring.next()).await.unwrap().is_none());
    assert_matches!(expiring.end_reason(), Some(EndReason::Unauthenticated(_)));
    assert!(futures::poll!(std::pin::pin!(lasting.next())).is_pending());
}

const TYPES: usize = 24;

/// A gateway with three cluster threads and its maximum of streams, one per job type.
async fn large_fixture() -> (StreamFixture, Vec<JobDeliveries>) {
    let mut config = config();
    (config.threads.data, config.limits.job_streams) = (10, TYPES);
    // With a fixed member id it removes its old streams at the brokers.
    config.cluster.member_id = "large".to_owned();
    let fixture = fixture_with(config).await;
    let streams = (0..TYPES).map(|n| fixture.open_type(&n.to_string(), "w")).collect();
    eventually("added", || fixture.added.lock().unwrap().len() == TYPES).await;
    (fixture, streams)
}

impl StreamFixture {
    /// Pushes a job to the newest stream of each type, and checks that it arrives.
    async fn push_to_each(&self, streams: &mut [JobDeliveries]) {
        for (n, stream) in (0..).zip(streams) {
            let added = self.added.lock().unwrap().clone();
            let id = added.iter().rfind(|add| add.stream_type == n.to_string()).unwrap().id;
            let pushed = async { PushStreamResponse::decode(&self.push(id, n).await).unwrap() };
            let taken = async {
                let delivery = stream.next().await.unwrap().unwrap();
                assert_eq!(delivery.jobs[0].key, Key(n));
                delivery.delivered();
            };
            tokio::join!(pushed, taken);
        }
    }
}

#[tokio::test]
async fn job_types_are_spread_over_actors_that_share_one_limit_and_show_their_sums() {
    let (fixture, mut streams) = large_fixture().await;
    let actors = || fixture.gateway.actors_of(|kind| kind == "job-streams");
    fixture.push_to_each(&mut streams).await;
    let sent_requests: Vec<_> = actors().iter().map(|one| one.messages_out > 1).collect();
    assert_eq!(sent_requests, [true; 3]);
    eventually("summed up", || actors()[0].observed["accepted"] == TYPES).await;
    assert_eq!(actors()[0].observed["registrations"].as_array().unwrap().len(), TYPES);

    let error = fixture.open("w").next().await.unwrap().unwrap_err();
    assert_matches!(
        error,
        GatewayError::Overloaded { limit: beegate_error::Limit::JobStreams, .. }
    );
    drop(streams);
    eventually("removed", || fixture.removed.lock().unwrap().len() == TYPES).await;
    assert_eq!(fixture.shutdown.jobs().open_streams(), 0);
}

#[tokio::test]
async fn brokers_know_the_streams_of_all_actors_after_any_one_panicked() {
    for shard in 0..2 {
        let (fixture, mut streams) = large_fixture().await;
        let shards = fixture.shutdown.jobs().streams();
        let failing = shards.all().nth(shard).unwrap();
        failing.send(Panic);
        let mut reopened = 0;
        for (n, stream) in streams.iter_mut().enumerate() {
            if std::ptr::eq(shards.of(&n.to_string()), failing) {
                stream.next().await.unwrap().unwrap_err();
                let dead = n.to_string();
                fixture.added.lock().unwrap().retain(|add| add.stream_type != dead);
                *stream = fixture.open_type(&dead, "w");
                reopened += 1;
            }
        }
        assert!(reopened > 0 && reopened < TYPES);
        // Before the periodic re-registration.
        let known = eventually("known", || fixture.added.lock().unwrap().len() == TYPES);
        tokio::time::timeout(Duration::from_secs(20), known).await.unwrap();
        fixture.push_to_each(&mut streams).await;
    }
}

/// A stream of sixteen clients with a window of two jobs, on a gateway with two cluster threads.
struct Crowd {
    fixture: StreamFixture,
    stream: uuid::Uuid,
    clients: Vec<JobDeliveries>,
}

impl Crowd {
    async fn gather() -> Self {
        let mut config = config();
        (config.threads.data, config.limits.pushed_jobs) = (8, 2);
        let fixture = fixture_with(config).await;
        let clients = (0..16).map(|_| fixture.open("w")).collect();
        let stream = fixture.only_stream().await;
        let crowd = Self { fixture, stream, clients };
        eventually("published", || crowd.status("clients") == 16).await;
        crowd
    }

    fn status(&self, name: &str) -> serde_json::Value {
        self.fixture.gateway.actors_of(|kind| kind == "job-streams")[0].observed[name].clone()
    }
}

#[tokio::test]
async fn clients_that_do_not_read_hold_only_their_windows() {
    let Crowd { mut fixture, stream, mut clients } = Crowd::gather().await;
    let pushes = (0..40).map(|n| fixture.push(stream, Key::new(PartitionId(1), n).0));
    let replies = futures::future::join_all(pushes).await;
    assert_eq!(
        replies.iter().filter(|reply| PushStreamResponse::decode(reply).is_ok()).count(),
        32
    );
    for client in &mut clients {
        assert_eq!(std::iter::from_fn(|| client.try_next()).collect::<Vec<_>>().len(), 2);
    }
    // The broker was sent a success for these jobs, so the gateway has to return them.
    let mut returned = std::collections::BTreeSet::new();
    while returned.len() < 32 {
        returned.extend(harness::soon(fixture.returned_keys.recv()).await);
    }
}

#[tokio::test]
async fn many_clients_learn_that_their_actor_panicked() {
    let Crowd { fixture, stream, mut clients } = Crowd::gather().await;
    fixture.shutdown.jobs().streams().of("t").send(Panic);
    for client in &mut clients {
        assert_matches!(client.next().await, Some(Err(GatewayError::ActorRestarted { .. })));
        assert!(tokio::time::timeout(TEST_TIMEOUT, client.next()).await.expect("an end").is_none());
    }
    let reply = fixture.push(stream, 7).await;
    assert_eq!(StreamError::decode(&reply).unwrap().code, StreamErrorCode::NotFound);
}

#[tokio::test]
async fn an_undelivered_job_without_retries_stays_locked() {
    let mut fixture = fixture().await;
    let mut stream = fixture.open("w");
    let id = fixture.only_stream().await;
    for retries in [0, 1] {
        let key = Key::new(PartitionId(1), 10).0 + i64::from(retries);
        fixture
            .send(id, JobPush { key, record: JobRecord { retries, ..Default::default() } })
            .await;
        drop(harness::soon(stream.next()).await);
    }
    let returned = harness::soon(fixture.returned_keys.recv()).await;
    assert_eq!(returned, Some(Key::new(PartitionId(1), 11).0));
    fixture.shutdown.stop(Duration::ZERO).await;
}

#[tokio::test]
async fn stopping_the_gateway_ends_its_streams_without_an_error() {
    let fixture = fixture().await;
    let mut stream = fixture.open("w");
    fixture.only_stream().await;
    assert_eq!(fixture.shutdown.stop(TEST_TIMEOUT).await, 0);
    assert!(harness::soon(stream.next()).await.is_none());
}
