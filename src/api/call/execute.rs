//! Commands of the call that is being served, with a note of how they fared.

use beegate_actors::gateway::SessionHandle;
use beegate_error::GatewayError;
use beegate_model::{Command, CommandKind, Key, Reply};
use beegate_request_log::{Payload, note, principal};
use beegate_runtime::clock::instant;

/// Header and metadata that name an idempotency key. Both are known to both frontends.
pub(crate) const IDEMPOTENCY_HEADERS: [&str; 2] = ["idempotency-key", "x-idempotency-key"];

/// Sends a command and waits for its answer.
///
/// # Errors
/// As [`SessionHandle::execute`].
pub(crate) async fn execute(
    session: &SessionHandle,
    command: Command,
) -> Result<Reply, GatewayError> {
    execute_as(session, command, None).await
}

/// The same for a call that may name an idempotency key. It counts only for creations.
///
/// # Errors
/// As [`SessionHandle::execute_once`].
pub(crate) async fn execute_as(
    session: &SessionHandle,
    command: Command,
    idempotency_key: Option<&[u8]>,
) -> Result<Reply, GatewayError> {
    let (key, kind) = (command.key, command.kind);
    let mut tenant = None;
    note(|note| {
        tenant = note.tenant;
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
    let (answer, course) = match idempotency_key.filter(|_| creates) {
        // Boxed, so that calls without a key have no room for it.
        Some(name) => {
            Box::pin(session.execute_once(name, principal().as_deref(), command, tenant)).await
        }
        None => session.execute_traced(command, tenant).await,
    };
    note(|note| {
        note.dispatch = course;
        if let (Some(payload), Ok(reply)) = (&mut note.payload, &answer) {
            payload.with_response(reply.value.clone());
        }
    });
    answer
}

/// Notes the key of what the call created.
pub(crate) fn created(key: i64) {
    note(|note| note.key = Some(Key(key)));
}
