//! What the two tokens of the admin port may do and see.

use actix_web::body::to_bytes;
use actix_web::http::{StatusCode, header};
use actix_web::{HttpRequest, HttpResponse};
use serde_json::Value;

use super::responses::problem;

/// Replaces a message that a [`Role::Reader`] may not see.
const HIDDEN: &str = "<hidden>";

/// What a request may do.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Role {
    /// It has `admin.read_token`, so it changes nothing and sees no payloads.
    Reader,
    Operator,
}

/// The response to a [`Role::Reader`] that asks for more.
pub(super) fn forbidden(request: &HttpRequest, what: &str) -> HttpResponse {
    let detail = format!("admin.read_token cannot {what}");
    problem(request.path(), StatusCode::FORBIDDEN, "Forbidden", detail)
}

/// Hides the error messages of jobs and incidents in a JSON response, because they may quote
/// variables.
pub(super) async fn without_messages(response: HttpResponse) -> HttpResponse {
    let media_type = response.headers().get(header::CONTENT_TYPE);
    if media_type.is_none_or(|media_type| media_type != "application/json") {
        return response;
    }
    let (head, body) = response.into_parts();
    let body = to_bytes(body).await.ok();
    let Some(mut json) = body.and_then(|body| serde_json::from_slice(&body).ok()) else {
        return HttpResponse::InternalServerError().finish();
    };
    hide_messages(&mut json);
    head.set_body(json.to_string()).map_into_boxed_body()
}

fn hide_messages(json: &mut Value) {
    match json {
        Value::Object(fields) => {
            for (name, value) in fields {
                match (name.as_str(), value) {
                    ("job_error" | "error_message", Value::String(text)) => *text = HIDDEN.into(),
                    ("job_errors", Value::Array(errors)) => errors.clear(),
                    (_, value) => hide_messages(value),
                }
            }
        }
        Value::Array(items) => items.iter_mut().for_each(hide_messages),
        _ => {}
    }
}
