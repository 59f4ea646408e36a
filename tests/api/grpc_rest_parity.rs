//! A call does the same over gRPC and REST: to the broker, to the quotas and limits, and to the logs.

mod requests;
mod stage;

use std::collections::BTreeSet;

use beegate::config::Config;
use beegate_api::grpc::proto as pb;
use beegate_model::Frontend;
use harness::{eventually, soon};
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use serde_json::{Value, json};
use tokio::task::JoinSet;

use crate::http::Request;
use crate::setup::DEMO;
use requests::{Pair, ROWS, Row, pick};
use stage::{Effects, OWN, Stage, with_cluster_users, with_passwords};

/// The properties in which Camunda's two APIs differ too: the rpc, the property, and its values over
/// gRPC and REST. The recordings in `tests/vectors/command` have them.
const DIFFERENCES: &[(&str, &str, &str, &str)] = &[
    // Protobuf has 0 for an absent number.
    ("CreateProcessInstance", "processDefinitionKey", "0", "-1"),
    ("CreateProcessInstanceWithResult", "processDefinitionKey", "0", "-1"),
    ("EvaluateDecision", "decisionKey", "0", "-1"),
    // REST has one command for all updates of a job.
    ("UpdateJobRetries", "@intent", "7", "20"),
    ("UpdateJobRetries", "changedAttributes", "[]", r#"["retries"]"#),
    ("UpdateJobTimeout", "@intent", "17", "20"),
    ("UpdateJobTimeout", "changedAttributes", "[]", r#"["timeout"]"#),
];

/// Own tenants, a foreign one, and invalid ones.
const TENANTS: [&str; 10] = ["a", "a", "a", "b", "b", "<default>", "full", "foreign", "", "ä"];
const ROUNDS: usize = 16;

#[test]
fn every_command_of_both_apis_has_a_row() {
    let mut rpcs =
        BTreeSet::from_iter(crate::grpc::service().methods().map(|it| it.name().to_owned()));
    rpcs.retain(|rpc| ROWS.iter().all(|row| row.0 != rpc));
    assert_eq!(Vec::from_iter(rpcs), ["DeployProcess", "StreamActivatedJobs", "Topology"]);
}

#[tokio::test]
async fn calls_have_the_same_effects_if_the_gateway_checks_tenants() {
    compare(with_passwords, &[200, 400, 401, 403, 404, 429, 503]).await;
}

#[tokio::test]
async fn calls_have_the_same_effects_if_the_brokers_check_tenants() {
    compare(with_cluster_users, &[200, 400, 401, 404, 429, 503]).await;
}

/// Sends the same random calls to two gateways, over one API each.
async fn compare(authentication: fn(&mut Config), expected_statuses: &[u16]) {
    let seed = std::env::var("PROPTEST_RNG_SEED").map_or(1, |seed| seed.parse().expect("a number"));
    let rng = &mut StdRng::seed_from_u64(seed);
    let mut grpc = Stage::start(Frontend::Grpc, authentication).await;
    let mut rest = Stage::start(Frontend::Rest, authentication).await;
    let mut waiting = JoinSet::new();
    for stage in [&grpc, &rest] {
        assert_eq!(start_waiting(stage, &creation("full", 0, true), &mut waiting).await, None);
    }
    let mut succeeded = BTreeSet::new();
    let mut statuses = BTreeSet::new();
    for row in ROWS.iter().cycle().take(ROUNDS * ROWS.len()) {
        let pair = Pair::draw(row, &TENANTS, rng);
        let credentials = if rng.random_ratio(9, 10) { DEMO } else { "Basic !" };
        let mut headers = vec![("authorization", credentials.to_owned())];
        let has_key = rng.random_ratio(1, 2);
        if has_key {
            let name = pick(rng, &["idempotency-key", "x-idempotency-key"]);
            headers.push((name, rng.random_range(0..ROUNDS).to_string()));
        }
        for attempt in 0..=usize::from(has_key) {
            let context = format!(
                "seed {seed}, attempt {attempt}: {} {}, {headers:?}",
                pair.rpc, pair.message
            );
            let mut over_grpc = grpc.effects(&pair, &headers).await;
            let mut over_rest = rest.effects(&pair, &headers).await;
            for (one, other) in over_grpc.commands.iter_mut().zip(&mut over_rest.commands) {
                remove_differences(pair.rpc, one, other);
            }
            assert_eq!(over_grpc, over_rest, "{context}");
            check(row, &pair, &over_rest, &context);
            statuses.insert(over_rest.status);
            if over_rest.status == 200 {
                let is_replayed = attempt > 0 && takes_claim(&pair);
                assert_eq!(over_rest.commands.len(), usize::from(!is_replayed), "{context}");
                succeeded.insert(pair.rpc);
            }
        }
    }
    assert_eq!(succeeded.len(), ROWS.len(), "{succeeded:?}");
    assert_eq!(Vec::from_iter(statuses), expected_statuses);
}

/// Whether a key applies to the call.
fn takes_claim(pair: &Pair) -> bool {
    let kinds = ["Create", "Publish", "Broadcast", "EvaluateConditional", "Modify", "Migrate"];
    kinds.iter().any(|kind| pair.rpc.starts_with(kind))
}

fn remove_differences(rpc: &str, grpc: &mut Value, rest: &mut Value) {
    for (_, property, of_grpc, of_rest) in DIFFERENCES.iter().filter(|row| row.0 == rpc) {
        let values = [grpc[property].take().to_string(), rest[property].take().to_string()];
        assert_eq!(values, [*of_grpc, *of_rest], "{rpc}: {property}");
    }
    // A poll may begin at any partition.
    if rpc == "ActivateJobs" {
        grpc["@partition"] = rest["@partition"].clone();
    }
}

/// Checks the values themselves, because both APIs could be wrong in the same way.
fn check(row: &Row, pair: &Pair, effects: &Effects, context: &str) {
    let Effects { status, commands, charged, logged } = effects;
    assert_eq!(logged["is_audited"], pair.rpc != "ActivateJobs", "{context}");
    assert!(*status == 200 || commands.is_empty(), "{context}");
    assert!(charged.keys().all(|name| !name.contains("foreign")), "{context}");
    // The body of an unknown caller is not read.
    if let Some(field) = row.2
        && logged["principal"] == "demo"
    {
        assert_eq!(logged[field], pair.name, "{context}");
    }
    if matches!(status, 400 | 401 | 403) {
        return;
    }
    assert_eq!(logged["principal"], "demo", "{context}");
    let own = Vec::from_iter(pair.tenants.iter().filter(|tenant| OWN.contains(tenant)));
    let distinct = BTreeSet::from_iter(&own);
    // A creation fills this quota, and does not count against a poll.
    let exceeds_quota = own.contains(&&"full") && pair.rpc != "ActivateJobs";
    assert_eq!(*status == 429, exceeds_quota, "{context}");
    assert_eq!(logged["tenant"], json!(own.first()), "{context}");
    assert_eq!(logged["more_tenants"], json!((distinct.len() > 1).then_some(1)), "{context}");
    if let Some(key) = pair.key {
        assert_eq!(logged["key"], key.to_string(), "{context}");
        assert_eq!(*status == 404, key < 1 << 51, "{context}");
    }
    if *status != 429 {
        // One of them is the caller's.
        assert_eq!(charged.values().sum::<u64>(), 1 + distinct.len() as u64, "{context}");
        for tenant in distinct {
            assert_eq!(charged.get(&format!("tenants {tenant} /admitted")), Some(&1), "{context}");
        }
    }
}

/// A creation with this much white space, which its request has and its command has not.
fn creation(tenant: &'static str, padding: usize, is_awaited: bool) -> Pair {
    let spaces = " ".repeat(padding);
    let plain =
        json!({"bpmnProcessId": "p", "tenantId": tenant, "variables": format!("{{{spaces}}}")});
    let (rpc, message) = if is_awaited {
        ("CreateProcessInstanceWithResult", json!({ "request": plain }))
    } else {
        ("CreateProcessInstance", plain)
    };
    let body =
        json!({"processDefinitionId": "p", "tenantId": tenant, "awaitCompletion": is_awaited});
    let request = Request::new("POST", "/v2/process-instances").json(&format!("{body}{spaces}"));
    Pair { rpc, message, request, name: "p".to_owned(), key: None, tenants: vec![tenant] }
}

/// Awaits an instance that never ends. Returns the status if that is refused.
async fn start_waiting(stage: &Stage, pair: &Pair, calls: &mut JoinSet<u16>) -> Option<u16> {
    stage.cluster.received.lock().unwrap().idle = true;
    calls.spawn(stage.send(pair, &[("authorization", DEMO.to_owned())]));
    let status = tokio::select! {
        status = calls.join_next() => status.transpose().expect("no panic"),
        () = eventually("it arrives", || !stage.cluster.take_commands().is_empty()) => None,
    };
    stage.cluster.received.lock().unwrap().idle = false;
    status
}

#[tokio::test]
async fn awaited_creations_leave_half_of_the_memory_to_others() {
    for frontend in [Frontend::Grpc, Frontend::Rest] {
        let stage = Stage::start(frontend, |config| {
            with_passwords(config);
            config.limits.request_bytes = 550_000;
        })
        .await;
        let awaited = creation("a", 50_000, true);
        let mut waiting = JoinSet::new();
        for _ in 0..5 {
            assert_eq!(start_waiting(&stage, &awaited, &mut waiting).await, None, "{frontend:?}");
        }
        assert_eq!(start_waiting(&stage, &awaited, &mut waiting).await, Some(503), "{frontend:?}");
        let ordinary = creation("a", 50_000, false);
        let sent = stage.send(&ordinary, &[("authorization", DEMO.to_owned())]);
        assert_eq!(soon(sent).await, 200);
    }
}

#[tokio::test]
async fn a_stream_uses_only_the_quotas_of_its_callers_tenants() {
    let stage = Stage::start(Frontend::Grpc, with_cluster_users).await;
    stage.cluster.received.lock().unwrap().idle = true;
    let mut call = tonic::Request::new(pb::StreamActivatedJobsRequest {
        r#type: "t".to_owned(),
        timeout: 60_000,
        tenant_ids: ["foreign", "a", "A", "a"].map(str::to_owned).into(),
        ..Default::default()
    });
    call.metadata_mut().insert("authorization", DEMO.parse().expect("ASCII"));
    let mut client = stage.cluster.fixture.client().await;
    let _stream = client.stream_activated_jobs(call).await.expect("opens");
    let tenants = &stage.cluster.fixture.gateway.quotas()["tenants"];
    let first = &tenants["busiest"][0];
    assert_eq!(json!([tenants["count"], first["name"], first["open_streams"]]), json!([1, "a", 1]));
}
