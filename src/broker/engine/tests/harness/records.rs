//! Builders and readers of records and variable documents.

use bytes::Bytes;

use crate::Response;
use beegate_model::{Key, RejectionType};
use beegate_wire::msgpack::{Reader, Writer};
use beegate_wire::record::{
    DeploymentRecord, DeploymentResource, Document, ProcessInstanceCreationRecord, Property,
    Record, property_bytes, with_properties,
};

pub fn partition_of(key: Key) -> u16 {
    u16::try_from(key.partition_number()).expect("a key of this cluster")
}

pub fn deployment(resources: &[(&str, &str)]) -> DeploymentRecord {
    let resource = |(name, content): &(&str, &str)| DeploymentResource {
        resource_name: (*name).to_owned(),
        resource: beegate_wire::record::Binary(Bytes::copy_from_slice(content.as_bytes())),
    };
    DeploymentRecord {
        resources: resources.iter().map(resource).collect(),
        ..DeploymentRecord::default()
    }
}

pub fn creation(process_id: &str, variables: serde_json::Value) -> ProcessInstanceCreationRecord {
    ProcessInstanceCreationRecord {
        bpmn_process_id: process_id.to_owned(),
        variables: document(variables),
        ..ProcessInstanceCreationRecord::default()
    }
}

/// Key and record of a success reply.
#[track_caller]
pub fn done<R: Record>(response: &Response) -> (Key, R) {
    match response {
        Response::Event { key, value, .. } => {
            (*key, R::from_bytes(value).expect("a readable record"))
        }
        other => panic!("not done: {other:?}"),
    }
}

/// Type and reason of a rejection.
#[track_caller]
pub fn rejected(response: &Response) -> (RejectionType, &str) {
    match response {
        Response::Rejection { rejection, reason, .. } => (*rejection, reason),
        other => panic!("not rejected: {other:?}"),
    }
}

pub fn document(value: serde_json::Value) -> Document {
    let mut out = Writer::default();
    write(&value, &mut out);
    Document::from_msgpack(out.finish()).expect("an object")
}

pub fn write(value: &serde_json::Value, out: &mut Writer) {
    use serde_json::Value;
    match value {
        Value::Null => out.nil(),
        Value::Bool(value) => out.bool(*value),
        Value::Number(number) => match number.as_i64() {
            Some(int) => out.int(int),
            None => out.f64(number.as_f64().expect("a number")),
        },
        Value::String(text) => out.str(text),
        Value::Array(items) => {
            out.array(items.len());
            items.iter().for_each(|item| write(item, out));
        }
        Value::Object(entries) => {
            out.map(entries.len());
            for (name, value) in entries {
                out.str(name);
                write(value, out);
            }
        }
    }
}

/// A document as JSON.
pub fn json(document: &Document) -> serde_json::Value {
    read(&mut Reader::new(document.as_msgpack()))
}

fn read(input: &mut Reader<'_>) -> serde_json::Value {
    use beegate_wire::msgpack::Kind;
    use serde_json::Value;
    match input.kind().expect("a value") {
        Kind::Nil => input.nil().map(|()| Value::Null).expect("nil"),
        Kind::Bool => input.bool().expect("a boolean").into(),
        Kind::Int => input.int().expect("an integer").into(),
        Kind::Float => input.f64().expect("a float").into(),
        Kind::Bin => String::from_utf8_lossy(&input.bin().expect("bytes")).into(),
        Kind::Str => input.str().expect("text").into(),
        Kind::Array => {
            let len = input.array().expect("an array");
            Value::Array((0..len).map(|_| read(input)).collect())
        }
        Kind::Map => {
            let len = input.map().expect("a map");
            let entry = |_| (input.str().expect("text").to_owned(), read(input));
            Value::Object((0..len).map(entry).collect())
        }
        other => panic!("no JSON for {other:?}"),
    }
}

/// Encodes a record with one more property.
pub fn with_property(record: &impl Record, name: &str, value: &impl Property) -> bytes::Bytes {
    with_properties(&record.to_bytes(), &[(name, property_bytes(value))]).expect("a record")
}
