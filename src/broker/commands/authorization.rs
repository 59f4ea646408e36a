//! The authorized tenants of a command, read from its AuthInfo (command-api §2.4).

use bytes::Bytes;

use beegate_engine::Tenants;
use beegate_model::ANY_TENANT;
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

/// Reads the tenants from a JWT or from MsgPack claims. Malformed claims mean "default tenant
/// only", because brokers notice them only where they check tenants. Brokers trust the gateway, so
/// there is no signature to verify.
///
/// # Errors
/// The AuthInfo itself cannot be read.
pub fn tenants_of(authorization: &Bytes) -> Result<Tenants, AuthorizationError> {
    let info = AuthInfo::from_bytes(authorization)?;
    match &*info.format {
        "UNKNOWN" if info.claims.is_empty() => Ok(Tenants::Default),
        "UNKNOWN" | "JWT" => Ok(match info.tenants() {
            Ok(tenants) if tenants == [ANY_TENANT] => Tenants::All,
            Ok(tenants) => Tenants::Listed(tenants),
            Err(_) => Tenants::Default,
        }),
        other => Err(AuthorizationError::UnknownFormat(other.to_owned())),
    }
}

#[cfg(test)]
mod tests {
    use base64::Engine as _;
    use base64::engine::general_purpose::URL_SAFE_NO_PAD;
    use beegate_model::{Release, Subject};

    use super::*;

    fn jwt(claims: &str) -> Bytes {
        let token = format!("{}.{}.", URL_SAFE_NO_PAD.encode("{}"), URL_SAFE_NO_PAD.encode(claims));
        AuthInfo { format: "JWT".into(), auth_data: token, ..AuthInfo::default() }.to_bytes()
    }

    #[test]
    fn tenants_come_from_the_token() {
        let listed = jwt(r#"{"iss":"zeebe-gateway","authorized_tenants":["<default>","b"]}"#);
        let expected = Tenants::Listed(vec!["<default>".to_owned(), "b".to_owned()]);
        assert_eq!(tenants_of(&listed).unwrap(), expected);
        assert_eq!(tenants_of(&jwt(r#"{"authorized_tenants":["*"]}"#)).unwrap(), Tenants::All);
        for broken in [jwt("{}"), jwt("nothing"), jwt(r#"{"authorized_tenants":1}"#)] {
            assert_eq!(tenants_of(&broken).unwrap(), Tenants::Default);
        }
        assert_eq!(tenants_of(&AuthInfo::unknown()).unwrap(), Tenants::Default);
        assert_eq!(tenants_of(&Bytes::from_static(&[0x80])).unwrap(), Tenants::Default);
    }

    #[test]
    fn tenants_come_from_msgpack_claims() {
        let read = |tenants: &[&str]| {
            let authorization = AuthInfo::of(&Subject::user("demo"), tenants);
            tenants_of(authorization.for_release(Release::V8_10)).unwrap()
        };
        assert_eq!(read(&["b"]), Tenants::Listed(vec!["b".to_owned()]));
        assert_eq!(read(&[]), Tenants::Listed(Vec::new()));
        assert_eq!(read(&["*"]), Tenants::All);
    }

    #[test]
    fn malformed_auth_info_is_rejected() {
        assert!(matches!(tenants_of(&Bytes::new()), Err(AuthorizationError::Unreadable(_))));
        let other = AuthInfo { format: "PRE_AUTHORIZED".into(), ..AuthInfo::default() };
        let error = tenants_of(&other.to_bytes()).unwrap_err();
        assert!(error.to_string().ends_with("Unknown format 'PRE_AUTHORIZED'"), "{error}");
    }
}
