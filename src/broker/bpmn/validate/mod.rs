//! Validation of the XML document before parsing, and of each process after it.
//!
//! Rules that the engine relies on are in [`process`](mod@process), or are checked while an element
//! is parsed. All others apply only to new deployments: a stored definition is parsed again at every
//! start, and must load even if it would now be rejected.

mod attributes;
mod deployment;
mod extensions;
mod loops;
mod process;
mod schema;
mod secrets;

pub(crate) use deployment::new_file;
pub(crate) use process::process;
pub(crate) use schema::document;
