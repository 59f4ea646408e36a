//! The caller of a command, read from its AuthInfo (command-api §2.4).

use bytes::Bytes;

use crate::access::Authority;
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
pub fn access_of(
    authority: &Authority,
    authorization: &Bytes,
) -> Result<Access, AuthorizationError> {
    let info = AuthInfo::from_bytes(authorization)?;
    match &*info.format {
        "UNKNOWN" | "JWT" => Ok(authority.of_command(&info)?),
        other => Err(AuthorizationError::UnknownFormat(other.to_owned())),
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use base64::Engine as _;
    use base64::engine::general_purpose::URL_SAFE_NO_PAD;
    use beegate_model::{Release, Subject, Tenants};

    use super::*;
    use crate::metadata::Metadata;

    fn authority(multi_tenancy: bool, authorizations: bool) -> Authority {
        let mut config = beegate_config::Config::defaults().broker;
        (config.callers.multi_tenancy, config.authorizations) = (multi_tenancy, authorizations);
        Authority::new(&config, Metadata::new(None, &[])).unwrap()
    }

    fn jwt(claims: &str) -> Bytes {
        let token = format!("{}.{}.", URL_SAFE_NO_PAD.encode("{}"), URL_SAFE_NO_PAD.encode(claims));
        AuthInfo { format: "JWT".into(), auth_data: token, ..AuthInfo::default() }.to_bytes()
    }

    #[test]
    fn tenants_come_from_the_token_or_the_claims() {
        let authority = authority(true, false);
        for tenants in [&["<default>", "b"][..], &["*"], &[]] {
            let authorization = AuthInfo::of(&Subject::user("demo"), tenants);
            let listed = Tenants::Listed(tenants.iter().map(|&it| it.to_owned()).collect());
            for release in [Release::V8_7, Release::V8_10] {
                let access = access_of(&authority, authorization.for_release(release)).unwrap();
                assert_eq!((access.tenants, access.grants), (listed.clone(), None));
            }
        }
    }

    #[test]
    fn a_missing_caller_has_no_access_if_there_is_anything_to_protect() {
        for missing in [AuthInfo::unknown(), Bytes::from_static(&[0x80])] {
            let access = |authority| access_of(&authority, &missing).unwrap();
            assert_eq!(access(authority(false, false)), Access::of(Tenants::Default));
            assert_eq!(access(authority(true, false)), Access::none());
            assert_eq!(access(authority(false, true)), Access::none());
        }
    }

    #[test]
    fn an_unreadable_caller_is_rejected() {
        let authority = authority(false, false);
        for broken in [Bytes::new(), jwt("{}"), jwt("nothing"), jwt(r#"{"authorized_tenants":1}"#)]
        {
            let access = access_of(&authority, &broken);
            assert_matches!(access, Err(AuthorizationError::Unreadable(_)));
        }
        let other = AuthInfo { format: "PRE_AUTHORIZED".into(), ..AuthInfo::default() };
        let error = access_of(&authority, &other.to_bytes()).unwrap_err();
        assert!(error.to_string().ends_with("Unknown format 'PRE_AUTHORIZED'"), "{error}");
    }
}
