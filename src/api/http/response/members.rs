//! Removes from the embedded broker's responses the members that an SDK's release does not have.
//! Other clients keep them, and a cluster's responses are never changed.

use actix_web::HttpResponse;
use actix_web::body::to_bytes;
use actix_web::http::StatusCode;
use serde_json::Value;

use super::super::json::Style;
use super::super::problem::Problem;
use beegate_model::Release;

/// An endpoint, a member of its result or of each of its items, and the first release without it.
const REMOVED: [(&str, &str, Release); 4] = [
    ("/v2/variables/{variableKey}", "isTruncated", Release::V8_8),
    ("/v2/cluster-variables/global/{name}", "isTruncated", Release::V8_8),
    ("/v2/cluster-variables/tenants/{tenantId}/{name}", "isTruncated", Release::V8_8),
    ("/v2/message-subscriptions/search", "extensionProperties", Release::V8_10),
];

/// The response of the endpoint with this path pattern, for a client of this style.
///
/// # Errors
/// The broker's response is not complete JSON.
pub(in crate::http) async fn for_client(
    response: HttpResponse,
    endpoint: &str,
    style: Style,
) -> Result<HttpResponse, Problem> {
    let removed = REMOVED.iter().find(|(path, _, since)| {
        *path == endpoint && style.sdk_release().is_some_and(|release| release >= *since)
    });
    let Some((_, member, _)) = removed.filter(|_| response.status() == StatusCode::OK) else {
        return Ok(response);
    };
    let broken = |cause: String| {
        Problem::new(StatusCode::BAD_GATEWAY, "ABORTED", format!("The response broke off: {cause}"))
    };
    let (head, body) = response.into_parts();
    let body = to_bytes(body).await.map_err(|error| broken(error.to_string()))?;
    let mut result: Value =
        serde_json::from_slice(&body).map_err(|error| broken(error.to_string()))?;
    let items = match result.get_mut("items") {
        Some(Value::Array(items)) => items.as_mut_slice(),
        _ => std::slice::from_mut(&mut result),
    };
    for item in items.iter_mut().filter_map(Value::as_object_mut) {
        item.retain(|name, _| name != member);
    }
    Ok(head.set_body(result.to_string()).map_into_boxed_body())
}
