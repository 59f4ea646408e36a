//! Executes the command, poll or stream of the current call.

use std::sync::Arc;

use tokio_util::sync::CancellationToken;

use super::access::{Denial, Requester};
use super::account;
use super::caller::Caller;
use super::idempotency;
use super::job_access::{JobAccess, JobRequest};
use super::large::offload_if_large;
use super::lookups::definitions::{self, Lookup};
use super::lookups::{Login, Lookups};
use super::name_limit::NameLimit;
use beegate_actors::gateway::{
    Fingerprint, Gateway, JobDeliveries, Purpose, RequestBytes, SessionHandle,
};
use beegate_auth::Lease;
use beegate_error::{ConnectCause, GatewayError};
use beegate_model::{
    ActivateJobs, Command, CommandKind, DispatchInfo, ErrorCode, RejectionType, Reply, Requirement,
    StreamJobs, ValueType,
};
use beegate_request_log::{Payload, Short, note};
use beegate_runtime::clock::instant;
use beegate_wire::record::{ProcessInstanceCreationRecord, Record as _};

/// What a frontend knows about a call besides its command.
pub(crate) struct Context<'a> {
    pub(crate) caller: &'a Caller,
    pub(crate) session: &'a SessionHandle,
    pub(crate) gateway: &'a Gateway,
    pub(crate) name_limit: NameLimit,
    /// The memory of the request, unless the gateway made that itself.
    pub(crate) bytes: Option<&'a RequestBytes>,
    /// The size of the request, after decompression.
    pub(crate) size: usize,
    /// The key in its header.
    pub(crate) idempotency_key: Option<&'a [u8]>,
    pub(crate) lookups: &'a Lookups,
    /// The `authorization` header, at least if there are access rules.
    pub(crate) authorization: Option<&'a [u8]>,
}

impl Context<'_> {
    fn lookup(&self) -> Lookup<'_> {
        let Self { lookups, gateway, caller, authorization, .. } = *self;
        Lookup { lookups, gateway, caller, login: Login::Header(authorization) }
    }
}

/// Sends a command and waits for its reply.
pub(crate) async fn execute(
    mut command: Command,
    call: &Context<'_>,
) -> Result<Reply, GatewayError> {
    let Context { caller, session, .. } = call;
    let kind = command.kind;
    let charged = account::command(&command, caller)?;
    let tenant = charged.as_ref().map(Short::as_str);
    if caller.relies_on_brokers() && kind.names_tenant() && tenant.is_none() {
        Requirement::TenantCheck.add_to(&mut command.requirement);
    }
    idempotency::check_message(&command)?;
    let mut key = None;
    // Boxed here and below, so that the future of a call without a key stays small.
    if idempotency::may_have_key(&command, call.idempotency_key)
        && call.gateway.honours_idempotency_keys()
    {
        key = Box::pin(idempotency::take_key(&mut command, call.idempotency_key)).await?;
    }
    call.name_limit.check(&command, call.gateway)?;
    let mut learner = None;
    if call.gateway.access().has_rules() {
        // Boxed, so that calls do not carry its state while there are no rules.
        if let Some(reply) = Box::pin(check_access(&command, key.as_deref(), call)).await? {
            return Ok(reply);
        }
        learner = call.lookup().learner(kind);
    }
    if Purpose::of(kind) == Purpose::Waiting {
        note(|note| note.waits = true);
        if let Some(bytes) = call.bytes {
            bytes.admit_waiting()?;
        }
    }
    note(|note| {
        if let Some(began) = note.traced_since {
            note.admitted = Some(instant().saturating_duration_since(began));
        }
        if note.wants_payload {
            note.payload = Some(Box::new(Payload::new(command.value.clone())));
        }
    });
    let (result, dispatch) = match &key {
        Some(key) => Box::pin(execute_once(key, command, tenant, call)).await,
        None => session.execute_traced(command, tenant).await,
    };
    note(|note| {
        note.dispatch = dispatch;
        if let (Some(payload), Ok(reply)) = (&mut note.payload, &result) {
            payload.with_response(reply.value.clone());
        }
    });
    let reply = result.map_err(|error| {
        session.record_error(&error);
        explained(error, kind, call.gateway)
    })?;
    let unreadable = |error| GatewayError::Internal(format!("unreadable reply: {error}"));
    account::reply(&reply).map_err(unreadable)?;
    // A replayed reply may be that of an earlier installation.
    if let Some(scope) = learner
        && (key.is_none() || !is_replayed())
    {
        definitions::learn(call.gateway, *scope, &reply).map_err(unreadable)?;
    }
    Ok(reply)
}

