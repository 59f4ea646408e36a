//! Requests of the REST API and their answers, without HTTP.

use serde_json::Value as Json;

use beegate_model::Millis;

/// Largest request that is read.
pub const BODY_BYTES: usize = 4 << 20;

/// A request as it came.
#[derive(Clone, Debug)]
pub struct ApiRequest {
    /// Whether it is a POST; else it is a GET.
    pub posts: bool,
    /// What follows `/v2/`.
    pub path: String,
    /// What follows the path: names and values.
    pub query: Vec<(String, String)>,
    /// What it carries.
    pub body: Vec<u8>,
    /// The broker's time.
    pub now: Millis,
    /// Who asks, if that is known.
    pub caller: Option<String>,
    /// The tenants it may use, if it may not use all.
    pub tenants: Option<Vec<String>>,
}

/// The answer to it.
#[derive(Clone, Debug, PartialEq)]
pub enum ApiResponse {
    /// JSON.
    Json(Json),
    /// JSON of what was made.
    Created(Json),
    /// XML.
    Xml(String),
    /// There is nothing.
    Nothing,
    /// It cannot be answered: status, title and detail.
    Problem(u16, &'static str, String),
}

impl ApiRequest {
    /// Whether something may be different after it.
    #[must_use]
    pub fn changes(&self) -> bool {
        self.posts && !self.path.ends_with("/search")
    }

    /// A value that is given behind the path.
    #[must_use]
    pub fn given(&self, name: &str) -> Option<&str> {
        self.query.iter().find(|(known, _)| known == name).map(|(_, value)| value.as_str())
    }
}
