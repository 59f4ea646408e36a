//! An inline string that stores a prefix of client input without allocating.

use std::borrow::Cow;
use std::fmt;

/// A string of at most `N` bytes. `N` must be below 256.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Short<const N: usize> {
    bytes: [u8; N],
    length: u8,
    truncated: bool,
}

impl<const N: usize> Short<N> {
    /// Copies the string, truncated at a character boundary if it is too long.
    pub fn new(input: &str) -> Self {
        let end = (0..=N.min(input.len())).rev().find(|end| input.is_char_boundary(*end));
        let prefix = end.and_then(|end| input.get(..end)).unwrap_or_default();
        let mut bytes = [0; N];
        if let Some(to) = bytes.get_mut(..prefix.len()) {
            to.copy_from_slice(prefix.as_bytes());
        }
        // At most N, which is below 256.
        Self { bytes, length: prefix.len() as u8, truncated: prefix.len() < input.len() }
    }

    /// The stored prefix.
    pub fn as_str(&self) -> &str {
        let prefix = self.bytes.get(..usize::from(self.length)).unwrap_or_default();
        std::str::from_utf8(prefix).unwrap_or_default()
    }

    /// The stored prefix, followed by `…` if the input was longer.
    pub fn marked(&self) -> Cow<'_, str> {
        if self.truncated { format!("{}…", self.as_str()).into() } else { self.as_str().into() }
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
    fn strings_are_truncated_at_character_boundaries() {
        for (input, prefix, truncated) in [
            ("", "", false),
            ("abcd", "abcd", false),
            ("abcde", "abcd", true),
            ("abcä", "abc", true),
        ] {
            let short = Short::<4>::new(input);
            assert_eq!((short.as_str(), short.truncated), (prefix, truncated), "{input}");
        }
    }
}
