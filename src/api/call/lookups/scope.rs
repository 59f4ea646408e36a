//! Whose answer it is: the scope of a caller.

use std::sync::LazyLock;

use sha2::{Digest as _, Sha256};
use uuid::Uuid;

use super::Cookie;
use beegate_access::Scope;
use beegate_actors::gateway::Gateway;

/// Keeps the digest of a password from being compared with those of guessed ones.
static SALT: LazyLock<Uuid> = LazyLock::new(Uuid::new_v4);

pub(super) fn scope_of_session(gateway: &Gateway, cookie: Cookie<'_>) -> Scope {
    scope(gateway, ["session", cookie.physical_tenant.unwrap_or_default()], cookie.header)
}

/// After a purge, a restore or a reinstallation, every caller has a new scope. So it has while
/// brokers have appeared that may be of another installation.
pub(super) fn scope(gateway: &Gateway, kind: [&str; 2], caller: &[u8]) -> Scope {
    let view = gateway.view();
    let installation = (view.cluster_id.as_deref(), view.replaced_at, &view.unconfirmed_brokers);
    // JSON quotes each text, so the parts cannot run into each other.
    let place = serde_json::to_vec(&(kind, &**gateway.physical_tenant(), installation));
    let place = place.expect("it has no map");
    Sha256::new().chain_update(*SALT).chain_update(place).chain_update(caller).finalize().into()
}
