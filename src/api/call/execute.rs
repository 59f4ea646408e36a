//! Executes the commands of the current call, and records their outcome in the request log.

use super::caller::Caller;
use beegate_actors::gateway::SessionHandle;
use beegate_auth::Lease;
use beegate_error::GatewayError;
use beegate_model::{Command, CommandKind, ErrorCode, Key, RejectionType, Reply, ValueType};
use beegate_request_log::{Payload, Short, note};
use beegate_runtime::clock::instant;
use beegate_wire::DecodeError;
use beegate_wire::msgpack::Reader;
use beegate_wire::record::{ProcessInstanceCreationRecord, Record as _};

/// The headers and metadata keys that carry an idempotency key. Both frontends accept both.
pub(crate) const IDEMPOTENCY_HEADERS: [&str; 2] = ["idempotency-key", "x-idempotency-key"];

/// Sends a command and waits for its reply.
///
/// # Errors
/// As [`SessionHandle::execute`].
pub(crate) async fn execute(
    session: &SessionHandle,
    command: Command,
    caller: &Caller,
) -> Result<Reply, GatewayError> {
    execute_with_key(session, command, None, caller).await
}

/// Like [`execute`], with an optional idempotency key. The key applies only to creations, whose
/// response is checked against the present rights of `caller`.
///
/// # Errors
/// As [`SessionHandle::execute_once`].
pub(crate) async fn execute_with_key(
    session: &SessionHandle,
    command: Command,
    idempotency_key: Option<&[u8]>,
    caller: &Caller,
) -> Result<Reply, GatewayError> {
    let (key, kind) = (command.key, command.kind);
    let tenant = quota_tenant(&command, caller)?;
    note(|note| {
        note.waits |= kind == CommandKind::CreateProcessInstanceWithResult;
        if key != Key::NONE {
            note.key = Some(key);
        }
        if let Some(began) = note.traced_since {
            note.admitted = Some(instant().saturating_duration_since(began));
        }
        if note.wants_payload {
            note.payload = Some(Box::new(Payload::new(command.value.clone())));
        }
    });
    let tenant = tenant.as_ref().map(|name| name.as_str());
    let creates = matches!(
        kind,
        CommandKind::CreateProcessInstance | CommandKind::CreateProcessInstanceWithResult
    );
    let (result, dispatch) = match idempotency_key.filter(|_| creates) {
        // Boxed, so that the future of a call without a key stays small.
        Some(name) => {
            Box::pin(async {
                let (result, dispatch) =
                    session.execute_once(name, caller.id().as_deref(), command, tenant).await;
                match (result, caller.lease()) {
                    (Ok(reply), Some(lease)) => {
                        (if_still_permitted(lease, kind, reply).await, dispatch)
                    }
                    (result, _) => (result, dispatch),
                }
            })
            .await
        }
        None => session.execute_traced(command, tenant).await,
    };
    note(|note| {
        note.dispatch = dispatch;
        if let (Some(payload), Ok(reply)) = (&mut note.payload, &result) {
            payload.with_response(reply.value.clone());
        }
    });
    if let Err(error) = &result {
        session.record_error(error);
    }
    result
}

/// The tenant whose quota a command counts against: the one in its record, if the caller chose it
/// and belongs to it. So nobody can use up the quota of another tenant.
///
/// # Errors
/// [`GatewayError::Internal`] if the record cannot be read.
pub(crate) fn quota_tenant(
    command: &Command,
    caller: &Caller,
) -> Result<Option<Short<31>>, GatewayError> {
    // Other commands address an entity by its key, and their records have a default.
    let caller_chooses = matches!(
        command.kind.value_type(),
        ValueType::ClusterVariable
            | ValueType::ConditionalEvaluation
            | ValueType::DecisionEvaluation
            | ValueType::Deployment
            | ValueType::Expression
            | ValueType::Message
            | ValueType::MessageCorrelation
            | ValueType::ProcessInstanceCreation
            | ValueType::Signal
    );
    if !caller.has_multi_tenancy() || !caller_chooses {
        return Ok(None);
    }
    let tenant = tenant_of(Reader::new(&command.value))
        .map_err(|error| GatewayError::Internal(format!("unreadable command: {error}")))?;
    Ok((!tenant.is_empty() && caller.has_tenant(tenant)).then(|| Short::new(tenant)))
}

fn tenant_of(mut record: Reader<'_>) -> Result<&str, DecodeError> {
    for _ in 0..record.map()? {
        if record.str_bytes()? == b"tenantId" {
            return record.str();
        }
        record.skip()?;
    }
    Ok("")
}

/// Returns the reply of a creation if its caller may still start that process. A stored reply has
/// passed no broker since the first attempt.
async fn if_still_permitted(
    lease: &Lease,
    kind: CommandKind,
    reply: Reply,
) -> Result<Reply, GatewayError> {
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

/// Records the key of the created entity in the request log.
pub(crate) fn created(key: i64) {
    note(|note| note.key = Some(Key(key)));
}
