//! Who a command is for, as its broker reads it.

use bytes::Bytes;
use serde::Serialize;
use serde_json::{Map, Value};

use super::Release;

/// Who calls, in the claims that brokers from 8.8 on check. A caller who was authenticated but has
/// neither name nor client id is nobody, and they refuse it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Subject {
    /// A user's name.
    #[serde(rename = "authorized_username", skip_serializing_if = "Option::is_none")]
    pub username: Option<String>,
    /// A program's client id.
    #[serde(rename = "authorized_client_id", skip_serializing_if = "Option::is_none")]
    pub client_id: Option<String>,
    /// Nobody was asked who calls. Such a caller may do everything.
    #[serde(rename = "authorized_anonymous_user", skip_serializing_if = "std::ops::Not::not")]
    pub anonymous: bool,
    /// The caller's groups, where a token names them.
    #[serde(rename = "user_groups_claims", skip_serializing_if = "Option::is_none")]
    pub groups: Option<Vec<String>>,
    /// What the token says of its bearer, for the cluster's mapping rules.
    #[serde(rename = "user_token_claims", skip_serializing_if = "Map::is_empty")]
    pub token: Map<String, Value>,
}

impl Subject {
    /// Whoever calls a gateway that asks nobody, and the gateway itself.
    #[must_use]
    pub fn anonymous() -> Self {
        Self { anonymous: true, ..Self::default() }
    }

    /// A user of this name.
    #[must_use]
    pub fn user(name: &str) -> Self {
        Self { username: Some(name.to_owned()), ..Self::default() }
    }

    /// A program with this client id.
    #[must_use]
    pub fn client(id: &str) -> Self {
        Self { client_id: Some(id.to_owned()), ..Self::default() }
    }
}

/// The MsgPack AuthInfo of a command, for every release of a broker.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Authorization {
    /// For brokers that only ask for the caller's tenants.
    tenants: Bytes,
    /// For those that check the caller, from 8.8 on.
    subject: Bytes,
}

impl Authorization {
    /// Of these two.
    #[must_use]
    pub fn new(tenants: Bytes, subject: Bytes) -> Self {
        Self { tenants, subject }
    }

    /// The same with something else for brokers before 8.8.
    #[must_use]
    pub fn with_legacy(self, tenants: Bytes) -> Self {
        Self { tenants, ..self }
    }

    /// What a broker of this release gets.
    #[must_use]
    pub fn for_release(&self, release: Release) -> &Bytes {
        if release < Release::V8_8 { &self.tenants } else { &self.subject }
    }

    /// Bytes that the larger one takes.
    #[must_use]
    pub fn size(&self) -> usize {
        self.tenants.len().max(self.subject.len())
    }
}

impl From<Bytes> for Authorization {
    /// The same for all.
    fn from(bytes: Bytes) -> Self {
        Self { tenants: bytes.clone(), subject: bytes }
    }
}
