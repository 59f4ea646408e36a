//! The densest requests of each rpc.

use std::collections::HashSet;

use ::http::Request;
use beegate_api::grpc::proto as pb;
use bytes::Bytes;
use http_body_util::Full;
use prost::Message as _;
use prost::encoding::bytes::encode;
use prost_reflect::{DescriptorPool, DynamicMessage, Kind, MessageDescriptor, Value};
use tonic::body::Body;
use tonic::transport::Channel;
use tonic::{Code, Status};
use tower::ServiceExt as _;

use crate::fixture::Fixture;
use crate::{BYTES, ITEMS, KEY, POLL_BYTES, POLL_REFUSAL, Peaks, dense_variables};

/// The encoding of a field that is a string, bytes or a message.
fn field(number: u32, content: Vec<u8>) -> Vec<u8> {
    let mut encoded = Vec::new();
    encode(number, &content, &mut encoded);
    encoded
}

/// A field at any depth of a request.
#[derive(Clone, Default)]
struct Place {
    name: String,
    /// The numbers of the fields around it, and its own.
    numbers: Vec<u32>,
    /// How many of those fields are lists.
    lists: usize,
    is_list: bool,
}

impl Place {
    /// A request that has this field `count` times.
    fn filled(&self, content: &[u8], count: usize) -> Vec<u8> {
        let (own, outer) = self.numbers.split_last().expect("a field");
        let inner = field(*own, content.to_vec()).repeat(count);
        outer.iter().rfold(inner, |inner, number| field(*number, inner))
    }
}

/// Finds the lists, strings and bytes of a message.
fn find_places(message: &MessageDescriptor, outer: &Place, places: &mut Vec<Place>) {
    for field in message.fields() {
        let place = Place {
            name: format!("{}.{}", outer.name, field.name()),
            numbers: [&outer.numbers[..], &[field.number()]].concat(),
            lists: outer.lists + usize::from(field.is_list()),
            is_list: field.is_list() || field.is_map(),
        };
        if let Kind::Message(inner) = field.kind() {
            find_places(&inner, &place, places);
        }
        if place.is_list || matches!(field.kind(), Kind::String | Kind::Bytes) {
            places.push(place);
        }
    }
}

/// The fields that take a request as far as a broker.
fn valid(message: MessageDescriptor) -> Vec<u8> {
    let mut request = DynamicMessage::new(message.clone());
    for field in message.fields() {
        let value = match (field.name(), field.kind()) {
            ("type", _) => Value::String("a".into()),
            ("maxJobsToActivate", _) => Value::I32(1),
            ("timeout", _) => Value::I64(1_000),
            ("requestTimeout", _) => Value::I64(-1),
            (name, Kind::Int64) if name.ends_with("Key") => Value::I64(KEY),
            _ => continue,
        };
        request.set_field(&field, value);
    }
    request.encode_to_vec()
}

/// Returns the status if the call fails at once.
async fn call(channel: Channel, rpc: &str, framed: Bytes) -> Option<Status> {
    let request = Request::post(format!("http://a/gateway_protocol.Gateway/{rpc}"))
        .header("content-type", "application/grpc")
        .header("te", "trailers")
        .body(Body::new(Full::new(framed)));
    // The client gives up on an error message of megabytes.
    let response = channel.oneshot(request.expect("a request")).await;
    response.map_or_else(
        |error| Some(Status::from_error(error.into())),
        |response| Status::from_header_map(response.headers()),
    )
}

pub async fn send_all(fixture: &Fixture, peaks: &mut Peaks) {
    let pool = DescriptorPool::decode(pb::FILE_DESCRIPTOR_SET).expect("descriptors");
    let service = pool.get_service_by_name("gateway_protocol.Gateway").expect("the service");
    let variables = dense_variables();
    let mut lists = 0;
    // Strings of the same name are treated alike, and each of them takes long to send.
    let mut strings = HashSet::new();
    for rpc in service.methods() {
        let mut places = Vec::new();
        find_places(&rpc.input(), &Place::default(), &mut places);
        let mut is_refused = async |what: String, fields: Vec<u8>| {
            let message = [valid(rpc.input()), fields].concat();
            let length = u32::try_from(message.len()).expect("a length").to_be_bytes();
            let framed = Bytes::from([&[0][..], &length, &message].concat());
            let sent = call(fixture.channel().await, rpc.name(), framed.clone());
            let status = peaks.measure(&format!("{}{what}", rpc.name()), sent).await;
            let invalid = status.filter(|status| status.code() == Code::InvalidArgument);
            let reason = invalid.as_ref().map_or("", Status::message);
            let is_large_poll = rpc.is_server_streaming() && message.len() > POLL_BYTES;
            assert_eq!(reason.starts_with(POLL_REFUSAL), is_large_poll, "{}{what}", rpc.name());
            reason == "The request has more than 50000 list items"
        };
        assert!(
            !is_refused(" with an unknown field".into(), field(999, vec![0; 2 * POLL_BYTES])).await
        );
        for place in places {
            let name = &place.name;
            if place.is_list {
                lists += 1;
                let most = ITEMS + 1 - place.lists;
                for (count, item) in [(most, &[][..]), (most + 1, &[]), (BYTES / 2, &[])] {
                    let what = format!("{name}: {count} items");
                    let refused = is_refused(what, place.filled(item, count)).await;
                    let is_counted = !rpc.is_server_streaming() || 2 * count < POLL_BYTES;
                    assert_eq!(refused, count > most && is_counted, "{}{name}", rpc.name());
                }
            } else if name.ends_with(".variables") {
                assert!(!is_refused(name.clone(), place.filled(variables.as_bytes(), 1)).await);
            } else if strings.insert(name.clone()) {
                // A message escapes these bytes.
                assert!(!is_refused(name.clone(), place.filled(&vec![1; BYTES], 1)).await);
            }
        }
    }
    assert!(lists > 20, "only {lists} lists were found");
}
