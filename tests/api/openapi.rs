//! The served OpenAPI document, by which other tests validate their responses.

use harness::openapi;
use serde_json::Value;
use tokio::sync::OnceCell;

use crate::embedded_api::embedded;
use crate::http::get;

/// The document of a gateway with its embedded broker.
pub async fn document() -> &'static Value {
    static DOCUMENT: OnceCell<Value> = OnceCell::const_new();
    let fetch = async || {
        let fixture = Box::pin(embedded(|_| ())).await;
        get(fixture.rest, "/v2/openapi.json").await.json()
    };
    DOCUMENT.get_or_init(fetch).await
}

/// Fails if the document has the operation, but does not describe this response.
pub async fn check(method: &str, target: &str, status: u16, body: &str) {
    let document = document().await;
    if let Some(operation) = openapi::operation(document, method, target) {
        openapi::check(document, operation, status, body);
    }
}

#[tokio::test]
#[should_panic(expected = ".tenantId is null")]
async fn a_null_that_is_not_described_fails() {
    check("POST", "/v2/signals/broadcast", 200, r#"{"signalKey": 1, "tenantId": null}"#).await;
}
