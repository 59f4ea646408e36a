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
    let what = format!("activate activities for ad-hoc sub-process with key '{key}'");
    suspension::check(tx, key, &what)?;
    let (requested, cancel_rest) = (&record.activate_elements, record.cancel_remaining_instances);
    match element::plan_ad_hoc(tx, key, requested, false, cancel_rest) {
        Ok(plan) => element::execute_ad_hoc_plan(tx, key, plan),
        Err((rejection, problem)) => {
            return reject(rejection, format!("Expected to {what}, but {problem}."));
        }
    }
    event(key, ValueType::AdHocSubProcessInstruction, intents::ACTIVATED, &record)
}
