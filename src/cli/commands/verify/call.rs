//! Sends a call of the table over either API.

use std::time::Duration;

use bytes::Bytes;
use http::header::CONTENT_TYPE;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};
use tonic::Code;

use super::compare::Envelope;
use super::gateway::{Gateway, grpc_rejection, rest_failure, status_of};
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

/// Like [`exchange`], for a call that is not compared.
pub(super) async fn send(
    gateway: &Gateway,
    api: Api,
    name: &str,
    fields: &Fields,
) -> Result<Value, CallError> {
    exchange(gateway, api, name, fields).await.0
}

/// Sends a call. Backpressure means that it was not executed, so then it is repeated.
pub(super) async fn exchange(
    gateway: &Gateway,
    api: Api,
    name: &str,
    fields: &Fields,
) -> (Result<Value, CallError>, Option<Envelope>) {
    let call = &TABLE.calls[name];
    let rpc = transcode::rpc(call.rpc.as_deref().unwrap_or(name)).filter(|_| api == Api::Grpc);
    let deadline = Instant::now() + gateway.wait;
    loop {
        let mut envelope = None;
        let (result, backpressure) = if let Some(rpc) = &rpc {
            let result = gateway.call(transcode::call(gateway.transport(), rpc, fields)).await;
            let backpressure =
                result.as_ref().is_err_and(|it| it.code() == Code::ResourceExhausted);
            (result.map_err(CallError::from), backpressure)
        } else {
            let response = match rest(gateway, &call.rest, fields.clone()).await {
                Ok(response) => response,
                Err(error) => return (Err(error), None),
            };
            // A proxy's error page is left out, because it may quote the credentials.
            let body = serde_json::from_slice(response.body()).unwrap_or_else(|_| json!({}));
            let status = response.status();
            envelope = Some(Envelope::new(&response, &body));
            let backpressure = status == 429 || body["title"] == "RESOURCE_EXHAUSTED";
            let error = CallError::status(&response, text(&body["detail"]));
            (if status.is_success() { Ok(body) } else { Err(error) }, backpressure)
        };
        if !backpressure || Instant::now() >= deadline {
            return (result, envelope);
        }
        sleep(RETRY_DELAY).await;
    }
}

async fn rest(
    gateway: &Gateway,
    route: &str,
    mut fields: Fields,
) -> Result<http::Response<Bytes>, CallError> {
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
    gateway.http.send(request.header(CONTENT_TYPE, media), body).await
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

/// Whether a call that failed may have been executed.
pub(super) fn is_in_doubt(error: &CallError) -> bool {
    use Code::{Aborted, Cancelled, DeadlineExceeded, Internal, Unavailable, Unknown};
    match error {
        _ if error.rejection().is_some() => false,
        CallError::Rejected { code, .. } => {
            matches!(
                code,
                Aborted | Cancelled | DeadlineExceeded | Internal | Unavailable | Unknown
            )
        }
        // Proxies also respond with 503 after they have passed the request on.
        _ => status_of(error).is_none_or(|status| status >= 500 || status == 408),
    }
}

fn has(error: &CallError, grpc: Code, http: u16) -> bool {
    matches!(error, CallError::Rejected { code, .. } if *code == grpc)
        || status_of(error) == Some(http)
}

pub(super) fn failure(call: &str, error: &CallError) -> Finding {
    match error {
        CallError::Rejected { code, message, cause } => {
            grpc_rejection(call, *code, message, *cause)
        }
        _ => rest_failure(call, error),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_lost_response_leaves_doubt() {
        let grpc = |code| is_in_doubt(&tonic::Status::new(code, "").into());
        assert!(grpc(Code::Aborted) && grpc(Code::DeadlineExceeded));
        assert!(!grpc(Code::PermissionDenied) && !grpc(Code::ResourceExhausted));
        let rest = |status: u16| {
            is_in_doubt(&CallError::Status {
                status: status.try_into().unwrap(),
                detail: "".into(),
                cause: None,
            })
        };
        assert!(rest(502) && rest(504) && rest(503) && !rest(403));
        assert!(is_in_doubt(&CallError::Failed("connection reset".to_owned())));
    }
}
