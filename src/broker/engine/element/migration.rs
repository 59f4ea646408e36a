//! Migration of a process instance's elements to another definition.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::context::Context;
use super::subscriptions::{self, Wait};
use super::{ad_hoc, jump, message_start, user_task_migration};
use crate::execution::transaction::Transaction;
use crate::state::{
    Compensation, Definition, ElementInstance, Event, MessageWait, MigrationPlan, Phase,
    RemoteCommand, SubscriptionId,
};
use beegate_bpmn::{Boundary, ElementIndex, ElementKind, Process, Trigger};
use beegate_model::{Key, RejectionType};

/// The catch events that an element instance has as `index` of `definition`.
pub fn catch_events(
    instance: &ElementInstance,
    definition: &Arc<Definition>,
    index: ElementIndex,
) -> Vec<ElementIndex> {
    let definition = definition.clone();
    subscriptions::catch_events(&Context { index, definition, ..Context::of(instance) })
}

/// Migrates `instances`. Subscriptions of mapped events stay, those of unmapped events are closed,
/// and new events of the target are subscribed.
///
/// # Errors
/// The type of the rejection and the end of its sentence. The state is then unchanged.
pub fn migrate(
    tx: &mut Transaction<'_>,
    process_instance: Key,
    instances: &[Key],
    definition: &Arc<Definition>,
    plan: MigrationPlan,
) -> Result<(), (RejectionType, String)> {
    let conflict = |reason| (RejectionType::InvalidState, reason);
    let retained: BTreeSet<ElementIndex> = plan.elements.values().copied().collect();
    let mut migrated = Vec::new();

    for instance in instances.iter().filter_map(|key| tx.state.elements.get(*key)) {
        let Some(index) = plan.elements.get(&instance.element).copied() else { continue };
        let target = Context { index, definition: definition.clone(), ..Context::of(instance) };

        let waits = new_waits(tx, instance, &target, &retained).map_err(conflict)?;
        let compensations = compensations(tx, instance, &target, &plan)?;
        let task = user_task_migration::convert(tx, instance, &target).map_err(conflict)?;
        migrated.push((target, waits, compensations, task));
    }
    message_start::migrate_lock(tx, process_instance, definition).map_err(conflict)?;
    for key in instances {
        subscriptions::stop_waiting(tx, *key, |event| !plan.elements.contains_key(&event));
        if !tx.state.compensations.of_scope(*key).is_empty() {
            tx.emit(Event::CompensationsTaken { scope: *key, activity: None });
        }
    }
    let definition = definition.clone();
    tx.emit(Event::InstanceMigrated { process_instance, definition, plan: Box::new(plan) });
    for (context, waits, compensations, task) in migrated {
        update_message_waits(tx, &context);
        subscriptions::wait(tx, &context, waits);
        for compensation in compensations {
            tx.emit(Event::CompensationAdded { scope: context.key, compensation });
        }
        if let ElementKind::AdHocSubProcess(model) = &context.element().kind
            && ad_hoc::is_ad_hoc(tx.state, context.key)
        {
            ad_hoc::describe_elements(tx, context.key, model);
        }
        if let Some(task) = task {
            user_task_migration::replace_job(tx, task);
        }
    }
    Ok(())
}

/// Evaluates the events of the target that no source event is mapped to.
fn new_waits(
    tx: &Transaction<'_>,
    instance: &ElementInstance,
    target: &Context,
    retained: &BTreeSet<ElementIndex>,
) -> Result<Vec<Wait>, String> {
    if instance.phase != Phase::Active {
        return Ok(Vec::new());
    }
    // An interrupted scope starts no event sub-processes, but keeps its boundary events.
    let is_closed =
        |event| instance.interrupted && target.element().event_sub_processes.contains(&event);
    let is_new = |event| !retained.contains(&event) && !is_closed(event);
    let waits = subscriptions::evaluate(tx, target, is_new).map_err(|failure| {
        format!(
            "active element with id '{}' is mapped to element with id '{}' that must be subscribed \
             to a catch event. {}",
            instance.definition.process.element(instance.element).id,
            target.element().id,
            failure.message
        )
    })?;
    for wait in &waits {
        let Wait::Message { event, name, .. } = wait else { continue };
        let id = SubscriptionId { element_instance: instance.key, name: name.as_str().into() };
        if tx.state.waits.get(&id).is_some() {
            return Err(format!(
                "active element with id '{}' attempts to subscribe to a message it is already \
                 subscribed to with name '{name}'. Please provide a mapping instruction to message \
                 catch event with id '{}' to migrate the respective message subscription.",
                instance.definition.process.element(instance.element).id,
                target.definition.process.element(*event).id
            ));
        }
    }
    Ok(waits)
}

/// Gives the migrated message subscriptions the process and the interrupting flag of the target.
fn update_message_waits(tx: &mut Transaction<'_>, context: &Context) {
    for wait in tx.state.waits.of_element_instance(context.key) {
        let interrupting = context.definition.process.element(wait.event).interrupts();
        let id = wait.id.clone();
        let process_id = context.definition.process_id().into();
        tx.send(
            wait.partition,
            RemoteCommand::MigrateSubscription { id, process_id, interrupting },
        );
        tx.emit(Event::MessageAwaited { wait: MessageWait { interrupting, ..wait } });
    }
}

fn boundary(process: &Process, event: ElementIndex) -> Option<&Boundary> {
    match &process.element(event).kind {
        ElementKind::BoundaryEvent(boundary) => Some(boundary),
        _ => None,
    }
}

/// The compensation handler of a boundary event.
fn handler(process: &Process, event: ElementIndex) -> Option<ElementIndex> {
    match boundary(process, event)?.trigger {
        Trigger::Compensation(handler) => Some(handler),
        _ => None,
    }
}

/// The compensations of a scope in the target: those whose boundary event is mapped.
fn compensations(
    tx: &Transaction<'_>,
    instance: &ElementInstance,
    target: &Context,
    plan: &MigrationPlan,
) -> Result<Vec<Compensation>, (RejectionType, String)> {
    let from = &instance.definition.process;
    let to = &target.definition.process;
    let mut migrated = Vec::new();
    for done in tx.state.compensations.of_scope(instance.key) {
        let mut mappings = plan.elements.iter().map(|(source, mapped)| (*source, *mapped));
        let found = mappings.find(|(source, _)| handler(from, *source) == Some(done.handler));
        let Some((source, mapped)) = found else { continue };
        let source_id = &from.element(source).id;
        let mapped_id = &to.element(mapped).id;
        let (Some(event), Some(handler)) = (boundary(to, mapped), handler(to, mapped)) else {
            let reason = format!(
                "the compensation boundary event with id '{source_id}' is mapped to an element \
                 with id '{mapped_id}' that is not a compensation boundary event."
            );
            return Err((RejectionType::InvalidArgument, reason));
        };
        // A multi-instance body holds the compensations of its inner instances under its own index.
        let is_own = done.activity == instance.element;
        let activity = std::iter::once(event.attached_to)
            .chain(jump::scopes(to, event.attached_to))
            .find(|activity| to.element(*activity).flow_scope == Some(target.index));
        let depth = |process, event| jump::scopes(process, event).count();
        let Some(activity) = activity.filter(|_| depth(from, source) == depth(to, mapped)) else {
            let reason = format!(
                "the flow scope of the compensation boundary event with id '{source_id}' is \
                 changed. The flow scope of an element cannot be changed during migration."
            );
            return Err((RejectionType::InvalidState, reason));
        };
        let activity = if is_own { target.index } else { activity };
        migrated.push(Compensation { done: done.done, activity, handler });
    }
    Ok(migrated)
}
