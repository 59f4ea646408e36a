//! The command that activates elements of an ad-hoc sub-process.

use super::outcome::{Processed, event, reject};
use super::suspension;
use crate::api::CommandInput;
use crate::element;
use crate::execution::transaction::Transaction;
use beegate_model::intent::ad_hoc_sub_process_instruction as intents;
use beegate_model::{Key, RejectionType, ValueType};
use beegate_wire::record::{AdHocInstructionRecord, Record};

/// AD_HOC_SUB_PROCESS_INSTRUCTION ACTIVATE.
pub fn activate(tx: &mut Transaction<'_>, command: &CommandInput) -> Processed {
    let record = AdHocInstructionRecord::from_bytes(&command.value)?;
    let key = Key(record.ad_hoc_sub_process_instance_key);
    if tx.state.elements.get(key).is_none() {
        let reason = format!(
            "Expected to activate activities for ad-hoc sub-process but no ad-hoc sub-process \
             instance found with key '{key}'."
        );
        return reject(RejectionType::NotFound, reason);
    }
    suspension::check(tx, key)?;
    let requested = &record.activate_elements;
    let cancel_rest = record.cancel_remaining_instances;
    let plan = element::plan_ad_hoc(tx, key, requested, false, cancel_rest)
        .or_else(|(rejection, reason)| reject(rejection, reason))?;
    element::execute_ad_hoc_plan(tx, key, plan);
    event(key, ValueType::AdHocSubProcessInstruction, intents::ACTIVATED, &record)
}
