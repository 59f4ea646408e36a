//! The authorization data of a command: its caller and the caller's tenants (command-api §2.4).
//!
//! Brokers trust the gateway, so nothing here is signed. There are two encodings:
//!
//! - Brokers before 8.8 read the tenants from an unsigned JWT.
//! - Newer brokers read a MsgPack map of claims. They still accept a JWT, but turn every claim
//!   that is an object into null, including the token claims that mapping rules match.

use std::sync::LazyLock;

use base64::Engine as _;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::define::record;
use super::document::Document;
use super::property::{Record, Symbol};
use crate::error::DecodeError;
use crate::msgpack::json::{JsonDialect, document_from_json, msgpack_to_json};
use crate::msgpack::list_budget;
use beegate_model::{Authorization, BrokerCaller, DEFAULT_TENANT, Subject, Tenants};

record! {
    /// Authorization data of a command.
    pub struct AuthInfo {
        format: Symbol = "format" or Symbol::Borrowed(AuthInfo::UNKNOWN);
        auth_data: String = "authData" or String::new();
        + {
            claims: Document = "claims" or Document::empty();
        }
    }

    /// The tenants in a MsgPack map of claims.
    pub struct TenantsClaim {
        tenants: Vec<String> = "authorized_tenants" or vec![DEFAULT_TENANT.to_owned()];
    }

    /// The caller's name in a MsgPack map of claims.
    pub struct NameClaims {
        username: String = "authorized_username" or String::new();
        client_id: String = "authorized_client_id" or String::new();
    }
}

/// `{"alg":"none","typ":"JWT"}` and the dot after it.
const JWT_HEADER: &str = "eyJhbGciOiJub25lIiwidHlwIjoiSldUIn0.";

/// As the only tenant of an anonymous caller, this stands for all tenants. The embedded broker
/// reads it; other brokers let anonymous callers use all tenants anyway.
const ANY_TENANT: &str = "*";

/// The payload of the JWT, in the field order of the JVM gateway.
#[derive(Serialize)]
struct JwtPayload<'a> {
    iss: &'static str,
    aud: &'static str,
    sub: &'static str,
    authorized_tenants: Vec<&'a str>,
    /// Only the embedded broker reads it.
    #[serde(flatten)]
    subject: Option<&'a Subject>,
}

/// The claims for brokers from 8.8 on.
#[derive(Serialize)]
struct Claims<'a> {
    /// Read by the embedded broker. Other brokers look up the caller's tenants themselves.
    authorized_tenants: Vec<&'a str>,
    #[serde(flatten)]
    subject: &'a Subject,
    #[serde(flatten)]
    directory: Option<Directory>,
}

/// Whether the cluster stores its users and groups itself. If it does, brokers reject an
/// authorization for a user or group that does not exist.
#[derive(Serialize)]
struct Directory {
    is_camunda_users_enabled: bool,
    is_camunda_groups_enabled: bool,
}

impl Directory {
    /// JVM gateways take both flags from their authentication method: with OIDC the identity
    /// provider owns the users, and also the groups if a claim lists them. Anonymous callers and
    /// certificates do not reveal the cluster's method, so brokers skip the check for them.
    fn of(subject: &Subject) -> Option<Self> {
        let oidc = !subject.token.is_empty();
        (oidc || subject.username.is_some()).then(|| Self {
            is_camunda_users_enabled: !oidc,
            is_camunda_groups_enabled: !oidc || subject.groups.is_none(),
        })
    }
}

#[derive(Deserialize)]
struct JwtTenants {
    authorized_tenants: Vec<String>,
}

impl AuthInfo {
    const UNKNOWN: &'static str = "UNKNOWN";
    const JWT: &'static str = "JWT";

    /// The authorization of a caller with access to `tenants`.
    pub fn of<T: AsRef<str>>(subject: &Subject, tenants: &[T]) -> Authorization {
        Authorization::new(Self::for_tenants(tenants), Self::with_claims(subject, tenants))
    }

