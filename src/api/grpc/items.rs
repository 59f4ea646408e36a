//! Checks a request before it is decoded: the number of its list items ([`ITEMS_MAX`]), and the
//! fields that decoding would skip.

use std::collections::HashMap;
use std::sync::LazyLock;

use beegate_proto::gateway::FILE_DESCRIPTOR_SET;
use prost::Message as _;
use prost::encoding::{DecodeContext, WireType, decode_key, decode_varint, skip_field};
use prost_types::field_descriptor_proto::Label;
use prost_types::{DescriptorProto, FieldDescriptorProto, FileDescriptorSet};
use tonic::Status;

use super::status::undecodable;
use crate::call::ITEMS_MAX;

/// The fields of each message, by its full name.
type Messages = HashMap<String, Vec<FieldDescriptorProto>>;

static MESSAGES: LazyLock<Messages> = LazyLock::new(|| {
    let set = FileDescriptorSet::decode(FILE_DESCRIPTOR_SET).expect("generated descriptors");
    let mut messages = Messages::new();
    for file in set.file {
        add(&mut messages, &format!(".{}", file.package()), file.message_type);
    }
    messages
});

fn add(messages: &mut Messages, scope: &str, declared: Vec<DescriptorProto>) {
    for message in declared {
        let name = format!("{scope}.{}", message.name());
        add(messages, &name, message.nested_type);
        messages.insert(name, message.field);
    }
}

/// Refuses a request of this rpc that has too many items.
pub fn check(rpc: &str, request: &[u8]) -> Result<(), Status> {
    // An item takes at least two bytes.
    if request.len() <= 2 * ITEMS_MAX {
        return Ok(());
    }
    count(fields_of(rpc), request, &mut 0)
}

/// Refuses a request of this rpc that has a value in a field of an unknown number.
#[cold]
pub fn check_unknown(rpc: &str, request: &[u8]) -> Result<(), Status> {
    let Some(field) = find_unknown(fields_of(rpc), request)? else { return Ok(()) };
    Err(Status::invalid_argument(format!(
        "Expected to handle gRPC request {rpc}, but beegate does not know its field {field}, which \
         the newer brokers may support. Upgrade beegate, or set `rest.reject_unknown_fields = \
         false` to drop the field"
    )))
}

fn fields_of(rpc: &str) -> &'static [FieldDescriptorProto] {
    &MESSAGES[&format!(".gateway_protocol.{rpc}Request")]
}

/// The number of the first such field, after the names of those that contain it: `request.40`.
fn find_unknown(
    fields: &[FieldDescriptorProto],
    mut rest: &[u8],
) -> Result<Option<String>, Status> {
    while !rest.is_empty() {
        let (number, wire_type) = decode_key(&mut rest).map_err(|_| undecodable())?;
        let mut value = rest;
        skip_field(wire_type, number, &mut rest, DecodeContext::default())
            .map_err(|_| undecodable())?;
        let Some(field) = fields.iter().find(|field| field.number() == number as i32) else {
            // Zero, false and a length of zero all consist of zero bytes.
            if value[..value.len() - rest.len()].iter().any(|byte| *byte != 0) {
                return Ok(Some(number.to_string()));
            }
            continue;
        };
        if let Some(inner) = MESSAGES.get(field.type_name()) {
            let message = take_message(&mut value).ok_or_else(undecodable)?;
            if let Some(unknown) = find_unknown(inner, message)? {
                return Ok(Some(format!("{}.{unknown}", field.name())));
            }
        }
    }
    Ok(None)
}

/// Adds the items of a message to `items`. No message contains itself, which limits the recursion.
fn count(
    fields: &[FieldDescriptorProto],
    mut rest: &[u8],
    items: &mut usize,
) -> Result<(), Status> {
    while !rest.is_empty() {
        let (number, wire_type) = decode_key(&mut rest).map_err(|_| undecodable())?;
        let field = fields.iter().find(|field| field.number() == number as i32);
        if field.is_some_and(|field| field.label() == Label::Repeated) {
            *items += 1;
        }
        if *items > ITEMS_MAX {
            let message = format!("The request has more than {ITEMS_MAX} list items");
            return Err(Status::invalid_argument(message));
        }
        match field.and_then(|field| MESSAGES.get(field.type_name.as_ref()?)) {
            Some(inner) if wire_type == WireType::LengthDelimited => {
                count(inner, take_message(&mut rest).ok_or_else(undecodable)?, items)?;
            }
            _ => skip_field(wire_type, number, &mut rest, DecodeContext::default())
                .map_err(|_| undecodable())?,
        }
    }
    Ok(())
}

fn take_message<'a>(rest: &mut &'a [u8]) -> Option<&'a [u8]> {
    let length = usize::try_from(decode_varint(rest).ok()?).ok()?;
    rest.split_off(..length)
}
