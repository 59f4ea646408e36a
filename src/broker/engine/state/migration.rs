//! The state changes of a process instance migration.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::definitions::Definition;
use super::elements::{ElementInstance, Entry, Occurrence, Phase};
use super::messages::{Subscription, SubscriptionId};
use super::partition::State;
use beegate_bpmn::{ElementIndex, FlowIndex};
use beegate_model::Key;

/// The mapping from the source process to the target process.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct MigrationPlan {
    /// The elements, including the process itself.
    pub elements: BTreeMap<ElementIndex, ElementIndex>,
    /// Flows with tokens on them.
    pub flows: BTreeMap<FlowIndex, FlowIndex>,
}

impl MigrationPlan {
    fn element(&self, source: ElementIndex) -> ElementIndex {
        self.elements.get(&source).copied().unwrap_or(source)
    }

    /// The element that `source` is mapped to, or else the one with the same id.
    fn counterpart(
        &self,
        from: &Definition,
        to: &Definition,
        source: ElementIndex,
    ) -> Option<ElementIndex> {
        let mapped = self.elements.get(&source).copied();
        mapped.or_else(|| to.process.find(&from.process.element(source).id))
    }
}

impl ElementInstance {
    fn migrate(&mut self, definition: &Arc<Definition>, plan: &MigrationPlan) {
        let before = std::mem::replace(&mut self.definition, definition.clone());
        let counterpart = |element| plan.counterpart(&before, definition, element);
        self.element = plan.element(self.element);
        for (element, count) in std::mem::take(&mut self.running).iter() {
            self.running.add(plan.element(element), count);
        }
        let tokens = std::mem::take(&mut self.tokens);
        let flow = |flow: FlowIndex| plan.flows.get(&flow).copied().unwrap_or(flow);
        self.tokens = tokens.into_iter().map(|(at, count)| (flow(at), count)).collect();
        self.ends_after = self.ends_after.iter().copied().filter_map(counterpart).collect();
        // Only a scope that an incident or a listener holds back still needs its entry point.
        let starts = &definition.process.element(self.element).starts;
        self.entry = match std::mem::take(&mut self.entry) {
            Entry::Event(occurrence) if self.phase == Phase::Activating => {
                let Occurrence { event, variables } = *occurrence;
                let event = counterpart(event).filter(|event| starts.contains(event));
                let event = event.or(starts.first().copied());
                event.map_or(Entry::Start, |event| {
                    Entry::Event(Box::new(Occurrence { event, variables }))
                })
            }
            _ => Entry::Start,
        };
    }
}

impl State {
    /// Migrates a process instance with its jobs, user tasks, timers and subscriptions.
    pub(super) fn migrate(
        &mut self,
        process_instance: Key,
        definition: &Arc<Definition>,
        plan: &MigrationPlan,
    ) {
        for key in self.elements.of_process_instance(process_instance) {
            let Some(before) = self.elements.get(key).map(|instance| instance.definition.clone())
            else {
                continue;
            };
            self.elements.migrate(key, |instance| instance.migrate(definition, plan));
            let Some(instance) = self.elements.get(key) else { continue };
            let id: Arc<str> = definition.process.element(instance.element).id.as_str().into();
            if let Some(job) = instance.job {
                self.jobs.update(job, &mut self.schedule, |job| {
                    job.definition = definition.clone();
                    job.element_id = id.clone();
                });
            }
            if let Some(mut task) = self
                .user_tasks
                .of_element_instance(key)
                .and_then(|task| self.user_tasks.get(task).cloned())
            {
                task.definition = definition.clone();
                if let Some(change) = &mut task.change {
                    change.after.definition = definition.clone();
                    change.after.element_id = id.clone();
                }
                task.element_id = id;
                self.user_tasks.insert(task);
            }
            for timer in self.timers.of_owner(key) {
                if let Some(mut timer) = self.timers.get(timer).cloned() {
                    timer.event = plan.element(timer.event);
                    self.timers.insert(timer, &mut self.schedule);
                }
            }
            for mut wait in self.waits.of_element_instance(key) {
                wait.event = plan.element(wait.event);
                self.waits.insert(wait);
            }
            for mut wait in self.signals.of_owner(key) {
                wait.event = plan.element(wait.event);
                self.signals.insert(wait);
            }
            // All are removed first, because a target may have the index of another source.
            let conditions = self.conditions.of_owner(process_instance, key);
            for wait in &conditions {
                self.conditions.remove(process_instance, key, wait.event);
            }
            for wait in conditions {
                let event = plan.element(wait.event);
                self.conditions.insert(wait.migrated(&before.process, event), &self.elements);
            }
            // Only logs of earlier releases have compensations left here; `element::migrate` removes
            // them before this event and adds the mapped ones after it.
            self.compensations
                .migrate(key, |element| plan.counterpart(&before, definition, element));
        }
    }

    /// Updates a message subscription, which keeps its key and its address.
    pub(super) fn migrate_subscription(
        &mut self,
        id: &SubscriptionId,
        process_id: Arc<str>,
        interrupting: bool,
    ) {
        let Some(before) = self.messages.subscription(id).cloned() else { return };
        self.messages.unsubscribe(id);
        self.messages.subscribe(Subscription { process_id, interrupting, ..before });
    }
}
