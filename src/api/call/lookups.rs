//! Finds out what access rules need and a call does not say: the process that a definition's key
//! stands for, and the user of a browser's session.
//!
//! Invariants: the cluster is asked with the call's own credentials. An answer serves only that
//! caller, in that physical tenant and installation of the cluster, and expires. A miss is not kept.
//! A call that has the cluster asked counts against its caller's quota, even if it is refused.

use std::hash::{BuildHasher as _, Hash, RandomState};
use std::net::IpAddr;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use http::header::{AUTHORIZATION, COOKIE, HeaderName};
use serde::Deserialize;
use sha2::{Digest as _, Sha256};
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::{sleep, timeout};
use uuid::Uuid;

use super::account::text;
use super::caller::Caller;
use beegate_access::{Definition, Scope, SessionUser, UnknownFact};
use beegate_actors::gateway::{Gateway, OpenCall, SessionHandle};
use beegate_auth::{ClusterReader, Refusal, caller_header};
use beegate_config::{AuthenticationMode, Config};
use beegate_error::GatewayError;
use beegate_model::{
    CommandKind, DEFAULT_PHYSICAL_TENANT, DEFAULT_TENANT, Millis, Release, Reply, ValueType,
};
use beegate_rest_model::Key;
use beegate_wire::DecodeError;
use beegate_wire::msgpack::Reader;
use beegate_wire::record::{DeploymentRecord, Record as _};

/// How long a key's process id is believed, in case a restore or reinstallation goes unnoticed.
const DEFINITION_TTL: Millis = Millis(60_000);
/// The pauses after a miss, in milliseconds. The cluster's REST API lags behind a deployment.
const PAUSES: [u64; 5] = [100, 200, 400, 800, 1_600];
/// A deletion uses only the first pauses, because it always misses for a form or a decision.
const DELETION_PAUSES: usize = 3;
/// How long a call waits for a name that only a `report` needs.
const REPORT_WAIT: Duration = Duration::from_millis(500);
/// Callers are spread over this many queues, so that a flood of one delays few others.
const QUEUES: usize = 16;
/// Concurrent requests of each queue.
const RUNNING_MAX: usize = 4;

const NO_API: UnknownFact = UnknownFact(
    "The rules need the process id of this key. The gateway can read it only from Camunda 8.8 or \
     later, with `rest.reads_from`. Create an instance by its process id instead.",
);
const NOT_SHOWN: UnknownFact = UnknownFact(
    "The rules need the process id of this key, but the cluster's REST API shows this caller no \
     such process. Check the key, its tenant, and the permission READ_PROCESS_DEFINITION.",
);
pub(super) const NO_RESPONSE: UnknownFact = UnknownFact(
    "The rules need the process id of this key, but the cluster's REST API does not respond. Try \
     again later.",
);
const OTHER_AUTHORITY: UnknownFact = UnknownFact(
    "The rules need to know who calls. The gateway identifies a browser's session only if \
     `authentication.mode` is `cluster`, because the cluster may name its user differently from \
     the gateway. Send credentials in an Authorization header.",
);
pub(super) const NO_GROUPS: UnknownFact = UnknownFact(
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

/// What a lookup has found, or why the rules must do without it.
pub(crate) type Answer<T> = Result<Arc<T>, UnknownFact>;

/// The quota that one call pays for all its lookups.
pub(crate) struct Charge<'a> {
    session: &'a SessionHandle,
    paid: Option<OpenCall>,
}

impl<'a> Charge<'a> {
    pub(crate) fn new(session: &'a SessionHandle) -> Self {
        Self { session, paid: None }
    }

    fn pay(&mut self) -> Result<(), GatewayError> {
        if self.paid.is_none() {
            self.paid = Some(self.session.enter(None)?);
        }
        Ok(())
    }

    /// For a call that the rules let pass, which is charged when it runs.
    pub(crate) fn refund(self) {
        self.paid.into_iter().for_each(OpenCall::refund);
    }
}

/// Keeps the digest of a password from being compared with those of guessed ones.
static SALT: LazyLock<Uuid> = LazyLock::new(Uuid::new_v4);

/// One frontend's client for lookups. The answers are kept with the rules, for both frontends.
#[derive(Debug)]
pub struct Lookups {
    reader: Option<ClusterReader>,
    queues: [Semaphore; QUEUES],
    spread: RandomState,
    is_embedded: bool,
    /// For one request, with its time in the queue and its failover.
    timeout: Duration,
}

