//! Evaluation of the conditional start events of processes, which happens only on request.

use std::sync::Arc;

use super::outcome::{Processed, Refusal, check_size, event, reject};
use super::variables_scope::CommandScope;
use crate::api::CommandInput;
use crate::element;
use crate::execution::transaction::Transaction;
use crate::state::{Definition, Event, entries};
use crate::trigger::condition::reads;
use beegate_bpmn::{ElementIndex, Trigger};
use beegate_model::intent::conditional_evaluation;
use beegate_model::{Key, RejectionType, ValueType};
use beegate_wire::record::{ConditionalEvaluationRecord, Record, StartedProcessInstance};

/// CONDITIONAL_EVALUATION EVALUATE: the newest version of each process, or only of one.
pub fn evaluate(tx: &mut Transaction<'_>, command: &CommandInput) -> Processed {
    let mut record = ConditionalEvaluationRecord::from_bytes(&command.value)?;
    let variables = entries(&record.variables)?;
    check_size(tx, &record.variables)?;
    for (definition, event) in starts(tx, &record)? {
        let instance =
            element::start_process_by_event(tx, &definition, event, variables.clone(), None);
        record.started_process_instances.push(StartedProcessInstance {
            process_definition_key: definition.key.0,
            process_instance_key: instance.0,
        });
    }
    let key = tx.new_key();
    tx.emit(Event::KeyUsed { key });
    let value_type = ValueType::ConditionalEvaluation;
    event(key, value_type, conditional_evaluation::EVALUATED, &record)
}

/// The start events that an evaluation triggers.
pub fn starts(
    tx: &Transaction<'_>,
    record: &ConditionalEvaluationRecord,
) -> Result<Vec<(Arc<Definition>, ElementIndex)>, Refusal> {
    let tenant = &record.tenant_id;
    let key = record.process_definition_key;
    if key >= 0 && tx.state.definitions.get(Key(key), tenant).is_none() {
        let reason = format!(
            "Expected to evaluate conditional for process definition key '{key}', but no such \
             process was found."
        );
        return reject(RejectionType::NotFound, reason);
    }
    let variables = entries(&record.variables)?;
    let command_scope = CommandScope { tx, variables: &variables, scope: Key::NONE, tenant };
    let latest = tx.state.definitions.all_latest(tenant);
    Ok(latest
        .filter(|definition| key < 0 || definition.key.0 == key)
        .flat_map(|definition| {
            let events = fulfilled(definition, &command_scope);
            events.into_iter().map(move |event| (definition.clone(), event))
        })
        .collect())
}

/// The start events of a process whose condition is true. A failed evaluation counts as false.
fn fulfilled(definition: &Definition, command_scope: &CommandScope<'_>) -> Vec<ElementIndex> {
    let holds = |(event, trigger): (ElementIndex, &Trigger)| {
        let Trigger::Condition(condition) = trigger else { return None };
        let CommandScope { tx, variables, .. } = command_scope;
        let result = condition.expression.evaluate_explained(command_scope, tx.now).ok()?;
        // A condition that misses variables applies only if the request has at least one of its own.
        let applies =
            result.warnings.is_empty() || variables.iter().any(|(name, _)| reads(condition, name));
        (applies && result.value.as_bool() == Some(true)).then_some(event)
    };
    definition.process.triggered_starts().filter_map(holds).collect()
}
