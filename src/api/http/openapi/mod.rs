//! The OpenAPI document of the endpoints that beegate serves itself.
//!
//! Its paths and JSON requests are derived from the table of endpoints. `components.json` has the
//! query parameters, the forms, and the responses that are written without a type.

pub(super) mod description;
pub(super) mod document;
mod paths;
pub(super) mod searches;

#[cfg(test)]
pub(super) mod tests;
