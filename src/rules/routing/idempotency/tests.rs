//! Keys, their claims, and the table of attempts and outcomes.

use std::assert_matches;
use std::time::Duration;

use bytes::Bytes;
use proptest::prelude::*;

use super::*;
use beegate_error::{GatewayError, Limit};
use beegate_model::{
    ClusterView, Command, CommandKind, ErrorCode, Key, Millis, PartitionId, RejectionType, Reply,
    Route, ValueType,
};
use beegate_wire::msgpack::json::{JsonDialect, document_from_json};
use beegate_wire::record::{AuthInfo, MessageRecord, Record as _};

const BOUNDS: Bounds = Bounds { ttl: Millis(1_000), keys: 4, bytes: 100 };
const CLAIM: Claim = Claim { expires: Millis(2_000) };
/// Two minutes after [`CLAIM`] has expired.
const EVICTED_AT: Millis = Millis(122_000);
const CREATE: CommandKind = CommandKind::CreateProcessInstance;

fn fingerprint_of(of: u8) -> Fingerprint {
    Fingerprint::from_bytes([of; 32])
}

/// A command whose record has the members of this JSON object.
fn command(kind: CommandKind, record: &str) -> Command {
    Command {
        kind,
        key: Key::NONE,
        route: Route::Creation,
        operation_reference: None,
        value: document_from_json(record, JsonDialect::Lenient).unwrap().as_msgpack().clone(),
        authorization: AuthInfo::anonymous(),
        requirement: None,
        transport_retry: false,
        timeout: None,
    }
}

