//! Finds a call's idempotency key: in a header, or in a variable, which every SDK can send.

use std::sync::LazyLock;

use bytes::Bytes;
use memchr::memmem::Finder;

use super::account::text;
use super::large::offload_if_large;
use beegate_error::GatewayError;
use beegate_model::{Command, CommandKind, IDEMPOTENCY_CLAIM, IDEMPOTENCY_VARIABLE};
use beegate_wire::DecodeError;
use beegate_wire::msgpack::{Kind, Reader, Writer};
use beegate_wire::record::{Document, INSTRUCTION_LISTS, from_properties, property_bytes};

/// The headers and metadata keys that carry an idempotency key. Both frontends accept both.
pub(crate) const HEADERS: [&str; 2] = ["idempotency-key", "x-idempotency-key"];
/// The header and metadata key of a response that an earlier attempt has decided.
pub(crate) const REPLAYED: &str = "idempotent-replayed";

static NAME: LazyLock<Finder<'static>> = LazyLock::new(|| Finder::new(IDEMPOTENCY_VARIABLE));

/// Whether commands of this kind can have a key, because a second execution may have an effect of its
/// own. The brokers refuse the others the second time, or arrive at the same state.
pub(crate) fn applies_to(kind: CommandKind) -> bool {
    use CommandKind::{ActivateAdHocActivities, MigrateProcessInstance, ModifyProcessInstance};
    kind.starts_instances()
        || matches!(kind, ModifyProcessInstance | MigrateProcessInstance | ActivateAdHocActivities)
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
    applies_to(command.kind) && (header.is_some() || NAME.find(&command.value).is_some())
}

/// Removes the key's variable from a command, and returns the key that is to be claimed.
pub(super) async fn take_key(
    command: &mut Command,
    header: Option<&[u8]>,
) -> Result<Option<Vec<u8>>, GatewayError> {
    let mut key = header.map(<[u8]>::to_vec);
    if NAME.find(&command.value).is_none() {
        return Ok(key);
    }
    let record = command.value.clone();
    let split = offload_if_large(record.len(), move || {
        let mut values = Vec::new();
        let record = without_key(&mut Reader::new(&record), &mut values).map_err(unreadable)?;
        Ok::<_, GatewayError>((record, values))
    });
    let (record, values) = split.await?;
    command.value = record;
    for value in values {
        let Some(variable) = key_of(&value)? else { continue };
        if key.as_ref().is_some_and(|key| *key != variable) {
            return Err(GatewayError::InvalidArgument(format!(
                "Expected one idempotency key, but the header and the variable \
                 '{IDEMPOTENCY_VARIABLE}', or two such variables, have different ones"
            )));
        }
        key = Some(variable);
    }
    Ok(key)
}

/// A record without the key's variable, also in its instructions. The values are added to `found`.
fn without_key(record: &mut Reader<'_>, found: &mut Vec<Bytes>) -> Result<Bytes, DecodeError> {
    let mut properties = Vec::new();
    for _ in 0..record.map()? {
        let name = record.str()?;
        let value = match name {
            "variables" => other_variables(record.bin()?, found)?,
            _ if INSTRUCTION_LISTS.contains(&name) => {
                let count = record.array()?;
                let mut list = Writer::with_capacity(0);
                list.array(count);
                for _ in 0..count {
                    list.raw(&without_key(record, found)?);
                }
                list.finish()
            }
            _ => record.raw()?,
        };
        properties.push((name, value));
    }
    Ok(from_properties(&properties))
}

/// Like [`without_key`], for one document of variables.
fn other_variables(document: Bytes, found: &mut Vec<Bytes>) -> Result<Bytes, DecodeError> {
    let document = Document::from_msgpack(document)?;
    let mut variables = Reader::new(document.as_msgpack());
    let mut others = Vec::new();
    let mut key = None;
    for _ in 0..variables.map()? {
        match (variables.str()?, variables.raw()?) {
            (IDEMPOTENCY_VARIABLE, value) => key = Some(value),
            other => others.push(other),
        }
    }
    found.extend(key);
    Ok(property_bytes(&Document::from_msgpack(from_properties(&others))?))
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
