//! Long values of variables, which are held once however many scopes have them.
//!
//! Calls, signals and mappings give the same value to many scopes. Values are matched by content,
//! so it does not matter by which way they arrive.

use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use bytes::Bytes;

/// Whether a value is worth sharing. That costs about 150 bytes, so a short value is cheaper to copy.
pub fn is_long(value: &[u8]) -> bool {
    value.len() >= 256
}

/// A value as the key of a map. A value and its clones are equal without being read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ByContent(pub Bytes);

impl Ord for ByContent {
    fn cmp(&self, Self(other): &Self) -> Ordering {
        let is_same = self.0.as_ptr() == other.as_ptr();
        let content = || if is_same { Ordering::Equal } else { compare(&self.0, other) };
        self.0.len().cmp(&other.len()).then_with(content)
    }
}

/// Like `left.cmp(right)`, which calls `memcmp`. That of the static binary reads single bytes.
fn compare(left: &[u8], right: &[u8]) -> Ordering {
    const BLOCK: usize = 32;
    let blocks = left.as_chunks::<BLOCK>().0.iter().zip(right.as_chunks::<BLOCK>().0);
    let equal = blocks.take_while(|(left, right)| left == right).count() * BLOCK;
    left[equal..].cmp(&right[equal..])
}

impl PartialOrd for ByContent {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

/// Distinct values, each with the number of its users.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct SharedValues {
    users: BTreeMap<ByContent, usize>,
    bytes: usize,
}

impl SharedValues {
    /// The size of the values.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// The shared copy of a value, if there is one.
    pub fn get(&self, value: &Bytes) -> Option<&Bytes> {
        self.users.get_key_value(&ByContent(value.clone())).map(|(known, _)| &known.0)
    }

    /// Counts a user of a value, and returns the shared copy.
    pub fn acquire(&mut self, value: &Bytes) -> Bytes {
        match self.users.entry(ByContent(value.clone())) {
            Entry::Occupied(mut known) => {
                *known.get_mut() += 1;
                known.key().0.clone()
            }
            Entry::Vacant(place) => {
                self.bytes += value.len();
                place.insert(1);
                value.clone()
            }
        }
    }

    /// Undoes [`Self::acquire`].
    pub fn release(&mut self, value: Bytes) {
        let Entry::Occupied(mut known) = self.users.entry(ByContent(value)) else { return };
        *known.get_mut() -= 1;
        if *known.get() == 0 {
            self.bytes -= known.remove_entry().0.0.len();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_difference_counts_at_any_position() {
        let value = [1; 100];
        assert_eq!(compare(&value, &[1; 100]), Ordering::Equal);
        for at in 0..value.len() {
            let mut other = value;
            other[at..].fill(0);
            other[at] = 2;
            assert_eq!(compare(&value, &other), Ordering::Less, "{at}");
            assert_eq!(compare(&other, &value), Ordering::Greater, "{at}");
        }
    }
}
