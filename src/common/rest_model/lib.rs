//! The JSON of the REST API and of the admin port, as types. The embedded broker and the gateway
//! write them, the commands read them, and the schemas of beegate's own routes derive from them.

#![allow(
    missing_docs,
    reason = "fields have the API's names, and a comment where that is not enough"
)]

pub mod admin;
pub mod attempts;
pub mod callers;
pub mod error_message;
pub mod explanation;
pub mod items;
pub mod job_status;
mod json;
mod key;
pub mod plans;
pub mod problems;
pub mod recent_jobs;
pub mod timeouts;
pub mod tree;
mod with_raw;
pub mod worker_shares;
pub mod workers;

pub use json::{Json, Object};
pub use key::Key;
pub use with_raw::WithRaw;

/// Builds an [`Object`] from names and values that serialize.
#[macro_export]
macro_rules! object {
    ($($name:tt: $value:expr),* $(,)?) => {
        $crate::Object::default()$(.with($name, &$value))*
    };
}

/// The OpenAPI schema of a type, without references.
pub fn schema<T: schemars::JsonSchema>() -> serde_json::Value {
    let mut settings = schemars::generate::SchemaSettings::openapi3();
    settings.inline_subschemas = true;
    settings.meta_schema = None;
    settings.into_generator().into_root_schema_for::<T>().to_value()
}
