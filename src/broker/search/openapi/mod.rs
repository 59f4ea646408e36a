//! The OpenAPI description of the search API, generated from its tables. The gateway adds it to its
//! own document, with the error responses that all operations share.

mod operations;
mod schemas;

pub use operations::describe;
