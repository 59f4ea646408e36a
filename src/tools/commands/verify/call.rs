//! Sends a call of the table over either API.

use std::time::Duration;

use http::header::CONTENT_TYPE;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};
use tonic::{Code, Status};

use super::gateway::{Gateway, grpc_failure, rest_failure, status_of};
use super::report::Finding;
use super::table::pattern::{Fields, text};
use super::table::{Rejection, TABLE};
use super::transcode;
use crate::error::CallError;

pub(super) const RETRY_DELAY: Duration = Duration::from_millis(100);
pub(super) const BOUNDARY: &str = "beegate-verify-boundary";

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Api {
    Grpc,
    Rest,
}

impl Api {
    pub(super) const fn name(self) -> &'static str {
        match self {
            Self::Grpc => "gRPC",
            Self::Rest => "REST",
        }
    }
}

/// Sends a call. Backpressure means that it was not executed, so then it is repeated.
pub(super) async fn send(
    gateway: &Gateway,
    api: Api,
    name: &str,
    fields: &Fields,
) -> Result<Value, CallError> {
    let call = &TABLE.calls[name];
    let rpc = transcode::rpc(call.rpc.as_deref().unwrap_or(name)).filter(|_| api == Api::Grpc);
    let deadline = Instant::now() + gateway.wait;
    loop {
        let (result, backpressure) = if let Some(rpc) = &rpc {
            let result = gateway.call(transcode::call(gateway.transport(), rpc, fields)).await;
            let backpressure =
                result.as_ref().is_err_and(|it| it.code() == Code::ResourceExhausted);
            (result.map_err(CallError::from), backpressure)
        } else {
            let (status, body) = rest(gateway, &call.rest, fields.clone()).await?;
            let backpressure = status == 429 || body["title"] == "RESOURCE_EXHAUSTED";
            let error = CallError::Status { status, detail: text(&body["detail"]) };
            (if status.is_success() { Ok(body) } else { Err(error) }, backpressure)
        };
        if !backpressure || Instant::now() >= deadline {
            return result;
        }
        sleep(RETRY_DELAY).await;
    }
}

async fn rest(
    gateway: &Gateway,
    route: &str,
    mut fields: Fields,
) -> Result<(http::StatusCode, Value), CallError> {
    let (method, path) = route.split_once(' ').expect("a method and a path");
    let path = path.replace("{key}", &text(&fields.remove("key").unwrap_or_default()));
    let request = gateway.request(method.parse().expect("a method"), &format!("/v2/{path}"));
    let (media, body) = match method {
        _ if path == "deployments" => {
            (format!("multipart/form-data; boundary={BOUNDARY}"), deployment(&fields))
        }
        "GET" | "DELETE" => ("application/json".to_owned(), String::new()),
        _ => ("application/json".to_owned(), Value::from(fields).to_string()),
    };
    let response = gateway.http.send(request.header(CONTENT_TYPE, media), body).await?;
    // A proxy's error page is left out, because it may quote the credentials.
    let body = serde_json::from_slice(response.body()).unwrap_or_else(|_| json!({}));
    Ok((response.status(), body))
}

fn deployment(fields: &Fields) -> String {
    let file = &fields["resources"][0];
    let [tenant, name, content] = [&fields["tenantId"], &file["name"], &file["content"]].map(text);
    let part = format!("--{BOUNDARY}\r\nContent-Disposition: form-data");
    format!(
        "{part}; name=\"tenantId\"\r\n\r\n{tenant}\r\n\
         {part}; name=\"resources\"; filename=\"{name}\"\r\n\r\n{content}\r\n--{BOUNDARY}--\r\n"
    )
}

/// A request that has only a key.
pub(super) fn keyed(key: &str) -> Fields {
    Fields::from_iter([("key".to_owned(), key.into())])
}

/// Whether a broker has rejected the command in this way.
pub(super) fn is_rejection(error: &CallError, rejection: Rejection) -> bool {
    let (code, status) = match rejection {
        Rejection::NotFound => (Code::NotFound, 404),
        Rejection::AlreadyExists => (Code::AlreadyExists, 409),
        Rejection::InvalidState => (Code::FailedPrecondition, 409),
    };
    error.rejection().is_some() && has(error, code, status)
}

pub(super) fn is_denial(error: &CallError) -> bool {
    has(error, Code::PermissionDenied, 403)
}

fn has(error: &CallError, grpc: Code, http: u16) -> bool {
    matches!(error, CallError::Rejected { code, .. } if *code == grpc)
        || status_of(error) == Some(http)
}

pub(super) fn failure(call: &str, error: &CallError) -> Finding {
    match error {
        CallError::Rejected { code, message } => grpc_failure(call, &Status::new(*code, message)),
        _ => rest_failure(call, error),
    }
}
