//! The process that a definition's key stands for.

use std::sync::Arc;
use std::time::Duration;

use http::header::{AUTHORIZATION, COOKIE, HeaderName};
use serde::Deserialize;
use tokio::time::{sleep, timeout};

use super::scope::Asker;
use super::{Answer, Login, LookupQuota, Lookups};
use crate::call::account::text;
use crate::call::caller::Caller;
use beegate_access::{Definition, Scope, UnknownFact};
use beegate_actors::gateway::Gateway;
use beegate_auth::{ClusterReader, Refusal, caller_header};
use beegate_error::GatewayError;
use beegate_model::{
    CommandKind, DEFAULT_PHYSICAL_TENANT, DEFAULT_TENANT, Release, Reply, ValueType,
};
use beegate_rest_model::Key;
use beegate_wire::DecodeError;
use beegate_wire::msgpack::Reader;
use beegate_wire::record::{DeploymentRecord, Record as _};

/// The pauses after a miss, in milliseconds. The cluster's REST API lags behind a deployment.
const PAUSES: [u64; 5] = [100, 200, 400, 800, 1_600];
/// A deletion uses only the first pauses, because it always misses for a form or a decision.
const DELETION_PAUSES: usize = 3;
/// How long a call waits for a name that only a `report` needs.
const REPORT_WAIT: Duration = Duration::from_millis(500);

const NO_API: UnknownFact = UnknownFact(
    "The rules need the process id of this key. The gateway can read it only from Camunda 8.8 or \
     later, with `rest.reads_from`. Create an instance by its process id instead.",
);
const NOT_SHOWN: UnknownFact = UnknownFact(
    "The rules need the process id of this key, but the cluster's REST API shows this caller no \
     such process. Check the key, its tenant, and the permission READ_PROCESS_DEFINITION.",
);
pub(in crate::call) const NO_RESPONSE: UnknownFact = UnknownFact(
    "The rules need the process id of this key, but the cluster's REST API does not respond. Try \
     again later.",
);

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
pub(in crate::call) enum Need {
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

impl Lookup<'_> {
    /// The scope in which to [`learn`] from the reply to a command, if a rule may need that.
    pub(in crate::call) fn learner(self, kind: CommandKind) -> Option<Box<Scope>> {
        let names_processes =
            matches!(kind.value_type(), ValueType::Deployment | ValueType::ProcessInstanceCreation);
        let is_needed = names_processes && self.gateway.access().rules().needs_process_ids();
        is_needed.then(|| Box::new(self.scope()))
    }

    /// Take it before asking or sending, so that a late answer cannot count for a newer installation.
    fn scope(self) -> Scope {
        match (self.login, self.caller.id()) {
            (Login::Session(cookie), _) => Asker::Session(cookie).scope(self.gateway),
            (Login::Header(_), Some(id)) => Asker::Caller(&id).scope(self.gateway),
            (Login::Header(header), None) => {
                Asker::Header(header.unwrap_or_default()).scope(self.gateway)
            }
        }
    }

    /// The process definition with this key, if the caller may read it and it `is_in_reach`.
    ///
    /// # Errors
    /// [`GatewayError::QuotaExceeded`].
    pub(in crate::call) async fn definition(
        self,
        key: i64,
        is_in_reach: impl Fn(&Definition) -> bool,
        need: Need,
        quota: &mut LookupQuota<'_>,
    ) -> Result<Answer<Definition>, GatewayError> {
        let Self { lookups, gateway, .. } = self;
        let known = gateway.access().definitions.get(self.scope(), key, gateway.now());
        if let Some(definition) = known.filter(|it| is_in_reach(it)) {
            return Ok(Ok(definition));
        }
        let is_too_old = gateway.view().release().is_some_and(|it| it < Release::V8_8);
        let Some(reader) = lookups.reader.as_ref().filter(|_| !is_too_old) else {
            return Ok(Err(NO_API));
        };
        quota.pay()?;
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
        if let Some(definition) = definitions.get(scope, key, gateway.now()) {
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
        let asked_at = gateway.now();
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
        definitions.insert(scope, key, Arc::clone(&definition), asked_at);
        Ok(Some(definition))
    }
}

/// Remembers the process definitions that a broker has named in its reply to a caller.
pub(in crate::call) fn learn(
    gateway: &Gateway,
    scope: Scope,
    reply: &Reply,
) -> Result<(), DecodeError> {
    let definitions = &gateway.access().definitions;
    let now = gateway.now();
    let keep = |key, process_id, tenant| {
        definitions.insert(scope, key, Arc::new(Definition { process_id, tenant }), now);
    };
    match reply.value_type {
        ValueType::Deployment => {
            for it in DeploymentRecord::from_bytes(&reply.value)?.processes_metadata {
                keep(it.process_definition_key, it.bpmn_process_id, it.tenant_id);
            }
        }
        ValueType::ProcessInstanceCreation | ValueType::ProcessInstanceResult => {
            let text = |name| text(Reader::new(&reply.value), name);
            if let Some(mut key) = Reader::new(&reply.value).property("processDefinitionKey")? {
                let key = key.int()?;
                let process_id = text("bpmnProcessId")?;
                if !definitions.has_just_stored(scope, key, process_id, now) {
                    keep(key, process_id.to_owned(), text("tenantId")?.to_owned());
                }
            }
        }
        _ => {}
    }
    Ok(())
}
