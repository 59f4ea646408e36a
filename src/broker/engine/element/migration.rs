//! Migration of a process instance's elements to another definition.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::context::{Context, Failure};
use super::subscriptions;
use crate::state::{Definition, Event, MigrationPlan};
use crate::transaction::Transaction;
use beegate_bpmn::ElementIndex;
use beegate_model::Key;

/// Migrates `instances`. Subscriptions of mapped events stay, those of unmapped events are closed,
/// and new events of the target are subscribed.
///
/// # Errors
/// A new event cannot be subscribed. The state is then unchanged.
pub fn migrate(
    tx: &mut Transaction<'_>,
    process_instance: Key,
    instances: &[Key],
    definition: &Arc<Definition>,
    plan: MigrationPlan,
) -> Result<(), Failure> {
    let retained: BTreeSet<ElementIndex> = plan.elements.values().copied().collect();
    let mut begun = Vec::new();
    for key in instances {
        let Some(instance) = tx.state.elements.get(*key) else { continue };
        if !instance.waits_for_events() {
            continue;
        }
        let Some(index) = plan.elements.get(&instance.element).copied() else { continue };
        let definition = definition.clone();
        let context = Context { index, definition, ..Context::of(instance) };
        let waits = subscriptions::evaluate(tx, &context, |event| !retained.contains(&event))?;
        begun.push((context, waits));
    }
    for key in instances {
        subscriptions::stop_waiting(tx, *key, |event| !plan.elements.contains_key(&event));
    }
    let definition = definition.clone();
    tx.emit(Event::InstanceMigrated { process_instance, definition, plan: Box::new(plan) });
    for (context, waits) in begun {
        subscriptions::wait(tx, &context, waits);
    }
    Ok(())
}
