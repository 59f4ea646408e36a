//! Tests of instance creation with an idempotency key, on both frontends.

use beegate_api::grpc::proto as pb;
use tonic::{Code, Request as Call};

use crate::fixture::{Fixture, creation, empty_process, poll, task_process};
use crate::http::{Request, Response};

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
         for a different request; if this is a retry, search for the instance first, because a new \
         key starts another one"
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
    for response in [first, create.send(fixture.rest).await] {
        assert_eq!(response.status, 409, "{response:?}");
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
        let order = serde_json::json!({"processDefinitionId": "quick", "awaitCompletion": awaited,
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
    assert_eq!(refused.status, 409, "{refused:?}");
    assert!(refused.body.contains("did not fit `idempotency.bytes`"), "{refused:?}");
    fixture.end().await;
}