/// The credentials of a call.
#[derive(Clone, Copy)]
pub(crate) enum Login<'a> {
    /// Its `authorization` header, if it has one.
    Header(Option<&'a [u8]>),
    Session(Cookie<'a>),
}

/// The credentials of a browser.
#[derive(Clone, Copy)]
pub(crate) struct Cookie<'a> {
    /// All its cookies, because the cluster decides which of them counts.
    pub(crate) header: &'a [u8],
    /// The physical tenant in its path, even if that is the default one. Each has its own session.
    pub(crate) physical_tenant: Option<&'a str>,
}

/// The lookups of one call.
#[derive(Clone, Copy)]
pub(crate) struct Lookup<'a> {
    pub(crate) lookups: &'a Lookups,
    /// The gateway of the call's physical tenant.
    pub(crate) gateway: &'a Gateway,
    /// Anonymous in a session.
    pub(crate) caller: &'a Caller,
    pub(crate) login: Login<'a>,
}

/// What a definition's name is needed for. A call that is refused without it can only gain by
/// waiting, and one that is only reported is not held up for long.
#[derive(Clone, Copy)]
pub(super) enum Need {
    Report,
    Creation,
    Deletion,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Shown {
    process_definition_key: Key,
    process_definition_id: String,
    tenant_id: Option<String>,
}

impl Lookups {
    pub(crate) fn new(config: &Config) -> Self {
        let attempts = u32::try_from(config.rest.reads_from.len() + 1).unwrap_or(u32::MAX);
        Self {
            reader: ClusterReader::new(config),
            queues: std::array::from_fn(|_| Semaphore::new(RUNNING_MAX)),
            spread: RandomState::new(),
            is_embedded: config.rest.reads_embedded,
            timeout: config.authentication.timeout.saturating_mul(attempts),
        }
    }

    async fn turn(&self, of: impl Hash) -> SemaphorePermit<'_> {
        let queue = &self.queues[usize::from(self.spread.hash_one(of).to_le_bytes()[0]) % QUEUES];
        queue.acquire().await.expect("it is never closed")
    }

