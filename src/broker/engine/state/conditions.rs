//! Conditions that element instances wait for.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::elements::Elements;
use beegate_bpmn::{Condition, ElementIndex, ElementKind, Process, Trigger};
use beegate_feel::Expression;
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
    /// The condition from before a migration, which replaces that of `event`.
    #[serde(default)]
    pub kept: Option<Box<KeptCondition>>,
}

/// A condition that is stored without its process, which may be deleted after a migration.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct KeptCondition {
    feel: String,
    on_create: bool,
    on_update: bool,
}

impl ConditionWait {
    /// The condition. `process` is that of the owner.
    pub fn condition<'a>(&self, process: &'a Process) -> Option<Cow<'a, Condition>> {
        if let Some(KeptCondition { feel, on_create, on_update }) = self.kept.as_deref() {
            // It was parsed before, as part of its process.
            let expression = Expression::parse_feel(feel).ok()?;
            let on_create = *on_create;
            let on_update = *on_update;
            return Some(Cow::Owned(Condition { expression, on_create, on_update }));
        }
        let trigger = match &process.element(self.event).kind {
            ElementKind::IntermediateCatchEvent(trigger) => trigger,
            ElementKind::BoundaryEvent(boundary) => &boundary.trigger,
            ElementKind::StartEvent(start) => start.trigger.as_ref()?,
            _ => return None,
        };
        match trigger {
            Trigger::Condition(condition) => Some(Cow::Borrowed(condition)),
            _ => None,
        }
    }

    /// Whether it ends when it is triggered. `process` is that of the owner.
    pub fn interrupts(&self, process: &Process) -> bool {
        match &process.element(self.event).kind {
            ElementKind::BoundaryEvent(boundary) => boundary.interrupting,
            ElementKind::StartEvent(start) => start.interrupting,
            _ => true,
        }
    }

    /// The subscription as one of `event` in another process, with the condition from `source`.
    pub fn migrated(self, source: &Process, event: ElementIndex) -> Self {
        let kept = self.condition(source).map(|it| {
            let feel = it.expression.text().to_owned();
            Box::new(KeptCondition { feel, on_create: it.on_create, on_update: it.on_update })
        });
        Self { event, kept, ..self }
    }
}

/// The process instance, owner and event of a subscription.
type WaitId = (Key, Key, ElementIndex);

/// The scope, event and condition that a group of subscriptions shares.
type GroupId = (Key, ElementIndex, Option<Box<KeptCondition>>);

/// All condition subscriptions.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Conditions {
    /// Each with the scopes whose variables it sees.
    waits: BTreeMap<WaitId, (ConditionWait, Vec<Key>)>,
    /// By each of those scopes, and then by condition.
    groups: BTreeMap<GroupId, BTreeSet<WaitId>>,
}

impl Conditions {
    /// The subscriptions that see the variables of a scope, in groups with the same condition.
    pub fn within(&self, scope: Key) -> impl Iterator<Item = impl Iterator<Item = &ConditionWait>> {
        let range = (scope, ElementIndex(0), None)..(scope, ElementIndex(u32::MAX), None);
        self.groups.range(range).map(|(_, group)| group.iter().map(|id| &self.waits[id].0))
    }

    /// The subscriptions of an element instance.
    pub fn of_owner(&self, process_instance: Key, owner: Key) -> Vec<ConditionWait> {
        let first = (process_instance, owner, ElementIndex(0));
        let range = first..=(process_instance, owner, ElementIndex(u32::MAX));
        self.waits.range(range).map(|(_, (wait, _))| wait.clone()).collect()
    }

    /// All subscriptions.
    pub fn iter(&self) -> impl Iterator<Item = &ConditionWait> {
        self.waits.values().map(|(wait, _)| wait)
    }

    /// Adds a subscription.
    pub fn insert(&mut self, wait: ConditionWait, elements: &Elements) {
        self.remove(wait.process_instance, wait.owner, wait.event);
        let id = (wait.process_instance, wait.owner, wait.event);
        let scopes = Vec::from_iter(elements.enclosing(wait.scope));
        for scope in &scopes {
            self.groups.entry((*scope, wait.event, wait.kept.clone())).or_default().insert(id);
        }
        self.waits.insert(id, (wait, scopes));
    }

    /// Removes a subscription.
    pub fn remove(&mut self, process_instance: Key, owner: Key, event: ElementIndex) {
        let id = (process_instance, owner, event);
        let Some((wait, scopes)) = self.waits.remove(&id) else { return };
        for scope in scopes {
            let key = (scope, event, wait.kept.clone());
            let Some(group) = self.groups.get_mut(&key) else { continue };
            group.remove(&id);
            if group.is_empty() {
                self.groups.remove(&key);
            }
        }
    }
}