fn creation() -> Command {
    command(CREATE, r#"{"bpmnProcessId": "order"}"#)
}

fn query(key: &str, request: u8) -> Query {
    let fingerprint = fingerprint_of(request);
    let key = IdempotencyKey::new(None, key.as_bytes(), &creation()).expect("a valid key");
    Query { key, fingerprint, duration: Millis(500), takes_claim: true }
}

fn peek(key: &str, request: u8) -> Query {
    Query { takes_claim: false, ..query(key, request) }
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

fn rejected(rejection: RejectionType) -> GatewayError {
    GatewayError::Rejected { intent: "CREATE", rejection, reason: String::new() }
}

fn broker(code: ErrorCode, message: &str) -> GatewayError {
    GatewayError::Broker { code, message: message.to_owned() }
}

/// A table in which an attempt for the key `a` has had [`CLAIM`], and this result.
fn after(result: &Result<Reply, GatewayError>) -> KeyedAttempts<char> {
    let mut attempts = KeyedAttempts::new(BOUNDS);
    assert_matches!(attempts.begin(&query("a", 1), 'a', Millis(0)), Decision::Run(None));
    assert_eq!(attempts.finish(&query("a", 1), Some(CLAIM), result, Millis(1)), ['a']);
    attempts
}

fn with_unused_claim() -> KeyedAttempts<char> {
    after(&Err(rejected(RejectionType::NotFound)))
}

#[test]
fn keys_are_scoped_to_their_principal() {
    let of = |principal, text: &str| IdempotencyKey::new(principal, text.as_bytes(), &creation());
    assert_ne!(of(Some("x"), "ya"), of(Some("xy"), "a"));
    assert_ne!(of(None, "a"), of(Some("x"), "a"));
    for wrong in ["", "a b", "ä", &"x".repeat(256), "a\n"] {
        assert_matches!(of(None, wrong), Err(GatewayError::InvalidArgument(_)));
    }
    assert!(of(None, &"x".repeat(255)).is_ok());
}

#[test]
fn a_key_covers_only_the_kind_the_tenant_and_the_name_or_target() {
    use CommandKind::*;
    let of_target = |kind, key, record| Command { key: Key(key), ..command(kind, record) };
    // The commands of a row share their key, and no two rows do.
    let rows = [
        vec![creation(), command(CreateProcessInstanceWithResult, r#"{"tenantId": "b"}"#)],
        vec![
            command(PublishMessage, r#"{"name": "paid", "correlationKey": "1"}"#),
            command(PublishMessage, r#"{"name": "paid", "correlationKey": "2", "messageId": "m"}"#),
            command(CorrelateMessage, r#"{"name": "paid", "variables": {"at": 1}}"#),
        ],
        vec![command(PublishMessage, r#"{"name": "shipped"}"#)],
        vec![command(PublishMessage, r#"{"name": "paid", "tenantId": "b"}"#)],
        vec![
            command(BroadcastSignal, r#"{"signalName": "paid"}"#),
            command(BroadcastSignal, r#"{"signalName": "paid", "variables": {"at": 1}}"#),
        ],
        vec![command(BroadcastSignal, r#"{"signalName": "shipped"}"#)],
        vec![
            command(EvaluateConditional, r#"{"variables": {"at": 1}}"#),
            command(EvaluateConditional, r#"{"processDefinitionKey": 7}"#),
        ],
        vec![command(EvaluateConditional, r#"{"tenantId": "b"}"#)],
        vec![
            of_target(ModifyProcessInstance, 1, "{}"),
            of_target(ModifyProcessInstance, 1, r#"{"terminateInstructions": [1]}"#),
        ],
        vec![of_target(ModifyProcessInstance, 2, "{}")],
        vec![
            of_target(MigrateProcessInstance, 1, r#"{"targetProcessDefinitionKey": 7}"#),
            of_target(MigrateProcessInstance, 1, r#"{"targetProcessDefinitionKey": 8}"#),
        ],
        vec![of_target(ActivateAdHocActivities, 1, "{}")],
    ];
    let mut seen = std::collections::BTreeSet::new();
    for row in rows {
        let of = |command| IdempotencyKey::new(None, b"4711", command).unwrap();
        assert!(row.iter().all(|command| of(command) == of(&row[0])), "{row:?}");
        assert!(seen.insert(of(&row[0])), "{row:?}");
    }
}

/// Like the next test. The further parts are the value type 10, the tenant, the name and the key -1.
#[test]
fn the_digest_of_a_message_is_fixed() {
    let message = command(CommandKind::PublishMessage, r#"{"name":"paid","tenantId":"<default>"}"#);
    let key = IdempotencyKey::new(Some("shop"), b"order-1", &message).unwrap();
    assert_eq!(key.to_string(), "cbe159408e28424902c378ca5115f198ed977f9b8d77842be92945612e7dc54c");
}

/// Gateways of different releases must claim the same id. It is from Python's hashlib: SHA-256 of
/// the principal and the key, each behind its length in eight little-endian bytes.
#[test]
fn a_claim_is_an_anonymous_message_whose_id_is_the_digest() {
    const ID: &str = "6ddd6525e95be01e3048b74d54ad193a5d25f735a81a24f0e93866e380301fe6";
    let key = IdempotencyKey::new(Some("shop"), b"order-1", &creation()).unwrap();
    let deadlines = Deadlines { send_by: Millis(16_000), give_up: Millis(61_000) };
    let (command, claim) =
        Claim::request(&key, Duration::from_secs(600), &deadlines, Millis(1_000));
    let expected = MessageRecord {
        name: "beegate-idempotency-claim".to_owned(),
        correlation_key: ID.to_owned(),
        message_id: ID.to_owned(),
        time_to_live: 660_000,
        tenant_id: "<default>".to_owned(),
        ..MessageRecord::default()
    };
    assert_eq!(MessageRecord::from_bytes(&command.value), Ok(expected));
    assert_eq!(command.route, Route::CorrelationKey(ID.into()));
    assert_eq!(command.authorization, AuthInfo::own());
    assert_eq!(claim.expires, Millis(661_000));
}

#[test]
fn a_timeout_adds_at_most_a_day_to_a_claim() {
    let deadlines = Deadlines { send_by: Millis(i64::MAX), give_up: Millis(i64::MAX) };
    let (_, claim) = Claim::request(&query("a", 1).key, Duration::ZERO, &deadlines, Millis(0));
    assert_eq!(claim.expires, Millis(86_400_000));
}

#[test]
fn a_full_disk_or_memory_is_no_backpressure() {
    let busy = broker(ErrorCode::ResourceExhausted, "busy");
    assert!(met_backpressure(&GatewayError::AllPartitionsFailed { attempts: vec![busy] }));
    for full in ["out of disk space", "its share of `broker.variables_size`"] {
        assert!(!met_backpressure(&broker(ErrorCode::ResourceExhausted, full)), "{full}");
    }
    assert!(!met_backpressure(&GatewayError::AllPartitionsFailed { attempts: Vec::new() }));
}

#[test]
fn only_the_adaptive_limit_of_the_gateway_counts_as_backpressure() {
    for (limit, is_backpressure) in [(Limit::Adaptive, true), (Limit::PerPartition, false)] {
        let error = GatewayError::Overloaded { limit, detail: String::new() };
        assert_eq!((met_backpressure(&error), met_limit(&error)), (is_backpressure, true));
    }
}

#[test]
fn a_free_command_follows_its_claim_unless_that_would_leave_a_partition_idle() {
    // Its claim belongs to the second of three partitions.
    let key = query("b", 1).key;
    let view = |hashed, active: &[u16]| ClusterView {
        partitions_count: 4,
        correlation_partitions: Some(hashed),
        active_partitions: Some(active.iter().copied().map(PartitionId).collect()),
        ..ClusterView::default()
    };
    for (route, view, follows) in [
        (Route::Creation, ClusterView { partitions_count: 3, ..ClusterView::default() }, true),
        (Route::RoundRobin, view(3, &[1, 2, 3]), true),
        (Route::CorrelationKey("4711".into()), view(3, &[1, 2, 3]), false),
        (Route::Creation, view(3, &[1, 2, 3, 4]), false),
        (Route::Creation, view(3, &[1, 3, 4]), false),
    ] {
        let expected = follows.then_some(PartitionId(2));
        assert_eq!(first_partition(&route, &key, &view), expected, "{route:?} {view:?}");
    }
}

#[test]
fn one_attempt_runs_and_the_others_get_its_response() {
    let mut attempts = KeyedAttempts::new(BOUNDS);
    assert_matches!(attempts.begin(&query("a", 1), 'a', Millis(0)), Decision::Run(None));
    assert_matches!(attempts.begin(&query("a", 1), 'b', Millis(1)), Decision::Wait);
    assert_matches!(
        attempts.begin(&query("a", 2), 'c', Millis(2)),
        Decision::Respond('c', Err(GatewayError::IdempotencyKeyReused))
    );
    assert_eq!(attempts.finish(&query("a", 1), Some(CLAIM), &Ok(reply(10)), Millis(3)), ['a', 'b']);
    let last = EVICTED_AT - Millis(1);
    assert_matches!(attempts.begin(&query("a", 1), 'd', last), Decision::Respond('d', Ok(_)));
    assert_matches!(attempts.begin(&query("a", 2), 'e', last), Decision::Respond('e', Err(_)));
    assert_matches!(attempts.begin(&query("a", 2), 'f', EVICTED_AT), Decision::Run(None));
    assert_eq!((attempts.keys(), attempts.bytes()), (1, 0));
}

#[test]
fn a_response_that_outlasts_its_claim_stays_for_the_ttl() {
    let mut attempts = KeyedAttempts::<()>::new(BOUNDS);
    attempts.finish(&query("a", 1), Some(CLAIM), &Ok(reply(1)), EVICTED_AT);
    assert_eq!(attempts.next_expiry(), Some(EVICTED_AT + BOUNDS.ttl));
}

#[test]
fn an_attempt_without_the_claim_is_hidden_and_leaves_nothing() {
    let mut attempts = KeyedAttempts::new(BOUNDS);
    attempts.begin(&query("a", 1), 'a', Millis(0));
    assert_eq!(attempts.find(&peek("a", 1), Millis(0)), Finding::Running);
    assert_eq!(attempts.find(&peek("a", 2), Millis(0)), Finding::Reused);
    attempts.set_may_have_claim(&query("a", 1).key, false);
    assert_eq!(attempts.find(&peek("a", 1), Millis(0)), Finding::Absent);
    assert_eq!(attempts.finish(&query("a", 2), None, &Ok(reply(1)), Millis(0)), []);
    assert_eq!(attempts.finish(&query("a", 1), None, &Ok(reply(1)), Millis(0)), ['a']);
    assert_eq!(attempts.keys(), 0);
}

#[test]
fn a_claim_is_unused_only_if_its_command_was_certainly_not_executed() {
    let restarted = |partition| GatewayError::ActorRestarted { actor: "actor", partition };
    let text = String::new;
    for (error, is_unused) in [
        (rejected(RejectionType::NotFound), true),
        (GatewayError::NoTopology, true),
        (GatewayError::KeyUnavailable { cause: text() }, true),
        (broker(ErrorCode::ResourceExhausted, ""), true),
        (restarted(None), true),
        (restarted(Some(PartitionId(1))), false),
        (broker(ErrorCode::InternalError, ""), false),
        (GatewayError::Timeout { cause: text() }, false),
        (GatewayError::ConnectionClosed { detail: text() }, false),
        (GatewayError::LeaderChanged { detail: text() }, false),
    ] {
        match after(&Err(error.clone())).begin(&query("a", 1), 'b', Millis(2)) {
            Decision::Run(claim) => assert_eq!((claim, is_unused), (Some(CLAIM), true), "{error}"),
            Decision::Respond(_, Err(GatewayError::OutcomeUnknown { cause })) => {
                assert_eq!((cause, is_unused), (error.to_string(), false));
            }
            other => panic!("{error}: {other:?}"),
        }
    }
}

#[test]
fn one_retry_takes_an_unused_claim_over_even_with_a_corrected_request() {
    let unused = Finding::Ended(Outcome::Unused(CLAIM));
    let mut attempts = with_unused_claim();
    assert_eq!(attempts.find(&peek("a", 2), Millis(2)), unused);
    assert_eq!(attempts.find(&query("a", 2), Millis(2)), unused);
    assert_eq!(attempts.find(&query("a", 2), Millis(2)), Finding::Running, "at its new holder");
    assert_eq!(attempts.export(Millis(2)), []);
    assert_matches!(attempts.begin(&query("a", 1), 'b', Millis(2)), Decision::Run(None));
}

#[test]
fn a_claim_that_could_expire_during_the_attempt_is_not_taken_over() {
    assert_matches!(
        with_unused_claim().begin(&query("a", 1), 'b', Millis(1_500)),
        Decision::Run(Some(CLAIM))
    );
    let mut attempts = with_unused_claim();
    assert_eq!(attempts.find(&query("a", 1), Millis(1_501)), Finding::Expiring);
    assert_matches!(attempts.begin(&query("a", 1), 'b', Millis(1_501)), Decision::Run(None));
}

#[test]
fn an_export_moves_unused_claims_and_copies_responses() {
    let mut old = with_unused_claim();
    old.finish(&query("b", 1), Some(CLAIM), &Ok(reply(10)), Millis(1));
    let mut new = KeyedAttempts::<char>::new(BOUNDS);
    new.adopt(old.export(Millis(2)));
    for (key, at_old, at_new) in [
        ("a", Finding::Running, Outcome::Unused(CLAIM)),
        ("b", Finding::Ended(Outcome::Replied(reply(10))), Outcome::Replied(reply(10))),
    ] {
        assert_eq!(old.find(&query(key, 1), Millis(3)), at_old);
        assert_eq!(new.find(&query(key, 1), Millis(3)), Finding::Ended(at_new));
    }
}

#[test]
fn a_stored_response_has_no_variables_and_releases_its_read_buffer() {
    let variables = document_from_json(&format!(r#"{{"a":"{:500}"}}"#, ""), JsonDialect::Strict);
    let buffer = MessageRecord { variables: variables.unwrap(), ..Default::default() }.to_bytes();
    let published = Reply { value_type: ValueType::Message, value: buffer.clone(), ..reply(0) };
    let attempts = after(&Ok(published));
    assert!(buffer.is_unique());
    assert_eq!(attempts.bytes(), MessageRecord::default().to_bytes().len());
}

#[test]
fn the_oldest_outcomes_are_evicted_although_they_would_expire_last() {
    let mut attempts = KeyedAttempts::<()>::new(BOUNDS);
    for (key, expires) in [("a", 9_000), ("b", 2_000)] {
        let claim = Claim { expires: Millis(expires) };
        attempts.finish(&query(key, 1), Some(claim), &Ok(reply(50)), Millis(0));
    }
    assert_eq!((attempts.bytes(), attempts.evicted()), (100, 0));
    attempts.set_bounds(Bounds { bytes: 99, ..BOUNDS });
    assert_eq!((attempts.bytes(), attempts.evicted()), (50, 1));
    assert_eq!(attempts.find(&peek("a", 1), Millis(0)), Finding::Absent);
}

#[test]
fn large_responses_evict_no_outcome_without_a_response() {
    let mut attempts = with_unused_claim();
    for key in ["b", "c"] {
        attempts.finish(&query(key, 1), Some(CLAIM), &Ok(reply(60)), Millis(1));
    }
    assert_eq!((attempts.bytes(), attempts.evicted()), (60, 1));
    assert_eq!(attempts.find(&peek("a", 1), Millis(1)), Finding::Ended(Outcome::Unused(CLAIM)));
}

#[test]
fn a_response_that_is_too_large_evicts_no_others() {
    let mut attempts = after(&Ok(reply(10)));
    attempts.finish(&query("b", 1), Some(CLAIM), &Ok(reply(101)), Millis(1));
    assert_eq!((attempts.keys(), attempts.bytes()), (2, 10));
    assert_matches!(attempts.find(&peek("b", 1), Millis(1)), Finding::Ended(Outcome::Unknown(_)));
}

proptest! {
    /// Three gateways begin and end attempts, take claims from each other and hand them over, with
    /// small tables. The brokers grant each key's claim once.
    #[test]
    fn no_key_is_executed_twice_and_every_waiter_is_returned_once(
        steps in proptest::collection::vec((0..4_u8, 0..3_usize, 0..3_usize, 0..6_usize, 0..3_u8), 0..200)
    ) {
        let mut tables = [(); 3].map(|()| KeyedAttempts::new(BOUNDS));
        let mut running: Vec<(usize, usize, Query, Option<Claim>)> = Vec::new();
        let mut is_claimed = [false; 6];
        let mut executions = [0; 6];
        let mut waiting = std::collections::BTreeSet::new();
        for (waiter, (step, here, there, key, variant)) in steps.into_iter().enumerate() {
            let now = Millis(waiter as i64);
            let new = query(&key.to_string(), variant / 2);
            match step {
                0 | 1 => match tables[here].begin(&new, waiter, now) {
                    Decision::Respond(returned, _) => prop_assert_eq!(returned, waiter),
                    Decision::Wait => prop_assert!(waiting.insert(waiter)),
                    Decision::Run(mut claim) => {
                        waiting.insert(waiter);
                        if claim.is_none() && !std::mem::replace(&mut is_claimed[key], true) {
                            claim = Some(CLAIM);
                        } else if claim.is_none()
                            && let Finding::Ended(Outcome::Unused(taken)) = tables[there].find(&new, now)
                        {
                            claim = Some(taken);
                        }
                        running.push((here, key, new, claim));
                    }
                },
                2 if !running.is_empty() => {
                    let (at, key, query, claim) = running.swap_remove(key % running.len());
                    let result = match variant {
                        0 => Ok(reply(30)),
                        1 => Err(GatewayError::Timeout { cause: String::new() }),
                        _ => Err(rejected(RejectionType::NotFound)),
                    };
                    executions[key] += usize::from(claim.is_some() && variant < 2);
                    for returned in tables[at].finish(&query, claim, &result, now) {
                        prop_assert!(waiting.remove(&returned));
                    }
                }
                _ => {
                    let outcomes = tables[here].export(now);
                    tables[there].adopt(outcomes);
                }
            }
            prop_assert!(executions.iter().all(|count| *count <= 1), "{executions:?}");
            prop_assert!(tables.iter().all(|table| table.bytes() <= BOUNDS.bytes));
        }
        for (at, _, query, _) in running {
            for returned in tables[at].finish(&query, None, &Ok(reply(0)), Millis(200)) {
                prop_assert!(waiting.remove(&returned));
            }
        }
        prop_assert!(waiting.is_empty() && tables.iter().all(|table| table.keys() <= BOUNDS.keys));
    }
}
