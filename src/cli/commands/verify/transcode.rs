//! Calls an rpc with the fields of its REST request, guided by the descriptors of the proto.

use std::sync::LazyLock;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::{Buf as _, Bytes};
use prost_reflect::prost::Message as _;
use prost_reflect::{DescriptorPool, DynamicMessage, Kind, MessageDescriptor, MethodDescriptor};
use serde_json::{Value, json};
use tonic::codec::{Codec, DecodeBuf, Decoder, EncodeBuf, Encoder};
use tonic::{Request, Response, Status};

use super::table::TABLE;
use super::table::pattern::{Fields, text, visit};
use crate::client::Transport;
use beegate_proto::gateway::FILE_DESCRIPTOR_SET;

static PROTO: LazyLock<DescriptorPool> =
    LazyLock::new(|| DescriptorPool::decode(FILE_DESCRIPTOR_SET).expect("generated descriptors"));

pub(super) fn rpc(name: &str) -> Option<MethodDescriptor> {
    PROTO.services().find_map(|service| service.methods().find(|rpc| rpc.name() == name))
}

/// The response has no fields with default values. The messages of a stream are merged.
pub(super) async fn call(
    transport: Transport,
    rpc: &MethodDescriptor,
    fields: &Fields,
) -> Result<Response<Value>, Status> {
    let request = DynamicMessage::deserialize(rpc.input(), message(&rpc.input(), fields));
    let request = Request::new(request.map_err(internal)?);
    let path = format!("/{}/{}", rpc.parent_service().full_name(), rpc.name());
    let mut client = tonic::client::Grpc::new(transport);
    client.ready().await.map_err(internal)?;
    let mut stream =
        client.server_streaming(request, path.parse().map_err(internal)?, Dynamic).await?;
    let mut response = DynamicMessage::new(rpc.output());
    while let Some(part) = stream.get_mut().message().await? {
        response.merge(part).map_err(internal)?;
    }
    let mut response = serde_json::to_value(response).map_err(internal)?;
    visit(&mut response, &mut |name, value| {
        if matches!(name, "variables" | "customHeaders")
            && let Ok(document) = text(value).parse()
        {
            *value = document;
        }
    });
    Ok(Response::new(response))
}

/// Protobuf's JSON form of a message. Either API nests some fields that the other does not.
fn message(descriptor: &MessageDescriptor, fields: &Fields) -> Fields {
    let mut converted = Fields::new();
    let mut inner = Fields::new();
    for (name, value) in fields {
        let mut names = [name].into_iter().chain(TABLE.grpc_names.get(name).into_iter().flatten());
        match (names.find_map(|name| descriptor.get_field_by_name(name)), value) {
            (Some(field), Value::Array(items)) if field.is_list() => {
                let items = items.iter().map(|item| convert(&field.kind(), item));
                converted.insert(field.name().to_owned(), items.collect());
            }
            (Some(field), _) => {
                converted.insert(field.name().to_owned(), convert(&field.kind(), value));
            }
            (None, Value::Object(group)) if name != "variables" => {
                converted.extend(message(descriptor, group));
            }
            (None, _) => {
                inner.insert(name.clone(), value.clone());
            }
        }
    }
    match descriptor.fields().find(|field| field.kind().as_message().is_some()) {
        Some(field) if !inner.is_empty() => {
            converted.insert(field.name().to_owned(), convert(&field.kind(), &inner.into()));
        }
        // Encoding reports these as unknown.
        _ => converted.extend(inner),
    }
    converted
}

fn convert(kind: &Kind, value: &Value) -> Value {
    match (kind, value) {
        (Kind::Message(descriptor), Value::Object(fields)) => message(descriptor, fields).into(),
        (Kind::Message(_), list) => json!({ "values": list }),
        (Kind::String, _) => text(value).into(),
        (Kind::Bytes, _) => STANDARD.encode(text(value)).into(),
        _ => value.clone(),
    }
}

fn internal(error: impl std::error::Error + Send + Sync + 'static) -> Status {
    Status::from_error(Box::new(error))
}

/// Encodes any message, and leaves decoding to the caller.
struct Dynamic;

impl Codec for Dynamic {
    type Encode = DynamicMessage;
    type Decode = Bytes;
    type Encoder = Self;
    type Decoder = Self;

    fn encoder(&mut self) -> Self {
        Self
    }

    fn decoder(&mut self) -> Self {
        Self
    }
}

impl Encoder for Dynamic {
    type Item = DynamicMessage;
    type Error = Status;

    fn encode(&mut self, message: DynamicMessage, out: &mut EncodeBuf<'_>) -> Result<(), Status> {
        message.encode(out).map_err(internal)
    }
}

impl Decoder for Dynamic {
    type Item = Bytes;
    type Error = Status;

    fn decode(&mut self, input: &mut DecodeBuf<'_>) -> Result<Option<Bytes>, Status> {
        Ok(Some(input.copy_to_bytes(input.remaining())))
    }
}
