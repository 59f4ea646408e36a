//! Reads the file in which release 0.2.0 saved its keys at a stop. No broker has their claims.

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::path::Path;

use bincode::Decode;

use beegate_model::Millis;
use beegate_routing::idempotency::{Fingerprint, IdempotencyKey, Outcome, StoredOutcome};

/// The file's first byte. [`SavedKeys`] follows, in bincode 2's standard encoding.
const VERSION: u8 = 1;
/// Bounds what a damaged length can make bincode allocate.
const DECODED_MAX: usize = 1 << 30;

/// Keys by physical tenant.
pub(crate) type SavedKeys = BTreeMap<String, Vec<SavedKey>>;

/// A key without its response.
#[derive(Debug, Decode)]
pub(crate) struct SavedKey {
    key: [u8; 32],
    fingerprint: [u8; 32],
    /// Milliseconds since the epoch, by the wall clock.
    expires_at: i64,
}

impl SavedKey {
    pub(super) fn outcome(&self, now: Millis, wall: Millis) -> StoredOutcome {
        StoredOutcome {
            key: IdempotencyKey::from_bytes(self.key),
            fingerprint: Fingerprint::from_bytes(self.fingerprint),
            until: now + (Millis(self.expires_at) - wall),
            outcome: Outcome::Unknown("the gateway has restarted since".to_owned()),
        }
    }
}

/// Reads the file, if there is one, and removes it once all its keys have expired. It blocks.
pub(crate) fn read(path: &Path, wall: Millis) -> io::Result<SavedKeys> {
    let keys = match fs::read(path) {
        Ok(bytes) => decode(&bytes)?,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(SavedKeys::new()),
        Err(error) => return Err(error),
    };
    if keys.values().flatten().all(|key| key.expires_at <= wall.0) {
        fs::remove_file(path)?;
    }
    Ok(keys)
}

fn decode(bytes: &[u8]) -> io::Result<SavedKeys> {
    let Some((&VERSION, keys)) = bytes.split_first() else {
        return Err(io::Error::other(format!("it does not have version {VERSION}")));
    };
    let config = bincode::config::standard().with_limit::<DECODED_MAX>();
    let (keys, _length) = bincode::decode_from_slice(keys, config).map_err(io::Error::other)?;
    Ok(keys)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// One key of the physical tenant `eu`, which expires at 100 ms.
    fn version_1() -> Vec<u8> {
        [&b"\x01\x01\x02eu\x01"[..], &[7; 32], &[8; 32], &[200]].concat()
    }

    #[test]
    fn a_key_of_version_1_is_restored_with_the_rest_of_its_time() {
        let restored = decode(&version_1()).unwrap()["eu"][0].outcome(Millis(1_000), Millis(40));
        assert_eq!(restored.key, IdempotencyKey::from_bytes([7; 32]));
        assert_eq!(restored.fingerprint, Fingerprint::from_bytes([8; 32]));
        assert_eq!(restored.until, Millis(1_060));
    }

    #[test]
    fn a_cut_file_or_another_version_is_refused() {
        let mut bytes = version_1();
        for length in 0..bytes.len() {
            assert!(decode(&bytes[..length]).is_err(), "{length}");
        }
        bytes[0] = 2;
        assert!(decode(&bytes).is_err());
    }

    #[test]
    fn the_file_stays_until_its_keys_have_expired() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("keys.bin");
        fs::write(&path, version_1()).unwrap();
        for (wall, stays) in [(99, true), (100, false)] {
            read(&path, Millis(wall)).unwrap();
            assert_eq!(path.exists(), stays);
        }
        assert!(read(&path, Millis(100)).unwrap().is_empty());
    }
}
