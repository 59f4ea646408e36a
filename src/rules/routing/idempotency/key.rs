//! The digest that stands for a client's key.

use std::fmt;

use super::fingerprint::digest;
use beegate_error::GatewayError;
use beegate_model::{Command, ValueType};
use beegate_wire::DecodeError;
use beegate_wire::msgpack::Reader;

/// Maximum length of a client's key, in bytes.
const KEY_MAX: usize = 255;

/// What a command is addressed to. One key serves for commands that differ in this, so it must have
/// nothing that a client makes anew for a retry, such as a correlation key.
#[derive(Clone, Copy, Debug, Default)]
pub struct Scope<'a> {
    /// Empty if the command has a target instead.
    pub tenant: &'a str,
    /// The name of its message or signal, if it has one.
    pub name: &'a str,
}

impl<'a> Scope<'a> {
    /// Reads it from a command's record.
    ///
    /// # Errors
    /// The record is unreadable.
    pub fn of(command: &'a Command) -> Result<Self, DecodeError> {
        let text =
            |name| Reader::new(&command.value).property(name)?.map_or(Ok(""), |mut it| it.str());
        let is_signal = command.kind.value_type() == ValueType::Signal;
        Ok(Self {
            tenant: text("tenantId")?,
            name: text(if is_signal { "signalName" } else { "name" })?,
        })
    }
}

/// Identifies a command across retries: a digest of the client's key and its principal, so that
/// clients do not share keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct IdempotencyKey([u8; 32]);

impl IdempotencyKey {
    /// Derives the key of a principal's command. Except for a creation, it also covers the command's
    /// kind, [`Scope`] and target, so that one order number can serve for a creation and its messages.
    /// Brokers and gateways of other releases have these digests, so they must not change.
    ///
    /// # Errors
    /// [`GatewayError::InvalidArgument`] for a key that is empty, too long or not visible ASCII.
    pub fn new(
        principal: Option<&str>,
        text: &[u8],
        command: &Command,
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
        let kind = match command.kind.value_type() {
            ValueType::ProcessInstanceCreation => return Ok(Self(digest([principal, text]))),
            ValueType::MessageCorrelation => [ValueType::Message.to_wire()],
            other => [other.to_wire()],
        };
        let Scope { tenant, name } = Scope::of(command)
            .map_err(|error| GatewayError::Internal(format!("unreadable command: {error}")))?;
        let target = command.key.0.to_le_bytes();
        Ok(Self(digest([principal, text, &kind, tenant.as_bytes(), name.as_bytes(), &target])))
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