    /// The authorization of an unauthenticated caller, for the default tenant.
    pub fn anonymous() -> Authorization {
        static BYTES: LazyLock<Bytes> =
            LazyLock::new(|| AuthInfo::with_claims(&Subject::anonymous(), &[DEFAULT_TENANT]));
        Authorization::new(Self::default_tenant(), Bytes::from_static(&BYTES))
    }

    /// The authorization of an unauthenticated caller who may use all tenants.
    pub fn unrestricted() -> Authorization {
        static BOTH: LazyLock<Authorization> = LazyLock::new(|| {
            let subject = Subject::anonymous();
            let legacy = AuthInfo::jwt(&[ANY_TENANT], Some(&subject));
            AuthInfo::of(&subject, &[ANY_TENANT]).with_legacy(legacy)
        });
        BOTH.clone()
    }

    /// The authorization of commands that the gateway itself issues.
    pub fn own() -> Authorization {
        Self::unrestricted().with_legacy(Self::unknown())
    }

    /// Authorization data for brokers before 8.8.
    pub fn for_tenants<T: AsRef<str>>(tenants: &[T]) -> Bytes {
        Self::jwt(tenants, None)
    }

    /// [`AuthInfo::for_tenants`] of the default tenant, as sent without multi-tenancy.
    pub fn default_tenant() -> Bytes {
        static BYTES: LazyLock<Bytes> = LazyLock::new(|| AuthInfo::for_tenants(&[DEFAULT_TENANT]));
        // Clones of static bytes need no reference count, which all threads would write to.
        Bytes::from_static(&BYTES)
    }

    /// Empty authorization data, which brokers before 8.8 read as "default tenant only". Sent with
    /// REST job activations and the gateway's own commands.
    pub fn unknown() -> Bytes {
        Bytes::from_static(b"\x82\xa6format\xa7UNKNOWN\xa8authData\xa0")
    }

    fn jwt<T: AsRef<str>>(tenants: &[T], subject: Option<&Subject>) -> Bytes {
        let payload = JwtPayload {
            iss: "zeebe-gateway",
            aud: "zeebe-broker",
            sub: "zeebe-client",
            authorized_tenants: tenants.iter().map(AsRef::as_ref).collect(),
            subject,
        };
        let payload = serde_json::to_vec(&payload).expect("strings and JSON always serialize");
        let mut token = JWT_HEADER.to_owned();
        BASE64_URL_SAFE_NO_PAD.encode_string(payload, &mut token);
        token.push('.');
        Self { format: Symbol::Borrowed(Self::JWT), auth_data: token, ..Self::default() }.to_bytes()
    }

    fn with_claims<T: AsRef<str>>(subject: &Subject, tenants: &[T]) -> Bytes {
        let claims = Claims {
            authorized_tenants: tenants.iter().map(AsRef::as_ref).collect(),
            subject,
            directory: Directory::of(subject),
        };
        let claims = serde_json::to_string(&claims).expect("strings and JSON always serialize");
        let claims = document_from_json(&claims, JsonDialect::Strict)
            .expect("serde_json parsed the token, with tighter limits than the transcoder's");
        Self { claims, ..Self::default() }.to_bytes()
    }

    /// Reads authorization data. Like a broker, it rejects unknown formats immediately but does
    /// not inspect the claims before [`AuthInfo::tenants`].
    ///
    /// # Errors
    /// The data is empty, malformed or of a format other than UNKNOWN and JWT.
    pub fn parse(bytes: &Bytes) -> Result<Self, DecodeError> {
        let auth = Self::from_bytes(bytes)?;
        match auth.format.as_ref() {
            Self::UNKNOWN | Self::JWT => Ok(auth),
            _ => Err(invalid("unknown authorization format").in_property("format")),
        }
    }

    /// The authorized tenants. MsgPack claims that list none mean the default tenant.
    ///
    /// # Errors
    /// The token or the claims are malformed.
    pub fn tenants(&self) -> Result<Vec<String>, DecodeError> {
        if self.format == Self::UNKNOWN {
            return Ok(TenantsClaim::from_bytes(self.claims.as_msgpack())?.tenants);
        }
        let payload = self.jwt_payload()?;
        // Each tenant is quoted, so the quotes bound the size of the list before it is built.
        let quotes = payload.iter().filter(|byte| **byte == b'"').count();
        if quotes * size_of::<String>() > list_budget(payload.len()) {
            return Err(invalid("token lists too many tenants"));
        }
        let payload: JwtTenants = serde_json::from_slice(&payload)
            .map_err(|_| invalid("token does not list the authorized tenants"))?;
        Ok(payload.authorized_tenants)
    }

