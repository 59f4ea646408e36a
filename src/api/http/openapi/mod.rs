//! The OpenAPI document of the endpoints that beegate serves itself.
//!
//! Its paths are derived from the table of endpoints. The schemas, query parameters and error
//! responses that they name are in `components.json`.

pub(super) mod description;
pub(super) mod document;
mod paths;
pub(super) mod searches;

#[cfg(test)]
pub(super) mod tests;
