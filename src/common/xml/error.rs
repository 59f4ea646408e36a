//! The error for an invalid XML resource.

/// A resource that is not well-formed XML, violates its schema, or is too large.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("line {line}: {message}")]
pub struct XmlError {
    /// The line, from 1.
    pub line: u32,
    /// The error message.
    pub message: String,
}
