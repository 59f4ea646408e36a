//! Limits on the size of processes. A fork in an endless loop or a fast repeating timer must not
//! exhaust memory: it pauses with one incident, and everything else keeps running.

use crate::api::Response;
use crate::execution::incident;
use crate::execution::transaction::Transaction;
use crate::state::{Event, Phase, Step, Timer};
use beegate_model::{CommandKind, ErrorCode, Key, Millis};

/// How long a repeating timer pauses at the limit.
const PAUSE: Millis = Millis(60_000);

/// The number of unacknowledged commands to one partition at which clients' signals are refused. It
/// is far above that at which processes wait, so that a busy process does not lock clients out.
const MAX_UNACKNOWLEDGED: usize = 100_000;

/// The error response for a command that would start elements in a full partition.
pub fn refuses(tx: &Transaction<'_>, kind: CommandKind) -> Option<Response> {
    if kind == CommandKind::BroadcastSignal && tx.state.channels.longest() >= MAX_UNACKNOWLEDGED {
        return Some(Response::Error {
            code: ErrorCode::ResourceExhausted,
            message: format!(
                "{MAX_UNACKNOWLEDGED} commands wait for another partition, which is the limit"
            ),
        });
    }
    let starts = matches!(
        kind,
        CommandKind::CreateProcessInstance
            | CommandKind::CreateProcessInstanceWithResult
            | CommandKind::PublishMessage
            | CommandKind::CorrelateMessage
            | CommandKind::BroadcastSignal
            | CommandKind::EvaluateConditional
    );
    let message = starts.then(|| full(tx))??;
    Some(Response::Error { code: ErrorCode::ResourceExhausted, message })
}

/// The reason why the partition has no room for new work, if any.
fn full(tx: &Transaction<'_>) -> Option<String> {
    let count = tx.state.elements.len();
    if count >= tx.config.max_elements {
        return Some(format!("{count} elements are active in this partition, which is the limit"));
    }
    (tx.state.variable_bytes() >= tx.config.max_variable_bytes).then(|| over_budget(tx))
}

/// The reason why running process instances must not add variables, if any. They have more room than
/// new work, so that they can finish and free memory.
pub fn too_many_variables(tx: &Transaction<'_>) -> Option<String> {
    (tx.state.variable_bytes() / 2 >= tx.config.max_variable_bytes).then(|| over_budget(tx))
}

fn over_budget(tx: &Transaction<'_>) -> String {
    format!(
        "variables take {} bytes in this partition, whose share of `broker.variables_size` is {}; \
         finish or cancel process instances, or raise the limit",
        tx.state.variable_bytes(),
        tx.config.max_variable_bytes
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
