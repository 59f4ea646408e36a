//! The caller of a command, read from its AuthInfo (command-api §2.4).

use bytes::Bytes;

use beegate_engine::Access;
use beegate_wire::DecodeError;
use beegate_wire::record::{AuthInfo, Record};

/// Why an AuthInfo is rejected.
#[derive(Debug, thiserror::Error)]
pub enum AuthorizationError {
    /// It cannot be decoded.
    #[error("Could not deserialize object [AuthInfo]. {0}")]
    Unreadable(#[from] DecodeError),
    /// Its format is unknown.
    #[error("Could not deserialize object [AuthInfo]. Unknown format '{0}'")]
    UnknownFormat(String),
}

/// What the caller in a JWT or in MsgPack claims may do. Brokers trust the gateway, so there is no
/// signature to verify.
///
/// # Errors
/// The AuthInfo or its claims cannot be read.
pub fn access_of(authorization: &Bytes) -> Result<Access, AuthorizationError> {
    let info = AuthInfo::from_bytes(authorization)?;
    match &*info.format {
        "UNKNOWN" | "JWT" => {
            Ok(Access { name: info.name()?.map(Into::into), ..Access::of(info.granted_tenants()?) })
        }
        other => Err(AuthorizationError::UnknownFormat(other.to_owned())),
    }
}
