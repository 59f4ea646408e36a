//! Checks that run on an empty partition, so that they cannot change the real one.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::sync::Arc;

use super::outcome::{Refusal, reject};
use crate::api::EngineConfig;
use crate::element;
use crate::execution::transaction::Transaction;
use crate::jobs::streams::Streams;
use crate::state::{Definition, ElementInstance, Entries, Event, Labels, State};
use crate::variables::scope;
use beegate_bpmn::ElementIndex;
use beegate_model::{Millis, RejectionType};

/// Runs `work` on a partition that has no state, and discards its effects.
pub fn on_empty_partition<T>(
    config: &EngineConfig,
    work: impl FnOnce(&mut Transaction<'_>) -> T,
) -> T {
    let state = &mut State::new(config.partition);
    let streams = &mut Streams::default();
    let caches = &RefCell::default();
    let records = &mut Vec::new();
    let out = &mut Vec::new();
    work(&mut Transaction::new(config, state, streams, caches, records, out, Millis(0)))
}

/// Rejects a command if a scope that it enters could not subscribe to its events with these
/// variables. For a repeated name, the last value counts.
pub fn check_subscriptions(
    tx: &Transaction<'_>,
    definition: &Arc<Definition>,
    names: Option<Box<Labels>>,
    variables: Entries,
    entered: &BTreeSet<ElementIndex>,
) -> Result<(), Refusal> {
    on_empty_partition(tx.config, |trial| {
        trial.now = tx.now;
        let key = trial.new_key();
        let instance =
            ElementInstance { names, ..ElementInstance::process(key, definition.clone()) };
        let activating = Box::new(instance.clone());
        trial.emit(Event::ElementActivating { instance: activating, consumed: Vec::new() });
        scope::set_local(trial, key, variables);
        for scope in entered {
            if let Err(failure) = element::check_events(trial, &instance, *scope) {
                let id = &definition.process.element(*scope).id;
                let problem = failure.message;
                let reason =
                    format!("Expected to subscribe to catch event(s) of '{id}' but {problem}");
                return reject(RejectionType::InvalidArgument, reason);
            }
        }
        Ok(())
    })
}
