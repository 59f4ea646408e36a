//! The business ids of new and of running process instances.

use super::outcome::{Processed, Refusal, event, reject};
use crate::api::CommandInput;
use crate::element;
use crate::execution::transaction::Transaction;
use crate::state::{Definition, Event, Phase};
use beegate_bpmn::BUSINESS_ID_CHARS_MAX;
use beegate_model::intent::process_instance_business_id as intents;
use beegate_model::{Key, RejectionType, ValueType};
use beegate_wire::record::{BusinessIdRecord, Record};

/// PROCESS_INSTANCE_BUSINESS_ID ASSIGN: also while the instance is suspended.
pub fn assign(tx: &mut Transaction<'_>, command: &CommandInput) -> Processed {
    let mut record = BusinessIdRecord::from_bytes(&command.value)?;
    let key = command.key;
    let found = tx.state.elements.get(key).filter(|instance| instance.scope.is_none());
    if found.is_none() {
        let reason = format!("{}, but no such process instance was found", expected(key));
        return reject(RejectionType::NotFound, reason);
    }
    let assigned = assignment(tx, key, &record.business_id)?;
    tx.emit(assigned);
    record.process_instance_key = key.0;
    event(key, ValueType::ProcessInstanceBusinessId, intents::ASSIGNED, &record)
}

fn expected(process_instance: Key) -> String {
    format!("Expected to assign a business id to process instance with key '{process_instance}'")
}

/// The event that assigns a business id. An instance gets one only once, even if it is the same.
pub fn assignment(
    tx: &Transaction<'_>,
    process_instance: Key,
    business_id: &str,
) -> Result<Event, Refusal> {
    let instance = tx.state.elements.get(process_instance);
    let known = tx.state.business_id(process_instance);
    let only = |kind| format!("a business id can only be assigned to {kind} process instances");
    let (rejection, problem) = if instance.is_some_and(|instance| instance.caller.is_some()) {
        (RejectionType::InvalidState, format!("it is a child process instance; {}", only("root")))
    } else if instance.is_some_and(|instance| instance.phase != Phase::Active) {
        (RejectionType::InvalidState, format!("it is not active; {}", only("active")))
    } else if tx.config.options.unique_business_ids {
        let problem =
            "business id assignment is not allowed while business id uniqueness is enabled";
        (RejectionType::InvalidState, problem.to_owned())
    } else if business_id.is_empty() {
        (RejectionType::InvalidArgument, "the provided business id is empty".to_owned())
    } else if let Some(problem) = invalid(business_id) {
        (RejectionType::InvalidArgument, problem)
    } else if !known.is_empty() {
        (RejectionType::InvalidState, "it already has a business id assigned".to_owned())
    } else {
        let business_id = business_id.to_owned();
        return Ok(Event::BusinessIdAssigned { process_instance, business_id });
    };
    reject(rejection, format!("{}, but {problem}", expected(process_instance)))
}

/// Checks the business id of a new process instance.
pub fn check_new(tx: &Transaction<'_>, definition: &Definition, id: &str) -> Result<(), Refusal> {
    const EXPECTED: &str = "Expected to create instance of process with";
    if let Some(problem) = invalid(id) {
        let reason = format!("{EXPECTED} a valid business id, but {problem}.");
        return reject(RejectionType::InvalidArgument, reason);
    }
    let process_id = definition.process_id();
    if element::is_business_id_taken(tx, &definition.tenant, process_id, id) {
        let reason = format!(
            "{EXPECTED} business id '{id}', but an instance with this business id already exists \
             for process definition '{process_id}'"
        );
        return reject(RejectionType::AlreadyExists, reason);
    }
    Ok(())
}

/// What is wrong with a business id, if anything.
fn invalid(business_id: &str) -> Option<String> {
    (business_id.chars().count() > BUSINESS_ID_CHARS_MAX)
        .then(|| format!("the business id exceeds the max length of {BUSINESS_ID_CHARS_MAX}"))
}
