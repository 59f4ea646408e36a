//! Requests, responses and errors of the API, independent of its server.

use http::Method;
use rusqlite::ErrorCode;
use serde_json::Value as Json;

use crate::search::query::{Failure, Invalid};
use crate::search::writer::describe;
use crate::unavailable::Unavailable;
use beegate_engine::Access;
use beegate_model::{Millis, Subject, event};

/// Maximum size of a request body.
pub const BODY_BYTES: usize = 4 << 20;

/// A request.
#[derive(Clone, Debug)]
pub struct ApiRequest {
    /// Its method.
    pub method: Method,
    /// The path after `/v2/`, still percent-encoded.
    pub path: String,
    /// The query parameters.
    pub query: Vec<(String, String)>,
    /// The body.
    pub body: Vec<u8>,
    /// The broker's time.
    pub now: Millis,
    /// The notice that its clock is stopped, if it is.
    pub stopped_clock: Option<String>,
    /// The verified caller.
    pub subject: Subject,
    /// What the caller may do.
    pub access: Access,
}

impl ApiRequest {
    /// The value of a query parameter.
    pub fn parameter(&self, name: &str) -> Option<&str> {
        self.query.iter().find(|(known, _)| known == name).map(|(_, value)| value.as_str())
    }

    /// A boolean query parameter. Like Camunda, this ignores case.
    pub fn flag(&self, name: &str) -> Option<bool> {
        self.parameter(name)?.to_ascii_lowercase().parse().ok()
    }
}

/// A response.
#[derive(Clone, Debug, PartialEq)]
pub enum ApiResponse {
    /// 200 with JSON.
    Json(Json),
    /// 200 with JSON that holds variables, and is therefore passed on as text.
    JsonText(String),
    /// 201 with the JSON of the created entity.
    Created(Json),
    /// 200 with XML.
    Xml(String),
    /// 204.
    Nothing,
    /// An error: status, title and detail.
    Problem(u16, &'static str, String),
}

/// The reason why a request failed. Each text is the detail of the response.
#[derive(Debug)]
pub enum ApiError {
    /// The request is invalid.
    Invalid(Invalid),
    /// It names no known caller.
    Unauthorized,
    /// The caller lacks a permission or a tenant.
    Forbidden(String),
    /// The entity in its path does not exist.
    NotFound(String),
    /// There is nothing at its path.
    NoSuchPath,
    /// It conflicts with the current state.
    Conflict(String),
    /// It would create an entity that exists.
    AlreadyExists(String),
    /// A query failed.
    Database(rusqlite::Error),
    /// Its page is large, and no memory is reserved for that.
    LargePage,
    /// It cannot be served at the moment.
    Unavailable(String),
}

/// The result of a handler.
pub type ApiResult<T = ApiResponse> = Result<T, ApiError>;

impl ApiError {
    /// The response to a request for `path`. Logs a database error, of which clients learn only the
    /// kind.
    pub fn into_response(self, path: &str) -> ApiResponse {
        let (status, title, detail) = match self {
            Self::Invalid(detail) => (400, "INVALID_ARGUMENT", detail),
            Self::Unauthorized => (401, "UNAUTHORIZED", "The request names no caller".to_owned()),
            Self::Forbidden(detail) => (403, "FORBIDDEN", detail),
            Self::NotFound(detail) => (404, "NOT_FOUND", detail),
            Self::NoSuchPath => (404, "NOT_FOUND", format!("Nothing was found at /v2/{path}")),
            Self::Conflict(detail) => (409, "INVALID_STATE", detail),
            Self::AlreadyExists(detail) => (409, "ALREADY_EXISTS", detail),
            Self::Database(error) => {
                if error.sqlite_error_code() == Some(ErrorCode::OperationInterrupted) {
                    event!(Info, "search_interrupted", path = escaped(path));
                } else {
                    event!(Error, "search_failed", path = escaped(path), cause = quoted(error));
                }
                let detail = format!("The search database cannot be read: {}", describe(&error));
                (500, "INTERNAL", detail)
            }
            Self::LargePage => (503, "UNAVAILABLE", "There is no memory for the page".to_owned()),
            Self::Unavailable(detail) => (503, "UNAVAILABLE", detail),
        };
        ApiResponse::Problem(status, title, detail)
    }
}

impl From<Invalid> for ApiError {
    fn from(invalid: Invalid) -> Self {
        Self::Invalid(invalid)
    }
}

impl From<rusqlite::Error> for ApiError {
    fn from(error: rusqlite::Error) -> Self {
        Self::Database(error)
    }
}

impl From<Failure> for ApiError {
    fn from(failure: Failure) -> Self {
        match failure {
            Failure::Invalid(invalid) => Self::Invalid(invalid),
            Failure::Database(error) => Self::Database(error),
            Failure::LargePage => Self::LargePage,
        }
    }
}

impl From<Unavailable> for ApiError {
    fn from(reason: Unavailable) -> Self {
        Self::Unavailable(format!("The embedded broker cannot serve the request, because {reason}"))
    }
}
