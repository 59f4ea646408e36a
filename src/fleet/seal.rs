//! Authentication of messages between gateways with HMAC-SHA-256.
//!
//! A seal is appended to the message: the time in milliseconds since the epoch (8 bytes,
//! little-endian) and the MAC (32 bytes) over a context, the message and the time. A gateway
//! without a secret ignores the trailing bytes, so a fleet can adopt a secret in a rolling restart.

use std::fmt;

use ring::hmac;

use beegate_model::Millis;

/// Length of a seal in bytes.
pub const SEAL: usize = TIME + MAC;
const TIME: usize = 8;
const MAC: usize = 32;

/// The fleet's shared secret, if it has one.
#[derive(Clone)]
pub struct Secret {
    key: Option<hmac::Key>,
    admit_unauthenticated: bool,
}

/// Why a message failed authentication.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SealError {
    /// The MAC is missing, or was made with another secret or context.
    #[error("does not know fleet.secret")]
    Mac,
    /// The timestamp is too far in the past or the future.
    #[error("was signed {0} ms ago: the message is old, or the clocks differ")]
    Time(i64),
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Secret").field("is_set", &self.key.is_some()).finish_non_exhaustive()
    }
}

impl Secret {
    /// Maximum age of a message, which also bounds the clock skew between gateways.
    pub const AGE_MAX: Millis = Millis(120_000);

    /// An empty `secret` means none. `admit_unauthenticated` admits members without a valid MAC
    /// while the secret is being rolled out.
    #[must_use]
    pub fn new(secret: &str, admit_unauthenticated: bool) -> Self {
        let key =
            (!secret.is_empty()).then(|| hmac::Key::new(hmac::HMAC_SHA256, secret.as_bytes()));
        Self { key, admit_unauthenticated }
    }

    /// No secret: every peer is admitted and none is authenticated.
    #[must_use]
    pub fn none() -> Self {
        Self::new("", true)
    }

    /// Appends the seal. `context` is covered by the MAC but not sent; the receiver must know it.
    pub fn seal(&self, context: &[u8], bytes: &mut Vec<u8>, now: Millis) {
        let Some(key) = &self.key else { return };
        bytes.extend(now.0.to_le_bytes());
        let mac = mac(key, context, bytes);
        bytes.extend(mac.as_ref());
    }

    /// Whether peers without a valid MAC may be members.
    #[must_use]
    pub fn admits_unauthenticated(&self) -> bool {
        self.key.is_none() || self.admit_unauthenticated
    }

    /// Checks that the bytes were recently sealed with this secret and context.
    ///
    /// # Errors
    /// [`SealError`]; always when there is no secret.
    pub fn verify(&self, context: &[u8], bytes: &[u8], now: Millis) -> Result<(), SealError> {
        let key = self.key.as_ref().ok_or(SealError::Mac)?;
        let (sealed, mac) = bytes.split_last_chunk::<MAC>().ok_or(SealError::Mac)?;
        let (_, time) = sealed.split_last_chunk::<TIME>().ok_or(SealError::Mac)?;
        // The comparison runs in constant time.
        hmac::verify(key, &message(context, sealed), mac).map_err(|_| SealError::Mac)?;
        let age = now - Millis(i64::from_le_bytes(*time));
        match age.0.unsigned_abs() > Self::AGE_MAX.0.unsigned_abs() {
            true => Err(SealError::Time(age.0)),
            false => Ok(()),
        }
    }
}

fn mac(key: &hmac::Key, context: &[u8], sealed: &[u8]) -> hmac::Tag {
    hmac::sign(key, &message(context, sealed))
}

/// The MAC's input. The length prefix keeps the boundary between context and message unambiguous.
fn message(context: &[u8], sealed: &[u8]) -> Vec<u8> {
    let length = (context.len() as u64).to_le_bytes();
    [length.as_slice(), context, sealed].concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: Millis = Millis(1_700_000_000_000);

    fn sealed(secret: &Secret, context: &[u8]) -> Vec<u8> {
        let mut bytes = b"hello".to_vec();
        secret.seal(context, &mut bytes, NOW);
        bytes
    }

    #[test]
    fn verification_needs_the_same_secret_and_context_and_a_recent_time() {
        let ours = Secret::new("0123456789abcdef", false);
        let bytes = sealed(&ours, b"a");
        assert_eq!(bytes.len(), 5 + SEAL);
        assert_eq!(ours.verify(b"a", &bytes, NOW), Ok(()));
        assert_eq!(ours.verify(b"b", &bytes, NOW), Err(SealError::Mac));
        assert_eq!(ours.verify(b"a", b"hello", NOW), Err(SealError::Mac));
        assert_eq!(ours.verify(b"a", &sealed(&Secret::none(), b"a"), NOW), Err(SealError::Mac));
        let theirs = Secret::new("0123456789abcdeF", false);
        assert_eq!(theirs.verify(b"a", &bytes, NOW), Err(SealError::Mac));
        for at in 0..bytes.len() {
            let mut changed = bytes.clone();
            changed[at] ^= 1;
            assert_eq!(ours.verify(b"a", &changed, NOW), Err(SealError::Mac), "byte {at}");
        }
        let late = NOW + Secret::AGE_MAX + Millis(1);
        assert_eq!(ours.verify(b"a", &bytes, late), Err(SealError::Time(120_001)));
        let early = NOW - Secret::AGE_MAX - Millis(1);
        assert!(ours.verify(b"a", &bytes, early).is_err());
    }

    #[test]
    fn a_secret_can_be_rolled_out_gradually() {
        let (without, first) = (Secret::none(), Secret::new("0123456789abcdef", true));
        let then = Secret::new("0123456789abcdef", false);
        assert_eq!(
            [&without, &first, &then].map(Secret::admits_unauthenticated),
            [true, true, false]
        );
        // Being admitted does not make a peer authenticated.
        assert_eq!(without.verify(b"a", &sealed(&first, b"a"), NOW), Err(SealError::Mac));
        assert_eq!(first.verify(b"a", &sealed(&without, b"a"), NOW), Err(SealError::Mac));
        assert_eq!(then.verify(b"a", &sealed(&first, b"a"), NOW), Ok(()));
        assert_eq!(first.verify(b"a", &sealed(&then, b"a"), NOW), Ok(()));
        assert!(!format!("{then:?}").contains("0123"));
    }
}
