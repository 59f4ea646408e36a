//! The amount of records that wait for a consumer, in number and in size.

use std::sync::atomic::{AtomicUsize, Ordering};

use crate::limits::Limits;
use beegate_engine::{Change, Detail, ElementRef, Record, TriggerStep};

/// The records that are queued for one consumer.
#[derive(Debug, Default)]
pub struct Backlog {
    records: AtomicUsize,
    bytes: AtomicUsize,
}

impl Backlog {
    /// Counts records that were queued.
    pub fn add(&self, records: &[Record]) {
        self.records.fetch_add(records.len(), Ordering::Relaxed);
        self.bytes.fetch_add(records.iter().map(size).sum(), Ordering::Relaxed);
    }

    /// Stops counting records that were consumed.
    pub fn remove(&self, records: &[Record]) {
        self.records.fetch_sub(records.len(), Ordering::Relaxed);
        self.bytes.fetch_sub(records.iter().map(size).sum(), Ordering::Relaxed);
    }

    /// The number of records.
    pub fn records(&self) -> usize {
        self.records.load(Ordering::Relaxed)
    }

    /// The limit that it exceeds, if any, such as `100000 records`.
    pub fn exceeded(&self, limits: &Limits) -> Option<String> {
        if self.records() > limits.backlog {
            return Some(format!("{} records", limits.backlog));
        }
        let is_large = self.bytes.load(Ordering::Relaxed) > limits.backlog_bytes;
        is_large.then(|| format!("{} bytes of records", limits.backlog_bytes))
    }
}

/// The size of the items that a record of an output collection shares with the ones before it.
pub fn shared_size(record: &Record) -> usize {
    let Change::Detail(detail) = &record.change else { return 0 };
    let Detail::Collection { parts, .. } = &**detail else { return 0 };
    parts[1..].iter().map(|item| item.len()).sum()
}

/// The size of the parts of a record that clients can make large.
pub fn size(record: &Record) -> usize {
    match &record.change {
        Change::ProcessDeployed(definition) => definition.resource.len(),
        Change::ResourceDeployed(resource) => resource.content.len(),
        Change::VariablesSet { entries, .. } => entries.iter().map(|(_, value)| value.len()).sum(),
        Change::ItemCollected { value, .. } => value.len(),
        Change::Job { job, variables, .. } => {
            job.error_message.len() + variables.as_ref().map_or(0, |all| all.as_msgpack().len())
        }
        Change::ElementBegan(ElementRef { path: Some(path), .. }) => {
            path.element_instances.iter().map(|keys| size_of_val(keys) + size_of_val(&**keys)).sum()
        }
        Change::Detail(detail) => match &**detail {
            Detail::Signal { variables, .. } => variables.as_msgpack().len(),
            Detail::Command { value, .. } => value.len(),
            Detail::MessageWait { delivery: Some(message), .. }
            | Detail::Correlation { delivery: message, .. } => message.variables.as_msgpack().len(),
            Detail::Collection { parts, .. } => parts[0].len() + size_of_val(&**parts),
            _ => 0,
        },
        Change::Incident { incident, .. } => incident.message.len(),
        Change::Agent(change) => change.bytes(),
        Change::UserTask(step) => step.record.variables.as_msgpack().len(),
        Change::MessageRejected(message) => message.variables.as_msgpack().len(),
        Change::Trigger(step) => match &**step {
            TriggerStep::Message { message, .. } | TriggerStep::Start { message, .. } => {
                message.variables.as_msgpack().len()
            }
            _ => 0,
        },
        Change::DecisionEvaluated { record, .. } => {
            let inputs = record.evaluated_decisions.iter().flat_map(|it| &it.evaluated_inputs);
            let inputs: usize = inputs.map(|input| input.input_value.0.len()).sum();
            inputs + record.variables.as_msgpack().len() + record.decision_output.0.len()
        }
        Change::DecisionTraced { traces, .. } => {
            let reads = traces.iter().flat_map(|trace| &trace.reads);
            reads.filter_map(|read| read.value.as_ref()).map(|value| value.len()).sum()
        }
        _ => 0,
    }
}
