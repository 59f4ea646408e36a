//! Outcomes of requests to peers.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;

use super::dial::DialError;
use beegate_metrics::messaging::Outcome;
use beegate_wire::address::Address;
use beegate_wire::frame::{FrameError, Status};

/// The reason a request failed.
#[derive(Clone, Debug, thiserror::Error)]
pub enum RequestError {
    /// No connection; the request was not sent.
    #[error(transparent)]
    Connect(#[from] Arc<DialError>),
    /// The request timed out; it may have been handled.
    #[error("request {subject} to {address} timed out in {after:?}")]
    Timeout {
        /// The subject.
        subject: String,
        /// The peer's address.
        address: Address,
        /// The timeout.
        after: Duration,
    },
    /// The connection closed before the reply; the request may have been handled.
    #[error("connection to {address} ended: {reason}")]
    Closed {
        /// The peer's address.
        address: Address,
        /// The cause.
        reason: String,
    },
    /// The peer has no handler for the subject; the request was not handled.
    #[error("no remote handler for {subject} at {address}")]
    NoHandler {
        /// The subject.
        subject: String,
        /// The peer's address.
        address: Address,
    },
    /// The peer's handler failed.
    #[error("remote handler failed: {0}")]
    Remote(String),
    /// The peer reported a protocol error.
    #[error("the peer reports a protocol violation")]
    Protocol,
    /// Subject or payload is too long for the format.
    #[error(transparent)]
    TooLarge(#[from] FrameError),
    /// Too many messages are queued for this peer; this one was not sent.
    #[error("too many messages are queued for {address}")]
    Overloaded {
        /// The peer's address.
        address: Address,
    },
}

/// The metrics outcome of a reply status.
pub fn counted_as(status: Status) -> Outcome {
    match status {
        Status::Ok => Outcome::Success,
        Status::NoHandler => Outcome::NoHandler,
        Status::HandlerException => Outcome::HandlerFailure,
        Status::ProtocolException => Outcome::Protocol,
    }
}

/// Converts a reply into the caller's result.
pub(super) fn outcome(
    address: &Address,
    subject: &str,
    status: Status,
    payload: Bytes,
) -> Result<Bytes, RequestError> {
    match status {
        Status::Ok => Ok(payload),
        Status::NoHandler => {
            Err(RequestError::NoHandler { subject: subject.to_owned(), address: address.clone() })
        }
        Status::HandlerException => {
            Err(RequestError::Remote(String::from_utf8_lossy(&payload).into_owned()))
        }
        Status::ProtocolException => Err(RequestError::Protocol),
    }
}
