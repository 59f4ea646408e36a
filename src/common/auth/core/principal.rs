//! Resolves the user or client of a token, and its groups, as a cluster of 8.8 or later does.

use super::jwt::Claims;
use super::refusal::Refusal;
use beegate_config::{Authentication, ClaimPath};
use beegate_model::Subject;

/// The claims that identify a caller. An empty path selects nothing.
#[derive(Clone, Debug, Default)]
pub struct PrincipalClaims {
    /// The claim with a user's name.
    pub username: ClaimPath,
    /// The claim with a client's id.
    pub client_id: ClaimPath,
    /// The claim with the caller's groups.
    pub groups: ClaimPath,
    /// Whether a token that has both a name and a client id belongs to the user.
    pub prefer_username: bool,
    /// The claims that brokers do not get.
    pub omitted: Vec<String>,
}

impl PrincipalClaims {
    /// The configured claims.
    pub fn new(settings: &Authentication) -> Self {
        Self {
            username: settings.username_claim.clone(),
            client_id: settings.client_id_claim.clone(),
            groups: settings.groups_claim.clone(),
            prefer_username: settings.prefer_username_claim,
            omitted: settings.omitted_claims.clone(),
        }
    }

    /// The subject of a token. It has neither name nor client id if the token has neither claim.
    ///
    /// # Errors
    /// [`Refusal::Claims`] if a claim has the wrong type.
    pub fn subject(&self, claims: &Claims) -> Result<Subject, Refusal> {
        let username = string(claims, &self.username, "with the username is not a string")?;
        let client_id = self.client_id(claims)?;
        let is_user = client_id.is_none() || (self.prefer_username && username.is_some());
        let (username, client_id) = if is_user { (username, None) } else { (None, client_id) };
        let groups = self.groups(claims)?;
        let token = claims.stable(&self.omitted);
        Ok(Subject { username, client_id, groups, token, ..Subject::default() })
    }

    pub(super) fn client_id(&self, claims: &Claims) -> Result<Option<String>, Refusal> {
        string(claims, &self.client_id, "with the client id is not a string")
    }

    /// `None` if no claim is configured. A token that lacks the claim has no groups.
    pub(super) fn groups(&self, claims: &Claims) -> Result<Option<Vec<String>>, Refusal> {
        if self.groups.is_empty() {
            return Ok(None);
        }
        let groups = claims.strings_at(&self.groups);
        let groups = groups.ok_or(Refusal::Claims("with the groups is not a list of strings"))?;
        Ok(Some(groups.into_iter().map(str::to_owned).collect()))
    }
}

/// A caller's name in quotas, logs and problems, in every mode: the client or user that the brokers
/// see. Mode `identity` also accepts tokens that name neither.
pub fn caller_name(subject: &Subject) -> Option<&str> {
    let claim = |name| subject.token.get(name)?.as_str();
    let principal = subject.client_id.as_deref().or(subject.username.as_deref());
    principal.or_else(|| claim("preferred_username")).or_else(|| claim("sub"))
}

fn string(
    claims: &Claims,
    path: &ClaimPath,
    problem: &'static str,
) -> Result<Option<String>, Refusal> {
    match claims.select(path)[..] {
        [] => Ok(None),
        [serde_json::Value::String(value)] => Ok(Some(value.clone())),
        _ => Err(Refusal::Claims(problem)),
    }
}

#[cfg(test)]
mod tests;
