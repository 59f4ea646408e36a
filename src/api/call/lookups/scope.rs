//! Whose answer it is: the scope of a caller.
//!
//! A scope is the digest of a description of the caller and of the cluster. Hashing would be a large
//! part of a call, so each thread keeps the digests of its recent descriptions. It finds one only by
//! the whole description, and keeps none that may have credentials.

use std::cell::RefCell;
use std::sync::LazyLock;

use hashlink::LruCache;
use sha2::{Digest as _, Sha256};
use uuid::Uuid;

use super::Cookie;
use beegate_access::Scope;
use beegate_actors::gateway::Gateway;
use beegate_model::ClusterView;

/// Maximum number of descriptions that a thread keeps.
const KEPT_MAX: usize = 256;
/// Maximum size of a description that is kept, in bytes.
const KEPT_BYTES_MAX: usize = 8 << 10;
/// Room for the parts of a usual description, besides the caller.
const PLACE_BYTES: usize = 160;

/// Keeps the digest of a password from being compared with those of guessed ones.
static SALT: LazyLock<Uuid> = LazyLock::new(Uuid::new_v4);

thread_local! {
    static KEPT: RefCell<LruCache<Vec<u8>, Scope>> = RefCell::new(LruCache::new(KEPT_MAX));
}

/// Who gets an answer.
#[derive(Clone, Copy)]
pub(super) enum Asker<'a> {
    /// An authenticated caller, by its id.
    Caller(&'a str),
    /// An anonymous caller, by its `authorization` header. The cluster may distinguish the callers
    /// that are all anonymous here.
    Header(&'a [u8]),
    Session(Cookie<'a>),
}

impl Asker<'_> {
    /// After a purge, a restore or a reinstallation, every caller has a new scope. So it has while
    /// brokers have appeared that may be of another installation.
    pub(super) fn scope(self, gateway: &Gateway) -> Scope {
        self.scope_in(gateway.physical_tenant(), &gateway.view())
    }

    fn scope_in(self, physical_tenant: &str, view: &ClusterView) -> Scope {
        let description = self.describe(physical_tenant, view);
        if !self.may_be_kept() || description.len() > KEPT_BYTES_MAX {
            return digest(&description);
        }
        KEPT.with_borrow_mut(|kept| {
            if let Some(scope) = kept.get(&description) {
                return *scope;
            }
            let scope = digest(&description);
            kept.insert(description, scope);
            scope
        })
    }

    fn may_be_kept(self) -> bool {
        matches!(self, Self::Caller(_) | Self::Header([]))
    }

    fn describe(self, physical_tenant: &str, view: &ClusterView) -> Vec<u8> {
        let (kind, written_tenant, caller) = match self {
            Self::Caller(id) => ("caller", None, id.as_bytes()),
            Self::Header(header) => ("header", None, header),
            Self::Session(cookie) => ("session", cookie.physical_tenant, cookie.header),
        };
        let mut description = Vec::with_capacity(PLACE_BYTES + caller.len());
        // Each part has its length, so the parts cannot run into each other.
        let mut add = |part: &[u8]| {
            description.extend_from_slice(&part.len().to_le_bytes());
            description.extend_from_slice(part);
        };
        add(kind.as_bytes());
        add(written_tenant.unwrap_or_default().as_bytes());
        add(caller);
        add(physical_tenant.as_bytes());
        add(view.cluster_id.as_deref().unwrap_or_default().as_bytes());
        match view.replaced_at {
            Some(time) => add(&time.0.to_le_bytes()),
            None => add(&[]),
        }
        for broker in &view.unconfirmed_brokers {
            add(broker.as_bytes());
        }
        description
    }
}

fn digest(description: &[u8]) -> Scope {
    Sha256::new().chain_update(*SALT).chain_update(description).finalize().into()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use beegate_model::Millis;

    #[test]
    fn each_asker_physical_tenant_and_installation_has_one_scope_of_its_own() {
        let session = |physical_tenant| Asker::Session(Cookie { header: b"a", physical_tenant });
        let askers = [
            Asker::Caller("a"),
            Asker::Caller("ab"),
            Asker::Header(b""),
            Asker::Header(b"a"),
            Asker::Header(b"Bearer a"),
            session(None),
            session(Some("default")),
        ];
        let views = [
            ClusterView::default(),
            ClusterView { cluster_id: Some("a".into()), ..ClusterView::default() },
            ClusterView { replaced_at: Some(Millis(0)), ..ClusterView::default() },
            ClusterView { unconfirmed_brokers: vec!["a".to_owned()], ..ClusterView::default() },
        ];
        let physical_tenants = ["bc", "c"];
        let scopes = || {
            let mut scopes = Vec::new();
            for asker in askers {
                for name in physical_tenants {
                    scopes.extend(views.iter().map(|view| asker.scope_in(name, view)));
                }
            }
            scopes
        };
        let first = scopes();
        assert_eq!(BTreeSet::from_iter(&first).len(), first.len());
        assert_eq!(scopes(), first);
    }

    #[test]
    fn a_thread_keeps_no_credentials_and_no_huge_name() {
        let huge = "a".repeat(KEPT_BYTES_MAX);
        for (asker, is_kept) in [
            (Asker::Caller("ann"), true),
            (Asker::Header(b""), true),
            (Asker::Header(b"Bearer a.b.c"), false),
            (Asker::Caller(&huge), false),
            (Asker::Header(b"Basic YTpi"), false),
            (Asker::Session(Cookie { header: b"id=1", physical_tenant: None }), false),
        ] {
            KEPT.with_borrow_mut(LruCache::clear);
            asker.scope_in("default", &ClusterView::default());
            assert_eq!(KEPT.with_borrow(LruCache::len), usize::from(is_kept));
        }
    }
}
