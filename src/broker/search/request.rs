//! Requests and responses of the search API, independent of HTTP.

use serde_json::Value as Json;

use super::plan::Plan;
use beegate_engine::Access;
use beegate_model::Millis;

/// Maximum size of a request body.
pub const BODY_BYTES: usize = 4 << 20;

/// A request.
#[derive(Clone, Debug)]
pub struct ApiRequest {
    /// Whether it is a POST or PUT, as opposed to a GET.
    pub is_write: bool,
    /// The path after `/v2/`.
    pub path: String,
    /// The query parameters.
    pub query: Vec<(String, String)>,
    /// The body.
    pub body: Vec<u8>,
    /// The broker's time.
    pub now: Millis,
    /// The caller's name, if known.
    pub caller: Option<String>,
    /// What the caller may do.
    pub access: Access,
}

/// A response.
#[derive(Clone, Debug, PartialEq)]
pub enum ApiResponse {
    /// 200 with JSON.
    Json(Json),
    /// 201 with the JSON of the created entity.
    Created(Json),
    /// 200 with XML.
    Xml(String),
    /// 204.
    Nothing,
    /// No response yet: the change that `Search::query` makes before it responds.
    Planned(Plan),
    /// An error: status, title and detail.
    Problem(u16, &'static str, String),
}

impl ApiRequest {
    /// The value of a query parameter.
    #[must_use]
    pub fn parameter(&self, name: &str) -> Option<&str> {
        self.query.iter().find(|(known, _)| known == name).map(|(_, value)| value.as_str())
    }
}
