//! The outermost body of a response: counts what is sent, and how the call ends.

use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use http::HeaderMap;
use http::Response;
use http_body::{Body as HttpBody, Frame, SizeHint};
use tonic::Status;

use super::body::CallBody;
use super::{fleet_proto, proto};
use beegate_metrics::grpc::{GrpcMetrics, Rpc, RunningCall, Streams};
use prost::Message as _;

/// Bytes before each message: whether it is compressed, and its length.
const PREFIX: usize = 5;

/// Metrics of the rpcs of all services that are served.
///
/// # Errors
/// The compiled-in descriptors cannot be read.
pub(super) fn metrics() -> Result<GrpcMetrics, prost::DecodeError> {
    let mut files = Vec::new();
    for set in [proto::FILE_DESCRIPTOR_SET, fleet_proto::FILE_DESCRIPTOR_SET] {
        files.extend(prost_types::FileDescriptorSet::decode(set)?.file);
    }
    let mut rpcs = Vec::new();
    for file in &files {
        for service in &file.service {
            rpcs.extend(service.method.iter().map(|method| Rpc {
                service: format!("{}.{}", file.package(), service.name()),
                method: method.name().to_owned(),
                streams: if method.server_streaming() { Streams::Server } else { Streams::None },
            }));
        }
    }
    let health = |method: &str, streams| Rpc {
        service: "grpc.health.v1.Health".to_owned(),
        method: method.to_owned(),
        streams,
    };
    rpcs.extend([health("Check", Streams::None), health("Watch", Streams::Server)]);
    rpcs.push(Rpc {
        service: "envoy.service.discovery.v3.AggregatedDiscoveryService".to_owned(),
        method: "StreamAggregatedResources".to_owned(),
        streams: Streams::Both,
    });
    Ok(GrpcMetrics::new(rpcs))
}

/// A body that takes note of itself.
pub struct Measured {
    inner: CallBody,
    call: Option<RunningCall>,
    messages: Messages,
}

/// Counts messages in pieces of any size.
#[derive(Debug, Default)]
struct Messages {
    prefix: [u8; PREFIX],
    /// Bytes of the prefix that are there.
    have: usize,
    /// Bytes of the message that are not there yet.
    left: usize,
}

impl Messages {
    /// How many messages end in this piece.
    fn ended(&mut self, mut piece: &[u8]) -> u64 {
        let mut ended = 0;
        while let Some((first, rest)) = piece.split_first() {
            if self.left > 0 {
                let taken = self.left.min(piece.len());
                self.left -= taken;
                piece = piece.split_at(taken).1;
                ended += u64::from(self.left == 0);
                continue;
            }
            if let Some(place) = self.prefix.get_mut(self.have) {
                *place = *first;
            }
            self.have += 1;
            piece = rest;
            if self.have == PREFIX {
                let [_, length @ ..] = self.prefix;
                (self.have, self.left) = (0, u32::from_be_bytes(length) as usize);
                ended += u64::from(self.left == 0);
            }
        }
        ended
    }
}

fn code(headers: &HeaderMap) -> Option<u8> {
    headers.get("grpc-status")?.to_str().ok()?.parse().ok()
}

impl Measured {
    /// The response with its body measured for this call.
    pub(super) fn response(
        response: Response<CallBody>,
        mut call: Option<RunningCall>,
    ) -> Response<Self> {
        if let Some(code) = code(response.headers())
            && let Some(call) = call.take()
        {
            call.end(code);
        }
        response.map(|inner| Self { inner, call, messages: Messages::default() })
    }

    fn note(&mut self, frame: &Frame<Bytes>) {
        if let Some(trailers) = frame.trailers_ref() {
            if let (Some(code), Some(call)) = (code(trailers), self.call.take()) {
                call.end(code);
            }
        } else if let (Some(data), Some(call)) = (frame.data_ref(), &self.call) {
            call.sent(self.messages.ended(data));
        }
    }
}

impl HttpBody for Measured {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        let this = self.get_mut();
        let frame = ready!(Pin::new(&mut this.inner).poll_frame(cx));
        if let Some(Ok(frame)) = &frame {
            this.note(frame);
        }
        Poll::Ready(frame)
    }

    fn is_end_stream(&self) -> bool {
        self.inner.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.inner.size_hint()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_are_counted_however_they_are_cut() {
        let mut bytes = Vec::new();
        for length in [0_u8, 3, 0, 200] {
            bytes.extend([0, 0, 0, 0, length]);
            bytes.extend(vec![7; usize::from(length)]);
        }
        for size in [1, 2, 5, 6, 7, 300] {
            let mut messages = Messages::default();
            let ended: u64 = bytes.chunks(size).map(|piece| messages.ended(piece)).sum();
            assert_eq!(ended, 4, "in pieces of {size}");
        }
    }

    #[test]
    fn all_rpcs_are_known() {
        let metrics = metrics().expect("the descriptors are compiled in");
        for path in [
            "/gateway_protocol.Gateway/ActivateJobs",
            "/gateway_protocol.Gateway/Topology",
            "/grpc.health.v1.Health/Watch",
            "/beegate.fleet.v1.Fleet/Watch",
        ] {
            assert!(metrics.begin(path).is_some(), "{path}");
        }
    }
}