    /// The tenants in the authorization data of a command.
    ///
    /// # Errors
    /// Those of [`AuthInfo::parse`] and [`AuthInfo::tenants`].
    pub fn authorized_tenants(bytes: &Bytes) -> Result<Vec<String>, DecodeError> {
        Self::parse(bytes)?.tenants()
    }

    /// Whether it names no caller at all, like [`AuthInfo::unknown`].
    pub fn is_empty(&self) -> bool {
        self.format == Self::UNKNOWN && self.claims.is_empty()
    }

    /// The tenants that the gateway grants the caller.
    ///
    /// # Errors
    /// The token or the claims are malformed.
    pub fn granted_tenants(&self) -> Result<Tenants, DecodeError> {
        let listed = self.tenants()?;
        let all = listed == [ANY_TENANT] && self.subject()?.anonymous;
        Ok(if all { Tenants::All } else { Tenants::of(listed) })
    }

    /// Only the client id and user name in MsgPack claims. It costs less than [`AuthInfo::caller`].
    ///
    /// # Errors
    /// The claims are malformed.
    pub fn names(&self) -> Result<Subject, DecodeError> {
        let NameClaims { username, client_id } = NameClaims::from_bytes(self.claims.as_msgpack())?;
        let given = |name: String| (!name.is_empty()).then_some(name);
        Ok(Subject { username: given(username), client_id: given(client_id), ..Subject::default() })
    }

    /// The caller with its tenants.
    ///
    /// # Errors
    /// The token or the claims are malformed.
    pub fn caller(&self) -> Result<BrokerCaller, DecodeError> {
        Ok(BrokerCaller { subject: self.subject()?, tenants: self.granted_tenants()? })
    }

    fn subject(&self) -> Result<Subject, DecodeError> {
        let json = match self.format == Self::UNKNOWN {
            true => msgpack_to_json(self.claims.as_msgpack())?.into_bytes(),
            false => self.jwt_payload()?,
        };
        serde_json::from_slice(&json).map_err(|_| invalid("malformed claims"))
    }

    fn jwt_payload(&self) -> Result<Vec<u8>, DecodeError> {
        let payload = self.auth_data.split('.').nth(1).ok_or(invalid("token without claims"))?;
        let payload = BASE64_URL_SAFE_NO_PAD.decode(payload.trim_end_matches('='));
        payload.map_err(|_| invalid("token is not base64"))
    }
}

