//! Limits on the size of processes. A fork in an endless loop or a fast repeating timer must not
//! exhaust memory: it pauses with one incident, and everything else keeps running.

use crate::api::{CommandInput, EngineConfig, Response};
use crate::execution::incident;
use crate::execution::transaction::Transaction;
use crate::state::{Address, Event, Phase, State, Step, Timer};
use beegate_model::{CommandKind, EmbeddedError, ErrorCode, IDEMPOTENCY_CLAIM, Key, Millis};
use beegate_wire::record::{BusinessIdRecord, MessageCorrelationRecord, Record as _, SignalRecord};

/// How long a repeating timer pauses at the limit.
const PAUSE: Millis = Millis(60_000);

/// The number of unacknowledged commands to one partition at which clients' signals are refused. It
/// is far above that at which processes wait, so that a busy process does not lock clients out.
const MAX_UNACKNOWLEDGED: usize = 100_000;

/// Smaller outputs always pass, so that elements can complete. Their number is limited.
const LARGE_OUTPUT_BYTES: usize = 1024;

/// The error response for a command that would start elements in a full partition.
pub fn refuses(
    tx: &Transaction<'_>,
    kind: CommandKind,
    command: &CommandInput,
) -> Option<Response> {
    if kind == CommandKind::BroadcastSignal && tx.state.channels.longest() >= MAX_UNACKNOWLEDGED {
        return Some(Response::Error {
            code: ErrorCode::ResourceExhausted,
            message: format!(
                "{MAX_UNACKNOWLEDGED} commands wait for another partition, which is the limit"
            ),
        });
    }
    let message = if is_claim(kind, command) {
        too_many_claims(tx)?
    } else {
        kind.starts_instances().then(|| full(tx.config, tx.state))??
    };
    let refusal = Response::Error { code: ErrorCode::ResourceExhausted, message };
    (!is_awaited(tx, kind, command)).then_some(refusal)
}

fn is_claim(kind: CommandKind, command: &CommandInput) -> bool {
    kind == CommandKind::PublishMessage
        && MessageCorrelationRecord::from_bytes(&command.value)
            .is_ok_and(|message| message.name == IDEMPOTENCY_CLAIM)
}

/// Claims have a budget of their own. Otherwise they would lock out calls without a key, and a full
/// partition would refuse the replay of a response, or a message that lets an instance finish.
fn too_many_claims(tx: &Transaction<'_>) -> Option<String> {
    let bytes = tx.state.messages.claim_bytes();
    (bytes >= tx.config.max_variable_bytes).then(|| {
        format!(
            "idempotency keys take {bytes} bytes in this partition, as much as its share of {}; \
             shorten `idempotency.ttl`, or raise the limit",
            EmbeddedError::VariablesFull.marker()
        )
    })
}

/// Whether a running instance waits for a message or a signal, and may need it to finish. An event
/// that does not interrupt can occur without end, so it counts only while instances may grow.
fn is_awaited(tx: &Transaction<'_>, kind: CommandKind, command: &CommandInput) -> bool {
    let may_grow =
        too_many_variables(tx).is_none() && tx.state.elements.len() < tx.config.max_elements;
    match kind {
        // The records of both commands have the address in the same properties.
        CommandKind::PublishMessage | CommandKind::CorrelateMessage => {
            let Ok(receiver) = BusinessIdRecord::from_bytes(&command.value) else { return false };
            MessageCorrelationRecord::from_bytes(&command.value).is_ok_and(|message| {
                let address = Address {
                    tenant: message.tenant_id.into(),
                    name: message.name.into(),
                    correlation_key: message.correlation_key.into(),
                };
                tx.state
                    .messages
                    .free(&address, &receiver.business_id)
                    .any(|subscription| may_grow || subscription.interrupting)
            })
        }
        CommandKind::BroadcastSignal => {
            SignalRecord::from_bytes(&command.value).is_ok_and(|signal| {
                tx.state.signals.waiting(&signal.tenant_id, &signal.signal_name).iter().any(
                    |wait| {
                        let Some(owner) = tx.state.elements.get(wait.owner) else { return false };
                        may_grow || owner.definition.process.element(wait.event).interrupts()
                    },
                )
            })
        }
        _ => false,
    }
}

