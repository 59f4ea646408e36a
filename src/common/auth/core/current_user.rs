//! The response of a cluster's `GET /v2/authentication/me`, and the subject that follows from it.

use serde::Deserialize;
use serde_json::Value;

use super::jwt::Claims;
use super::principal::PrincipalClaims;
use super::refusal::Refusal;
use beegate_model::Subject;

/// Claims in which identity providers name the OAuth client: RFC 9068, OpenID Connect, Entra ID
/// (version 1) and Okta.
const CLIENT_ID_CLAIMS: [&str; 4] = ["client_id", "azp", "appid", "cid"];

/// Where a cluster with OIDC takes a caller's groups from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GroupSource {
    /// It stores them. Brokers look them up, unless a command lists groups.
    Cluster,
    /// From a claim. Brokers know them only from the command, where even an empty list counts.
    Token,
}

impl GroupSource {
    /// Its name in the log.
    pub fn name(self) -> &'static str {
        match self {
            Self::Cluster => "cluster",
            Self::Token => "token",
        }
    }
}

/// The caller, as the cluster resolved it.
#[derive(Debug, Deserialize)]
pub struct CurrentUser {
    /// Null or absent for a client, whose id is not part of the response.
    pub username: Option<String>,
    #[serde(rename = "isAnonymous")]
    is_anonymous: Option<bool>,
    tenants: Option<Vec<Tenant>>,
    /// The ids of its groups.
    pub groups: Option<Vec<String>>,
    /// The ids of its roles.
    pub roles: Option<Vec<String>>,
}

#[derive(Debug, Deserialize)]
struct Tenant {
    #[serde(rename = "tenantId")]
    id: String,
}

impl CurrentUser {
    /// Whether the API is open. Camunda says so from 8.10.10 on, and beegate 0.2.0 only by the name.
    pub fn is_anonymous(&self) -> bool {
        self.is_anonymous.unwrap_or(self.username.as_deref() == Some("anonymous"))
    }

    /// Whether the response has a list of tenants, even an empty one.
    pub fn lists_tenants(&self) -> bool {
        self.tenants.is_some()
    }

    /// The ids of the caller's tenants, sorted.
    pub fn tenants(&self) -> Vec<String> {
        sorted(self.tenants.iter().flatten().map(|tenant| &tenant.id))
    }

    /// The claims for brokers. `claims` are those of the caller's token, if it sent one.
    /// `source` is `None` if the cluster has not revealed it.
    ///
    /// # Errors
    /// [`Refusal::UnknownClient`] if the caller is a client whose id cannot be determined, and
    /// [`Refusal::Claims`] if a configured claim has the wrong type.
    pub fn subject(
        &self,
        claims: Option<&Claims>,
        principal: &PrincipalClaims,
        source: Option<GroupSource>,
    ) -> Result<Subject, Refusal> {
        let username = self.username.as_deref().filter(|name| !name.is_empty());
        let Some(claims) = claims else {
            return username.map(Subject::user).ok_or(Refusal::Rejected);
        };
        let subject = match username {
            Some(name) => Subject::user(name),
            None => Subject::client(&client_id(claims, principal)?),
        };
        let token = claims.stable(&principal.omitted);
        let resolved = sorted(self.groups.iter().flatten());
        let in_token = |group: &String| token.values().any(|claim| mentions(claim, group));
        let from_token = match source {
            Some(source) => source == GroupSource::Token,
            None => !resolved.is_empty() && resolved.iter().all(in_token),
        };
        let groups = principal.groups(claims)?.or(from_token.then_some(resolved));
        Ok(Subject { groups, token, ..subject })
    }
}

fn mentions(claim: &Value, group: &str) -> bool {
    match claim {
        Value::Array(items) => items.iter().any(|item| mentions(item, group)),
        Value::Object(members) => members.values().any(|member| mentions(member, group)),
        scalar => scalar == group,
    }
}

/// The configured claim, or else the well-known ones if they agree.
fn client_id(claims: &Claims, principal: &PrincipalClaims) -> Result<String, Refusal> {
    if !principal.client_id.is_empty() {
        return principal.client_id(claims)?.ok_or(Refusal::UnknownClient);
    }
    let mut ids = CLIENT_ID_CLAIMS.iter().filter_map(|name| claims.string(name));
    let first = ids.next().filter(|first| ids.all(|other| other == *first));
    first.map(str::to_owned).ok_or(Refusal::UnknownClient)
}

/// The cluster returns sets in no fixed order, which must not look like a change.
fn sorted<'a>(items: impl Iterator<Item = &'a String>) -> Vec<String> {
    let mut items: Vec<String> = items.cloned().collect();
    items.sort_unstable();
    items
}
