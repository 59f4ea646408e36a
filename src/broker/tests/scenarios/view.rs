//! The state of an engine, entity by entity.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;

use beegate_engine::{
    Awaited, Change, ElementRef, Engine, Incident, Job, JobStep, Subscription, TaskStep,
    TriggerStep,
};
use beegate_model::{Key, Millis};

#[derive(Default)]
pub struct View {
    pub elements: BTreeMap<Key, ElementRef>,
    pub jobs: Vec<Job>,
    pub tasks: Vec<TaskStep>,
    pub incidents: Vec<Incident>,
    pub subscriptions: Vec<Subscription>,
    /// The key and the owner of each timer.
    pub timers: Vec<(Key, Key)>,
    /// What catch events wait for, other than messages.
    pub awaited: Vec<(Key, Awaited)>,
    pub variables: Vec<(Key, String, Bytes)>,
    pub suspended: BTreeSet<Key>,
}

impl View {
    pub fn of(engine: &mut Engine) -> Self {
        let mut view = Self::default();
        engine.record_all(Millis(0));
        for record in engine.take_records() {
            match record.change {
                Change::ElementBegan(it) => drop(view.elements.insert(it.key, it)),
                Change::Job { job, step: JobStep::Created, .. } => view.jobs.push(*job),
                Change::UserTask(step) => view.tasks.push(*step),
                Change::Incident { incident, .. } => view.incidents.push(*incident),
                Change::Subscription { subscription, .. } => view.subscriptions.push(*subscription),
                Change::Awaited { element_ref, what } => view.awaited.push((element_ref.key, what)),
                Change::Suspended { element_ref, .. } => {
                    view.suspended.insert(element_ref.key);
                }
                Change::VariablesSet { scope, entries, .. } => {
                    let named =
                        entries.into_iter().map(|(name, it)| (scope.key, name.0.into(), it));
                    view.variables.extend(named);
                }
                Change::Trigger(step) => {
                    if let TriggerStep::Timer { timer, process_instance: Some(_), .. } = *step {
                        view.timers.push((timer.key, timer.owner));
                    }
                }
                _ => {}
            }
        }
        view
    }

    /// The instances of an element, without multi-instance bodies.
    pub fn instances(&self, id: &str) -> Vec<&ElementRef> {
        self.elements.values().filter(|it| !it.is_body && it.element_id() == id).collect()
    }
}
