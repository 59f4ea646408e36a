//! The state changes of a process instance migration.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::definitions::Definition;
use super::elements::{ElementInstance, Entry, Phase};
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
}

impl ElementInstance {
    /// Whether it has open event subscriptions.
    #[must_use]
    pub fn waits_for_events(&self) -> bool {
        self.phase == Phase::Active && !self.interrupted
    }

    fn migrate(&mut self, definition: &Arc<Definition>, plan: &MigrationPlan) {
        self.definition = definition.clone();
        self.element = plan.element(self.element);
        let running = std::mem::take(&mut self.running);
        self.running = running.into_iter().map(|(e, count)| (plan.element(e), count)).collect();
        let tokens = std::mem::take(&mut self.tokens);
        let flow = |flow: FlowIndex| plan.flows.get(&flow).copied().unwrap_or(flow);
        self.tokens = tokens.into_iter().map(|(at, count)| (flow(at), count)).collect();
        // The entry point is no longer needed.
        self.entry = Entry::Start;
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
            for mut wait in self.conditions.of_owner(process_instance, key) {
                self.conditions.remove(process_instance, key, wait.event);
                wait.event = plan.element(wait.event);
                self.conditions.insert(wait);
            }
            // Compensation handlers are rarely mapped, so fall back to the element with the same
            // id.
            self.compensations.migrate(key, |element| {
                let mapped = plan.elements.get(&element).copied();
                mapped.or_else(|| definition.process.find(&before.process.element(element).id))
            });
        }
    }
}
