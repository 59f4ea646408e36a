//! A call with an idempotency key that waits for a leader which is missing, busy or silent.

use std::assert_matches;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use super::*;
use crate::tests::broker::accept_once;
use crate::tests::idempotency::{create, number_responses, response_of};
use beegate_error::Limit;

const ORDER_BYTES: usize = 100_000;

fn large_order() -> Command {
    let authorization = Bytes::new().into();
    Command { value: vec![0; ORDER_BYTES].into(), authorization, ..creation() }
}

fn busy(arrived: Arrived) {
    arrived.fail(ErrorCode::ResourceExhausted, "busy");
}

impl Scene {
    /// The commands and bytes in flight, and those that are held.
    fn usage(&self) -> [usize; 4] {
        [Limit::InFlight, Limit::CommandBytes, Limit::HeldCommands, Limit::HeldBytes]
            .map(|limit| self.gateway.shared().admission().budget(limit).used())
    }

    /// Accepts claims, and returns their count.
    fn count_claims(&self) -> Arc<AtomicUsize> {
        let count = Arc::new(AtomicUsize::new(0));
        let counter = Arc::clone(&count);
        let mut accept = accept_once();
        self.broker.on_claim(move |claim| {
            counter.fetch_add(1, Relaxed);
            accept(claim);
        });
        count
    }

    /// Freezes the link, until this session's thread has found the leader silent.
    async fn silence(&self, session: &SessionHandle, mode: Mode) {
        execute(session, unrepeatable(1, 1)).await.expect("connected");
        self.link.set(mode);
        drop(call(session, unrepeatable(1, 1)));
        self.pass(1_100).await;
        assert!(self.gateway.shared().partition_health(PartitionId(1)).ejected().is_some());
    }
}

#[actix_rt::test]
async fn a_call_counts_once_with_its_bytes_at_every_step_and_also_without_its_caller() {
    let mut scene = Scene::start(patient()).await;
    scene.gateway.publish(view(2, &[None]));
    let first = create(&scene.session, "a", large_order());
    scene.pass(100).await;
    assert_eq!(scene.usage(), [1, ORDER_BYTES, 1, ORDER_BYTES], "without a leader");
    first.abort();
    scene.pass(200).await;
    assert_eq!(scene.usage(), [1, ORDER_BYTES, 1, ORDER_BYTES], "without its caller");

    scene.broker.on_claim(busy);
    scene.elect(3, &scene.link.address).await;
    scene.pass(500).await;
    scene.shows("dispatcher", json!({"waiting_for_retry": 0})).await;
    scene.pass_until("a pause", || scene.usage() == [1, ORDER_BYTES, 1, ORDER_BYTES]).await;

    scene.broker.on_claim(accept_once());
    scene.pass_until("the creation", || !scene.arrived.is_empty()).await;
    assert_eq!(scene.usage(), [1, ORDER_BYTES, 0, 0], "at the broker");
    scene.arrived.recv().await.unwrap().complete();
    scene.pass_until("the end", || scene.usage() == [0; 4]).await;
}

#[actix_rt::test]
async fn a_claim_waits_out_backpressure_until_its_timeout() {
    let scene = Scene::start(patient()).await;
    let created = number_responses(&scene.broker);
    scene.broker.on_claim(busy);
    let brief = create(&scene.session, "a", within(3_000, creation()));
    let patient = create(&scene.session, "b", creation());
    scene.pass(1_500).await;
    assert!(!brief.is_finished());
    scene.pass(1_600).await;
    assert_failed(brief, "busy");
    scene.broker.on_claim(accept_once());
    scene.pass(1_300).await;
    response_of(patient).await.expect("created");
    assert_eq!(created.load(Relaxed), 1);
}

#[actix_rt::test]
async fn claims_that_wait_out_backpressure_leave_room_for_others() {
    two_of_four_large_orders_wait(true).await;
}

#[actix_rt::test]
async fn commands_that_wait_out_backpressure_leave_room_for_others() {
    two_of_four_large_orders_wait(false).await;
}

