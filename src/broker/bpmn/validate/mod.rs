//! Validation of the XML document before parsing, and of each process after it.
//!
//! Rules that concern a single element are checked while that element is parsed.

mod deployment;
mod process;
mod schema;

pub(crate) use deployment::{new_process, start_messages};
pub(crate) use process::process;
pub(crate) use schema::document;
