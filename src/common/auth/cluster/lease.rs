//! Access that the cluster can withdraw while a call is still open.

use std::fmt;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;

use super::api::{DocumentPermission, PermissionQuery};
use super::settings::TenantChecks;
use super::verifier::{Accepted, Cluster, Request};
use crate::core::credentials::{Credentials, bearer_token};
use crate::core::{Refusal, caller_header};
use crate::identity::Identity;
use crate::tokens::LastToken;
use beegate_model::{BrokerCaller, Millis, Subject, Tenants};

/// Minimum time between two checks for one open call, however short the cache time is.
const RECHECK_MIN: Duration = Duration::from_secs(1);

/// The access of one call. It holds the credentials, so that they can be checked again.
#[derive(Clone)]
pub struct Lease {
    cluster: Arc<Cluster>,
    request: Arc<Request>,
    accepted: Accepted,
    stale_at: Millis,
}

impl fmt::Debug for Lease {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Lease").finish_non_exhaustive()
    }
}

impl Lease {
    /// Has the cluster verify an `authorization` header.
    pub(crate) async fn acquire(
        cluster: &Arc<Cluster>,
        last: Option<&LastToken>,
        authorization: Option<&[u8]>,
        peer: Option<IpAddr>,
        physical_tenant: Option<&Arc<str>>,
    ) -> Result<(Identity, Self), Refusal> {
        let usable = |value: &&[u8]| bearer_token(value).is_some() || Credentials::is_basic(value);
        let authorization = authorization.filter(usable).ok_or(Refusal::NoAuthorization)?.into();
        let physical_tenant = physical_tenant.cloned();
        let request = Request { authorization, is_verified: false, peer, physical_tenant };
        Self::granted(cluster, request, last).await
    }

    /// Asks the embedded broker for the tenants of a caller that beegate has verified itself.
    pub(crate) async fn for_verified(
        broker: &Arc<Cluster>,
        identity: Identity,
        peer: Option<IpAddr>,
    ) -> Result<(Identity, Self), Refusal> {
        let subject = Subject::clone(&identity.subject);
        let caller = BrokerCaller { subject, tenants: Tenants::Listed(Vec::new()) };
        let authorization = caller_header::encode(&caller).into_bytes().into();
        let request = Request { authorization, is_verified: true, peer, physical_tenant: None };
        let (Identity { tenants, .. }, lease) = Self::granted(broker, request, None).await?;
        Ok((Identity { tenants, ..identity }, lease))
    }

    async fn granted(
        cluster: &Arc<Cluster>,
        request: Request,
        last: Option<&LastToken>,
    ) -> Result<(Identity, Self), Refusal> {
        let request = Arc::new(request);
        let decision = cluster.decide(&request, last).await;
        let accepted = decision.result?;
        let identity = accepted.identity.clone();
        let cluster = Arc::clone(cluster);
        Ok((identity, Self { cluster, request, accepted, stale_at: decision.stale_at }))
    }

    /// Resolves when the access ends: the cluster rejects the credentials, cannot confirm them
    /// twice in a row, or resolves them differently. In the last case brokers would still apply the
    /// old groups.
    pub async fn revoked(self) -> Refusal {
        let Self { cluster, request, accepted, mut stale_at } = self;
        let mut has_failed = false;
        loop {
            tokio::time::sleep(cluster.clock.until(stale_at).max(RECHECK_MIN)).await;
            let decision = cluster.decide(&request, None).await;
            match decision.result {
                Ok(current) if current.identity == accepted.identity => {
                    (stale_at, has_failed) = (decision.stale_at, false);
                }
                Ok(_) => return Refusal::Changed,
                Err(refusal) if refusal.is_no_verdict() && !has_failed => {
                    (stale_at, has_failed) = (cluster.clock.now() + cluster.retry_pause(), true);
                }
                Err(refusal) => return refusal,
            }
        }
    }

    /// Waits until the cluster's verdict is stale, and returns the lease with the caller's groups
    /// of that time. If the cluster does not confirm the caller, [`Self::revoked`] ends the call.
    pub async fn with_next_groups(mut self) -> Self {
        let clock = self.cluster.clock;
        tokio::time::sleep(clock.until(self.stale_at)).await;
        let decision = self.cluster.decide(&self.request, None).await;
        self.stale_at = decision.stale_at.max(clock.now() + RECHECK_MIN.into());
        if let Ok(current) = decision.result {
            self.accepted.groups = current.groups;
        }
        self
    }

    /// The caller's groups; `None` if the cluster has not listed them.
    pub fn groups(&self) -> Option<&[String]> {
        self.accepted.groups.as_deref()
    }

    /// The cluster's response to `GET /v2/authentication/me`.
    pub fn current_user(&self) -> Bytes {
        self.accepted.current_user.clone()
    }

    /// Whether the cluster has multi-tenancy; `None` if that is not known.
    pub fn tenant_checks(&self) -> Option<TenantChecks> {
        self.accepted.tenant_checks
    }

    /// Whether the cluster grants the caller a permission on documents.
    ///
    /// # Errors
    /// The cluster rejects the credentials or cannot be reached.
    pub async fn permits(&self, permission: DocumentPermission) -> Result<bool, Refusal> {
        self.ask(PermissionQuery::document(permission)).await
    }

    /// Whether the caller may start a process now. Only the embedded broker can be asked without
    /// starting it; with a cluster, the result is `true`.
    ///
    /// # Errors
    /// The broker rejects the credentials or cannot be reached.
    pub async fn may_start(&self, process_id: &str) -> Result<bool, Refusal> {
        if !self.cluster.embedded {
            return Ok(true);
        }
        self.ask(PermissionQuery::creation(process_id)).await
    }

    async fn ask(&self, query: PermissionQuery) -> Result<bool, Refusal> {
        self.cluster.permits(&self.request, query).await
    }
}
