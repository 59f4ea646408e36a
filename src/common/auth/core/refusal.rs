//! Reasons for refusing a call, and the messages that clients receive (gateway-behaviour §6,
//! rest-v2 §4).

use beegate_model::ErrorCause;

/// The reason for refusing a call. It contains no secret.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    /// The call carries no token.
    #[error("no token")]
    Missing,
    /// The credentials cannot be parsed.
    #[error("malformed credentials: {0}")]
    Malformed(&'static str),
    /// The signature algorithm is not accepted, or does not match the key.
    #[error("signed by an algorithm that is not accepted")]
    Algorithm,
    /// The identity provider publishes no key with the token's key id.
    #[error("the identity provider publishes no such key")]
    UnknownKey,
    /// The identity provider's keys could not be fetched, and none are cached.
    #[error("the identity provider's keys are not available")]
    NoKeys,
    /// The signature does not match.
    #[error("wrong signature")]
    Signature,
    /// The RSA key is too short for the token's algorithm.
    #[error("the identity provider's RSA key has fewer than 2048 bits")]
    ShortKey,
    /// The token has expired.
    #[error("expired")]
    Expired,
    /// A claim is invalid.
    #[error("claim {0}")]
    Claims(&'static str),
    /// The token has a valid signature, but another issuer. The text names both issuers.
    #[error("{0}")]
    Issuer(Box<str>),
    /// Identity refused to return the caller's tenants.
    #[error("the caller's tenants are not available")]
    Tenants,
    /// Identity gave no verdict on the caller's tenants, and none are cached.
    #[error("the caller's tenants are not available")]
    NoTenants,
    /// The call carries no user name and password.
    #[error("no user and password")]
    NoCredentials,
    /// The user does not exist, or the password is wrong.
    #[error("wrong user or password")]
    Password,
    /// The queue of credential checks is full.
    #[error("too many passwords are being checked")]
    Busy,
    /// The connection has no client certificate.
    #[error("no client certificate")]
    NoCertificate,
    /// The call carries neither a password nor a token for the cluster to verify.
    #[error("no Basic or Bearer credentials")]
    NoAuthorization,
    /// The cluster rejected the credentials.
    #[error("rejected by the cluster")]
    Rejected,
    /// The cluster accepted the token of a client whose id cannot be determined.
    #[error("the token's client id cannot be determined")]
    UnknownClient,
    /// The caller's name, groups or tenants changed while the call was open.
    #[error("the caller's groups or tenants have changed")]
    Changed,
    /// The credentials are valid, but nobody has granted the caller this physical tenant.
    #[error("the physical tenant is not granted")]
    PhysicalTenant,
    /// The cluster's REST API did not respond.
    #[error("the cluster's REST API is unavailable")]
    ClusterUnavailable,
    /// The cluster's REST API has no `/v2/authentication/me`.
    #[error("the cluster has no /v2/authentication/me")]
    NoUserEndpoint,
    /// The cluster's REST API accepts requests without credentials, so it proves nothing.
    #[error("the cluster's REST API is unprotected")]
    Unprotected,
}

impl Refusal {
    /// Whether the cluster said nothing about the credentials. A proxy in front of a failed
    /// cluster may respond to every request with 404 or 200.
    pub(crate) fn is_no_verdict(&self) -> bool {
        matches!(
            self,
            Self::ClusterUnavailable | Self::Busy | Self::NoUserEndpoint | Self::Unprotected
        )
    }

    /// All values of [`Refusal::reason`].
    pub const REASONS: [&'static str; 13] = [
        "missing",
        "malformed",
        "algorithm",
        "unknown-key",
        "no-keys",
        "signature",
        "expired",
        "claims",
        "tenants",
        "password",
        "busy",
        "rejected",
        "unavailable",
    ];

    /// The label in metrics.
    pub fn reason(&self) -> &'static str {
        match self {
            Self::Missing | Self::NoCredentials | Self::NoCertificate | Self::NoAuthorization => {
                "missing"
            }
            Self::Malformed(_) => "malformed",
            Self::Algorithm => "algorithm",
            Self::UnknownKey => "unknown-key",
            Self::NoKeys => "no-keys",
            Self::Signature | Self::ShortKey => "signature",
            Self::Expired => "expired",
            Self::Claims(_) | Self::Issuer(_) | Self::UnknownClient => "claims",
            Self::Tenants | Self::NoTenants => "tenants",
            Self::Password => "password",
            Self::Busy => "busy",
            Self::Rejected | Self::Changed | Self::PhysicalTenant => "rejected",
            Self::ClusterUnavailable | Self::NoUserEndpoint | Self::Unprotected => "unavailable",
        }
    }

    /// Whether the credentials could not be checked, as opposed to being invalid. The status is
    /// then UNAVAILABLE or 503 instead of UNAUTHENTICATED or 401.
    pub fn is_unavailable(&self) -> bool {
        matches!(
            self,
            Self::Busy
                | Self::NoKeys
                | Self::NoTenants
                | Self::ClusterUnavailable
                | Self::NoUserEndpoint
                | Self::Unprotected
        )
    }

    /// What an operator must repair, if the credentials could not be checked.
    pub fn cause(&self) -> Option<ErrorCause> {
        match self {
            Self::NoKeys => Some(ErrorCause::NoProviderKeys),
            Self::ClusterUnavailable | Self::NoUserEndpoint | Self::Unprotected => {
                Some(ErrorCause::NoClusterCheck)
            }
            _ => None,
        }
    }

    /// The message of the gRPC status.
    pub fn grpc_message(&self) -> &str {
        match self {
            Self::Missing => {
                "Expected bearer token at header with key [authorization], but found nothing"
            }
            Self::NoCredentials => {
                "Expected user and password at header with key [authorization], but found nothing"
            }
            Self::Malformed(_)
            | Self::Algorithm
            | Self::UnknownKey
            | Self::Signature
            | Self::ShortKey
            | Self::Expired
            | Self::Claims(_) => "Failed to parse bearer token, see cause for details",
            _ => self.rest_detail(),
        }
    }

    /// The `detail` of the REST problem.
    pub fn rest_detail(&self) -> &str {
        match self {
            Self::Missing | Self::NoCredentials => "Access Denied",
            Self::Malformed(_) => "error decoding jwt",
            Self::UnknownKey => "JWKS error",
            Self::NoKeys => {
                "Cannot verify credentials: the identity provider's keys are unavailable"
            }
            Self::Algorithm => "the token's signature algorithm is not accepted",
            Self::Signature | Self::ShortKey => "the token signature is invalid",
            Self::Expired => "the token has expired",
            Self::Claims(_) => "the provided claims are invalid",
            Self::Issuer(text) => text,
            Self::Tenants | Self::NoTenants => {
                "Expected Identity to provide authorized tenants, see cause for details"
            }
            Self::Password => "Wrong user or password",
            Self::Busy => "Too many passwords are being checked; try again later",
            Self::NoCertificate => "Expected a client certificate, but the connection has none",
            Self::NoAuthorization => {
                "Expected Basic or Bearer credentials at header with key [authorization], but \
                 found nothing"
            }
            Self::Rejected => "Invalid credentials",
            Self::UnknownClient => {
                "The token belongs to a client, but its id cannot be determined: set the gateway's \
                 `authentication.client_id_claim` to the cluster's client-id-claim"
            }
            Self::Changed => "The caller's groups or tenants have changed; repeat the call",
            Self::PhysicalTenant => {
                "These credentials are not valid for this physical tenant. Use `authentication.mode` \
                 cluster, or grant it in the gateway's `authentication.physical_tenants`"
            }
            Self::ClusterUnavailable => {
                "Cannot verify credentials: the cluster's REST API is unavailable; try again later"
            }
            Self::NoUserEndpoint => {
                "Cannot verify credentials: `rest.reads_from` has no /v2/authentication/me. Add the \
                 cluster's context path to it, if there is one. For a cluster without secondary \
                 storage or older than 8.8, choose another `authentication.mode`"
            }
            Self::Unprotected => {
                "Cannot verify credentials: the API at `rest.reads_from` accepts requests without \
                 any. Protect it, or choose another `authentication.mode`"
            }
        }
    }
}
