//! The caller of a command, in the forms that brokers read.

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::release::Release;

/// Name of the tenant that exists without multi-tenancy (command-api §2.6).
pub const DEFAULT_TENANT: &str = "<default>";

/// The caller, as the claims that brokers from 8.8 on check. They reject an authenticated caller
/// that has neither a username nor a client id.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Subject {
    /// The name of a user.
    #[serde(rename = "authorized_username", skip_serializing_if = "Option::is_none")]
    pub username: Option<String>,
    /// The client id of an application. Brokers prefer it to the username.
    #[serde(rename = "authorized_client_id", skip_serializing_if = "Option::is_none")]
    pub client_id: Option<String>,
    /// Authentication is off. Brokers skip all checks for such a caller.
    #[serde(rename = "authorized_anonymous_user", skip_serializing_if = "std::ops::Not::not")]
    pub anonymous: bool,
    /// The groups in the caller's token. With `None`, brokers look up the stored groups.
    #[serde(rename = "user_groups_claims", skip_serializing_if = "Option::is_none")]
    pub groups: Option<Vec<String>>,
    /// The claims of the caller's token, for the cluster's mapping rules.
    #[serde(rename = "user_token_claims", skip_serializing_if = "Map::is_empty")]
    pub token: Map<String, Value>,
}

impl Subject {
    /// A caller of a gateway without authentication, or the gateway itself.
    pub fn anonymous() -> Self {
        Self { anonymous: true, ..Self::default() }
    }

    /// The user with this name.
    pub fn user(name: &str) -> Self {
        Self { username: Some(name.to_owned()), ..Self::default() }
    }

    /// The application with this client id.
    pub fn client(id: &str) -> Self {
        Self { client_id: Some(id.to_owned()), ..Self::default() }
    }
}

/// The tenants whose data a caller may use.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Tenants {
    /// The default tenant only.
    Default,
    /// The listed tenants. No name has a special meaning.
    Listed(Vec<String>),
    /// All tenants.
    All,
}

impl Tenants {
    /// The tenants in a list.
    pub fn of(listed: Vec<String>) -> Self {
        if listed == [DEFAULT_TENANT] { Self::Default } else { Self::Listed(listed) }
    }

    /// Whether `tenant` is one of them.
    pub fn contains(&self, tenant: &str) -> bool {
        match self {
            Self::All => true,
            Self::Default => tenant == DEFAULT_TENANT,
            Self::Listed(tenants) => tenants.iter().any(|listed| listed == tenant),
        }
    }

    /// The tenants that the caller is assigned to. One that may use all has the default tenant.
    pub fn assigned(&self) -> Vec<String> {
        match self {
            Self::Listed(tenants) => tenants.clone(),
            Self::Default | Self::All => vec![DEFAULT_TENANT.to_owned()],
        }
    }
}

/// A caller that a gateway has authenticated, as the embedded broker receives it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BrokerCaller {
    /// Who it is.
    pub subject: Subject,
    /// The tenants that the gateway grants it.
    pub tenants: Tenants,
}

/// The encoded AuthInfo of a command, for brokers of every release.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Authorization {
    /// For brokers before 8.8, which read only the caller's tenants.
    legacy: Bytes,
    /// For brokers from 8.8 on, which check the caller.
    claims: Bytes,
    /// Whether one of beegate's commands or pages calls the embedded broker, which can do
    /// everything in any release. It grants no permission, and is not sent.
    is_own_tool: bool,
    /// Whether only brokers before 8.8 may get it. It is not sent.
    is_for_old_brokers: bool,
}

impl Authorization {
    /// Combines the encodings for brokers before 8.8 and from 8.8 on.
    pub fn new(legacy: Bytes, claims: Bytes) -> Self {
        Self { legacy, claims, is_own_tool: false, is_for_old_brokers: false }
    }

    /// Replaces the encoding for brokers before 8.8.
    pub fn with_legacy(self, legacy: Bytes) -> Self {
        Self { legacy, ..self }
    }

    /// Sets [`Self::is_own_tool`].
    pub fn with_own_tool(self, is_own_tool: bool) -> Self {
        Self { is_own_tool, ..self }
    }

    /// Whether the command may be newer than the release that the embedded broker announces.
    pub fn is_own_tool(&self) -> bool {
        self.is_own_tool
    }

    /// Keeps an anonymous call from the brokers that have users, and would skip all checks for it.
    pub fn limit_to_old_brokers(&mut self) {
        self.is_for_old_brokers = true;
    }

    /// Whether the call is kept from brokers of this release.
    pub fn is_too_old_for(&self, release: Release) -> bool {
        self.is_for_old_brokers && release >= Release::V8_8
    }

    /// The encoding for a broker of this release.
    pub fn for_release(&self, release: Release) -> &Bytes {
        if release < Release::V8_8 { &self.legacy } else { &self.claims }
    }

    /// The length of the longer encoding.
    pub fn size(&self) -> usize {
        self.legacy.len().max(self.claims.len())
    }
}

impl From<Bytes> for Authorization {
    /// Uses one encoding for all releases.
    fn from(bytes: Bytes) -> Self {
        Self::new(bytes.clone(), bytes)
    }
}
