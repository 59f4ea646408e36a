//! Tests of instance creation with an idempotency key, on both frontends.

use beegate::api::grpc::proto as pb;
use tonic::{Code, Request as Call};

use crate::fixture::{Fixture, creation, empty_process};
use crate::http::{Request, Response};

fn with_key<T>(key: &str, request: T) -> Call<T> {
    let mut call = Call::new(request);
    call.metadata_mut().insert("x-idempotency-key", key.parse().expect("ASCII"));
    call
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_same_call_over_grpc_creates_once() {
    let fixture = Fixture::start(|config| config.idempotency.enabled = true).await;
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
    let fixture = Fixture::start(|config| config.idempotency.enabled = true).await;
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
    assert!(refused.json()["detail"].as_str().is_some_and(|text| text.contains("idempotency")));
    let first = instance(&create("three", awaited).await);
    assert_eq!(instance(&create("three", awaited).await), first);
    fixture.end().await;
}
