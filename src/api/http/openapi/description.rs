//! What a row of the table of endpoints adds for the OpenAPI document. `paths` derives the rest.

use serde_json::Value as Json;

/// The words and schema names of one operation.
#[derive(Clone, Copy, Debug)]
pub(in crate::http) struct Description {
    pub(super) id: &'static str,
    pub(super) summary: &'static str,
    pub(super) details: Option<&'static str>,
    pub(super) tag: Option<&'static str>,
    pub(super) query: &'static [&'static str],
    pub(super) request: Option<&'static str>,
    pub(in crate::http) request_schema: Option<fn() -> Json>,
    pub(super) response: Option<&'static str>,
    pub(super) outcome: Option<&'static str>,
}

/// An operation with this id and summary, and without a body in either direction.
pub(in crate::http) const fn doc(id: &'static str, summary: &'static str) -> Description {
    Description {
        id,
        summary,
        details: None,
        tag: None,
        query: &[],
        request: None,
        request_schema: None,
        response: None,
        outcome: None,
    }
}

impl Description {
    /// Adds a text below the summary.
    pub(in crate::http) const fn details(self, text: &'static str) -> Self {
        Self { details: Some(text), ..self }
    }

    /// Replaces the tag, which by default is the first segment after `/v2`.
    pub(in crate::http) const fn tag(self, tag: &'static str) -> Self {
        Self { tag: Some(tag), ..self }
    }

    /// Names its query parameters.
    pub(in crate::http) const fn query(self, parameters: &'static [&'static str]) -> Self {
        Self { query: parameters, ..self }
    }

    /// Names the schema of the request body.
    pub(in crate::http) const fn takes(self, schema: &'static str) -> Self {
        Self { request: Some(schema), ..self }
    }

    /// Names the schema of the request body, and derives it from the type that parses it.
    pub(in crate::http) const fn reads(self, name: &'static str, schema: fn() -> Json) -> Self {
        Self { request_schema: Some(schema), ..self.takes(name) }
    }

    /// Names the schema of the response body.
    pub(in crate::http) const fn returns(self, schema: &'static str) -> Self {
        Self { response: Some(schema), ..self }
    }

    /// Describes a success, instead of "Done." or "Created.".
    pub(in crate::http) const fn outcome(self, text: &'static str) -> Self {
        Self { outcome: Some(text), ..self }
    }
}