fn is_replayed() -> bool {
    let mut is_replayed = false;
    note(|note| is_replayed = note.is_replayed);
    is_replayed
}

/// Applies the access rules. For a command that they refuse, it returns the reply of an earlier
/// attempt with the same idempotency key, so that its caller still learns of the instance.
async fn check_access(
    command: &Command,
    key: Option<&[u8]>,
    call: &Context<'_>,
) -> Result<Option<Reply>, GatewayError> {
    let requester = Requester::new(call.gateway, call.caller);
    match requester
        .denial_of_command(command, call.size, key.is_some(), call.lookup(), call.session)
        .await?
    {
        Some(denial) => Box::pin(earlier_reply(denial, command, key, call)).await.map(Some),
        None => Ok(None),
    }
}

async fn earlier_reply(
    denial: Denial,
    command: &Command,
    key: Option<&[u8]>,
    call: &Context<'_>,
) -> Result<Reply, GatewayError> {
    let Context { caller, session, gateway, .. } = call;
    let Some(key) = key else { return Err(denial.record(gateway)) };
    let fingerprint = fingerprint(command).await?;
    let owner = caller.id();
    let found = session.find_attempt(key, owner.as_deref(), fingerprint, command).await;
    let Some(outcome) = found else { return Err(denial.record(gateway)) };
    let mut reply = outcome.inspect_err(|error| session.record_error(error))?;
    if let Some(lease) = caller.lease() {
        reply = if_still_permitted(lease, command.kind, reply).await?;
    }
    account::reply(&reply).map_err(|e| GatewayError::Internal(format!("unreadable reply: {e}")))?;
    Ok(reply)
}

async fn fingerprint(command: &Command) -> Result<Fingerprint, GatewayError> {
    let copy = command.clone();
    offload_if_large(command.value.len(), move || Ok(Fingerprint::of(&copy))).await
}

/// Executes a command that has an idempotency key.
async fn execute_once(
    key: &[u8],
    command: Command,
    tenant: Option<&str>,
    call: &Context<'_>,
) -> (Result<Reply, GatewayError>, DispatchInfo) {
    let Context { caller, session, .. } = call;
    let kind = command.kind;
    let fingerprint = match fingerprint(&command).await {
        Ok(fingerprint) => fingerprint,
        Err(error) => return (Err(error), DispatchInfo::default()),
    };
    let (result, dispatch) =
        session.execute_once(key, caller.id().as_deref(), fingerprint, command, tenant).await;
    match (result, caller.lease()) {
        (Ok(reply), Some(lease)) => (if_still_permitted(lease, kind, reply).await, dispatch),
        (result, _) => (result, dispatch),
    }
}

/// Camunda's text for a timeout blames the broker, although an awaited instance may just be slow.
#[cold]
fn explained(mut error: GatewayError, kind: CommandKind, gateway: &Gateway) -> GatewayError {
    if let GatewayError::Timeout { cause } = &mut error
        && kind == CommandKind::CreateProcessInstanceWithResult
        && !gateway.config().compatibility.exact
    {
        cause.push_str(
            ". The instance may have started, and is not cancelled. To wait longer for its result, \
             pass a longer requestTimeout",
        );
    }
    error
}

/// What to add to an error of [`execute()`] that blames a partition, although no broker is known.
#[cold]
pub(crate) fn missing_broker_hint(error: &GatewayError, gateway: &Gateway) -> Option<&'static str> {
    let is_misleading =
        matches!(error, GatewayError::PartitionNotFound(_)) && gateway.view().brokers.is_empty();
    if is_misleading && !gateway.config().compatibility.exact {
        return Some(ConnectCause::NO_BROKER_HINT);
    }
    None
}

