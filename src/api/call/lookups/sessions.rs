//! The user of a browser's session.

use std::net::IpAddr;
use std::sync::Arc;

use tokio::time::timeout;

use super::scope::Asker;
use super::{Answer, Cookie, LookupQuota, Lookups};
use beegate_access::{SessionUser, UnknownFact};
use beegate_actors::gateway::Gateway;
use beegate_auth::{ClusterReader, Refusal};
use beegate_config::{AuthenticationMode, Config};
use beegate_error::GatewayError;
use beegate_model::DEFAULT_TENANT;

const OTHER_AUTHORITY: UnknownFact = UnknownFact(
    "The rules need to know who calls. The gateway identifies a browser's session only if \
     `authentication.mode` is `cluster`, because the cluster may name its user differently from \
     the gateway. Send credentials in an Authorization header.",
);
pub(in crate::call) const NO_GROUPS: UnknownFact = UnknownFact(
    "The rules need the caller's groups, which are not known. Send a token or password whose \
     groups the identity provider or the cluster lists.",
);
const GROUPS_OF_CLAIM: UnknownFact = UnknownFact(
    "The rules need the caller's groups, which `authentication.groups_claim` takes from a token, \
     and a browser's session has none. Send a token in an Authorization header.",
);
pub(crate) const SESSION_REJECTED: UnknownFact = UnknownFact(
    "The rules need to know who calls, but the cluster rejects this session. Log in again.",
);
const NO_USER: UnknownFact = UnknownFact(
    "The rules need to know who calls, but the cluster's /v2/authentication/me names no user for \
     this session. That needs a secured cluster of Camunda 8.8 or later. Send credentials in an \
     Authorization header.",
);
const NO_VERDICT: UnknownFact = UnknownFact(
    "The rules need to know who calls, but the cluster's /v2/authentication/me does not respond. \
     Try again later.",
);

impl Lookups {
    /// The user of a session, which is believed for as long as that of a token.
    ///
    /// # Errors
    /// [`GatewayError::QuotaExceeded`].
    pub(crate) async fn session(
        &self,
        gateway: &Gateway,
        cookie: Cookie<'_>,
        client: Option<IpAddr>,
        quota: &mut LookupQuota<'_>,
    ) -> Result<Answer<SessionUser>, GatewayError> {
        // Otherwise, a user could escape a rule for her token's name by logging in.
        let is_authority = gateway.config().authentication.mode == AuthenticationMode::Cluster;
        let Some(reader) = self.reader.as_ref().filter(|_| is_authority) else {
            return Ok(Err(OTHER_AUTHORITY));
        };
        let scope = Asker::Session(cookie).scope(gateway);
        let known = || gateway.access().sessions.get(&scope, gateway.now());
        if let Some(user) = known() {
            return Ok(Ok(user));
        }
        quota.pay()?;
        let asking = async {
            let _turn = self.turn(client).await;
            // A page sends many requests at once.
            if let Some(user) = known() {
                return Ok(user);
            }
            let until = gateway.now() + gateway.config().authentication.cluster_cache.into();
            let user = Arc::new(read_user(reader, cookie, &gateway.config()).await?);
            gateway.access().sessions.insert(scope, Arc::clone(&user), until);
            Ok(user)
        };
        Ok(timeout(self.timeout, asking).await.unwrap_or(Err(NO_VERDICT)))
    }
}

async fn read_user(
    reader: &ClusterReader,
    cookie: Cookie<'_>,
    config: &Config,
) -> Result<SessionUser, UnknownFact> {
    let shown = match reader.session(cookie.header, cookie.physical_tenant).await {
        Ok(shown) => shown,
        Err(Refusal::Rejected) => return Err(SESSION_REJECTED),
        Err(Refusal::ClusterUnavailable) => return Err(NO_VERDICT),
        Err(_) => return Err(NO_USER),
    };
    let name = shown.username.as_deref().filter(|it| !it.is_empty() && !shown.is_anonymous());
    let name = name.ok_or(NO_USER)?.into();
    let mut tenants = shown.lists_tenants().then(|| shown.tenants());
    // Without multi-tenancy, every user has the default tenant, whatever the cluster lists.
    if let Some(tenants) = tenants.as_mut().filter(|_| !config.multi_tenancy.enabled) {
        tenants.push(DEFAULT_TENANT.to_owned());
    }
    let groups = match config.authentication.groups_claim.is_empty() {
        true => shown.groups.ok_or(NO_GROUPS),
        false => Err(GROUPS_OF_CLAIM),
    };
    Ok(SessionUser { name, groups, tenants })
}
