//! Validation of business ids, which brokers leave to the gateway.

use beegate_error::GatewayError;

/// Maximum length in UTF-16 code units, which is how the JVM counts.
pub(crate) const LENGTH_MAX: usize = 256;

/// A business id that is refused.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum InvalidBusinessId {
    /// It is empty or only whitespace.
    Blank(String),
    /// It is longer than [`LENGTH_MAX`].
    TooLong(String),
}

/// Checks a business id.
///
/// # Errors
/// It is blank or too long.
pub(crate) fn check(id: &str) -> Result<(), InvalidBusinessId> {
    if id.trim().is_empty() {
        Err(InvalidBusinessId::Blank(id.to_owned()))
    } else if id.encode_utf16().count() > LENGTH_MAX {
        Err(InvalidBusinessId::TooLong(id.to_owned()))
    } else {
        Ok(())
    }
}

impl InvalidBusinessId {
    /// The error as the JVM gateway's gRPC API words it.
    pub(crate) fn for_rpc(self) -> GatewayError {
        let (id, reason) = match self {
            Self::Blank(id) => (id, "no business id was provided".to_owned()),
            Self::TooLong(id) => {
                (id, format!("business id exceeds the limit of {LENGTH_MAX} characters"))
            }
        };
        GatewayError::InvalidArgument(format!(
            "Expected to handle request with business id '{id}', but {reason}"
        ))
    }
}
