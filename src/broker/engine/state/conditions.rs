//! Conditions that element instances wait for.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use beegate_bpmn::ElementIndex;
use beegate_model::Key;

/// An element instance waits for a condition.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ConditionWait {
    /// The process instance.
    pub process_instance: Key,
    /// The subscribed element instance.
    pub owner: Key,
    /// The event that is triggered.
    pub event: ElementIndex,
    /// The scope in which the condition is evaluated.
    pub scope: Key,
}

/// All condition subscriptions, by process instance, owner and event.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Conditions {
    waits: BTreeMap<(Key, Key, ElementIndex), ConditionWait>,
}

impl Conditions {
    /// The subscriptions of a process instance, oldest owner first.
    pub fn of_process_instance(&self, key: Key) -> impl Iterator<Item = &ConditionWait> {
        let range =
            (key, Key(i64::MIN), ElementIndex(0))..=(key, Key(i64::MAX), ElementIndex(u32::MAX));
        self.waits.range(range).map(|(_, wait)| wait)
    }

    /// The subscriptions of an element instance.
    #[must_use]
    pub fn of_owner(&self, process_instance: Key, owner: Key) -> Vec<ConditionWait> {
        let first = (process_instance, owner, ElementIndex(0));
        let range = first..=(process_instance, owner, ElementIndex(u32::MAX));
        self.waits.range(range).map(|(_, wait)| wait.clone()).collect()
    }

    /// All subscriptions.
    pub fn iter(&self) -> impl Iterator<Item = &ConditionWait> {
        self.waits.values()
    }

    /// Adds a subscription.
    pub fn insert(&mut self, wait: ConditionWait) {
        self.waits.insert((wait.process_instance, wait.owner, wait.event), wait);
    }

    /// Removes a subscription.
    pub fn remove(&mut self, process_instance: Key, owner: Key, event: ElementIndex) {
        self.waits.remove(&(process_instance, owner, event));
    }
}
