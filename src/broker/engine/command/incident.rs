//! Resolving incidents.

use super::outcome::{Processed, event, reject};
use crate::api::CommandInput;
use crate::state::{Event, Phase, Step};
use crate::transaction::Transaction;
use crate::{element, incident, jobs, overload};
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
    let record = incident::record(tx.state, found);
    retry(tx, key);
    event(key, ValueType::Incident, intents::RESOLVED, &record)
}

/// Removes an incident and retries the operation that failed.
fn retry(tx: &mut Transaction<'_>, key: Key) {
    let Some(incident) = tx.state.incidents.get(key) else { return };
    let (element_instance, job) = (incident.element_instance, incident.job);
    tx.emit(Event::IncidentRemoved { key });
    if let Some(job) = job {
        return jobs::reactivate(tx, job);
    }
    match tx.state.elements.get(element_instance).map(|instance| instance.phase) {
        Some(Phase::Activating) => tx.push(Step::Prepare { key: element_instance }),
        Some(Phase::Completing) => tx.push(Step::Finish { key: element_instance }),
        Some(Phase::Active) => {
            overload::release(tx, element_instance);
            element::retry_user_task(tx, element_instance);
        }
        Some(Phase::Terminating) => tx.push(Step::CheckScope { key: element_instance }),
        None => {}
    }
}
