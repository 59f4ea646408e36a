//! Rules for text that others wrote: what may reach a terminal, and what a misspelt name means.

/// Maximum number of characters of a name that are compared, which takes quadratic time.
const NAME_CHARS: usize = 100;
/// Names are cut off after this many bytes.
pub const NAME_MAX: usize = 256;

/// A name that a client chose, cut off at [`NAME_MAX`].
pub fn shortened(name: &str) -> String {
    match name.len() {
        ..=NAME_MAX => name.to_owned(),
        _ => {
            let end = (0..=NAME_MAX).rfind(|end| name.is_char_boundary(*end)).unwrap_or(0);
            format!("{}…", name.get(..end).unwrap_or_default())
        }
    }
}

/// Whether a terminal or log viewer would act on this character instead of showing it: control
/// characters, line separators, and the characters that reorder bidirectional text.
pub fn controls_terminal(c: char) -> bool {
    let bidi = matches!(
        c,
        '\u{061c}' | '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}'
    );
    c.is_control() || bidi || matches!(c, '\u{2028}' | '\u{2029}')
}

/// The candidate that `name` most probably misspells.
pub fn similar<'a>(name: &str, candidates: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    let allowed = name.chars().take(NAME_CHARS).count() / 3;
    let others = candidates.filter(|candidate| *candidate != name);
    let rated = others.map(|other| (distance(name, other), other));
    rated.min().filter(|(distance, _)| *distance <= allowed).map(|(_, other)| other)
}

/// The number of typing errors between two names.
pub fn distance(left: &str, right: &str) -> usize {
    let fold = |text: &str| text.chars().take(NAME_CHARS).collect::<String>().to_lowercase();
    strsim::osa_distance(&fold(left), &fold(right))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_close_names_are_suggested() {
        let names = || ["amount", "customer", "x", "grpc.host", "grpc.port"].into_iter();
        assert_eq!(similar("amuont", names()), Some("amount"));
        assert_eq!(similar("Customer", names()), Some("customer"));
        assert_eq!(similar("grpc.prot", names()), Some("grpc.port"));
        assert_eq!(similar("completely.different.thing", names()), None);
        assert_eq!(similar("y", names()), None);
        assert_eq!(similar("amount", names()), None);
    }
}