async fn two_of_four_large_orders_wait(claims_wait: bool) {
    let mut config = patient();
    config.limits.request_bytes = 12 * ORDER_BYTES;
    let scene = Scene::start(config).await;
    scene.broker.on_command(busy);
    if claims_wait {
        scene.broker.on_claim(busy);
    }
    let calls = ["a", "b", "c", "d"].map(|key| create(&scene.session, key, large_order()));
    let ended = || calls.iter().filter(|call| call.is_finished()).count();
    scene.pass_until("the share is full", || ended() == 2).await;
    scene.pass(2_000).await;
    assert_eq!(ended(), 2, "two fit into seven eighths of a quarter");
    for call in calls.into_iter().filter(Call::is_finished) {
        let refused = call.await.unwrap();
        assert_matches!(refused, Err(GatewayError::Overloaded { limit: Limit::HeldBytes, .. }));
    }
}

#[actix_rt::test]
async fn a_claim_does_not_wait_for_a_limit_of_the_gateway() {
    let mut config = patient();
    config.limits.in_flight_per_partition = 1;
    let mut scene = Scene::start(config).await;
    let _fills_the_partition = scene.send(unrepeatable(1, 1)).await;
    let refused = create(&scene.session, "a", creation());
    scene.pass(0).await;
    assert_failed(refused, "limits.in_flight_per_partition");
}

#[actix_rt::test]
async fn a_call_that_has_timed_out_leaves_its_place_on_the_connection() {
    let mut config = patient();
    config.limits.in_flight_per_session = 1;
    let scene = Scene::start(config).await;
    let slow = create(&scene.session, "a", within(500, creation()));
    scene.pass(100).await;
    let refused = create(&scene.session, "b", creation());
    scene.pass(0).await;
    assert_failed(refused, "limits.in_flight_per_session");
    scene.pass_until("the timeout", || slow.is_finished()).await;
    assert_eq!(scene.usage()[0], 1, "its attempt still waits");
    number_responses(&scene.broker);
    let next = create(&scene.session, "b", creation());
    scene.pass(100).await;
    response_of(next).await.expect("created");
}

#[actix_rt::test]
async fn a_stop_ends_the_wait_for_a_busy_broker() {
    let scene = Scene::start(patient()).await;
    scene.broker.on_claim(busy);
    let waiting = create(&scene.session, "a", creation());
    scene.pass(200).await;
    scene.gateway.shared().admission().stop();
    scene.pass(500).await;
    assert_failed(waiting, "busy");
}

#[actix_rt::test]
async fn a_claim_waits_until_a_silent_leader_responds_or_another_one_leads() {
    let scene = Scene::start(patient()).await;
    let claims = scene.count_claims();
    let created = number_responses(&scene.broker);
    // The claims have the first thread, and either one may find the silence.
    let sessions = [scene.session.clone(), session(&scene.gateway)];
    let keys = [["a", "b"], ["c", "d"]];
    for (round, (finder, [brief, patient])) in sessions.iter().zip(keys).enumerate() {
        scene.silence(finder, Mode::Frozen).await;
        let brief = create(&scene.session, brief, within(2_000, creation()));
        let patient = create(&scene.session, patient, creation());
        scene.pass(1_900).await;
        assert!(!brief.is_finished());
        scene.pass(200).await;
        let refused = brief.await.unwrap().unwrap_err();
        assert_eq!(refused.http_status(), 503);
        assert!(refused.to_string().contains("does not respond (silent)"), "{refused}");
        match round {
            0 => scene.link.set(Mode::Open),
            _ => scene.elect(2, &scene.broker.address).await,
        }
        scene.pass(500).await;
        response_of(patient).await.expect("created");
        scene.link.set(Mode::Open);
        scene.pass(100).await;
        assert_eq!(claims.load(Relaxed), round + 1, "the refused claim was never written");
    }
    assert_eq!(created.load(Relaxed), 6, "with the four commands without a key");
}

#[actix_rt::test]
async fn the_dead_connection_of_another_thread_holds_a_claim_only_for_a_probe() {
    let scene = Scene::start(patient()).await;
    number_responses(&scene.broker);
    scene.silence(&session(&scene.gateway), Mode::NewestFrozen).await;
    let created = create(&scene.session, "a", creation());
    scene.pass(1_000).await;
    assert!(created.is_finished());
    response_of(created).await.expect("created");
}

#[actix_rt::test]
async fn a_claim_is_held_for_the_whole_timeout_of_its_call() {
    let mut config = patient();
    config.cluster.request_timeout = Duration::from_secs(1);
    let scene = Scene::start(config).await;
    scene.gateway.publish(view(2, &[None]));
    let held = create(&scene.session, "a", within(3_000, creation()));
    scene.pass(2_900).await;
    assert!(!held.is_finished());
    scene.pass(200).await;
    assert_failed(held, "not executed");
}
