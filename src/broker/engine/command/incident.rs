//! Resolving incidents.

use super::outcome::{Processed, event, reject};
use super::suspension;
use crate::api::CommandInput;
use crate::execution::transaction::Transaction;
use crate::execution::{incident, overload};
use crate::state::{Event, IncidentKind, Phase, Step};
use crate::{element, jobs};
use beegate_model::intent::incident as intents;
use beegate_model::{Key, RejectionType, ValueType};
use beegate_wire::record::{IncidentRecord, Record};

/// INCIDENT RESOLVE.
pub fn resolve(tx: &mut Transaction<'_>, command: &CommandInput) -> Processed {
    IncidentRecord::from_bytes(&command.value)?;
    let key = command.key;
    let Some(found) = tx.state.incidents.get(key) else {
        let reason = format!(
            "Expected to resolve incident with key '{key}', but no such incident was found"
        );
        return reject(RejectionType::NotFound, reason);
    };
    suspension::check(tx, found.element_instance)?;
    let job = found.job.and_then(|job| tx.state.jobs.get(job));
    if let Some(job) = job.filter(|job| job.retries <= 0) {
        let reason = format!(
            "Expected to resolve incident with key '{key}', but job with key '{}' has no retries \
             left. Please update the job retries and retry resolving the incident",
            job.key
        );
        return reject(RejectionType::InvalidState, reason);
    }
    let record = incident::record(tx.state, found);
    retry(tx, key);
    event(key, ValueType::Incident, intents::RESOLVED, &record)
}

/// Removes an incident and retries the operation that failed.
fn retry(tx: &mut Transaction<'_>, key: Key) {
    let Some(incident) = tx.state.incidents.get(key) else { return };
    let element_instance = incident.element_instance;
    let job = incident.job;
    let kind = incident.kind;
    tx.emit(Event::IncidentRemoved { key });
    if let Some(job) = job {
        return jobs::reactivate(tx, job);
    }
    let instance = tx.state.elements.get(element_instance);
    let phase = instance.map(|instance| instance.phase);
    // The whole phase is repeated, with its mappings and the listeners that have already run.
    if instance.is_some_and(|it| it.phase != Phase::Active && it.listeners_done > 0) {
        tx.emit(Event::ListenersReset { key: element_instance });
    }
    match phase {
        Some(Phase::Activating) => tx.push(Step::Prepare { key: element_instance }),
        Some(Phase::Completing) => tx.push(Step::Finish { key: element_instance }),
        Some(Phase::Active) => {
            overload::release(tx, element_instance);
            element::retry_user_task(tx, element_instance);
            if kind == IncidentKind::ExtractValue {
                element::subscribe_entered(tx, element_instance);
            }
        }
        Some(Phase::Terminating) => tx.push(Step::CheckScope { key: element_instance }),
        None => {}
    }
}
