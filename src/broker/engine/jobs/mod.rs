//! Job activation: pushes to streams and notifications for polling workers.

pub mod secrets;
pub mod streams;

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::api::JobStream;
use crate::execution::incident;
use crate::execution::transaction::Transaction;
use crate::state::{
    Definition, Event, IncidentKind, Job, JobState, Name, State, document, entries,
};
use crate::variables::scope;
use beegate_model::{Key, Millis};
use beegate_wire::record::{Document, JobRecord, Property};

/// Pushes a job that just became activatable to a matching stream, or announces it.
pub fn offer(tx: &mut Transaction<'_>, key: Key) {
    let Some((job_type, process)) = activatable(tx, key) else { return };
    let needs_lease = tx.state.jobs.get(key).is_some_and(Job::needs_lease);
    match tx.streams.next(&job_type, &process, needs_lease).cloned() {
        Some(stream) => push(tx, key, &stream),
        None => tx.jobs_available(&job_type),
    }
}

fn activatable(tx: &Transaction<'_>, key: Key) -> Option<(Arc<str>, Arc<Definition>)> {
    let job = tx.state.jobs.get(key).filter(|job| job.state == JobState::Activatable)?;
    if tx.state.suspensions.contains(job.process_instance) && !job.ignores_suspension() {
        return None;
    }
    Some((job.job_type.clone(), job.definition.clone()))
}

fn push(tx: &mut Transaction<'_>, key: Key, stream: &JobStream) {
    let deadline = tx.now + Millis(stream.timeout_ms);
    let worker: Arc<str> = Arc::from(stream.worker.as_str());
    let Some(job) = tx.state.jobs.get(key) else { return };
    let fetch = &stream.fetch_variables;
    let record = match activated_record(tx, job, &worker, deadline, fetch, stream.with_lease) {
        Ok(record) => record,
        Err(message) => return block(tx, key, IncidentKind::SecretResolution, message),
    };
    let size = record.encoded_len();
    if size > tx.config.max_record_bytes {
        return block_oversized(tx, key, size);
    }
    tx.spend_bytes(size);
    let token = stream.with_lease.then(|| record.job_lease_token.clone());
    let leases = token.into_iter().collect();
    tx.emit(Event::JobsActivated { keys: vec![key], worker, deadline, leases });
    tx.push_job(stream.id, key, record);
}

/// The record of a job as the activating worker receives it, or why it cannot have its secrets.
pub fn activated_record(
    tx: &Transaction<'_>,
    job: &Job,
    worker: &str,
    deadline: Millis,
    fetch: &[String],
    with_lease: bool,
) -> Result<JobRecord, String> {
    let variables = secrets::inject(tx.config, job, variables(tx.state, job, fetch))?;
    let mut record = job.to_record(variables);
    record.worker = worker.into();
    record.deadline = deadline.0;
    record.root_process_instance_key = tx.state.root_of(job.process_instance).0;
    if let Some(labels) = tx.state.labels(job.process_instance) {
        record.tags.clone_from(&labels.tags);
        labels.business_id_of(job.key).clone_into(&mut record.business_id);
    }
    if with_lease {
        record.job_lease_token = format!("{:016x}", tx.random());
    }
    Ok(record)
}

/// The variables of a job. For a task listener, those submitted with the pending change shadow the
/// stored ones.
fn variables(state: &State, job: &Job, fetch: &[String]) -> Document {
    let stored = scope::collect(state, job.element_instance, fetch);
    let task = state.user_tasks.at(job.element_instance);
    let Some(change) = task.and_then(|task| task.change.as_deref()) else { return stored };
    // Both documents were read before.
    let mut all = entries(&change.variables).unwrap_or_default();
    all.retain(|(name, _)| fetch.is_empty() || fetch.iter().any(|fetched| **fetched == *name.0));
    let submitted: BTreeSet<Name> = all.iter().map(|(name, _)| name.clone()).collect();
    let stored = entries(&stored).unwrap_or_default().into_iter();
    all.extend(stored.filter(|(name, _)| !submitted.contains(name)));
    document(all.iter().map(|(name, value)| (name, value)))
}

/// Raises an incident for a job that exceeds the message size, so that it is not activated
/// repeatedly.
pub fn block_oversized(tx: &mut Transaction<'_>, key: Key, size: usize) {
    let limit = tx.config.max_record_bytes;
    let message = format!(
        "The job with key '{key}' can not be activated, because with {size} bytes it is larger than \
         the configured message size of {limit}. Fetch fewer variables or make them smaller."
    );
    block(tx, key, IncidentKind::MessageSizeExceeded, message);
}

/// Withholds a job from workers until a new incident is resolved.
pub fn block(tx: &mut Transaction<'_>, key: Key, kind: IncidentKind, message: String) {
    let Some(job) = tx.state.jobs.get(key) else { return };
    let element_instance = job.element_instance;
    tx.emit(Event::JobBlocked { key });
    incident::raise(tx, element_instance, kind, message, Some(key));
}

/// Makes a job activatable again and offers it to workers.
pub fn reactivate(tx: &mut Transaction<'_>, key: Key) {
    tx.emit(Event::JobActivatable { key });
    match tx.state.jobs.get(key).and_then(|job| secrets::missing(&tx.config.secrets, job)) {
        Some(message) => block(tx, key, IncidentKind::SecretResolution, message),
        None => offer(tx, key),
    }
}

/// Makes a job activatable again after its push failed. A push can outlast the job's timeout, and
/// must then not end the lock of the next worker.
pub fn push_failed(tx: &mut Transaction<'_>, key: Key, deadline: Millis) {
    let job = tx.state.jobs.get(key);
    if job.is_some_and(|job| job.state == JobState::Activated && job.deadline == Some(deadline)) {
        unlock(tx, key);
    }
}

/// Takes a job from its worker. It is only announced, because a push could choose the same stream.
pub fn unlock(tx: &mut Transaction<'_>, key: Key) {
    tx.emit(Event::JobActivatable { key });
    if let Some((job_type, _)) = activatable(tx, key) {
        tx.jobs_available(&job_type);
    }
}
