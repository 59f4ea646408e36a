//! The claims of idempotency keys: who may execute a command, and what the others get.

use std::assert_matches;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};

use super::broker::{Arrived, FakeBroker, Member, accept_once, view};
use super::fixture::{announce, start};
use super::idempotency::{all_know, create, joined, number_responses, of_fleet, once, response_of};
use super::scenes::link::{Link, Mode};
use super::*;
use crate::gateway::{Cause, MemberOptions};
use beegate_model::{ErrorCode, RejectionType};

fn hold_claims(broker: &FakeBroker) -> UnboundedReceiver<Arrived> {
    let (sender, claims) = unbounded_channel();
    broker.on_claim(move |claim| sender.send(claim).unwrap_or_default());
    claims
}

fn within(millis: u64) -> Command {
    Command { timeout: Some(Duration::from_millis(millis)), ..creation() }
}

fn waited(gateway: &Gateway) -> serde_json::Value {
    gateway.actors_of(|kind| kind == "idempotency").remove(0).observed["waited"].clone()
}

/// A broker and a fleet of two.
pub(super) struct Pair {
    pub broker: FakeBroker,
    pub gateways: [Gateway; 2],
    pub sessions: [SessionHandle; 2],
    pub stops: Vec<StopOnDrop>,
    _contact: Member,
}

impl Pair {
    pub async fn start() -> Self {
        let broker = FakeBroker::start(&[1]).await;
        let contact = announce(&broker.address).await;
        let (one, one_stop) = joined("one", &contact).await;
        let (two, two_stop) = joined("two", &contact).await;
        all_know(&[&one, &two]).await;
        let sessions = [session(&one), session(&two)];
        let stops = vec![one_stop, two_stop];
        Self { broker, gateways: [one, two], sessions, stops, _contact: contact }
    }

    /// Leaves an unused claim for this key at the first gateway.
    pub async fn fail_at_first(&self, key: &str) {
        self.broker.on_command(|arrived| arrived.reject(RejectionType::NotFound));
        let refused = once(&self.sessions[0], key, creation()).await;
        assert_matches!(refused, Err(GatewayError::Rejected { .. }));
    }
}

#[tokio::test]
async fn a_gateway_without_a_fleet_refuses_a_key_that_another_has_claimed() {
    let broker = FakeBroker::start(&[1]).await;
    let created = number_responses(&broker);
    let gateways = [(); 2].map(|()| gateway(config(), view(1, &[Some(&broker.address)])));
    once(&session(&gateways[0].0), "a", creation()).await.expect("created");
    let refused = once(&session(&gateways[1].0), "a", creation()).await.expect_err("claimed");
    assert_eq!((refused.http_status(), refused.http_title()), (500, "OUTCOME_UNKNOWN"));
    assert_eq!(refused.grpc_code(), tonic::Code::FailedPrecondition);
    assert!(refused.to_string().contains("exporter has caught up"), "{refused}");
    assert_eq!(created.load(Relaxed), 1);
}

#[tokio::test]
async fn a_new_key_asks_no_other_gateway_and_a_known_one_takes_no_claim() {
    let pair = Pair::start().await;
    let claims = Arc::new(AtomicUsize::new(0));
    let counter = Arc::clone(&claims);
    let mut accept = accept_once();
    pair.broker.on_claim(move |claim| {
        counter.fetch_add(1, Relaxed);
        accept(claim);
    });
    let messages = || pair.gateways[1].actors_of(|kind| kind == "idempotency")[0].messages_in;
    let before = messages();
    for key in ["a", "b", "a", "b"] {
        once(&pair.sessions[0], key, creation()).await.expect("created");
    }
    assert_eq!((claims.load(Relaxed), messages()), (2, before));
}

