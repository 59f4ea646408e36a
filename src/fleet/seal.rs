//! How gateways of a fleet prove themselves to each other: by a code (HMAC-SHA-256) over what they say,
//! about whom or what, and when.
//!
//! The seal follows the sealed bytes: the time in milliseconds since the epoch (8 bytes, little-endian) and
//! the code (32 bytes). Who has no secret reads the bytes before it and passes it over, so a fleet can get
//! a secret one gateway after the other.

use std::fmt;

use ring::hmac;

use beegate_model::Millis;

/// Bytes of a seal.
pub const SEAL: usize = TIME + CODE;
const TIME: usize = 8;
const CODE: usize = 32;

/// The secret of a fleet, if it has one.
#[derive(Clone)]
pub struct Secret {
    key: Option<hmac::Key>,
    admit_unproven: bool,
}

/// Why something is not believed to be of this fleet.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SealError {
    /// It carries no code, or one of another secret, or is about something else.
    #[error("does not know fleet.secret")]
    Code,
    /// It was said too long ago, or will be said in the future.
    #[error("proved itself {0} ms ago: an old announcement, or clocks that differ")]
    Time(i64),
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Secret").field("is_set", &self.key.is_some()).finish_non_exhaustive()
    }
}

impl Secret {
    /// How far apart the clocks of gateways may be, or how old what they say.
    pub const AGE_MAX: Millis = Millis(120_000);

    /// The secret that this text is; an empty one is none. With `admit_unproven` everybody may be a member:
    /// for the time in which not all gateways have it.
    #[must_use]
    pub fn new(text: &str, admit_unproven: bool) -> Self {
        let key = (!text.is_empty()).then(|| hmac::Key::new(hmac::HMAC_SHA256, text.as_bytes()));
        Self { key, admit_unproven }
    }

    /// No secret: everybody may be a member, and nobody can prove anything.
    #[must_use]
    pub fn none() -> Self {
        Self::new("", true)
    }

    /// Appends the seal. `about` is what the reader knows besides the bytes.
    pub fn seal(&self, about: &[u8], bytes: &mut Vec<u8>, now: Millis) {
        let Some(key) = &self.key else { return };
        bytes.extend(now.0.to_le_bytes());
        let code = code(key, about, bytes);
        bytes.extend(code.as_ref());
    }

    /// Whether who proves nothing may be a member all the same.
    #[must_use]
    pub fn admits_unproven(&self) -> bool {
        self.key.is_none() || self.admit_unproven
    }

    /// Whether these bytes were sealed with this secret, about the same, and not long ago.
    ///
    /// # Errors
    /// [`SealError`], always if there is no secret.
    pub fn verify(&self, about: &[u8], bytes: &[u8], now: Millis) -> Result<(), SealError> {
        let key = self.key.as_ref().ok_or(SealError::Code)?;
        let (sealed, code) = bytes.split_last_chunk::<CODE>().ok_or(SealError::Code)?;
        let (_, time) = sealed.split_last_chunk::<TIME>().ok_or(SealError::Code)?;
        // Compares in a time that does not depend on where they differ.
        hmac::verify(key, &message(about, sealed), code).map_err(|_| SealError::Code)?;
        let age = now - Millis(i64::from_le_bytes(*time));
        match age.0.unsigned_abs() > Self::AGE_MAX.0.unsigned_abs() {
            true => Err(SealError::Time(age.0)),
            false => Ok(()),
        }
    }
}

fn code(key: &hmac::Key, about: &[u8], sealed: &[u8]) -> hmac::Tag {
    hmac::sign(key, &message(about, sealed))
}

/// What the code is over: with the length first, what it is about and the bytes cannot run into each other.
fn message(about: &[u8], sealed: &[u8]) -> Vec<u8> {
    let length = (about.len() as u64).to_le_bytes();
    [length.as_slice(), about, sealed].concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: Millis = Millis(1_700_000_000_000);

    fn sealed(secret: &Secret, about: &[u8]) -> Vec<u8> {
        let mut bytes = b"hello".to_vec();
        secret.seal(about, &mut bytes, NOW);
        bytes
    }

    #[test]
    fn only_the_same_secret_about_the_same_and_not_long_ago_proves_anything() {
        let ours = Secret::new("0123456789abcdef", false);
        let bytes = sealed(&ours, b"a");
        assert_eq!(bytes.len(), 5 + SEAL);
        assert_eq!(ours.verify(b"a", &bytes, NOW), Ok(()));
        assert_eq!(ours.verify(b"b", &bytes, NOW), Err(SealError::Code));
        assert_eq!(ours.verify(b"a", b"hello", NOW), Err(SealError::Code));
        assert_eq!(ours.verify(b"a", &sealed(&Secret::none(), b"a"), NOW), Err(SealError::Code));
        let theirs = Secret::new("0123456789abcdeF", false);
        assert_eq!(theirs.verify(b"a", &bytes, NOW), Err(SealError::Code));
        for at in 0..bytes.len() {
            let mut changed = bytes.clone();
            changed[at] ^= 1;
            assert_eq!(ours.verify(b"a", &changed, NOW), Err(SealError::Code), "byte {at}");
        }
        let late = NOW + Secret::AGE_MAX + Millis(1);
        assert_eq!(ours.verify(b"a", &bytes, late), Err(SealError::Time(120_001)));
        let early = NOW - Secret::AGE_MAX - Millis(1);
        assert!(ours.verify(b"a", &bytes, early).is_err());
    }

    #[test]
    fn a_fleet_gets_a_secret_one_gateway_after_the_other() {
        let (without, first) = (Secret::none(), Secret::new("0123456789abcdef", true));
        let then = Secret::new("0123456789abcdef", false);
        assert_eq!([&without, &first, &then].map(Secret::admits_unproven), [true, true, false]);
        // To be a member is one thing, to prove it another.
        assert_eq!(without.verify(b"a", &sealed(&first, b"a"), NOW), Err(SealError::Code));
        assert_eq!(first.verify(b"a", &sealed(&without, b"a"), NOW), Err(SealError::Code));
        assert_eq!(then.verify(b"a", &sealed(&first, b"a"), NOW), Ok(()));
        assert_eq!(first.verify(b"a", &sealed(&then, b"a"), NOW), Ok(()));
        assert!(!format!("{then:?}").contains("0123"));
    }
}
