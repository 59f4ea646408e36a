//! Authentication of messages between gateways with HMAC-SHA-256.
//!
//! A seal is appended to the message: the time in milliseconds since the epoch (8 bytes,
//! little-endian) and the MAC (32 bytes) over a context, the message and the time. A gateway
//! without a secret ignores the trailing bytes, so a fleet can adopt a secret in a rolling restart.
//!
//! While the secret is being changed, a message has two seals. The outer one is made with the
//! previous secret.

use std::fmt;

use aws_lc_rs::hmac;

use beegate_model::Millis;

/// Length of a seal in bytes.
pub const SEAL: usize = TIME + MAC;
const TIME: usize = 8;
const MAC: usize = 32;

/// The fleet's shared secret, if it has one.
#[derive(Clone)]
pub struct Secret {
    /// The current key, then the previous one.
    keys: Vec<hmac::Key>,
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
        f.debug_struct("Secret").field("is_set", &!self.keys.is_empty()).finish_non_exhaustive()
    }
}

impl Secret {
    /// Maximum age of a message, which also bounds the clock skew between gateways.
    pub const AGE_MAX: Millis = Millis(120_000);

    /// An empty `secret` means none. `admit_unauthenticated` admits members without a valid MAC
    /// while the secret is being rolled out.
    pub fn new(secret: &str, admit_unauthenticated: bool) -> Self {
        Self { keys: key(secret).into_iter().collect(), admit_unauthenticated }
    }

    /// Also authenticates to and accepts gateways that have only `previous`, unless that is empty.
    pub fn replacing(mut self, previous: &str) -> Self {
        self.keys.extend(key(previous));
        self
    }

    /// No secret: every peer is admitted and none is authenticated.
    pub fn none() -> Self {
        Self::new("", true)
    }

    /// Appends the seal. `context` is covered by the MAC but not sent; the receiver must know it.
    pub fn seal(&self, context: &[u8], bytes: &mut Vec<u8>, now: Millis) {
        for key in &self.keys {
            bytes.extend(now.0.to_le_bytes());
            let mac = hmac::sign(key, &message(context, bytes));
            bytes.extend(mac.as_ref());
        }
    }

    /// Whether peers without a valid MAC may be members.
    pub fn admits_unauthenticated(&self) -> bool {
        self.keys.is_empty() || self.admit_unauthenticated
    }

    /// Checks that the bytes were recently sealed with this secret and context.
    ///
    /// # Errors
    /// [`SealError`]; always when there is no secret.
    pub fn verify(&self, context: &[u8], bytes: &[u8], now: Millis) -> Result<(), SealError> {
        let inner = bytes.get(..bytes.len().saturating_sub(SEAL)).unwrap_or_default();
        let check = |sealed| self.keys.iter().find_map(|key| signed_at(key, context, sealed));
        let age = now - check(bytes).or_else(|| check(inner)).ok_or(SealError::Mac)?;
        if age.0.unsigned_abs() > Self::AGE_MAX.0.unsigned_abs() {
            return Err(SealError::Time(age.0));
        }
        Ok(())
    }
}

fn key(secret: &str) -> Option<hmac::Key> {
    (!secret.is_empty()).then(|| hmac::Key::new(hmac::HMAC_SHA256, secret.as_bytes()))
}

/// The time of the seal that `bytes` end with, if `key` made it.
fn signed_at(key: &hmac::Key, context: &[u8], bytes: &[u8]) -> Option<Millis> {
    let (sealed, mac) = bytes.split_last_chunk::<MAC>()?;
    let (_, time) = sealed.split_last_chunk::<TIME>()?;
    // The comparison runs in constant time.
    hmac::verify(key, &message(context, sealed), mac).ok()?;
    Some(Millis(i64::from_le_bytes(*time)))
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
    fn gateways_authenticate_each_other_in_both_rounds_of_a_change() {
        let old = "the previous secret";
        let new = "the current secret";
        let rounds = [
            Secret::new(old, false),
            Secret::new(new, false).replacing(old),
            Secret::new(new, false),
        ];
        for (from, sender) in rounds.iter().enumerate() {
            for (to, receiver) in rounds.iter().enumerate() {
                let verified = receiver.verify(b"a", &sealed(sender, b"a"), NOW);
                assert_eq!(verified.is_ok(), from.abs_diff(to) < 2, "from {from} to {to}");
            }
        }
        let both = sealed(&rounds[1], b"a");
        assert_eq!(signed_at(&rounds[0].keys[0], b"a", &both), Some(NOW), "the last seal");
    }

    #[test]
    fn a_secret_can_be_rolled_out_gradually() {
        let without = Secret::none();
        let first = Secret::new("0123456789abcdef", true);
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
