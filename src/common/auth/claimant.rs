//! Whose credentials a refused call claims to have.

use crate::core::credentials::{Credentials, bearer_token};
use crate::core::jwt::Claims;
use crate::core::principal::{PrincipalClaims, caller_name};
use beegate_model::Millis;

/// The claims in which identity providers name a caller. A cluster does not say which it reads.
const NAMES: [&str; 4] = ["preferred_username", "client_id", "azp", "sub"];

/// What credentials say about themselves. Nothing has verified it, so it may only label a refusal.
#[derive(Debug)]
pub struct Claimant {
    /// The caller's possible names, the most readable first.
    pub names: Vec<String>,
    /// Whether it is a token that has expired.
    pub is_expired: bool,
}

impl Claimant {
    /// Reads an `authorization` header; `None` if it has neither a password nor a JWT. `principal` is
    /// set if beegate names the bearers of tokens itself.
    pub(crate) fn of(
        header: &[u8],
        principal: Option<&PrincipalClaims>,
        wall: Millis,
    ) -> Option<Self> {
        if let Ok(Credentials { user, .. }) = Credentials::parse(header) {
            return Some(Self { names: vec![user], is_expired: false });
        }
        let claims = Claims::verified_elsewhere(bearer_token(header).unwrap_or(header)).ok()?;
        let subject = principal.and_then(|principal| principal.subject(&claims).ok());
        let names = match subject.as_ref().and_then(caller_name) {
            Some(name) => vec![name.to_owned()],
            None => {
                NAMES.iter().filter_map(|name| claims.string(name)).map(str::to_owned).collect()
            }
        };
        Some(Self { names, is_expired: matches!(claims.expiry(), Ok(Some(at)) if at <= wall) })
    }
}
