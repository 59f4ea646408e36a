//! The digest that stands for a client's key.

use std::fmt;

use super::fingerprint::{Fingerprint, digest};
use beegate_error::GatewayError;
use beegate_model::{CommandKind, ValueType};

/// Maximum length of a client's key, in bytes.
const KEY_MAX: usize = 255;

/// Identifies a command across retries: a digest of the client's key and its principal, so that
/// clients do not share keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct IdempotencyKey([u8; 32]);

impl IdempotencyKey {
    /// Derives the key of a principal's command. Except for a creation, it also covers
    /// the content, so that one order number can serve for a creation and for all its messages.
    ///
    /// # Errors
    /// [`GatewayError::InvalidArgument`] for a key that is empty, too long or not visible ASCII.
    pub fn new(
        principal: Option<&str>,
        text: &[u8],
        kind: CommandKind,
        fingerprint: &Fingerprint,
    ) -> Result<Self, GatewayError> {
        if text.is_empty() || text.len() > KEY_MAX || !text.iter().all(u8::is_ascii_graphic) {
            return Err(GatewayError::InvalidArgument(format!(
                "Expected an idempotency key of 1 to {KEY_MAX} visible ASCII characters, but got \
                 {} bytes: '{}'",
                text.len(),
                text.get(..KEY_MAX).unwrap_or(text).escape_ascii()
            )));
        }
        let principal = principal.unwrap_or_default().as_bytes();
        Ok(Self(match kind.value_type() {
            ValueType::ProcessInstanceCreation => digest([principal, text]),
            _ => digest([principal, text, fingerprint.bytes()]),
        }))
    }

    /// A key received from another gateway.
    pub fn from_bytes(bytes: [u8; 32]) -> Self {
        Self(bytes)
    }

    /// Its bytes, for another gateway.
    pub fn bytes(&self) -> &[u8; 32] {
        &self.0
    }
}

/// The digest in hexadecimal digits.
impl fmt::Display for IdempotencyKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (halves, _) = self.0.as_chunks();
        halves.iter().try_for_each(|half| write!(f, "{:032x}", u128::from_be_bytes(*half)))
    }
}