#[tokio::test]
async fn a_claim_that_fails_executes_nothing_and_invites_a_retry() {
    type Fault = fn(Arrived);
    let faults: [(Fault, u16, bool); 4] = [
        (|claim| claim.fail(ErrorCode::ResourceExhausted, "out of disk space"), 429, false),
        (|claim| claim.fail(ErrorCode::ResourceExhausted, "`broker.variables_size`"), 503, true),
        (|claim| claim.reject(RejectionType::Forbidden), 503, true),
        (|claim| claim.fail(ErrorCode::InternalError, "broken"), 503, true),
    ];
    for (fault, status, is_reported) in faults {
        let broker = FakeBroker::start(&[1]).await;
        let created = number_responses(&broker);
        let (gateway, _shutdown) = gateway(config(), view(1, &[Some(&broker.address)]));
        let session = session(&gateway);
        broker.on_claim(fault);
        let error = once(&session, "a", creation()).await.expect_err("no claim");
        assert_eq!((error.http_status(), created.load(Relaxed)), (status, 0), "{error}");
        let failures = gateway.shared().failures().recent(gateway.shared().clock().now());
        assert_eq!(failures.iter().any(|it| it.cause == Cause::ClaimRefused), is_reported);
        broker.on_claim(accept_once());
        once(&session, "a", creation()).await.expect("created");
    }
}

#[tokio::test]
async fn a_claim_without_a_response_is_never_used() {
    let broker = FakeBroker::start(&[1]).await;
    let created = number_responses(&broker);
    let mut claims = hold_claims(&broker);
    let link = Link::to(&broker.address).await;
    let (gateway, _shutdown) = gateway(config(), view(1, &[Some(&link.address)]));
    let session = session(&gateway);
    let first = create(&session, "a", creation());
    let _lost = claims.recv().await.expect("the claim");
    link.reset();
    assert_matches!(response_of(first).await, Err(GatewayError::KeyUnavailable { .. }));

    let retry = create(&session, "a", creation());
    claims.recv().await.expect("its claim").reject(RejectionType::AlreadyExists);
    assert_matches!(response_of(retry).await, Err(GatewayError::OutcomeUnknown { .. }));
    assert_eq!(created.load(Relaxed), 0);
}

#[tokio::test]
async fn a_claim_that_is_accepted_after_the_timeout_is_left_to_a_retry() {
    for retry_waits in [false, true] {
        let broker = FakeBroker::start(&[1]).await;
        let created = number_responses(&broker);
        let mut claims = hold_claims(&broker);
        let (gateway, _shutdown) = gateway(config(), view(1, &[Some(&broker.address)]));
        let session = session(&gateway);
        connected(&gateway).await;
        let first = once(&session, "a", within(1_000)).await;
        assert_matches!(first, Err(GatewayError::Timeout { .. }));
        let claim = claims.recv().await.expect("the claim");
        let retry = if retry_waits {
            let retry = create(&session, "a", creation());
            eventually("the retry waits", || waited(&gateway) == 1).await;
            claim.complete();
            retry
        } else {
            claim.complete();
            eventually("the attempt's end", || gateway.shared().admission().in_flight() == 0).await;
            assert_eq!(created.load(Relaxed), 0);
            create(&session, "a", creation())
        };
        response_of(retry).await.expect("created");
        assert_eq!(created.load(Relaxed), 1);
        assert!(claims.try_recv().is_err(), "the retry has used the first claim");
    }
}

#[tokio::test]
async fn a_command_waits_out_backpressure_until_its_timeout() {
    let broker = FakeBroker::start(&[1]).await;
    let (gateway, _shutdown) = gateway(config(), view(1, &[Some(&broker.address)]));
    let session = session(&gateway);
    let mut refusals = 0..3;
    broker.on_command(move |arrived| match refusals.next() {
        Some(_) => arrived.fail(ErrorCode::ResourceExhausted, "busy"),
        None => arrived.complete(),
    });
    once(&session, "a", creation()).await.expect("created at the fourth try");

    broker.on_command(|arrived| arrived.fail(ErrorCode::ResourceExhausted, "busy"));
    let busy = once(&session, "b", within(1_400)).await.expect_err("overloaded");
    assert_eq!(busy.exhausted_reason(), Some("BACKPRESSURE"), "{busy}");
    broker.on_command(Arrived::complete);
    once(&session, "b", creation()).await.expect("its claim was unused");
}