/// The reason why the partition has no room for new work, if any.
pub fn full(config: &EngineConfig, state: &State) -> Option<String> {
    let count = state.elements.len();
    if count >= config.max_elements {
        return Some(format!("{count} elements are active in this partition, which is the limit"));
    }
    (state.variable_bytes() >= config.max_variable_bytes).then(|| over_budget(config, state))
}

/// The reason why running process instances must not add variables, if any. They have more room than
/// new work, so that they can finish and free memory.
pub fn too_many_variables(tx: &Transaction<'_>) -> Option<String> {
    let is_over = tx.state.variable_bytes() / 2 >= tx.config.max_variable_bytes;
    is_over.then(|| over_budget(tx.config, tx.state))
}

/// The reason why a completing element must not store an output of this size, if any.
pub fn refuses_output(tx: &Transaction<'_>, bytes: usize) -> Option<String> {
    (bytes >= LARGE_OUTPUT_BYTES).then(|| too_many_variables(tx))?
}

fn over_budget(config: &EngineConfig, state: &State) -> String {
    let (bytes, largest) = state.memory().into_iter().max().unwrap_or_default();
    let remedy = match bytes == state.messages.variable_bytes() {
        true => "let them expire, shorten their time to live",
        false => "finish or cancel process instances",
    };
    let setting = EmbeddedError::VariablesFull.marker();
    format!(
        "{largest} take {bytes} of the {} bytes in this partition, whose share of \
         {setting} is {}; {remedy}, or raise the limit",
        state.variable_bytes(),
        config.max_variable_bytes
    )
}

/// The reason why this process instance must not fork now, if any.
pub fn reason(tx: &Transaction<'_>, process_instance: Key) -> Option<String> {
    let queued = tx.queued();
    if queued > tx.config.max_queued_steps {
        return Some(format!("{queued} elements wait to be executed"));
    }
    let size = tx.state.elements.get(process_instance).map_or(0, |process| process.size);
    let limit = tx.config.max_instance_elements;
    (size >= limit)
        .then(|| format!("the process instance has {size} active elements, which is the limit"))
}

/// Holds a completing element or a multi-instance body until the incident of its process instance
/// is resolved.
pub fn hold(tx: &mut Transaction<'_>, element: Key, process_instance: Key, message: String) {
    tx.emit(Event::ElementHeld { key: element, process_instance });
    incident::raise_once(tx, process_instance, message);
}

/// Continues the held elements of a process instance.
pub fn release(tx: &mut Transaction<'_>, process_instance: Key) {
    let process = tx.state.elements.get(process_instance);
    let Some(held) = process.map(|process| process.held.clone()) else { return };
    if !held.is_empty() {
        tx.emit(Event::ElementsReleased { process_instance });
    }
    for key in held {
        let phase = tx.state.elements.get(key).map(|element| element.phase);
        tx.push(match phase {
            // The body of a multi-instance activity.
            Some(Phase::Active) => Step::Iterate { key },
            _ => Step::Finish { key },
        });
    }
}

/// Whether a repeating timer must pause. If so, reschedules it.
pub fn pauses(tx: &mut Transaction<'_>, timer: &Timer) -> bool {
    if timer.repetition.is_none() {
        return false;
    }
    let limit = tx.config.max_instance_elements;
    let elements = &tx.state.elements;
    let (full, what) = match elements.get(timer.owner) {
        Some(instance) => {
            let process = elements.get(instance.process_instance);
            let full = process.filter(|process| process.size >= limit).map(|process| process.key);
            (full, "active elements of its process instance")
        }
        None => {
            let running =
                elements.instances_of(timer.owner).filter(|running| running.len() >= limit);
            (
                running.and_then(|running| running.last().copied()),
                "running instances of its process",
            )
        }
    };
    let Some(process_instance) = full else { return false };
    let key = tx.new_key();
    tx.emit(Event::TimerCreated { timer: Timer { key, due: tx.now + PAUSE, ..timer.clone() } });
    let message = format!("a repeating timer pauses: there are {limit} {what}, which is the limit");
    incident::raise_once(tx, process_instance, message);
    true
}
