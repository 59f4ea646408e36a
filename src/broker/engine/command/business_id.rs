//! Assignment of business ids to running process instances.

use super::outcome::{Processed, Refusal, event, reject};
use super::suspension;
use crate::api::CommandInput;
use crate::execution::transaction::Transaction;
use crate::state::{Event, Phase};
use beegate_bpmn::BUSINESS_ID_CHARS_MAX;
use beegate_model::intent::process_instance_business_id as intents;
use beegate_model::{Key, RejectionType, ValueType};
use beegate_wire::record::{BusinessIdRecord, Record};

/// PROCESS_INSTANCE_BUSINESS_ID ASSIGN.
pub fn assign(tx: &mut Transaction<'_>, command: &CommandInput) -> Processed {
    let mut record = BusinessIdRecord::from_bytes(&command.value)?;
    let key = command.key;
    let found = tx.state.elements.get(key).filter(|instance| instance.scope.is_none());
    if found.is_none() {
        let reason = format!("{}, but no such process instance was found", expected(key));
        return reject(RejectionType::NotFound, reason);
    }
    suspension::check(tx, key, &format!("assign a business id to process instance '{key}'"))?;
    if let Some(assigned) = assignment(tx, key, &record.business_id)? {
        tx.emit(assigned);
    }
    record.process_instance_key = key.0;
    event(key, ValueType::ProcessInstanceBusinessId, intents::ASSIGNED, &record)
}

fn expected(process_instance: Key) -> String {
    format!("Expected to assign a business id to process instance with key '{process_instance}'")
}

/// The event that assigns a business id; `None` if the instance already has that id.
pub fn assignment(
    tx: &Transaction<'_>,
    process_instance: Key,
    business_id: &str,
) -> Result<Option<Event>, Refusal> {
    let instance = tx.state.elements.get(process_instance);
    let known = instance.and_then(|it| it.names.as_ref()).map_or("", |names| &names.business_id);
    let (rejection, problem) = if instance.is_some_and(|instance| instance.caller.is_some()) {
        (RejectionType::InvalidState, "it is a child process instance".to_owned())
    } else if instance.is_some_and(|instance| instance.phase != Phase::Active) {
        (RejectionType::InvalidState, "it is not active".to_owned())
    } else if business_id.is_empty() {
        (RejectionType::InvalidArgument, "the provided business id is empty".to_owned())
    } else if let Some(problem) = invalid(business_id) {
        (RejectionType::InvalidArgument, problem)
    } else if known == business_id {
        return Ok(None);
    } else if !known.is_empty() {
        (RejectionType::InvalidState, "it already has a business id assigned".to_owned())
    } else {
        let business_id = business_id.to_owned();
        return Ok(Some(Event::BusinessIdAssigned { process_instance, business_id }));
    };
    reject(rejection, format!("{}, but {problem}", expected(process_instance)))
}

/// What is wrong with a business id, if anything.
pub fn invalid(business_id: &str) -> Option<String> {
    (business_id.chars().count() > BUSINESS_ID_CHARS_MAX)
        .then(|| format!("the business id has more than {BUSINESS_ID_CHARS_MAX} characters"))
}
