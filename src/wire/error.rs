//! Decoding errors.

/// A typed decoding failure. Offsets count from the start of the decoded unit, in bytes.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    /// The input ended inside a value.
    #[error("input ends at byte {offset}, {missing} more needed for {what}")]
    UnexpectedEnd {
        /// Where reading began.
        offset: usize,
        /// How many bytes are missing at least.
        missing: usize,
        /// What was being read.
        what: &'static str,
    },
    /// A value does not have the type that the protocol requires.
    #[error("expected {expected} at byte {offset}, found {found:#04x}")]
    UnexpectedType {
        /// The byte offset.
        offset: usize,
        /// The expected type.
        expected: &'static str,
        /// The byte that was found.
        found: u8,
    },
    /// A number does not fit its field.
    #[error("number at byte {offset} is out of range for {what}")]
    OutOfRange {
        /// The byte offset.
        offset: usize,
        /// The field's type.
        what: &'static str,
    },
    /// A string is not UTF-8.
    #[error("text at byte {offset} is not UTF-8")]
    InvalidUtf8 {
        /// The byte offset.
        offset: usize,
    },
    /// Nesting exceeds the depth limit.
    #[error("nesting deeper than {limit} levels at byte {offset}")]
    TooDeep {
        /// The byte offset.
        offset: usize,
        /// The limit.
        limit: usize,
    },
    /// A list is valid, but would need more memory than a message of its size may take.
    #[error("a list of {len} elements is too long for a message of this size")]
    ListTooLong {
        /// The number of its elements.
        len: usize,
    },
    /// A property that has no default is absent.
    #[error("property `{property}` is missing")]
    MissingProperty {
        /// Its name.
        property: &'static str,
    },
    /// A property's value could not be read.
    #[error("property `{property}`: {cause}")]
    InProperty {
        /// Its name.
        property: &'static str,
        /// The cause.
        cause: Box<DecodeError>,
    },
    /// The message is not of the expected type.
    #[error("expected {expected}, received template {template} of schema {schema}")]
    UnexpectedTemplate {
        /// Its schema.
        schema: u16,
        /// Its template.
        template: u16,
        /// Name of the expected message.
        expected: &'static str,
    },
    /// Anything else the protocol forbids.
    #[error("{what} at byte {offset}")]
    Invalid {
        /// The byte offset.
        offset: usize,
        /// The cause.
        what: &'static str,
    },
}

impl DecodeError {
    /// The error without the properties that it is attributed to.
    pub fn root_cause(&self) -> &Self {
        match self {
            Self::InProperty { cause, .. } => cause.root_cause(),
            other => other,
        }
    }

    /// Attributes the error to a property.
    pub fn in_property(self, property: &'static str) -> Self {
        Self::InProperty { property, cause: Box::new(self) }
    }
}
