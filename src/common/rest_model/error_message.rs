//! Which error messages have the same cause. The page has this rule in `views/incidents.js`.

/// A word with this many digits is an id or a time. An HTTP status has fewer.
const ID_DIGITS: usize = 4;

/// The parts of a message, with `#` in place of each word that has four or more digits.
pub fn without_ids(message: &str) -> impl Iterator<Item = &str> {
    let mut rest = message;
    std::iter::from_fn(move || {
        let first = rest.chars().next()?;
        let (part, after) = rest.split_at(word_length(rest.as_bytes()).max(first.len_utf8()));
        rest = after;
        let digits = part.bytes().filter(u8::is_ascii_digit).count();
        Some(if digits >= ID_DIGITS { "#" } else { part })
    })
}

/// The length of the word at the start. Only ASCII counts, because some scripts have no spaces.
fn word_length(text: &[u8]) -> usize {
    let is_digit = |at: usize| text.get(at).is_some_and(u8::is_ascii_digit);
    for (at, byte) in text.iter().enumerate() {
        let is_in_number =
            matches!(byte, b'.' | b':') && at > 0 && is_digit(at - 1) && is_digit(at + 1);
        if !(byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_') || is_in_number) {
            return at;
        }
    }
    text.len()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_and_times_are_left_out_but_statuses_and_names_are_not() {
        for (message, expected) in [
            ("503 for order ORD-100010.", "503 for order #."),
            ("no 550e8400-e29b-41d4-a716-446655440000", "no #"),
            ("at 12:30:45, or 2027-01-01T12:30:45.120Z", "at #, or #"),
            (r#"{"status":402,"order":1234}"#, r#"{"status":402,"order":#}"#),
            ("GET http://bank.example:8443/orders/1234", "GET http://bank.example:#/orders/#"),
            ("订单12345失败", "订单#失败"),
            ("", ""),
        ] {
            assert_eq!(without_ids(message).collect::<String>(), expected);
        }
    }
}
