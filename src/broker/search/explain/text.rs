//! Text helpers: bounded values, and suggestions for misspelt names.

use bytes::Bytes;

use beegate_wire::msgpack::json::msgpack_to_json;

/// Maximum number of characters of a value in an explanation.
pub const VALUE_CHARS: usize = 8191;
/// Maximum number of characters of a name that are compared, which takes quadratic time.
const NAME_CHARS: usize = 100;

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

/// The candidate that `name` most probably misspells.
pub fn similar<'a>(name: &str, candidates: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    let allowed = prefix(name, NAME_CHARS).chars().count() / 3;
    let others = candidates.filter(|candidate| *candidate != name);
    let rated = others.map(|other| (distance(name, other), other));
    rated.min().filter(|(distance, _)| *distance <= allowed).map(|(_, other)| other)
}

/// The number of typing errors between two names.
pub fn distance(left: &str, right: &str) -> usize {
    let fold = |text: &str| prefix(text, NAME_CHARS).to_lowercase();
    strsim::osa_distance(&fold(left), &fold(right))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_close_names_are_suggested() {
        let names = || ["amount", "customer", "x"].into_iter();
        assert_eq!(similar("amuont", names()), Some("amount"));
        assert_eq!(similar("Customer", names()), Some("customer"));
        assert_eq!(similar("y", names()), None);
        assert_eq!(similar("amount", names()), None);
    }

    #[test]
    fn a_prefix_ends_between_characters() {
        assert_eq!(prefix("äöü", 2), "äö");
        assert_eq!(prefix("äöü", 3), "äöü");
    }
}
