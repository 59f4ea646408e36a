//! Errors for invalid DMN resources.

/// The reason why a DMN resource was rejected.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DmnError {
    /// The resource is not well-formed XML, or is too large.
    #[error("Failed to parse DMN: {0}")]
    Xml(String),
    /// The model is invalid. The message has one line per error.
    #[error("{0}")]
    Invalid(String),
}

impl From<beegate_xml::XmlError> for DmnError {
    fn from(error: beegate_xml::XmlError) -> DmnError {
        DmnError::Xml(error.to_string())
    }
}
