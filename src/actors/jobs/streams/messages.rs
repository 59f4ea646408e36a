//! The job stream messages that are sent to brokers.

use bytes::{Bytes, BytesMut};

use beegate_model::StreamErrorCode;
use beegate_wire::sbe::Message;
use beegate_wire::sbe::stream::{StreamError, StreamErrorDetail};

pub(super) const ADD: &str = "stream-add";
pub(super) const REMOVE: &str = "stream-remove";
pub(super) const REMOVE_ALL: &str = "stream-remove-all";

/// Encodes a message.
pub(super) fn encoded(message: &impl Message) -> Bytes {
    let mut out = BytesMut::new();
    message.encode(&mut out);
    out.freeze()
}

/// The reply to a push that no client has capacity for.
pub(super) fn blocked(clients: usize) -> Bytes {
    let text = format!("none of {clients} clients can take a job");
    failure(StreamErrorCode::Exhausted, text, clients)
}

/// An error reply with one detail per client that could not take the job.
pub(super) fn failure(code: StreamErrorCode, message: String, blocked: usize) -> Bytes {
    let detail = || StreamErrorDetail {
        code: StreamErrorCode::Blocked,
        message: "the client does not read".to_owned(),
    };
    let details = std::iter::repeat_with(detail).take(blocked.min(usize::from(u8::MAX))).collect();
    encoded(&StreamError { code, message, details })
}