    /// The user of a session, which is believed for as long as that of a token.
    ///
    /// # Errors
    /// [`GatewayError::QuotaExceeded`].
    pub(crate) async fn session(
        &self,
        gateway: &Gateway,
        cookie: Cookie<'_>,
        client: Option<IpAddr>,
        charge: &mut Charge<'_>,
    ) -> Result<Answer<SessionUser>, GatewayError> {
        // Otherwise, a user could escape a rule for her token's name by logging in.
        let is_authority = gateway.config().authentication.mode == AuthenticationMode::Cluster;
        let Some(reader) = self.reader.as_ref().filter(|_| is_authority) else {
            return Ok(Err(OTHER_AUTHORITY));
        };
        let scope = scope_of_session(gateway, cookie);
        let known = || gateway.access().sessions.get(&scope, gateway.now());
        if let Some(user) = known() {
            return Ok(Ok(user));
        }
        charge.pay()?;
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

impl Lookup<'_> {
    /// The scope in which to [`learn`] from the reply to a command, if a rule may need that.
    pub(super) fn learner(self, kind: CommandKind) -> Option<Box<Scope>> {
        let names_processes =
            matches!(kind.value_type(), ValueType::Deployment | ValueType::ProcessInstanceCreation);
        let is_needed = names_processes && self.gateway.access().rules().needs_process_ids();
        is_needed.then(|| Box::new(self.scope()))
    }

    /// Take it before asking or sending, so that a late answer cannot count for a newer installation.
    fn scope(self) -> Scope {
        match (self.login, self.caller.id()) {
            (Login::Session(cookie), _) => scope_of_session(self.gateway, cookie),
            (Login::Header(_), Some(id)) => scope(self.gateway, ["caller", ""], id.as_bytes()),
            // The cluster may distinguish the callers that are all anonymous here.
            (Login::Header(header), None) => {
                scope(self.gateway, ["header", ""], header.unwrap_or_default())
            }
        }
    }

    /// The process definition with this key, if the caller may read it and it `is_in_reach`.
    ///
    /// # Errors
    /// [`GatewayError::QuotaExceeded`].
    pub(super) async fn definition(
        self,
        key: i64,
        is_in_reach: impl Fn(&Definition) -> bool,
        need: Need,
        charge: &mut Charge<'_>,
    ) -> Result<Answer<Definition>, GatewayError> {
        let Self { lookups, gateway, .. } = self;
        let known = gateway.access().definitions.get(&(self.scope(), key), gateway.now());
        if let Some(definition) = known.filter(|it| is_in_reach(it)) {
            return Ok(Ok(definition));
        }
        let is_too_old = gateway.view().release().is_some_and(|it| it < Release::V8_8);
        let Some(reader) = lookups.reader.as_ref().filter(|_| !is_too_old) else {
            return Ok(Err(NO_API));
        };
        charge.pay()?;
        let (wait, repeats) = match need {
            Need::Report => (REPORT_WAIT, 0),
            Need::Deletion => (lookups.timeout, DELETION_PAUSES),
            Need::Creation => (lookups.timeout, PAUSES.len()),
        };
        let mut pauses = PAUSES.into_iter().take(repeats);
        let asking = async {
            loop {
                let found =
                    timeout(wait, self.find(reader, key)).await.unwrap_or(Err(NO_RESPONSE))?;
                // That of another tenant must look like a missing one, even by the time that it takes.
                if let Some(definition) = found.filter(|it| is_in_reach(it)) {
                    return Ok(definition);
                }
                sleep(Duration::from_millis(pauses.next().ok_or(NOT_SHOWN)?)).await;
            }
        };
        Ok(asking.await)
    }

    async fn find(
        self,
        reader: &ClusterReader,
        key: i64,
    ) -> Result<Option<Arc<Definition>>, UnknownFact> {
        let Self { lookups, gateway, caller, login } = self;
        let scope = self.scope();
        let definitions = &gateway.access().definitions;
        let _turn = lookups.turn(scope).await;
        if let Some(definition) = definitions.get(&(scope, key), gateway.now()) {
            return Ok(Some(definition));
        }
        let own = Some(&**gateway.physical_tenant()).filter(|it| *it != DEFAULT_PHYSICAL_TENANT);
        let verified =
            lookups.is_embedded.then(|| caller_header::encode(&caller.for_embedded_broker()));
        let (credentials, physical_tenant) = match (&verified, login) {
            (Some(named), _) => {
                (Some((HeaderName::from_static(caller_header::NAME), named.as_bytes())), own)
            }
            (None, Login::Header(header)) => (header.map(|it| (AUTHORIZATION, it)), own),
            (None, Login::Session(it)) => (Some((COOKIE, it.header)), it.physical_tenant),
        };
        let until = gateway.now() + DEFINITION_TTL;
        let body = match reader.definition(key, credentials, physical_tenant).await {
            Ok(Some(body)) => body,
            Ok(None) => return Ok(None),
            Err(Refusal::Rejected) => return Err(NOT_SHOWN),
            Err(_) => return Err(NO_RESPONSE),
        };
        let shown = serde_json::from_slice::<Shown>(&body).ok();
        let shown = shown.filter(|it| it.process_definition_key.0 == key).ok_or(NOT_SHOWN)?;
        if self.scope() != scope {
            return Ok(None);
        }
        let definition = Arc::new(Definition {
            process_id: shown.process_definition_id,
            tenant: shown.tenant_id.unwrap_or_else(|| DEFAULT_TENANT.to_owned()),
        });
        definitions.insert((scope, key), Arc::clone(&definition), until);
        Ok(Some(definition))
    }
}

/// Remembers the process definitions that a broker has named in its reply to a caller.
pub(super) fn learn(gateway: &Gateway, scope: Scope, reply: &Reply) -> Result<(), DecodeError> {
    let keep = |key, process_id, tenant| {
        let definition = Arc::new(Definition { process_id, tenant });
        gateway.access().definitions.insert(
            (scope, key),
            definition,
            gateway.now() + DEFINITION_TTL,
        );
    };
    match reply.value_type {
        ValueType::Deployment => {
            for it in DeploymentRecord::from_bytes(&reply.value)?.processes_metadata {
                keep(it.process_definition_key, it.bpmn_process_id, it.tenant_id);
            }
        }
        ValueType::ProcessInstanceCreation | ValueType::ProcessInstanceResult => {
            let text = |name| text(Reader::new(&reply.value), name).map(str::to_owned);
            if let Some(mut key) = Reader::new(&reply.value).property("processDefinitionKey")? {
                keep(key.int()?, text("bpmnProcessId")?, text("tenantId")?);
            }
        }
        _ => {}
    }
    Ok(())
}

fn scope_of_session(gateway: &Gateway, cookie: Cookie<'_>) -> Scope {
    scope(gateway, ["session", cookie.physical_tenant.unwrap_or_default()], cookie.header)
}

/// After a purge, a restore or a reinstallation, every caller has a new scope. So it has while
/// brokers have appeared that may be of another installation.
fn scope(gateway: &Gateway, kind: [&str; 2], caller: &[u8]) -> Scope {
    let view = gateway.view();
    let installation = (view.cluster_id.as_deref(), view.replaced_at, &view.unconfirmed_brokers);
    // JSON quotes each text, so the parts cannot run into each other.
    let place = serde_json::to_vec(&(kind, &**gateway.physical_tenant(), installation));
    let place = place.expect("it has no map");
    Sha256::new().chain_update(*SALT).chain_update(place).chain_update(caller).finalize().into()
}
