//! The table of attempts and outcomes.

use std::assert_matches;

use bytes::Bytes;
use proptest::prelude::*;

use super::*;
use beegate_model::{Key, PartitionId};
use beegate_wire::record::{ProcessInstanceCreationRecord, Record as _};

const BOUNDS: Bounds = Bounds { ttl: Millis(1000), keys: 4, bytes: 100 };

fn key(text: &str) -> IdempotencyKey {
    IdempotencyKey::new(None, text.as_bytes()).expect("a valid key")
}

fn fingerprint_of(of: u8) -> Fingerprint {
    Fingerprint::from_bytes([of; 32])
}

fn reply(bytes: usize) -> Reply {
    Reply {
        partition: PartitionId(1),
        key: Key(1),
        value_type: ValueType::ProcessInstanceCreation,
        intent: 1,
        value: Bytes::from(vec![0; bytes]),
    }
}

fn timeout() -> GatewayError {
    GatewayError::Timeout { cause: "slow".to_owned() }
}

#[test]
fn keys_are_scoped_to_their_principal() {
    assert_eq!(key("a"), key("a"));
    let of = |principal, text: &str| IdempotencyKey::new(principal, text.as_bytes());
    assert_ne!(of(Some("x"), "ya"), of(Some("xy"), "a"));
    assert_ne!(of(None, "a"), of(Some("x"), "a"));
    for wrong in ["", "a b", "ä", &"x".repeat(256), "a\n"] {
        let error = of(None, wrong).expect_err("must be rejected");
        assert_matches!(error, GatewayError::InvalidArgument(_), "{error}");
    }
    assert!(of(None, &"x".repeat(255)).is_ok());
}

#[test]
fn a_stored_response_releases_its_read_buffer() {
    let mut attempts = Attempts::new(BOUNDS);
    let buffer = Bytes::from(vec![7; 16 << 10]);
    assert_matches!(attempts.begin(key("a"), fingerprint_of(1), (), Millis(0)), Decision::Run);
    attempts.finish(key("a"), &Ok(Reply { value: buffer.slice(..10), ..reply(0) }), Millis(0));
    assert!(buffer.is_unique());
    let again = attempts.begin(key("a"), fingerprint_of(1), (), Millis(0));
    assert_matches!(again, Decision::Completed((), reply) if reply.value == buffer[..10]);
}

#[test]
fn one_attempt_runs_and_the_others_get_its_response() {
    let mut attempts = Attempts::new(BOUNDS);
    assert_matches!(attempts.begin(key("a"), fingerprint_of(1), 'a', Millis(0)), Decision::Run);
    assert_matches!(attempts.begin(key("a"), fingerprint_of(1), 'b', Millis(1)), Decision::Wait);
    assert_matches!(
        attempts.begin(key("a"), fingerprint_of(2), 'c', Millis(2)),
        Decision::Refused('c', GatewayError::IdempotencyKeyReused)
    );
    assert_eq!(attempts.finish(key("a"), &Ok(reply(10)), Millis(3)), ['a', 'b']);
    assert_matches!(
        attempts.begin(key("a"), fingerprint_of(1), 'd', Millis(1002)),
        Decision::Completed('d', _)
    );
    assert_matches!(attempts.begin(key("a"), fingerprint_of(2), 'e', Millis(1003)), Decision::Run);
    assert_eq!((attempts.len(), attempts.bytes()), (1, 0));
}

#[test]
fn lower_bounds_apply_at_once() {
    let mut attempts = Attempts::new(BOUNDS);
    for key in ["a", "b"].map(key) {
        assert_matches!(attempts.begin(key, fingerprint_of(1), (), Millis(0)), Decision::Run);
        attempts.finish(key, &Ok(reply(40)), Millis(0));
    }
    attempts.set_bounds(Bounds { bytes: 50, ..BOUNDS });
    assert_eq!(attempts.bytes(), 40);
}

#[test]
fn an_outcome_that_just_fits_is_stored() {
    let mut attempts = Attempts::new(Bounds { keys: 1, ..BOUNDS });
    attempts.begin(key("a"), fingerprint_of(1), (), Millis(0));
    attempts.finish(key("a"), &Ok(reply(BOUNDS.bytes)), Millis(0));
    assert_eq!((attempts.bytes(), attempts.evicted()), (BOUNDS.bytes, 0));
}

