//! Access that a reload of the configuration, or the identity provider, can withdraw while a call
//! is still open.

use std::fmt;
use std::future::pending;
use std::sync::Arc;

use tokio::sync::watch;

use super::core::Refusal;
use super::core::jwt::Claims;
use super::core::mapping::Mapping;
use super::identity::Identity;
use super::passwords::Passwords;
use super::tokens::Tokens;
use beegate_config::User;
use beegate_model::Principal;

/// The settings of authentication that can be reloaded.
#[derive(PartialEq)]
pub(super) struct Rights {
    pub(super) users: Vec<User>,
    pub(super) mapping: Mapping,
}

/// A caller, as those settings refer to it.
pub(super) enum Holder {
    User { name: String, authorization: Box<[u8]>, passwords: Arc<Passwords> },
    Token { authorization: Box<[u8]>, tokens: Arc<Tokens>, withdrawals: watch::Receiver<()> },
    Certificate(Principal),
}

impl Rights {
    fn user(&self, holder: &Holder) -> Option<&User> {
        let Holder::User { name, .. } = holder else { return None };
        self.users.iter().find(|user| user.name == *name)
    }

    /// Checks a user's password again if its hash has changed. Hashes are salted, so the password
    /// may be the same.
    async fn check_password(&self, holder: &Holder, before: &Self) -> Result<(), Refusal> {
        let Holder::User { authorization, passwords, .. } = holder else { return Ok(()) };
        let hash = &self.user(holder).ok_or(Refusal::Password)?.password_hash;
        if before.user(holder).is_some_and(|user| user.password_hash == *hash) {
            return Ok(());
        }
        passwords.confirm(authorization, hash).await
    }

    fn tenants(&self, holder: &Holder) -> Vec<String> {
        let mut tenants = match holder {
            Holder::User { name, .. } => self.mapping.for_user(name),
            Holder::Certificate(principal) => self.mapping.for_certificate(principal),
            Holder::Token { authorization, .. } => Claims::verified_elsewhere(authorization)
                .map_or_else(|_| Vec::new(), |claims| self.mapping.for_claims(&claims)),
        };
        tenants.extend(self.user(holder).iter().flat_map(|user| user.tenants.clone()));
        tenants
    }
}

/// What has been granted to the caller of one poll or stream.
#[derive(Clone)]
pub struct Grant {
    holder: Arc<Holder>,
    /// The tenants with which the call began.
    tenants: Option<Arc<[String]>>,
    /// `None` if no reload can take anything from the caller.
    reloads: Option<Reloads>,
}

/// The settings with which a call began, and their successors.
#[derive(Clone)]
struct Reloads {
    granted: Arc<Rights>,
    changes: watch::Receiver<Arc<Rights>>,
}

impl fmt::Debug for Grant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Grant").finish_non_exhaustive()
    }
}

impl Grant {
    pub(super) fn new(holder: Holder, rights: Option<watch::Receiver<Arc<Rights>>>) -> Self {
        let reloads = rights.map(|mut changes| {
            let granted = Arc::clone(&changes.borrow_and_update());
            Reloads { granted, changes }
        });
        Self { holder: Arc::new(holder), tenants: None, reloads }
    }

    /// Notes the tenants with which the caller was accepted.
    pub fn with_tenants(self, identity: &Identity) -> Self {
        Self { tenants: identity.tenants.clone(), ..self }
    }

    /// Resolves when the caller's access is withdrawn, wholly or for one of its tenants.
    pub async fn revoked(self) -> Refusal {
        let Self { holder, tenants, reloads } = self;
        let reloaded = reloaded(&holder, reloads);
        let Holder::Token { authorization, tokens, withdrawals } = &*holder else {
            return reloaded.await;
        };
        let tenants = tenants.as_deref().unwrap_or_default();
        tokio::select! {
            refusal = reloaded => refusal,
            refusal = tokens.revoked(authorization, withdrawals.clone(), tenants) => refusal,
        }
    }
}

/// Resolves when a reload removes the user, changes its password or takes a tenant from the
/// caller. It compares settings first, because checking all passwords again would take minutes.
async fn reloaded(holder: &Holder, reloads: Option<Reloads>) -> Refusal {
    let Some(Reloads { mut granted, mut changes }) = reloads else { return pending().await };
    while changes.changed().await.is_ok() {
        let current = Arc::clone(&changes.borrow_and_update());
        let tenants = current.tenants(holder);
        if granted.tenants(holder).iter().any(|tenant| !tenants.contains(tenant)) {
            return Refusal::Changed;
        }
        if let Err(refusal) = current.check_password(holder, &granted).await {
            return refusal;
        }
        granted = current;
    }
    pending().await
}
