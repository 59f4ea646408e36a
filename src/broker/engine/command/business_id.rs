//! Assignment of business ids to running process instances.

use super::outcome::{Processed, Refusal, event, reject};
use super::suspension;
use crate::api::CommandInput;
use crate::execution::transaction::Transaction;
use crate::state::Event;
use beegate_model::intent::process_instance_business_id as intents;
use beegate_model::{Key, RejectionType, ValueType};
use beegate_wire::record::{BusinessIdRecord, Record};

/// PROCESS_INSTANCE_BUSINESS_ID ASSIGN.
pub fn assign(tx: &mut Transaction<'_>, command: &CommandInput) -> Processed {
    let mut record = BusinessIdRecord::from_bytes(&command.value)?;
    let key = command.key;
    let found = tx.state.elements.get(key).filter(|instance| instance.scope.is_none());
    if found.is_none() {
        let reason = format!("{}, but no such process was found", expected(key));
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
    let problem = if business_id.is_empty() {
        return reject(
            RejectionType::InvalidArgument,
            format!("{}, but it is empty", expected(process_instance)),
        );
    } else if instance.is_some_and(|instance| instance.caller.is_some()) {
        "but another process instance called it".to_owned()
    } else if known == business_id {
        return Ok(None);
    } else if !known.is_empty() {
        format!("but it has the business id '{known}'")
    } else {
        let business_id = business_id.to_owned();
        return Ok(Some(Event::BusinessIdAssigned { process_instance, business_id }));
    };
    reject(RejectionType::InvalidState, format!("{}, {problem}", expected(process_instance)))
}
