//! Suspended process instances and their deferred work.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::step::Step;
use beegate_bpmn::ElementIndex;
use beegate_model::Key;

/// The work that a process instance does when it is resumed.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Suspension {
    /// The deferred steps, in order.
    pub(super) steps: Vec<Step>,
    /// Timers that became due meanwhile.
    pub(super) timers: Vec<Key>,
    /// For each timer, the number of steps that were deferred before it became due.
    #[serde(default)]
    steps_before: BTreeMap<Key, usize>,
}

impl Suspension {
    /// The deferred steps, in order.
    #[cfg(test)]
    pub fn steps(&self) -> &[Step] {
        &self.steps
    }
}

/// All suspended process instances.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Suspensions {
    by_process_instance: BTreeMap<Key, Suspension>,
    /// The conditions with a deferred check. One check is enough, however often variables change.
    conditions: BTreeSet<(Key, ElementIndex)>,
}

impl Suspensions {
    /// Whether this process instance is suspended.
    pub fn contains(&self, process_instance: Key) -> bool {
        self.by_process_instance.contains_key(&process_instance)
    }

    /// All suspensions, by process instance.
    pub fn iter(&self) -> impl Iterator<Item = (Key, &Suspension)> {
        self.by_process_instance.iter().map(|(key, it)| (*key, it))
    }

    /// The deferred timers of a process instance, each with the number of steps that precede it.
    pub fn timers(&self, process_instance: Key) -> Vec<(Key, usize)> {
        let Some(found) = self.by_process_instance.get(&process_instance) else {
            return Vec::new();
        };
        let with_steps = |key: &Key| (*key, found.steps_before.get(key).copied().unwrap_or(0));
        found.timers.iter().map(with_steps).collect()
    }

    /// Whether an equal step is already deferred, so that this one can be dropped.
    pub fn has(&self, step: &Step) -> bool {
        condition(step).is_some_and(|condition| self.conditions.contains(&condition))
    }

    /// Adds a suspension.
    pub fn insert(&mut self, process_instance: Key, suspension: Suspension) {
        self.conditions.extend(suspension.steps.iter().filter_map(condition));
        self.by_process_instance.insert(process_instance, suspension);
    }

    /// Removes a suspension and returns its deferred work.
    pub fn remove(&mut self, process_instance: Key) -> Option<Suspension> {
        let suspension = self.by_process_instance.remove(&process_instance)?;
        for condition in suspension.steps.iter().filter_map(condition) {
            self.conditions.remove(&condition);
        }
        Some(suspension)
    }

    /// Defers a timer.
    pub fn hold_timer(&mut self, process_instance: Key, timer: Key) {
        if let Some(found) = self.by_process_instance.get_mut(&process_instance) {
            found.timers.push(timer);
            found.steps_before.insert(timer, found.steps.len());
        }
    }

    /// Defers a step.
    pub fn hold(&mut self, process_instance: Key, step: Step) {
        if let Some(found) = self.by_process_instance.get_mut(&process_instance) {
            self.conditions.extend(condition(&step));
            found.steps.push(step);
        }
    }
}

fn condition(step: &Step) -> Option<(Key, ElementIndex)> {
    match step {
        Step::CheckCondition { wait } => Some((wait.owner, wait.event)),
        _ => None,
    }
}
