//! A Bloom filter of idempotency keys. Gateways exchange it, so its layout must not change.

use bincode::{Decode, Encode};

/// With [`PROBES`], about 1 % of the other keys seem to be in the filter.
const BITS_PER_KEY: usize = 10;
const PROBES: usize = 4;
/// A filter for more keys only matches more often.
const BYTES_MAX: usize = 1 << 20;

/// A set of keys that may match others too, but never misses one of its own.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct KeyFilter(Vec<u8>);

impl KeyFilter {
    /// An empty filter for about this many keys.
    #[must_use]
    pub fn for_keys(count: usize) -> Self {
        let bytes = count.saturating_mul(BITS_PER_KEY) / 8;
        Self(vec![0; bytes.clamp(64, BYTES_MAX)])
    }

    /// Adds a key.
    pub fn insert(&mut self, key: &[u8; 32]) {
        for (byte, mask) in bits(key, self.0.len()) {
            self.0[byte] |= mask;
        }
    }

    /// Whether the key may have been added.
    #[must_use]
    pub fn may_contain(&self, key: &[u8; 32]) -> bool {
        self.0.is_empty() || bits(key, self.0.len()).all(|(byte, mask)| self.0[byte] & mask != 0)
    }
}

/// The bits of a key in a filter of this length. A key is a digest, so it needs no further hash.
fn bits(key: &[u8; 32], bytes: usize) -> impl Iterator<Item = (usize, u8)> {
    let (words, _) = key.as_chunks::<4>();
    words[..PROBES].iter().map(move |word| {
        let number = u32::from_le_bytes(*word) as usize;
        (number / 8 % bytes, 1 << (number % 8))
    })
}

#[cfg(test)]
mod tests {
    use sha2::{Digest as _, Sha256};

    use super::*;

    fn key(number: u32) -> [u8; 32] {
        Sha256::digest(number.to_le_bytes()).into()
    }

    #[test]
    fn it_has_all_its_keys_and_matches_few_others() {
        let mut filter = KeyFilter::for_keys(2_000);
        (0..2_000).for_each(|number| filter.insert(&key(number)));
        assert!((0..2_000).all(|number| filter.may_contain(&key(number))));
        let others = (2_000..12_000).filter(|number| filter.may_contain(&key(*number))).count();
        assert!(others < 200, "{others}");
    }

    #[test]
    fn its_size_is_bounded_and_one_without_bits_excludes_nothing() {
        assert_eq!(KeyFilter::for_keys(usize::MAX).0.len(), 1 << 20);
        assert!(KeyFilter(Vec::new()).may_contain(&key(1)));
    }

    #[test]
    fn its_layout_never_changes() {
        let mut key = [0xff; 32];
        key[..16].copy_from_slice(&[1, 0, 0, 0, 10, 0, 0, 0, 19, 2, 0, 0, 28, 0, 0, 1]);
        let mut filter = KeyFilter::for_keys(0);
        filter.insert(&key);
        assert_eq!(filter.0, [&[2, 4, 8, 16][..], &[0; 60]].concat());
    }
}
