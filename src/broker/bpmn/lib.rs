//! Parses BPMN 2.0 with the Zeebe extensions into executable [`Process`]es. Sans-IO.
//!
//! Anything that the engine does not support is rejected here, at deployment, with the element's id
//! and the reason. All findings are reported, not only the first.

mod error;
mod model;
mod parse;
mod validate;
mod xml;

pub use beegate_xml::{decode, excess_length, to_utf8};
pub use error::{BpmnError, Findings};
pub use model::*;
pub use parse::{load, parse, parse_as};

#[cfg(test)]
mod tests;
