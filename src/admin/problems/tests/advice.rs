//! Causes that need other advice than the rest of their kind.

use super::*;

#[test]
fn a_refused_handshake_brings_its_own_next_step() {
    let problems = Gateway::new().after(15, |stage| {
        stage.facts.rest_api_error = Some("api:443: it expired (fix: renew it)".into());
    });
    assert_eq!(problems[0].next_step, "To fix the TLS handshake, renew it.");
}

#[test]
fn an_unprotected_api_is_not_called_unavailable() {
    let problems = Gateway::new().after(15, |stage| {
        stage.facts.is_api_unprotected = true;
        stage.facts.rest_api_error = Some("the API at rest.reads_from is unprotected".into());
        stage.refuse(Cause::RestApi, "");
    });
    assert_eq!(kinds(&problems), ["rest_api_down"]);
    assert_eq!(problems[0].summary, "The cluster's REST API is unprotected");
    assert!(problems[0].next_step.contains("authentication.mode"));
}

#[test]
fn documents_have_their_own_size_limit() {
    let problems = Gateway::new().after(15, |stage| {
        stage.refuse(Cause::TooLarge, "POST /v2/deployments: 413");
        stage.refuse(Cause::TooLarge, "POST /v2/documents: 413");
    });
    assert!(problems[0].next_step.contains("message size"));
    assert!(problems[1].next_step.contains("documents.max_document_size"));
}

#[test]
fn a_stalled_type_with_an_idle_stream_points_to_the_polls() {
    let problems = Gateway::new().after(60, |stage| {
        let client = json!({"mode": "streaming", "protocol": "grpc", "tenants": [],
            "gateway": "a", "open_calls": 1, "last_seen_ms_ago": 0});
        stage.worker().clients = vec![serde_json::from_value(client).unwrap()];
        stage.facts.job_types[0].state = State::Stalled;
        stage.facts.job_types[0].backlog.open = Some(9);
    });
    assert!(problems[0].evidence.contains("stopped polling beside its stream"));
}
