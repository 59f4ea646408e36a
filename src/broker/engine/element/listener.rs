//! Execution listeners and task listeners.

use super::context::{Context, Failure};
use super::{job_task, lifecycle};
use crate::execution::transaction::Transaction;
use crate::state::{Entries, Event, Job, ListenerEvent, Phase, Step};
use crate::variables::scope;
use beegate_bpmn::Listener;
use beegate_model::{Behaviour, Key};

/// Creates the job of the next listener. Returns false if all are done.
pub fn next(
    tx: &mut Transaction<'_>,
    context: &Context,
    event: ListenerEvent,
) -> Result<bool, Failure> {
    let element = context.element();
    let listeners = match event {
        ListenerEvent::Start => &element.listeners.start,
        ListenerEvent::End => &element.listeners.end,
        ListenerEvent::BeforeAll => &element.listeners.before_all,
        ListenerEvent::Cancel => &element.listeners.cancel,
        ListenerEvent::Task(_) => return Ok(false),
    };
    let done = tx.state.elements.get(context.key).map_or(0, |instance| instance.listeners_done);
    let Some(listener) = listeners.get(done) else { return Ok(false) };
    let (job_type, retries) =
        job_task::type_and_retries(tx, context, &listener.job_type, &listener.retries)?;
    let mut headers = headers(tx, job_task::headers_of(element), listener);
    headers.extend(job_task::agent_header(tx, context));
    let job = job_task::job(context, &job_type, retries, &headers);
    job_task::create(tx, Job { listener: Some(event), ..job });
    Ok(true)
}

/// Merges the headers of an element and a listener. The listener's take precedence.
pub fn headers(
    tx: &Transaction<'_>,
    element: &[(String, String)],
    listener: &Listener,
) -> Vec<(String, String)> {
    if !tx.config.has(Behaviour::ListenerHeaders) {
        return element.to_vec();
    }
    let is_own = |name: &String| listener.headers.iter().any(|(own, _)| own == name);
    let others = element.iter().filter(|(name, _)| !is_own(name));
    listener.headers.iter().chain(others).cloned().collect()
}

/// Whether a listener of the current phase has completed, which means the mappings were applied.
pub fn has_started(tx: &Transaction<'_>, context: &Context) -> bool {
    tx.state.elements.get(context.key).is_some_and(|instance| instance.listeners_done > 0)
}

/// Handles the completion of a listener's job.
pub fn completed(tx: &mut Transaction<'_>, key: Key, event: ListenerEvent, variables: Entries) {
    let Some(instance) = tx.state.elements.get(key) else { return };
    let phase = instance.phase;
    let outside = instance.scope.map_or(key, |scope| tx.state.flow_scope(scope));
    tx.emit(Event::ListenerDone { key });
    match event {
        ListenerEvent::Start | ListenerEvent::BeforeAll => scope::set_local(tx, key, variables),
        // Unlike the results of output mappings, they go no further than the enclosing scope.
        ListenerEvent::End | ListenerEvent::Cancel | ListenerEvent::Task(_) => {
            scope::set_local_from(tx, key, outside, variables)
        }
    }
    match phase {
        Phase::Activating => tx.push(Step::Prepare { key }),
        Phase::Completing => tx.push(Step::Finish { key }),
        Phase::Terminating => lifecycle::terminated(tx, key),
        Phase::Active => {}
    }
}
