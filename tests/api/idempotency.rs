//! Tests of calls with an idempotency key, on both frontends.

use beegate_api::grpc::proto as pb;
use futures::StreamExt as _;
use harness::models::{
    on_condition, on_message, on_signal, signal, start_message, task, triggered_start,
};
use serde_json::{Value, json};
use tonic::{Code, Request as Call};

use crate::fixture::{
    Fixture, creation, empty_process, poll, process_with, refused, take, task_process,
};
use crate::http::{Request, Response};
use crate::setup::access_rules;

mod instances;

const VARIABLE: &str = "beegateIdempotencyKey";
const REPLAYED: &str = "idempotent-replayed";
const CLAIM: &str = "beegate-idempotency-claim";

fn with_key<T>(key: &str, request: T) -> Call<T> {
    let mut call = Call::new(request);
    call.metadata_mut().insert("x-idempotency-key", key.parse().expect("ASCII"));
    call
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_same_call_over_grpc_creates_once() {
    let fixture = Fixture::start(|_| ()).await;
    fixture.deploy(&empty_process("quick")).await.expect("deployed");
    let mut client = fixture.client().await;
    let create = creation("quick", r#"{"a":1}"#);
    let first = client.create_process_instance(with_key("one", create.clone())).await;
    let first = first.expect("created").into_inner();
    let mut other = fixture.client().await;
    let again = other.create_process_instance(with_key("one", create.clone())).await;
    assert_eq!(again.expect("the response is replayed").into_inner(), first);
    let new = client.create_process_instance(with_key("two", create.clone())).await;
    assert_ne!(new.expect("created").into_inner(), first);

    let differs = with_key("one", creation("quick", r#"{"a":2}"#));
    let refused = client.create_process_instance(differs).await.expect_err("another request");
    assert_eq!(refused.code(), Code::InvalidArgument, "{refused:?}");
    let refused = client.create_process_instance(with_key("a b", create.clone())).await;
    assert_eq!(refused.expect_err("no key").code(), Code::InvalidArgument);

    let with_result = pb::CreateProcessInstanceWithResultRequest {
        request: Some(create),
        request_timeout: 0,
        fetch_variables: Vec::new(),
    };
    let call = with_key("three", with_result.clone());
    let first = client.create_process_instance_with_result(call).await.expect("a result");
    let call = with_key("three", with_result);
    let again = client.create_process_instance_with_result(call).await.expect("a result");
    assert_eq!(again.into_inner(), first.into_inner());
    drop((client, other));
    fixture.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_same_request_over_rest_creates_once() {
    let fixture = Fixture::start(|_| ()).await;
    fixture.deploy(&empty_process("quick")).await.expect("deployed");
    let create = async |key: &str, body: &str| -> Response {
        let request = Request::new("POST", "/v2/process-instances").json(body);
        request.header("Idempotency-Key", key).send(fixture.rest).await
    };
    let body = r#"{"processDefinitionId":"quick"}"#;
    let instance = |response: &Response| {
        assert_eq!(response.status, 200, "{response:?}");
        response.json()["processInstanceKey"].clone()
    };
    let first = instance(&create("one", body).await);
    assert_eq!(instance(&create("one", body).await), first);
    assert_ne!(instance(&create("two", body).await), first);
    let awaited = r#"{"processDefinitionId":"quick","awaitCompletion":true}"#;
    let refused = create("one", awaited).await;
    assert_eq!(refused.status, 400, "{refused:?}");
    assert_eq!(
        refused.json()["detail"],
        "Expected every request with the same idempotency key to be the same, but the key was used \
         for a different request; if this is a retry, the first request may have been executed, so \
         a new key could execute it twice"
    );
    let first = instance(&create("three", awaited).await);
    assert_eq!(instance(&create("three", awaited).await), first);
    fixture.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_retry_does_not_start_a_cancelled_instance_again() {
    let fixture = Fixture::start(|_| ()).await;
    fixture.deploy(&task_process("slow", "work")).await.expect("deployed");
    let body = r#"{"processDefinitionId":"slow","awaitCompletion":true,"requestTimeout":60000}"#;
    let create = Request::new("POST", "/v2/process-instances").json(body);
    let create = create.header("Idempotency-Key", "one");
    let cancel = async {
        let polled = fixture.client().await.activate_jobs(poll("work", 1, 60_000)).await;
        let batch = polled.expect("polls").into_inner().message().await.expect("no error");
        let key = batch.expect("a job").jobs[0].process_instance_key;
        let path = format!("/v2/process-instances/{key}/cancellation");
        assert_eq!(fixture.post(&path, b"{}").await.status, 204);
    };
    let (first, ()) = tokio::join!(create.send(fixture.rest), cancel);
    for (response, status) in [(first, 409), (create.send(fixture.rest).await, 500)] {
        assert_eq!(response.status, status, "{response:?}");
        assert!(response.body.contains("but it was cancelled"), "{response:?}");
    }
    fixture.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_retry_may_use_the_other_api_and_another_order() {
    let fixture = Fixture::start(|_| ()).await;
    fixture.deploy(&empty_process("quick")).await.expect("deployed");
    let mut client = fixture.client().await;
    let by_id = creation("quick", r#"{"city": "K\u00f6ln", "lines": [{"id": 1, "price": 2.50}]}"#);
    let first = client.create_process_instance(with_key("id", by_id.clone())).await;
    let first = first.expect("created").into_inner();
    let by_key = pb::CreateProcessInstanceRequest {
        process_definition_key: first.process_definition_key,
        variables: by_id.variables,
        ..Default::default()
    };
    let second = client.create_process_instance(with_key("key", by_key)).await;
    let second = second.expect("created").into_inner();
    for (key, definition, created) in [
        ("id", r#""processDefinitionId":"quick""#.to_owned(), &first),
        ("key", format!(r#""processDefinitionKey":"{}""#, first.process_definition_key), &second),
    ] {
        let variables = r#"{"lines":[{"price":2.5,"id":1}],"city":"Köln"}"#;
        let body = format!(r#"{{{definition},"variables":{variables}}}"#);
        let request = Request::new("POST", "/v2/process-instances").header("Idempotency-Key", key);
        let response = request.json(&body).send(fixture.rest).await;
        assert_eq!(response.status, 200, "{response:?}");
        assert!(response.body.contains(&created.process_instance_key.to_string()), "{response:?}");
    }
    drop(client);
    fixture.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn large_orders_keep_their_keys() {
    let fixture = Fixture::start(|config| config.idempotency.bytes = 100_000).await;
    fixture.deploy(&empty_process("quick")).await.expect("deployed");
    let create = async |key: &str, awaited: bool| {
        let order = json!({"processDefinitionId": "quick", "awaitCompletion": awaited,
            "variables": {"text": "x".repeat(if awaited { 60_000 } else { 200_000 })}});
        let request = Request::new("POST", "/v2/process-instances").json(&order.to_string());
        request.header("Idempotency-Key", key).send(fixture.rest).await
    };
    let plain = create("plain", false).await;
    assert_eq!((plain.status, create("plain", false).await.body), (200, plain.body));

    assert_eq!(create("older", true).await.status, 200);
    let newer = create("newer", true).await;
    assert_eq!((newer.status, create("newer", true).await.body), (200, newer.body));
    let refused = create("older", true).await;
    assert_eq!((refused.status, &refused.json()["title"]), (500, &json!("OUTCOME_UNKNOWN")));
    assert!(refused.body.contains("no gateway has its response"), "{refused:?}");
    fixture.end().await;
}

async fn post(fixture: &Fixture, path: &str, header: Option<&str>, body: Value) -> Response {
    let request = Request::new("POST", path).json(&body.to_string());
    let request = header.into_iter().fold(request, |it, key| it.header("Idempotency-Key", key));
    request.send(fixture.rest).await
}

async fn order(fixture: &Fixture, header: Option<&str>, key: Value) -> Response {
    let body = json!({"processDefinitionId": "order", "variables": {"a": 1, VARIABLE: key}});
    post(fixture, "/v2/process-instances", header, body).await
}

/// The variables of the waiting jobs.
async fn variables_of_jobs(fixture: &Fixture) -> Vec<String> {
    let jobs = take(&mut fixture.client().await, "work", 100).await;
    jobs.into_iter().map(|job| job.variables).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_variable_is_the_key_over_both_apis_and_reaches_no_job() {
    let fixture = Fixture::start(|_| ()).await;
    fixture.deploy(&task_process("order", "work")).await.expect("deployed");
    let first = order(&fixture, None, json!(4711)).await;
    assert_eq!((first.status, first.header(REPLAYED)), (200, None));
    for (header, key) in
        [(None, json!("4711")), (Some("4711"), json!(4711)), (Some("4711"), json!(null))]
    {
        let retry = order(&fixture, header, key).await;
        assert_eq!((retry.header(REPLAYED), &retry.body), (Some("true"), &first.body));
    }
    let mut client = fixture.client().await;
    for (key, is_replayed) in [("4711", true), ("4712", false)] {
        let variables = format!(r#"{{"beegateIdempotency\u004bey":{key},"a":1}}"#);
        let response = client.create_process_instance(creation("order", &variables)).await.unwrap();
        assert_eq!(response.metadata().get(REPLAYED).is_some_and(|it| it == "true"), is_replayed);
    }
    for _ in 0..2 {
        assert_eq!(order(&fixture, None, json!(null)).await.header(REPLAYED), None);
    }
    assert_eq!(variables_of_jobs(&fixture).await, [r#"{"a":1}"#; 4]);
    drop(client);
    fixture.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_unclear_key_is_refused() {
    let fixture = Fixture::start(|_| ()).await;
    fixture.deploy(&task_process("order", "work")).await.expect("deployed");
    let types =
        [json!(1.5), json!(true), json!(["a"]), json!({})].map(|key| (None, key, "to be a string"));
    let others = [(Some("a"), json!("b"), "different ones"), (None, json!(""), "1 to 255")];
    for (header, key, cause) in types.into_iter().chain(others) {
        let response = order(&fixture, header, key).await;
        assert!(response.status == 400 && response.body.contains(cause), "{response:?}");
    }
    assert!(variables_of_jobs(&fixture).await.is_empty());
    fixture.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_variable_is_ordinary_if_it_is_nested_or_keys_are_off() {
    for (enabled, variables) in
        [(true, json!({"a": {VARIABLE: "k"}})), (false, json!({VARIABLE: 1.5}))]
    {
        let fixture = Fixture::start(|config| config.idempotency.enabled = enabled).await;
        fixture.deploy(&task_process("order", "work")).await.expect("deployed");
        for _ in 0..2 {
            let body = json!({"processDefinitionId": "order", "variables": variables});
            assert_eq!(post(&fixture, "/v2/process-instances", None, body).await.status, 200);
        }
        assert_eq!(variables_of_jobs(&fixture).await, vec![variables.to_string(); 2]);
        fixture.end().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn one_key_serves_a_creation_and_each_message_and_signal_once() {
    let fixture = Fixture::start(|config| config.broker.partitions = 1).await;
    let started_by = |id: &str, trigger: &str, root: &str| {
        let flows = harness::models::flows("start>task");
        process_with(
            id,
            &[triggered_start("start", trigger), task("task", "work"), flows].concat(),
            root,
        )
    };
    for model in [
        task_process("order", "work"),
        started_by("by-message", &on_message("paid"), &start_message("paid")),
        started_by("by-correlation", &on_message("shipped"), &start_message("shipped")),
        started_by("by-signal", &on_signal("paid"), &signal("paid")),
    ] {
        fixture.deploy(&model).await.expect("deployed");
    }
    assert_eq!(order(&fixture, None, json!("4711")).await.status, 200);
    for (path, field, name) in [
        ("/v2/messages/publication", "name", "paid"),
        ("/v2/messages/correlation", "name", "shipped"),
        ("/v2/signals/broadcast", "signalName", "paid"),
    ] {
        let plain = json!({field: name, "variables": {"at": 1}});
        let first = post(&fixture, path, Some("4711"), plain).await;
        assert_eq!((first.status, first.header(REPLAYED)), (200, None), "{first:?}");
        let keyed = |at| json!({field: name, "variables": {"at": at, VARIABLE: 4711}});
        let retry = post(&fixture, path, None, keyed(1)).await;
        assert_eq!((retry.header(REPLAYED), &retry.body), (Some("true"), &first.body));
        assert_eq!(post(&fixture, path, None, keyed(2)).await.status, 400);
    }
    let mut client = fixture.client().await;
    let message = |name: &str, correlation_key: &str| pb::PublishMessageRequest {
        name: name.to_owned(),
        correlation_key: correlation_key.to_owned(),
        variables: json!({"at": 1, VARIABLE: 4711}).to_string(),
        ..Default::default()
    };
    let retry = client.publish_message(message("paid", "")).await.expect("replayed");
    assert!(retry.metadata().contains_key(REPLAYED));
    // The second was correlated before.
    for differs in [message("paid", "random"), message("shipped", "")] {
        let (code, text) = refused(client.publish_message(differs).await);
        assert!(code == Code::InvalidArgument && text.contains("a different request"), "{text}");
    }
    let jobs = variables_of_jobs(&fixture).await;
    assert!(jobs.len() == 4 && !jobs.concat().contains(VARIABLE), "{jobs:?}");
    drop(client);
    fixture.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_key_applies_to_a_message_with_an_id() {
    let fixture = Fixture::start(|_| ()).await;
    for (key, correlation_key, status) in [
        (Some("k"), "a", 200),
        (Some("k"), "a", 200),
        (Some("k"), "b", 400),
        (None, "a", 409),
        (Some("other"), "a", 409),
    ] {
        let body = json!({"name": "paid", "messageId": "1", "correlationKey": correlation_key,
            "timeToLive": 3_600_000});
        let response = post(&fixture, "/v2/messages/publication", key, body).await;
        assert_eq!(response.status, status, "{key:?} {response:?}");
    }
    fixture.end().await;
}

/// Nobody is authenticated, so callers share their keys, but each header has its own names.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_creation_with_a_key_teaches_its_definitions_name_but_a_replay_does_not() {
    let rule = "effect = 'deny', operations = ['start'], names = ['other']";
    let fixture = Fixture::start(|config| config.access = access_rules(&[rule])).await;
    fixture.deploy(&empty_process("quick")).await.expect("deployed");
    for (caller, status) in [("Bearer first", 200), ("Bearer replayed", 403)] {
        let create = Request::new("POST", "/v2/process-instances").header("Authorization", caller);
        let by_id = create.clone().json(r#"{"processDefinitionId": "quick"}"#);
        let created = by_id.header("Idempotency-Key", "k").send(fixture.rest).await;
        let by_key = json!({"processDefinitionKey": created.json()["processDefinitionKey"]});
        let response = create.json(&by_key.to_string()).send(fixture.rest).await;
        assert_eq!((created.status, response.status), (200, status), "{response:?}");
    }
    fixture.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_repeated_evaluation_of_conditions_starts_one_instance() {
    let fixture = Fixture::start(|config| config.broker.partitions = 1).await;
    let start = triggered_start("start", &on_condition("=amount > 1"));
    let body = [start, task("task", "work"), harness::models::flows("start>task")].concat();
    fixture.deploy(&process_with("by-condition", &body, "")).await.expect("deployed");
    for replayed in [None, Some("true")] {
        let body = json!({"variables": {"amount": 2, VARIABLE: 4711}});
        let response = post(&fixture, "/v2/conditionals/evaluation", None, body).await;
        assert_eq!((response.status, response.header(REPLAYED)), (200, replayed), "{response:?}");
    }
    assert_eq!(variables_of_jobs(&fixture).await, [r#"{"amount":2}"#]);
    fixture.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_client_can_publish_a_claim() {
    let fixture = Fixture::start(|config| config.idempotency.enabled = false).await;
    let mut client = fixture.client().await;
    let message = pb::PublishMessageRequest { name: CLAIM.to_owned(), ..Default::default() };
    let (code, text) = refused(client.publish_message(message).await);
    assert!(code == Code::InvalidArgument && text.contains("reserved"), "{text}");
    for path in ["/v2/messages/publication", "/v2/messages/correlation"] {
        assert_eq!(post(&fixture, path, None, json!({"name": CLAIM})).await.status, 400);
    }
    drop(client);
    fixture.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_embedded_broker_shows_no_claim() {
    let fixture = Fixture::with_searches(|config| config.broker.partitions = 1).await;
    fixture.deploy(&task_process("order", "work")).await.expect("deployed");
    let mut events = fixture.broker().events()();
    assert_eq!(order(&fixture, None, json!("k")).await.status, 200);
    let marker = json!({"name": "marker", "timeToLive": 60_000});
    assert_eq!(post(&fixture, "/v2/messages/publication", None, marker).await.status, 200);
    while let Some(line) = events.next().await.filter(|line| !line.contains("marker")) {
        assert!(!line.contains(CLAIM), "{line}");
    }
    let found = post(&fixture, "/v2/published-messages/search", None, json!({})).await;
    assert!(found.body.contains("marker") && !found.body.contains(CLAIM), "{found:?}");
    harness::eventually("only the marker", || fixture.count("messages") == 1).await;
    drop(events);
    fixture.end().await;
}