#[tokio::test]
async fn a_creation_goes_to_the_partition_of_its_claim_unless_that_refuses_it() {
    let broker = FakeBroker::start(&[1, 2]).await;
    let (gateway, _shutdown) = gateway(config(), view(1, &[Some(&broker.address); 2]));
    let session = session(&gateway);
    let mut claims = hold_claims(&broker);
    let refusals = [ErrorCode::ResourceExhausted, ErrorCode::PartitionUnavailable].map(Some);
    let refusals = [None; 4].into_iter().chain(refusals);
    for (key, refusal) in ["a", "b", "c", "d", "e", "f"].into_iter().zip(refusals) {
        let created = create(&session, key, creation());
        let claim = claims.recv().await.expect("the claim");
        let claimed_at = claim.partition;
        broker.on_command(move |arrived| {
            match refusal.filter(|_| arrived.partition == claimed_at) {
                Some(code) => arrived.fail(code, "out of disk space"),
                None => arrived.complete(),
            }
        });
        claim.complete();
        let reply = response_of(created).await.expect("created");
        assert_eq!(reply.partition.0 == claimed_at, refusal.is_none(), "{key}");
    }
}

#[tokio::test]
async fn a_retry_at_another_gateway_waits_for_the_running_attempt() {
    let pair = Pair::start().await;
    let mut arrived = pair.broker.hold();
    let first = create(&pair.sessions[0], "a", creation());
    let at_broker = arrived.recv().await.expect("the creation");
    let impatient = once(&pair.sessions[1], "a", within(1_000)).await;
    assert_matches!(impatient, Err(GatewayError::Timeout { .. }));
    let differs = Command { value: Bytes::from_static(b"\x81"), ..creation() };
    let other = once(&pair.sessions[1], "a", differs).await;
    assert_eq!(other, Err(GatewayError::IdempotencyKeyReused));

    let retry = create(&pair.sessions[1], "a", creation());
    tokio::time::sleep(Duration::from_millis(100)).await;
    at_broker.complete();
    let reply = response_of(first).await.expect("created");
    assert_eq!(response_of(retry).await, Ok(reply));
    assert!(arrived.try_recv().is_err(), "the broker saw one creation");
}

#[tokio::test]
async fn exactly_one_of_many_retries_takes_an_unused_claim_over() {
    let pair = Pair::start().await;
    for key in ["a", "b", "c", "d", "e", "f"] {
        pair.fail_at_first(key).await;
        let created = number_responses(&pair.broker);
        let corrected = Command { value: Bytes::from_static(b"\x81"), ..creation() };
        // The holder's own retry would always be first.
        let gateways = if key < "d" { [1, 1, 1] } else { [1, 0, 1] };
        for retry in gateways.map(|at| create(&pair.sessions[at], key, corrected.clone())) {
            assert_eq!(response_of(retry).await.expect("created").value, "0");
        }
        assert_eq!(created.load(Relaxed), 1);
    }
}

#[tokio::test]
async fn a_claim_that_could_expire_is_not_taken_over_but_renewed_once_it_has() {
    let pair = Pair::start().await;
    pair.fail_at_first("a").await;
    let created = number_responses(&pair.broker);
    for session in &pair.sessions {
        let refused = once(session, "a", within(3_600_000)).await.expect_err("too long");
        assert_eq!((refused.http_status(), created.load(Relaxed)), (503, 0), "{refused}");
    }
    pair.broker.on_claim(accept_once());
    once(&pair.sessions[0], "a", within(3_600_000)).await.expect("created");
}

#[tokio::test]
async fn a_gateway_that_does_not_respond_gives_503_and_delays_no_new_key() {
    let broker = FakeBroker::start(&[1]).await;
    let created = number_responses(&broker);
    let contact = announce(&broker.address).await;
    let port = harness::ports::next();
    let link = Link::to(&Address::new("127.0.0.1", port)).await;
    let options = MemberOptions::for_embedded_broker(&contact.address);
    let options = MemberOptions { port, advertised_port: link.address.port, ..options };
    let (holder, _holder_stop) = start(of_fleet("holder"), options).await;
    holder.fleet().serve(1, None);
    let (other, _other_stop) = joined("other", &contact).await;
    all_know(&[&holder, &other]).await;
    eventually("a leader", || holder.view().has_leader(PartitionId(1))).await;
    let first = once(&session(&holder), "a", creation()).await.expect("created");

    link.set(Mode::Frozen);
    once(&session(&other), "b", creation()).await.expect("created");
    let refused = once(&session(&other), "a", creation()).await.expect_err("no response");
    assert_eq!(refused.http_status(), 503, "{refused}");
    link.set(Mode::Open);
    assert_eq!(once(&session(&other), "a", creation()).await, Ok(first));
    assert_eq!(created.load(Relaxed), 2);
}
