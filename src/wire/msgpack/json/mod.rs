//! Conversion between JSON and MsgPack, in one pass, without a value tree or recursion (command-api
//! §2.2, §2.3; gateway-behaviour §5).

mod any_value;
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

pub use error::JsonError;
pub use from_json::{document_from_json, json_to_msgpack, leading_document};
pub use to_json::{append_json, msgpack_to_json, write_json};

/// How strictly JSON is parsed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JsonDialect {
    /// gRPC: blank input is the empty document, single quotes and a byte order mark are accepted,
    /// and duplicate keys are preserved.
    Lenient,
    /// REST: standard JSON. The last of several duplicate keys wins.
    Strict,
}

impl JsonDialect {
    /// Maximum nesting depth. The JVM gateway has no limit for gRPC, and its REST parser stops at
    /// 1000. No real document comes near either limit, and each level costs memory.
    #[must_use]
    pub const fn max_depth(self) -> usize {
        match self {
            Self::Lenient => 10_000,
            Self::Strict => 1_000,
        }
    }
}
