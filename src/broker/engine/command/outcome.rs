//! The result types and helpers that command processors share.

use beegate_model::{Key, RejectionType, ValueType};
use beegate_wire::DecodeError;
use beegate_wire::record::{Document, Record};

use crate::api::Response;
use crate::execution::transaction::Transaction;

/// The reason why a command failed.
#[derive(Clone, Debug, PartialEq)]
pub enum Refusal {
    /// The command's record is unreadable.
    Unreadable(DecodeError),
    /// The command is rejected.
    Rejected(RejectionType, String),
}

impl From<DecodeError> for Refusal {
    fn from(error: DecodeError) -> Self {
        match error.root_cause() {
            // A long list is the client's fault. Other errors are the encoding gateway's.
            DecodeError::ListTooLong { .. } => Self::Rejected(
                RejectionType::InvalidArgument,
                format!("Expected to process a command, but it exceeds a limit: {error}"),
            ),
            _ => Self::Unreadable(error),
        }
    }
}

/// The result of an accepted command.
pub enum Outcome {
    /// The success reply.
    Done(Response),
    /// The reply is sent later, when the operation finishes.
    Held,
}

/// The return type of a processor.
pub type Processed = Result<Outcome, Refusal>;

/// Rejects a command.
pub fn reject<T>(rejection: RejectionType, reason: impl Into<String>) -> Result<T, Refusal> {
    Err(Refusal::Rejected(rejection, reason.into()))
}

/// Rejects variables that exceed the size limit of a command.
pub fn check_size(tx: &Transaction<'_>, variables: &Document) -> Result<(), Refusal> {
    let bytes = variables.as_msgpack().len();
    let limit = tx.config.max_document_bytes;
    if bytes <= limit {
        return Ok(());
    }
    // Recorded without a reason (command-api §5.1); this one helps the client.
    let reason = format!(
        "Expected to process a command with variables, but they take {bytes} bytes and at most \
         {limit} are allowed"
    );
    reject(RejectionType::ExceededBatchRecordSize, reason)
}

/// The success reply of a command.
pub fn event(key: Key, value_type: ValueType, intent: u8, record: &impl Record) -> Processed {
    Ok(Outcome::Done(Response::Event { key, value_type, intent, value: record.to_bytes() }))
}
