//! Distinguishes a retry from another request with the same idempotency key.
//!
//! A retry need not have the same bytes: a map's members and a set's items have no order, and the
//! two APIs write an absent number differently. So the record is hashed in a canonical form.

use std::ops::Range;

use sha2::{Digest, Sha256};

use beegate_model::Command;
use beegate_wire::DecodeError;
use beegate_wire::msgpack::{Kind, Reader};
use beegate_wire::record::INSTRUCTION_LISTS;

/// Values that are nested deeper count with their bytes. This bounds the stack, and how often a
/// value is moved.
const DEPTH_MAX: usize = 100;

/// Identifies the content of a command. Commands with the same fingerprint are equivalent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Fingerprint([u8; 32]);

impl Fingerprint {
    /// Hashes everything that determines a command's effect. The record names its tenant, so the
    /// caller's other tenants and claims are left out.
    pub fn of(command: &Command) -> Self {
        let kind = command.kind.intent_name().as_bytes();
        let mut canonical = Vec::with_capacity(command.value.len());
        match write_record(&mut Reader::new(&command.value), &mut canonical) {
            Ok(()) => Self(digest([kind, &canonical])),
            // The broker judges a record that cannot be read.
            Err(_) => Self(digest([kind, b"as sent", &command.value])),
        }
    }

    /// A fingerprint received from another gateway.
    pub fn from_bytes(bytes: [u8; 32]) -> Self {
        Self(bytes)
    }

    /// Its bytes, for another gateway.
    pub fn bytes(&self) -> &[u8; 32] {
        &self.0
    }
}

/// Each part is prefixed with its length, so that the boundaries are unambiguous.
pub(super) fn digest<'a>(parts: impl IntoIterator<Item = &'a [u8]>) -> [u8; 32] {
    let mut hash = Sha256::new();
    for part in parts {
        hash.update((part.len() as u64).to_le_bytes());
        hash.update(part);
    }
    hash.finalize().into()
}

fn write_record(record: &mut Reader<'_>, out: &mut Vec<u8>) -> Result<(), DecodeError> {
    write_sorted(record.map()?, out, |out| {
        let name = record.str_bytes()?;
        write_text(name, out);
        match name {
            // If these are absent, gRPC has 0 and REST has -1.
            b"processDefinitionKey" | b"version" | b"ancestorScopeKey" => {
                out.extend(record.int()?.max(0).to_le_bytes());
            }
            b"variables" => write_value(&mut Reader::new(&record.bin()?), 0, out)?,
            b"fetchVariables" | b"tags" => write_sorted(record.array()?, out, |out| {
                let item = record.str_bytes()?;
                write_text(item, out);
                Ok(item)
            })?,
            _ if INSTRUCTION_LISTS.iter().any(|list| list.as_bytes() == name) => {
                let count = record.array()?;
                write_length(count, out);
                (0..count).try_for_each(|_| write_record(record, out))?;
            }
            _ => write_value(record, 0, out)?,
        }
        Ok(name)
    })
}

fn write_value(value: &mut Reader<'_>, depth: usize, out: &mut Vec<u8>) -> Result<(), DecodeError> {
    match value.kind()? {
        Kind::Map if depth < DEPTH_MAX => {
            out.push(b'{');
            write_sorted(value.map()?, out, |out| {
                let name = value.str_bytes()?;
                write_text(name, out);
                write_value(value, depth + 1, out)?;
                Ok(name)
            })?;
        }
        Kind::Array if depth < DEPTH_MAX => {
            out.push(b'[');
            for _ in 0..value.array()? {
                write_value(value, depth + 1, out)?;
            }
            out.push(b']');
        }
        Kind::Str => {
            out.push(b'"');
            write_text(value.str_bytes()?, out);
        }
        // Both APIs convert numbers with the same code.
        _ => {
            out.push(b'=');
            out.extend_from_slice(&value.raw()?);
        }
    }
    Ok(())
}

/// Writes `count` items in the order of the names that `write_item` returns. Items of the same name
/// keep their order, because the last one wins.
fn write_sorted<'a>(
    count: usize,
    out: &mut Vec<u8>,
    mut write_item: impl FnMut(&mut Vec<u8>) -> Result<&'a [u8], DecodeError>,
) -> Result<(), DecodeError> {
    write_length(count, out);
    let first = out.len();
    let mut items: Vec<(&[u8], Range<usize>)> = Vec::new();
    for _ in 0..count {
        let start = out.len() - first;
        let name = write_item(out)?;
        items.push((name, start..out.len() - first));
    }
    items.sort_by_key(|(name, _)| *name);
    let unsorted = out.split_off(first);
    for (_, range) in items {
        out.extend_from_slice(&unsorted[range]);
    }
    Ok(())
}

fn write_text(text: &[u8], out: &mut Vec<u8>) {
    write_length(text.len(), out);
    out.extend_from_slice(text);
}

/// MsgPack's lengths have at most 32 bits.
fn write_length(length: usize, out: &mut Vec<u8>) {
    out.extend((length as u32).to_le_bytes());
}

#[cfg(test)]
mod tests {
    use super::*;
    use beegate_model::{CommandKind, Key, Route};
    use beegate_wire::msgpack::json::{JsonDialect, document_from_json};
    use beegate_wire::record::{
        AuthInfo, Document, ProcessInstanceCreationRecord as Creation, Record as _,
        StartInstruction, property_bytes, with_properties,
    };

