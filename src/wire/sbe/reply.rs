//! A broker's reply, which is either a response or an error (command-api §1.5).

use bytes::Bytes;

use super::command::{ErrorResponse, ExecuteCommandResponse};
use super::header::Header;
use super::layout::Message;
use crate::error::DecodeError;

/// A broker's reply: the expected response or an error.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reply<T> {
    /// The request was processed.
    Response(T),
    /// The request was not processed.
    Error(ErrorResponse),
}

/// Reply to a command. A rejection is a [`Reply::Response`].
pub type CommandReply = Reply<ExecuteCommandResponse>;

impl<T: Message> Reply<T> {
    /// Decodes a reply.
    ///
    /// # Errors
    /// [`DecodeError::UnexpectedTemplate`] for another message type, or any other decoding error.
    pub fn decode(input: &Bytes) -> Result<Self, DecodeError> {
        if Header::decode(input)?.is::<ErrorResponse>() {
            return ErrorResponse::decode(input).map(Self::Error);
        }
        T::decode(input).map(Self::Response)
    }
}
