//! Adds the embedded broker's description of its searches to the gateway's OpenAPI document.

use actix_web::http::StatusCode;
use serde_json::{Value as Json, json};

use super::super::forward;
use super::super::internal::Api;
use super::super::problem::Problem;

/// The error statuses of a forwarded operation.
const ERRORS: [&str; 13] =
    ["400", "401", "403", "404", "405", "408", "409", "413", "429", "500", "502", "503", "504"];

/// The OpenAPI document of the gateway and its embedded broker.
pub(in crate::http) async fn document(api: &Api<'_>) -> Result<Json, Problem> {
    let described = api.get_from_broker("/v2/openapi.json").await;
    let failed = |why: String| {
        let detail = format!("The embedded broker did not describe its searches: {why}");
        Problem::new(StatusCode::SERVICE_UNAVAILABLE, "UNAVAILABLE", detail)
    };
    if !described.status.is_success() {
        return Err(failed(String::from_utf8_lossy(&described.body).into_owned()));
    }
    let parse = |json: &[u8]| serde_json::from_slice(json).map_err(|it| failed(it.to_string()));
    Ok(merge(parse(&api.exchange.frontend.openapi)?, parse(&described.body)?))
}

/// Adds the operations that the gateway forwards, and all schemas.
fn merge(mut document: Json, mut searches: Json) -> Json {
    for endpoint in forward::ENDPOINTS {
        let method = endpoint.method.as_str().to_lowercase();
        let mut operation = searches["paths"][endpoint.path][&method].take();
        if operation.is_null() {
            continue;
        }
        for status in ERRORS {
            operation["responses"][status] =
                json!({"$ref": format!("#/components/responses/{status}")});
        }
        document["paths"][endpoint.path][&method] = operation;
    }
    for (name, schema) in searches["schemas"].as_object_mut().into_iter().flatten() {
        document["components"]["schemas"][name] = schema.take();
    }
    document
}
