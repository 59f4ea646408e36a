//! A panic in a REST handler fails only its own request.

use harness::events::{Events, FATAL_WORD};
use serde_json::json;

use crate::fixture::Fixture;
use crate::http::post;

/// No input makes a handler panic, but a handler logs an unknown field, and a logger can panic.
#[tokio::test]
async fn a_panic_in_a_handler_gets_500_and_the_next_request_succeeds() {
    let _logger = Events::capture();
    let fixture = Fixture::start(|_| ()).await;
    let path = "/v2/signals/broadcast";

    let failed = post(fixture.rest, path, json!({"signalName": "s", FATAL_WORD: 1})).await;
    assert_eq!(failed.status, 500, "{failed:?}");
    let detail = "The request's handler panicked; the gateway keeps running";
    assert_eq!(failed.json()["detail"], detail);
    fixture.metric_reaches("beegate_rest_handler_panics_total", 1).await;

    assert_eq!(post(fixture.rest, path, json!({"signalName": "s"})).await.status, 200);
    fixture.wait_until_idle().await;
}
