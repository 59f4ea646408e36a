//! Finds a call's idempotency key: in a header, or in a variable, which every SDK can send.

use std::sync::LazyLock;
use std::time::Duration;

use bytes::Bytes;
use memchr::memmem::Finder;

use super::account::text;
use super::large::offload_if_large;
use beegate_error::GatewayError;
use beegate_model::{Command, CommandKind, IDEMPOTENCY_CLAIM, IDEMPOTENCY_VARIABLE};
use beegate_wire::DecodeError;
use beegate_wire::msgpack::{Kind, Reader};
use beegate_wire::record::{
    Document, MessageRecord, Record as _, from_properties, property_bytes, with_properties,
};

/// The headers and metadata keys that carry an idempotency key. Both frontends accept both.
pub(crate) const HEADERS: [&str; 2] = ["idempotency-key", "x-idempotency-key"];
/// The header and metadata key of a response that an earlier attempt has decided.
pub(crate) const REPLAYED: &str = "idempotent-replayed";

/// Whether commands of this kind can have a key.
pub(crate) fn applies_to(kind: CommandKind) -> bool {
    kind.starts_instances()
}

fn is_message(kind: CommandKind) -> bool {
    matches!(kind, CommandKind::PublishMessage | CommandKind::CorrelateMessage)
}

/// Refuses a message with the name of claims, by which a client could block another's key.
pub(crate) fn check_name(kind: CommandKind, name: &str) -> Result<(), GatewayError> {
    if is_message(kind) && name == IDEMPOTENCY_CLAIM {
        return Err(GatewayError::InvalidArgument(format!(
            "Expected a message with another name, because '{IDEMPOTENCY_CLAIM}' is reserved for \
             idempotency keys"
        )));
    }
    Ok(())
}

/// [`check_name`] for a translated command.
pub(super) fn check_message(command: &Command) -> Result<(), GatewayError> {
    if !is_message(command.kind) {
        return Ok(());
    }
    check_name(command.kind, text(Reader::new(&command.value), "name").map_err(unreadable)?)
}

/// Whether a command may have a key. It spares most calls [`take_key`].
pub(super) fn may_have_key(command: &Command, header: Option<&[u8]>) -> bool {
    static NAME: LazyLock<Finder<'static>> = LazyLock::new(|| Finder::new(IDEMPOTENCY_VARIABLE));
    applies_to(command.kind) && (header.is_some() || NAME.find(&command.value).is_some())
}

/// Removes the key's variable from a command, and returns the key that is to be claimed.
pub(super) async fn take_key(
    command: &mut Command,
    header: Option<&[u8]>,
    key_lifetime: Duration,
) -> Result<Option<Vec<u8>>, GatewayError> {
    let record = command.value.clone();
    let split = offload_if_large(record.len(), move || split_off(&record).map_err(unreadable));
    let mut key = header.map(<[u8]>::to_vec);
    if let Some((record, value)) = split.await? {
        command.value = record;
        if let Some(variable) = key_of(&value)? {
            if header.is_some_and(|header| header != variable) {
                return Err(GatewayError::InvalidArgument(format!(
                    "Expected one idempotency key, but the header and the variable \
                     '{IDEMPOTENCY_VARIABLE}' have different ones"
                )));
            }
            key = Some(variable);
        }
    }
    let unique = unique_for(command.kind, &command.value);
    Ok(key.filter(|_| unique.is_zero() || unique < key_lifetime))
}

/// For how long the brokers refuse a second copy. They know an id only while its message lives.
pub(super) fn unique_for(kind: CommandKind, record: &Bytes) -> Duration {
    let message = (kind == CommandKind::PublishMessage).then(|| MessageRecord::from_bytes(record));
    match message {
        Some(Ok(message)) if !message.message_id.is_empty() => {
            Duration::from_millis(message.time_to_live.try_into().unwrap_or_default())
        }
        _ => Duration::ZERO,
    }
}

/// The record without the key's variable, and that variable's value. `None` if it has none.
fn split_off(record: &Bytes) -> Result<Option<(Bytes, Bytes)>, DecodeError> {
    let Some(mut property) = Reader::new(record).property("variables")? else { return Ok(None) };
    let document = Document::from_msgpack(property.bin()?)?;
    let mut variables = Reader::new(document.as_msgpack());
    let mut others = Vec::new();
    let mut found = None;
    for _ in 0..variables.map()? {
        match (variables.str()?, variables.raw()?) {
            (IDEMPOTENCY_VARIABLE, value) => found = Some(value),
            other => others.push(other),
        }
    }
    let Some(value) = found else { return Ok(None) };
    let others = property_bytes(&Document::from_msgpack(from_properties(&others))?);
    Ok(Some((with_properties(record, &[("variables", others)])?, value)))
}

/// The key that a variable's value stands for.
fn key_of(value: &Bytes) -> Result<Option<Vec<u8>>, GatewayError> {
    let mut value = Reader::new(value);
    let key = match value.kind().map_err(unreadable)? {
        Kind::Nil => return Ok(None),
        Kind::Str => value.str_bytes().map(<[u8]>::to_vec),
        Kind::Int => value.int128().map(|number| number.to_string().into_bytes()),
        _ => {
            return Err(GatewayError::InvalidArgument(format!(
                "Expected the variable '{IDEMPOTENCY_VARIABLE}' to be a string, a whole number \
                 without a decimal point, or null"
            )));
        }
    };
    key.map(Some).map_err(unreadable)
}

fn unreadable(error: DecodeError) -> GatewayError {
    GatewayError::Internal(format!("unreadable command: {error}"))
}
