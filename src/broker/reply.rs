//! Encoding of command API responses.

use bytes::{Bytes, BytesMut};

use beegate_engine::Response;
use beegate_model::{ErrorCode, PartitionId, RecordType, RejectionType};
use beegate_net as net;
use beegate_wire::sbe::{ErrorResponse, ExecuteCommandResponse, Message};

/// Encodes a message as the payload of a reply.
pub fn encode(message: &impl Message) -> Bytes {
    let mut out = BytesMut::new();
    message.encode(&mut out);
    out.freeze()
}

/// Encodes an error response.
pub fn error(code: ErrorCode, message: impl Into<String>) -> Bytes {
    encode(&ErrorResponse { code, message: message.into() })
}

/// Encodes an engine's response.
pub fn response(partition: PartitionId, response: Response) -> Bytes {
    match response {
        Response::Event { key, value_type, intent, value } => encode(&ExecuteCommandResponse {
            partition: partition.0,
            key: key.0,
            record_type: RecordType::Event,
            value_type,
            intent,
            rejection_type: RejectionType::NullVal,
            value,
            rejection_reason: String::new(),
        }),
        Response::Rejection { rejection, reason, value, key, value_type, intent } => {
            encode(&ExecuteCommandResponse {
                partition: partition.0,
                key: key.0,
                record_type: RecordType::CommandRejection,
                value_type,
                intent,
                rejection_type: rejection,
                value,
                rejection_reason: reason,
            })
        }
        Response::Error { code, message } => error(code, message),
    }
}

/// The error message for a sender that is not a member (cluster-protocol §1.5).
pub fn unknown_sender(message: &net::Message) -> String {
    format!("Failed to handle message, host {} is not a known cluster member", message.sender)
}

/// Encodes the refusal of a command that changed nothing, because storage is not available.
pub fn unavailable(reason: &(impl std::fmt::Display + ?Sized)) -> Bytes {
    error(ErrorCode::ResourceExhausted, format!("Failed to write client request, because {reason}"))
}