fn invalid(what: &'static str) -> DecodeError {
    DecodeError::Invalid { offset: 0, what }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use beegate_model::Release;

    fn jwt(token: String) -> Bytes {
        AuthInfo { format: "JWT".into(), auth_data: token, ..AuthInfo::default() }.to_bytes()
    }

    fn worker() -> Subject {
        let token = json!({"azp": "worker", "realm": {"roles": ["billing"]}, "level": 2.5});
        Subject { token: token.as_object().unwrap().clone(), ..Subject::client("worker") }
    }

    /// The claims for brokers from 8.8 on, decoded by an independent library.
    fn claims(authorization: &Authorization) -> Value {
        let bytes = authorization.for_release(Release::V8_8);
        assert!(bytes.starts_with(b"\x83\xa6format\xa7UNKNOWN\xa8authData\xa0\xa6claims"));
        rmp_serde::from_slice(AuthInfo::parse(bytes).unwrap().claims.as_msgpack()).unwrap()
    }

    #[test]
    fn unknown_is_the_default_record() {
        assert_eq!(AuthInfo::unknown(), AuthInfo::default().to_bytes());
        assert_eq!(AuthInfo::authorized_tenants(&AuthInfo::unknown()).unwrap(), ["<default>"]);
    }

    #[test]
    fn tenants_round_trip_in_both_encodings() {
        for tenants in [&[][..], &["<default>"], &["a", "b\"\\ü"]] {
            let authorization = AuthInfo::of(&worker(), tenants);
            for release in [Release::V8_7, Release::V8_8] {
                let bytes = authorization.for_release(release);
                assert_eq!(AuthInfo::authorized_tenants(bytes).unwrap(), tenants);
            }
        }
        assert_eq!(AuthInfo::default_tenant(), AuthInfo::for_tenants(&["<default>"]));
    }

    #[test]
    fn newer_brokers_get_msgpack_claims_and_older_ones_a_jwt() {
        let cases = [
            (Subject::anonymous(), json!({"authorized_anonymous_user": true})),
            (Subject::default(), json!({})),
            (Subject::client("certificate"), json!({"authorized_client_id": "certificate"})),
            (
                Subject::user("demo"),
                json!({
                    "authorized_username": "demo",
                    "is_camunda_users_enabled": true,
                    "is_camunda_groups_enabled": true,
                }),
            ),
            (
                worker(),
                json!({
                    "authorized_client_id": "worker",
                    "user_token_claims": worker().token,
                    "is_camunda_users_enabled": false,
                    "is_camunda_groups_enabled": true,
                }),
            ),
            (
                Subject { groups: Some(vec![]), ..worker() },
                json!({
                    "authorized_client_id": "worker",
                    "user_groups_claims": [],
                    "user_token_claims": worker().token,
                    "is_camunda_users_enabled": false,
                    "is_camunda_groups_enabled": false,
                }),
            ),
        ];
        for (subject, mut expected) in cases {
            expected["authorized_tenants"] = json!(["a"]);
            let authorization = AuthInfo::of(&subject, &["a"]);
            assert_eq!(claims(&authorization), expected);
            assert_eq!(authorization.for_release(Release::V8_7), &AuthInfo::for_tenants(&["a"]));
        }
        assert_eq!(AuthInfo::own().for_release(Release::V8_6), &AuthInfo::unknown());
        assert_eq!(claims(&AuthInfo::own())["authorized_anonymous_user"], true);
    }

    #[test]
    fn only_an_anonymous_caller_can_have_all_tenants() {
        for release in [Release::V8_7, Release::V8_8] {
            let granted = |authorization: Authorization| {
                let auth = AuthInfo::parse(authorization.for_release(release)).unwrap();
                auth.granted_tenants().unwrap()
            };
            assert_eq!(granted(AuthInfo::unrestricted()), Tenants::All);
            assert_eq!(granted(AuthInfo::anonymous()), Tenants::Default);
            let star = Tenants::Listed(vec!["*".to_owned()]);
            assert_eq!(granted(AuthInfo::of(&worker(), &["*"])), star);
        }
    }

    #[test]
    fn extreme_token_claims_are_encoded() {
        let nested = format!("{}{}", "[".repeat(126), "]".repeat(126));
        let token = format!(
            r#"{{"a":{nested},"b":18446744073709551615,"c":1e300,"d":123456789012345678901234567890}}"#
        );
        let subject = Subject { token: serde_json::from_str(&token).unwrap(), ..worker() };
        let claims = claims(&AuthInfo::of(&subject, &["a"]));
        assert_eq!(claims["user_token_claims"], Value::Object(subject.token));
    }

    #[test]
    fn malformed_data_is_rejected() {
        assert!(AuthInfo::parse(&Bytes::new()).is_err());
        assert!(AuthInfo::parse(&Bytes::from_static(&[0x80])).is_ok());
        let other = AuthInfo { format: "PRE_AUTHORIZED".into(), ..AuthInfo::default() };
        assert!(AuthInfo::parse(&other.to_bytes()).is_err());
        for token in ["", "x", "x.y.z", "e30.e30.", "x.IiI."] {
            let broken = jwt(token.to_owned());
            assert!(AuthInfo::authorized_tenants(&broken).is_err(), "{token}");
        }
        let truncated = Document::from_msgpack(Bytes::from_static(&[0x81])).unwrap();
        assert!(AuthInfo { claims: truncated, ..AuthInfo::default() }.tenants().is_err());
    }
}