#[test]
fn an_unexecuted_attempt_may_be_retried() {
    let mut attempts = Attempts::new(BOUNDS);
    let refused = GatewayError::NoTopology;
    assert_matches!(attempts.begin(key("a"), fingerprint_of(1), 'a', Millis(0)), Decision::Run);
    assert_eq!(attempts.finish(key("a"), &Err(refused), Millis(1)), ['a']);
    assert_matches!(attempts.begin(key("a"), fingerprint_of(2), 'b', Millis(2)), Decision::Run);
}

#[test]
fn a_restart_uses_up_the_key_only_if_the_command_may_have_been_sent() {
    for (actor, partition, may_retry) in
        [("dispatcher", None, true), ("leader-connection", Some(PartitionId(1)), false)]
    {
        let mut attempts = Attempts::new(BOUNDS);
        let first = attempts.begin(key("a"), fingerprint_of(1), 'a', Millis(0));
        assert_matches!(first, Decision::Run);
        let restarted = GatewayError::ActorRestarted { actor, partition };
        assert_eq!(attempts.finish(key("a"), &Err(restarted), Millis(1)), ['a']);
        let retry = attempts.begin(key("a"), fingerprint_of(1), 'b', Millis(2));
        assert_eq!(matches!(retry, Decision::Run), may_retry, "{actor}");
    }
}

#[test]
fn a_possibly_executed_attempt_is_not_repeated() {
    let mut attempts = Attempts::new(BOUNDS);
    assert_matches!(attempts.begin(key("a"), fingerprint_of(1), 'a', Millis(0)), Decision::Run);
    assert_eq!(attempts.finish(key("a"), &Err(timeout()), Millis(1)), ['a']);
    let Decision::Refused('b', error) = attempts.begin(key("a"), fingerprint_of(1), 'b', Millis(2))
    else {
        panic!("must be rejected");
    };
    assert!(error.to_string().contains("slow"), "{error}");
    assert_matches!(attempts.begin(key("a"), fingerprint_of(1), 'c', Millis(1001)), Decision::Run);
}

/// Runs an attempt to its end.
fn complete(attempts: &mut Attempts<()>, name: &str, reply: Reply, now: i64) {
    let decision = attempts.begin(key(name), fingerprint_of(1), (), Millis(now));
    assert_matches!(decision, Decision::Run);
    attempts.finish(key(name), &Ok(reply), Millis(now));
}

/// What becomes of a retry.
fn retry(attempts: &mut Attempts<()>, name: &str, now: i64) -> &'static str {
    match attempts.begin(key(name), fingerprint_of(1), (), Millis(now)) {
        Decision::Run => "runs",
        Decision::Wait => "waits",
        Decision::Completed(..) => "response",
        Decision::Refused((), GatewayError::OutcomeUnknown { .. }) => "refused",
        Decision::Refused((), other) => panic!("{other}"),
    }
}

#[test]
fn the_oldest_keys_are_evicted() {
    let mut attempts = Attempts::new(BOUNDS);
    for name in ["a", "b", "c", "d", "e"] {
        complete(&mut attempts, name, reply(10), 0);
    }
    assert_eq!((attempts.len(), attempts.bytes(), attempts.evicted()), (4, 40, 1));
    assert_eq!(["a", "b"].map(|name| retry(&mut attempts, name, 1)), ["runs", "response"]);
}

#[test]
fn keys_outlast_their_responses() {
    let mut attempts = Attempts::new(BOUNDS);
    for (name, bytes) in [("a", 60), ("b", 30), ("c", 60), ("d", 101)] {
        complete(&mut attempts, name, reply(bytes), 0);
    }
    assert_eq!((attempts.len(), attempts.bytes(), attempts.evicted()), (4, 90, 0));
    let retries = ["a", "b", "c", "d"].map(|name| retry(&mut attempts, name, 999));
    assert_eq!(retries, ["refused", "response", "response", "refused"]);
    assert_eq!(retry(&mut attempts, "a", 1000), "runs");
}