    fn command(record: &Creation) -> Command {
        Command {
            kind: CommandKind::CreateProcessInstance,
            key: Key::NONE,
            route: Route::Creation,
            operation_reference: None,
            value: record.to_bytes(),
            authorization: AuthInfo::anonymous(),
            requirement: None,
            transport_retry: true,
            timeout: None,
        }
    }

    fn of(record: Creation) -> Fingerprint {
        Fingerprint::of(&command(&record))
    }

    fn of_variables(text: &str) -> Fingerprint {
        let variables = document_from_json(text, JsonDialect::Lenient).unwrap();
        of(Creation { variables, ..Creation::default() })
    }

    /// Gateways of a fleet exchange it, so every release must have the value of 0.3.0.
    #[test]
    fn the_fingerprint_of_a_creation_is_fixed() {
        let variables = r#"{"orderId":4711,"lines":[{"b":1.5,"a":null}]}"#;
        let fingerprint = of(Creation {
            bpmn_process_id: "order".to_owned(),
            variables: document_from_json(variables, JsonDialect::Lenient).unwrap(),
            start_instructions: vec![StartInstruction { element_id: "pay".to_owned() }],
            ..Creation::default()
        });
        let digits = fingerprint.bytes().map(|byte| format!("{byte:02x}")).concat();
        assert_eq!(digits, "de6aa358b103bfbb9cdee332cc938a6b246c957ad744b1b3ecc0aeee42305ed4");
    }

    #[test]
    fn the_members_of_an_object_have_no_order() {
        assert_eq!(
            of_variables(r#"{"a":1,"b":[{"x":null,"y":2.5}],"c":{"zip":"1","city":"Bonn"}}"#),
            of_variables(r#"{"c":{"city":"Bonn","zip":"1"},"b":[{"y":2.5,"x":null}],"a":1}"#),
        );
    }

    #[test]
    fn other_variables_are_another_request() {
        let all = [
            "{}",
            r#"{"a":1}"#,
            r#"{"a":"1"}"#,
            r#"{"a":1,"b":2}"#,
            r#"{"a":2,"b":1}"#,
            r#"{"a":1,"a":2}"#,
            r#"{"a":2,"a":1}"#,
            r#"{"a":[1,2]}"#,
            r#"{"a":[2,1]}"#,
            r#"{"a":[[1],2]}"#,
            r#"{"a":[[1,2]]}"#,
            r#"{"a":{"b":1},"c":2}"#,
            r#"{"a":{"b":1,"c":2}}"#,
        ];
        for (index, one) in all.iter().enumerate() {
            for other in &all[..index] {
                assert_ne!(of_variables(one), of_variables(other), "{one} {other}");
            }
        }
    }

    #[test]
    fn very_deep_values_count_with_their_bytes() {
        let deep = |last: u8| {
            let bytes = [b"\x81\xa1a".repeat(100_000), vec![last]].concat();
            let variables = Document::from_msgpack(bytes.into()).unwrap();
            of(Creation { variables, ..Creation::default() })
        };
        assert_eq!(deep(1), deep(1));
        assert_ne!(deep(1), deep(2));
    }

    #[test]
    fn both_apis_name_the_same_definition() {
        let definition = |id: &str, process_definition_key, version| {
            let bpmn_process_id = id.to_owned();
            of(Creation { bpmn_process_id, process_definition_key, version, ..Creation::default() })
        };
        assert_eq!(definition("p", 0, -1), definition("p", -1, -1));
        assert_eq!(definition("", 7, 0), definition("", 7, -1));
        assert_ne!(definition("", 7, -1), definition("", 8, -1));
        assert_ne!(definition("p", -1, 1), definition("p", -1, -1));
        assert_ne!(definition("p", -1, -1), definition("q", -1, -1));
    }

    #[test]
    fn tags_and_fetched_names_have_no_order_but_start_instructions_do() {
        for property in ["tags", "fetchVariables"] {
            let with = |items: [&str; 2]| {
                let mut command = command(&Creation::default());
                let items = property_bytes(&Vec::from(items.map(str::to_owned)));
                command.value = with_properties(&command.value, &[(property, items)]).unwrap();
                Fingerprint::of(&command)
            };
            assert_eq!(with(["a", "b"]), with(["b", "a"]));
            assert_ne!(with(["a", "b"]), with(["a", "c"]));
        }
        let starting = |elements: [&str; 2]| {
            let starts = elements.map(|id| StartInstruction { element_id: id.to_owned() });
            of(Creation { start_instructions: starts.into(), ..Creation::default() })
        };
        assert_ne!(starting(["a", "b"]), starting(["b", "a"]));
    }

    #[test]
    fn the_tenant_of_the_instance_counts_but_not_those_of_the_caller() {
        let plain = command(&Creation::default());
        let other_caller = Command { authorization: AuthInfo::unrestricted(), ..plain.clone() };
        assert_eq!(Fingerprint::of(&other_caller), Fingerprint::of(&plain));
        let other_tenant = Creation { tenant_id: "b".to_owned(), ..Creation::default() };
        assert_ne!(of(other_tenant), Fingerprint::of(&plain));
    }
}