/// Polls for jobs, at most until the caller loses its access. `bytes` is the size of the request.
/// With `withhold_until`, a poll that an access rule refuses gets no jobs instead of an error.
pub(crate) fn poll(
    mut poll: ActivateJobs,
    bytes: usize,
    caller: &Arc<Caller>,
    gateway: &Gateway,
    session: SessionHandle,
    withhold_until: Option<&CancellationToken>,
) -> Result<(JobDeliveries, Box<JobAccess>), GatewayError> {
    require_tenant_check(&mut poll.requirement, &poll.tenant_ids, caller);
    let tenants = account::jobs(&poll.job_type, &poll.tenant_ids, caller);
    let ActivateJobs { job_type, tenant_ids, extra_properties, .. } = &poll;
    let request = JobRequest { job_type, tenant_ids, extra_properties, bytes };
    let mut access = JobAccess::admit(&request, caller, gateway, withhold_until.is_some())?;
    let deliveries = access.open_poll(poll, &session.with_job_quotas(tenants), withhold_until);
    Ok((deliveries.end_when(caller.revoked()), access))
}

/// Like [`poll`], for a stream.
pub(crate) fn stream(
    mut stream: StreamJobs,
    bytes: usize,
    library_polls: bool,
    caller: &Arc<Caller>,
    gateway: &Gateway,
    session: SessionHandle,
    withhold_until: Option<&CancellationToken>,
) -> Result<(JobDeliveries, Box<JobAccess>), GatewayError> {
    require_tenant_check(&mut stream.requirement, &stream.tenant_ids, caller);
    let tenants = account::jobs(&stream.job_type, &stream.tenant_ids, caller);
    let StreamJobs { job_type, tenant_ids, extra_properties, .. } = &stream;
    let request = JobRequest { job_type, tenant_ids, extra_properties, bytes };
    let mut access = JobAccess::admit(&request, caller, gateway, withhold_until.is_some())?;
    let session = session.with_job_quotas(tenants);
    let deliveries = access.open_stream(stream, library_polls, session, withhold_until);
    Ok((deliveries.end_when(caller.revoked()), access))
}

/// Keeps a poll or stream from brokers that would not check a tenant which is left to them.
fn require_tenant_check(
    requirement: &mut Option<Requirement>,
    tenants: &[String],
    caller: &Caller,
) {
    if caller.relies_on_brokers() && tenants.iter().any(|tenant| !caller.has_tenant(tenant)) {
        Requirement::TenantCheck.add_to(requirement);
    }
}

/// Returns the reply of a creation if its caller may still start that process. A stored reply has
/// passed no broker since the first attempt.
async fn if_still_permitted(
    lease: &Lease,
    kind: CommandKind,
    reply: Reply,
) -> Result<Reply, GatewayError> {
    if kind.value_type() != ValueType::ProcessInstanceCreation {
        return Ok(reply);
    }
    // The record of a result has the process id under the same name.
    let record = ProcessInstanceCreationRecord::from_bytes(&reply.value);
    let process =
        record.map_err(|error| GatewayError::Internal(error.to_string()))?.bpmn_process_id;
    match lease.may_start(&process).await {
        Ok(true) => Ok(reply),
        Err(refusal) if refusal.is_unavailable() => Err(GatewayError::Broker {
            code: ErrorCode::PartitionUnavailable,
            message: refusal.grpc_message().to_owned(),
        }),
        Ok(false) | Err(_) => Err(GatewayError::Rejected {
            intent: kind.intent_name(),
            rejection: RejectionType::Forbidden,
            reason: format!(
                "Insufficient permissions to perform operation 'CREATE_PROCESS_INSTANCE' on resource \
                 'PROCESS_DEFINITION', required resource identifiers are one of '[*, {process}]'"
            ),
        }),
    }
}