#[test]
fn only_a_result_is_stored_with_its_variables() {
    let bare = ProcessInstanceCreationRecord { process_instance_key: 7, ..Default::default() };
    let variables = Document::from_msgpack(Bytes::from_static(b"\x81\xa1a\x01")).expect("a map");
    let full = ProcessInstanceCreationRecord { variables, ..bare.clone() };
    for (value_type, expected) in
        [(ValueType::ProcessInstanceCreation, &bare), (ValueType::ProcessInstanceResult, &full)]
    {
        let stored = to_store(&Reply { value_type, value: full.to_bytes(), ..reply(0) });
        assert_eq!(ProcessInstanceCreationRecord::from_bytes(&stored.value).as_ref(), Ok(expected));
    }
}

#[test]
fn adopted_outcomes_keep_their_remaining_time() {
    let mut stopping = Attempts::new(BOUNDS);
    complete(&mut stopping, "expired", reply(10), 0);
    complete(&mut stopping, "done", reply(10), 300);
    complete(&mut stopping, "both", reply(101), 300);
    assert_eq!(retry(&mut stopping, "running", 900), "runs");

    let mut staying = Attempts::new(BOUNDS);
    complete(&mut staying, "both", reply(10), 5000);
    staying.adopt(stopping.outcomes(Millis(1000)), Millis(5000));
    assert_eq!((staying.len(), staying.bytes()), (3, 20));
    let retries = ["done", "both", "running"].map(|name| retry(&mut staying, name, 5299));
    assert_eq!(retries, ["response", "response", "refused"]);
    assert_eq!(retry(&mut staying, "done", 5300), "runs");
}

#[test]
fn adopted_responses_count_against_the_bounds() {
    let mut stopping = Attempts::new(BOUNDS);
    complete(&mut stopping, "old", reply(60), 0);
    let mut staying = Attempts::new(BOUNDS);
    complete(&mut staying, "a", reply(60), 10);
    complete(&mut staying, "b", reply(60), 10);
    staying.adopt(stopping.outcomes(Millis(20)), Millis(20));
    let retries = ["old", "a", "b"].map(|name| retry(&mut staying, name, 20));
    assert_eq!(retries, ["refused", "refused", "response"]);
}

proptest! {
    /// For any input, one attempt per key runs at a time, every waiter is returned once, and
    /// the limits hold.
    #[test]
    fn every_waiter_is_returned_once(
        steps in proptest::collection::vec((0u8..4, 0u8..6, 0u8..5, 0i64..400), 1..200),
    ) {
        let mut attempts = Attempts::new(BOUNDS);
        let mut running = std::collections::BTreeSet::new();
        let mut now = Millis(0);
        let mut submitted = 0;
        let mut returned = Vec::new();
        for (what, name, fingerprint, pause) in steps {
            now = now + Millis(pause);
            let key = key(&name.to_string());
            if what > 0 {
                submitted += 1;
                match attempts.begin(key, fingerprint_of(fingerprint / 3), submitted, now) {
                    Decision::Run => prop_assert!(running.insert(key), "two run at a time"),
                    Decision::Wait => prop_assert!(running.contains(&key)),
                    Decision::Completed(waiter, _) | Decision::Refused(waiter, _) => returned.push(waiter),
                }
            } else {
                let result = match fingerprint {
                    0 => Err(timeout()),
                    1 => Err(GatewayError::NoTopology),
                    bytes => Ok(reply(usize::from(bytes) * 15)),
                };
                let waiters = attempts.finish(key, &result, now);
                prop_assert_eq!(running.remove(&key), !waiters.is_empty());
                returned.extend(waiters);
            }
            prop_assert!(attempts.bytes() <= BOUNDS.bytes);
            prop_assert!(attempts.len() <= BOUNDS.keys + running.len());
        }
        for key in running {
            returned.extend(attempts.finish(key, &Ok(reply(1)), now));
        }
        returned.sort_unstable();
        prop_assert_eq!(returned, (1..=submitted).collect::<Vec<_>>());
    }
}
