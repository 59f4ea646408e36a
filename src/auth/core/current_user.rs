//! The response of a cluster's `GET /v2/authentication/me`, and the subject that follows from it.

use serde::Deserialize;

use super::jwt::Claims;
use super::principal::PrincipalClaims;
use super::refusal::Refusal;
use beegate_model::Subject;

/// Claims in which identity providers name the OAuth client: RFC 9068, OpenID Connect, Entra ID
/// (version 1) and Okta.
const CLIENT_ID_CLAIMS: [&str; 4] = ["client_id", "azp", "appid", "cid"];

/// The caller, as the cluster resolved it.
#[derive(Debug, Deserialize)]
pub struct CurrentUser {
    /// Null or absent for a client, whose id is not part of the response.
    username: Option<String>,
    tenants: Option<Vec<Tenant>>,
    groups: Option<Vec<String>>,
}

#[derive(Debug, Deserialize)]
struct Tenant {
    #[serde(rename = "tenantId")]
    id: String,
}

impl CurrentUser {
    /// The ids of the caller's tenants, sorted.
    #[must_use]
    pub fn tenants(&self) -> Vec<String> {
        sorted(self.tenants.iter().flatten().map(|tenant| &tenant.id))
    }

    /// The claims for brokers. `claims` are those of the caller's token, if it sent one.
    ///
    /// # Errors
    /// [`Refusal::UnknownClient`] if the caller is a client whose id cannot be determined, and
    /// [`Refusal::Claims`] if a configured claim has the wrong type.
    pub fn subject(
        &self,
        claims: Option<&Claims>,
        principal: &PrincipalClaims,
    ) -> Result<Subject, Refusal> {
        let username = self.username.as_deref().filter(|name| !name.is_empty());
        let Some(claims) = claims else {
            return username.map(Subject::user).ok_or(Refusal::Rejected);
        };
        let subject = match username {
            Some(name) => Subject::user(name),
            None => Subject::client(&client_id(claims, principal)?),
        };
        // If the cluster reads groups from tokens, brokers know them only from the command.
        let resolved = Some(sorted(self.groups.iter().flatten())).filter(|all| !all.is_empty());
        let groups = principal.groups(claims)?.or(resolved);
        Ok(Subject { groups, token: claims.stable(), ..subject })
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
