//! What commands print: text, tables and JSON, and the API's trees and explanations as text.

pub(crate) mod attempts;
pub(crate) mod explanation;
pub(crate) mod hints;
pub(crate) mod terminal;
pub(crate) mod tree;
pub(crate) mod workers;

pub use terminal::*;
