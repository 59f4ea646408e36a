//! Keeps the keys that no other gateway has taken in a file, so that they survive a restart.
//!
//! Responses are not kept. They can have variables, and the cluster may be restored or reinstalled
//! while the gateway is away, so that a response would name an instance that no longer exists. A
//! retry learns instead that the outcome is unknown.

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::path::Path;

use bincode::{Decode, Encode};

use crate::state_file;
use beegate_model::Millis;
use beegate_routing::idempotency::{Fingerprint, IdempotencyKey, Outcome, StoredOutcome};

/// The file's first byte. [`SavedKeys`] follows, in bincode 2's standard encoding.
const VERSION: u8 = 1;
/// Bounds what a damaged length can make bincode allocate.
const DECODED_MAX: usize = 1 << 30;
/// Why a retry is refused.
const RESTARTED: &str = "the gateway has restarted since";

/// Keys by physical tenant.
pub(crate) type SavedKeys = BTreeMap<String, Vec<SavedKey>>;

/// A key without its response.
#[derive(Debug, Decode, Encode)]
pub(crate) struct SavedKey {
    key: [u8; 32],
    fingerprint: [u8; 32],
    /// Milliseconds since the epoch, by the wall clock.
    expires_at: i64,
}

impl SavedKey {
    pub(super) fn of(stored: &StoredOutcome, wall: Millis) -> Self {
        Self {
            key: *stored.key.bytes(),
            fingerprint: *stored.fingerprint.bytes(),
            expires_at: wall.0.saturating_add(stored.ttl.0),
        }
    }

    /// `None` if it has expired.
    pub(super) fn outcome(&self, wall: Millis) -> Option<StoredOutcome> {
        (self.expires_at > wall.0).then(|| StoredOutcome {
            key: IdempotencyKey::from_bytes(self.key),
            fingerprint: Fingerprint::from_bytes(self.fingerprint),
            ttl: Millis(self.expires_at) - wall,
            outcome: Outcome::Unknown(RESTARTED.into()),
        })
    }
}

/// Reads the file, if there is one. It blocks.
pub(crate) fn read(path: &Path) -> io::Result<SavedKeys> {
    match fs::read(path) {
        Ok(bytes) => decode(&bytes),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(SavedKeys::new()),
        Err(error) => Err(error),
    }
}

fn decode(bytes: &[u8]) -> io::Result<SavedKeys> {
    let Some((&VERSION, keys)) = bytes.split_first() else {
        return Err(io::Error::other(format!("it does not have version {VERSION}")));
    };
    let config = bincode::config::standard().with_limit::<DECODED_MAX>();
    let (keys, _length) = bincode::decode_from_slice(keys, config).map_err(io::Error::other)?;
    Ok(keys)
}

/// Replaces the file, or removes it if there are no keys. It blocks.
pub(crate) fn write(path: &Path, keys: &SavedKeys) -> io::Result<()> {
    if keys.values().all(Vec::is_empty) {
        return if path.exists() { fs::remove_file(path) } else { Ok(()) };
    }
    let mut bytes = vec![VERSION];
    bytes.extend(
        bincode::encode_to_vec(keys, bincode::config::standard()).map_err(io::Error::other)?,
    );
    state_file::replace(path, &bytes)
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
        let keys = decode(&version_1()).unwrap();
        let saved = &keys["eu"][0];
        let restored = saved.outcome(Millis(40)).unwrap();
        assert_eq!(restored.key, IdempotencyKey::from_bytes([7; 32]));
        assert_eq!(restored.fingerprint, Fingerprint::from_bytes([8; 32]));
        assert_eq!(restored.ttl, Millis(60));
        assert_eq!(SavedKey::of(&restored, Millis(40)).expires_at, 100);
        assert_eq!(saved.outcome(Millis(100)), None);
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
    fn without_keys_there_is_no_file() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("keys.bin");
        write(&path, &decode(&version_1()).unwrap()).unwrap();
        assert_eq!(fs::read(&path).unwrap(), version_1());
        write(&path, &SavedKeys::from([("eu".to_owned(), Vec::new())])).unwrap();
        assert!(!path.exists() && read(&path).unwrap().is_empty());
    }
}
