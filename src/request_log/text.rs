//! Short texts of clients, kept without allocation: of a longer one, its beginning.

use std::fmt;

/// At most `N` bytes of text. `N` must be below 256.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Short<const N: usize> {
    bytes: [u8; N],
    length: u8,
    cut: bool,
}

impl<const N: usize> Short<N> {
    /// The text, or as many whole characters of it as there is room for.
    #[must_use]
    pub fn new(text: &str) -> Self {
        let end = (0..=N.min(text.len())).rev().find(|end| text.is_char_boundary(*end));
        let kept = end.and_then(|end| text.get(..end)).unwrap_or_default();
        let mut bytes = [0; N];
        if let Some(to) = bytes.get_mut(..kept.len()) {
            to.copy_from_slice(kept.as_bytes());
        }
        // At most N, which is below 256.
        Self { bytes, length: kept.len() as u8, cut: kept.len() < text.len() }
    }

    /// What was kept.
    #[must_use]
    pub fn as_str(&self) -> &str {
        let kept = self.bytes.get(..usize::from(self.length)).unwrap_or_default();
        std::str::from_utf8(kept).unwrap_or_default()
    }

    /// Whether there was more.
    #[must_use]
    pub fn is_cut(&self) -> bool {
        self.cut
    }
}

impl<const N: usize> fmt::Debug for Short<N> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self.as_str(), f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn texts_are_cut_between_characters() {
        for (text, kept, cut) in [
            ("", "", false),
            ("abcd", "abcd", false),
            ("abcde", "abcd", true),
            ("abcä", "abc", true),
        ] {
            let short = Short::<4>::new(text);
            assert_eq!((short.as_str(), short.is_cut()), (kept, cut), "{text}");
        }
    }
}
