//! HTTP requests with JSON bodies.

use reqwest::RequestBuilder;
use serde_json::Value;

/// A request such as `POST /path` to the port at `url`. It has no body if that is null.
pub fn request(url: &str, line: &str, body: Value) -> RequestBuilder {
    let (method, path) = line.split_once(' ').expect("a method and a path");
    let method = method.parse().expect("a method");
    let request = harness::web::client().request(method, format!("{url}{path}"));
    if body.is_null() { request } else { request.json(&body) }
}

/// Sends a request, and returns the status and the body, which is null unless it is JSON.
pub async fn response(request: RequestBuilder) -> (u16, Value) {
    let response = request.send().await.expect("a response");
    let status = response.status().as_u16();
    let body = response.bytes().await.expect("a body");
    (status, serde_json::from_slice(&body).unwrap_or_default())
}

/// The body of the response to a request that must succeed.
pub async fn success(request: RequestBuilder) -> Value {
    let (status, body) = response(request).await;
    assert!(status < 300, "{status}: {body}");
    body
}
