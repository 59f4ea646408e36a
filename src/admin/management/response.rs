//! HTTP responses for the outcomes and errors of management operations.

use actix_web::http::{StatusCode, header};
use actix_web::{HttpRequest, HttpResponse, HttpResponseBuilder};
use serde::Serialize;
use serde_json::json;

use super::exporters;
use crate::responses::ACTUATOR;
use beegate_actors::gateway::{ManagementError, Refusal};
use beegate_api::http::Miss;
use beegate_model::ErrorCode;
use beegate_model::management::{ManagementOperation, ManagementOutcome};

/// Maximum size of a request body; lists of broker ids and limits are far smaller.
pub(super) const BODY_MAX: usize = 64 * 1024;
const JSON: &str = "application/json";

/// How an endpoint presents its outcome.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Format {
    /// As plain JSON.
    Plain,
    /// Only the exporters of a configuration.
    Exporters,
    /// With the media type of Spring's own endpoints.
    Actuator,
}

impl Format {
    fn media_type(self) -> &'static str {
        match self {
            Self::Plain | Self::Exporters => JSON,
            Self::Actuator => ACTUATOR,
        }
    }
}

/// Why a request has no outcome.
#[derive(Debug)]
pub(crate) enum Refused {
    /// It matches no endpoint.
    Miss(Miss),
    /// It is malformed; the message says how.
    Bad(String),
    /// It is invalid; the message is the JVM gateway's.
    Invalid(String),
    /// Like `Invalid`, for the backup endpoints.
    InvalidBackup(&'static str),
    /// The path is valid, but the resource does not exist.
    NotFound,
    /// The operation is not supported on this path.
    NotSupported(&'static str),
    /// The body is too large.
    TooLarge,
    /// The body did not arrive in time.
    TooSlow,
    /// The operation failed.
    Failed {
        /// The cause.
        error: ManagementError,
        /// The endpoint's format.
        format: Format,
    },
}

impl Refused {
    /// A malformed request.
    pub(crate) fn bad(detail: impl Into<String>) -> Self {
        Self::Bad(detail.into())
    }

    /// The response.
    pub(crate) fn response(self, request: &HttpRequest) -> HttpResponse {
        match self {
            Self::Miss(miss) => miss.response(request),
            Self::Bad(detail) => framework(request, StatusCode::BAD_REQUEST, &detail),
            Self::TooLarge => {
                let detail = format!("the body is larger than {BODY_MAX} bytes");
                framework(request, StatusCode::PAYLOAD_TOO_LARGE, &detail)
            }
            Self::InvalidBackup(message) => failed(StatusCode::BAD_REQUEST, ACTUATOR, message),
            Self::TooSlow => {
                framework(request, StatusCode::REQUEST_TIMEOUT, "the body did not arrive in time")
            }
            Self::Invalid(message) => failed(StatusCode::BAD_REQUEST, JSON, &message),
            Self::NotFound => HttpResponse::NotFound().finish(),
            Self::NotSupported(message) => build(StatusCode::NOT_IMPLEMENTED)
                .content_type("text/plain;charset=UTF-8")
                .body(message),
            Self::Failed { error, format } => {
                failed(status(&error), format.media_type(), &error.to_string())
            }
        }
    }
}

/// The response to an operation that succeeded.
pub(super) fn outcome(
    operation: &ManagementOperation,
    format: Format,
    outcome: &ManagementOutcome,
) -> HttpResponse {
    let ok = |body: String| HttpResponse::Ok().content_type(format.media_type()).body(body);
    match outcome {
        ManagementOutcome::Done => done(operation),
        ManagementOutcome::Configuration(configuration) => match format {
            Format::Exporters => ok(to_json(&exporters::of(configuration))),
            Format::Plain | Format::Actuator => ok(to_json(configuration)),
        },
        ManagementOutcome::Change(change) => {
            HttpResponse::Accepted().content_type(JSON).body(to_json(change))
        }
        ManagementOutcome::FlowControl(limits) => {
            // The brokers' JSON has already been parsed, so it is well-formed.
            let fields = limits.iter().map(|(partition, json)| format!("\"{partition}\":{json}"));
            ok(format!("{{{}}}", fields.collect::<Vec<_>>().join(",")))
        }
        ManagementOutcome::Backup(backup) => ok(to_json(backup)),
        ManagementOutcome::Backups(backups) => ok(to_json(backups)),
    }
}

fn done(operation: &ManagementOperation) -> HttpResponse {
    match operation {
        ManagementOperation::Exporting(_) => {
            let body = json!({ "body": null, "status": 204, "contentType": null });
            HttpResponse::Ok().content_type(JSON).body(body.to_string())
        }
        ManagementOperation::TakeBackup(id) => {
            let message = format!(
                "A backup with id {id} has been scheduled. Use GET actuator/backups/{id} to \
                 monitor the status."
            );
            let body = json!({ "message": message }).to_string();
            HttpResponse::Accepted().content_type(ACTUATOR).body(body)
        }
        ManagementOperation::BanInstance(_) | ManagementOperation::DeleteBackup(_) => {
            HttpResponse::NoContent().finish()
        }
        ManagementOperation::Rebalance
        | ManagementOperation::Configuration(_)
        | ManagementOperation::FlowControl
        | ManagementOperation::SetFlowControl(_)
        | ManagementOperation::BackupStatus(_)
        | ManagementOperation::ListBackups => HttpResponse::Ok().finish(),
    }
}

/// The status of a failure (command-api §8, monitoring §5).
fn status(error: &ManagementError) -> StatusCode {
    match error {
        ManagementError::IncompleteTopology(_)
        | ManagementError::UnknownMember(_)
        | ManagementError::NoLeader(_)
        | ManagementError::NoBroker { .. }
        | ManagementError::Unreachable(_) => StatusCode::BAD_GATEWAY,
        ManagementError::UnknownPartition(_) | ManagementError::NoBackup(_) => {
            StatusCode::NOT_FOUND
        }
        ManagementError::Superseded(_) => StatusCode::NOT_IMPLEMENTED,
        ManagementError::Timeout(_) => StatusCode::GATEWAY_TIMEOUT,
        ManagementError::BackupExists { .. } => StatusCode::CONFLICT,
        ManagementError::Busy(_) | ManagementError::Interrupted => StatusCode::SERVICE_UNAVAILABLE,
        ManagementError::Failed(_) | ManagementError::Unreadable(_) => {
            StatusCode::INTERNAL_SERVER_ERROR
        }
        ManagementError::Refused { refusal, .. } => match refusal {
            Refusal::Invalid | Refusal::NotAllowed => StatusCode::BAD_REQUEST,
            Refusal::Concurrent => StatusCode::CONFLICT,
            Refusal::Internal => StatusCode::INTERNAL_SERVER_ERROR,
        },
        ManagementError::Broker { code, .. } => match code {
            ErrorCode::PartitionLeaderMismatch => StatusCode::BAD_GATEWAY,
            ErrorCode::ResourceExhausted => StatusCode::SERVICE_UNAVAILABLE,
            ErrorCode::UnsupportedMessage => StatusCode::BAD_REQUEST,
            _ => StatusCode::INTERNAL_SERVER_ERROR,
        },
    }
}

fn failed(status: StatusCode, media_type: &str, message: &str) -> HttpResponse {
    let body = json!({ "message": message }).to_string();
    build(status).content_type(media_type).body(body)
}

/// An error in the format of Spring's default handler, plus a `message` that explains it.
fn framework(request: &HttpRequest, status: StatusCode, detail: &str) -> HttpResponse {
    let now = jiff::Timestamp::now().strftime("%Y-%m-%dT%H:%M:%S%.3f+00:00").to_string();
    let body = json!({
        "timestamp": now,
        "status": status.as_u16(),
        "error": status.canonical_reason().unwrap_or_default(),
        "message": detail,
        "path": request.path(),
    });
    build(status).content_type(JSON).body(body.to_string())
}

/// The JVM closes the connection after these statuses (monitoring §1).
fn build(status: StatusCode) -> HttpResponseBuilder {
    let mut response = HttpResponse::build(status);
    if matches!(status.as_u16(), 400 | 500 | 501 | 503) {
        response.force_close();
    }
    response.insert_header((header::CACHE_CONTROL, "no-store"));
    response
}

fn to_json(value: &impl Serialize) -> String {
    serde_json::to_string(value).expect("maps with string keys always serialize")
}
