//! The OpenAPI description of the routes, generated from their table and those of the search
//! database. The gateway adds it to its own document, with the error responses that all share.

pub mod document;
pub mod operation;
pub mod operations;
mod schemas;
