//! The positions of a match and its groups.

/// The start and end of a match and of each of its groups, as byte offsets.
pub(crate) struct Captures(pub(super) Vec<Option<usize>>);

impl Captures {
    /// The start and end of a group. Group 0 is the entire match.
    pub fn group(&self, number: usize) -> Option<(usize, usize)> {
        Some(((*self.0.get(number * 2)?)?, (*self.0.get(number * 2 + 1)?)?))
    }

    /// The number of groups, not counting group 0.
    pub fn groups(&self) -> usize {
        self.0.len() / 2 - 1
    }

    /// The start and end of the entire match.
    pub fn span(&self) -> (usize, usize) {
        self.group(0).unwrap_or_default()
    }
}
