//! Conversion between JSON and MsgPack, in one pass, without a value tree or recursion (command-api
//! §2.2, §2.3; gateway-behaviour §5).

mod any_value;
mod dialect;
mod duplicates;
mod error;
mod from_json;
mod literal;
mod number;
mod output;
mod patch;
mod printer;
mod scan;
#[cfg(test)]
mod tests;
mod text;
mod to_json;

pub use dialect::JsonDialect;
pub use error::JsonError;
pub use from_json::{document_from_json, json_to_msgpack, leading_document};
pub use to_json::{append_json, msgpack_to_json, write_json};
