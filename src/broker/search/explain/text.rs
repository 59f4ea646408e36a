//! Text helpers: bounded values, and suggestions for misspelt names.

use bytes::Bytes;

pub use beegate_model::text::{distance, similar};
use beegate_wire::msgpack::json::msgpack_to_json;

/// Maximum number of characters of a value in an explanation.
pub const VALUE_CHARS: usize = beegate_feel::Watched::SHOWN_CHARS;

/// The JSON of a MsgPack value.
pub fn json(value: &Bytes) -> String {
    // Values from the engine are valid. An unreadable one is rendered as null.
    msgpack_to_json(value).unwrap_or_else(|_| "null".to_owned())
}

/// The first `limit` characters.
pub fn prefix(text: &str, limit: usize) -> &str {
    if text.len() <= limit {
        return text;
    }
    text.char_indices().nth(limit).map_or(text, |(end, _)| &text[..end])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_prefix_ends_between_characters() {
        assert_eq!(prefix("äöü", 2), "äö");
        assert_eq!(prefix("äöü", 3), "äöü");
    }
}
