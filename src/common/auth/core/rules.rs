//! The claims that a token must have to be accepted (gateway-behaviour §6).

use super::jwt::Claims;
use super::principal::PrincipalClaims;
use super::refusal::Refusal;
use beegate_config::{ClaimPath, SecretUrl};
use beegate_model::text::shortened;
use beegate_model::{Millis, Subject};

/// Requirements on claims.
#[derive(Clone, Debug, Default)]
pub struct Rules {
    /// The token must name at least one of these audiences.
    pub audiences: Vec<String>,
    /// The required issuer, if it is checked.
    pub issuer: Option<String>,
    /// The claim with the caller's tenants, if they come from the token.
    pub tenants_claim: Option<ClaimPath>,
    /// The claims that identify the caller to brokers.
    pub principal: PrincipalClaims,
    /// Whether a token must name a user or a client, as from 8.8 on.
    pub needs_principal: bool,
    /// How long a token is accepted after its `exp`.
    pub skew: Millis,
    /// How long a token is accepted before its `nbf`.
    pub nbf_skew: Millis,
}

/// An accepted token.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Verified {
    /// Its expiry in wall-clock time, including the skew.
    pub expires: Millis,
    /// The claims that brokers receive.
    pub subject: Subject,
    /// Its tenants, if [`Rules::tenants_claim`] is set.
    pub tenants: Option<Vec<String>>,
}

impl Rules {
    /// Checks the claims of a token with a valid signature. `wall` is the wall-clock time.
    ///
    /// # Errors
    /// [`Refusal::Expired`], [`Refusal::Claims`] and [`Refusal::Issuer`]. A token without `exp` is
    /// refused, because it would be valid forever.
    pub fn check(&self, claims: &Claims, wall: Millis) -> Result<Verified, Refusal> {
        let expires = claims.expiry()?.ok_or(Refusal::Claims("exp is missing"))? + self.skew;
        if expires <= wall {
            return Err(Refusal::Expired);
        }
        let not_before = claims.time("nbf", "nbf is not a timestamp")?;
        if not_before.is_some_and(|nbf| nbf > wall + self.nbf_skew) {
            return Err(Refusal::Claims("nbf is in the future"));
        }
        let audiences = claims.strings("aud").ok_or(Refusal::Claims("aud is missing"))?;
        if !audiences.iter().any(|one| self.audiences.iter().any(|known| known == one)) {
            return Err(Refusal::Claims("aud names another audience"));
        }
        if let Some(issuer) = &self.issuer
            && !claims.string("iss").is_some_and(|found| is_same_issuer(found, issuer))
        {
            let found = shortened(claims.string("iss").unwrap_or_default());
            let found = found.escape_debug();
            let issuer = SecretUrl::from(issuer);
            let text =
                format!("the token's issuer is '{found}', but authentication.issuer is '{issuer}'");
            return Err(Refusal::Issuer(text.into()));
        }
        // A token without the claim has no tenants.
        let tenants = self.tenants_claim.as_ref().map(|path| {
            let tenants = claims.strings_at(path).unwrap_or_default();
            tenants.into_iter().map(str::to_owned).collect()
        });
        let subject = self.principal.subject(claims)?;
        let principal = subject.client_id.as_ref().or(subject.username.as_ref());
        if self.needs_principal && principal.is_none_or(String::is_empty) {
            return Err(Refusal::Claims("of username_claim or client_id_claim is missing"));
        }
        Ok(Verified { expires, subject, tenants })
    }
}

/// Whether two issuers differ at most by a final slash, which Camunda ignores after 8.10.9.
pub(crate) fn is_same_issuer(one: &str, other: &str) -> bool {
    one.trim_suffix('/') == other.trim_suffix('/')
}
