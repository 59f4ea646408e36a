//! Completed activities that can be compensated.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use beegate_bpmn::ElementIndex;
use beegate_model::Key;

/// A completed activity and its compensation handler.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Compensation {
    /// The key of the activity's instance.
    pub done: Key,
    /// The activity in the scope: the completed one, or the sub-process that contained it.
    pub activity: ElementIndex,
    /// The element that compensates it.
    pub handler: ElementIndex,
}

/// All compensations, by the scope whose end discards them.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Compensations {
    by_scope: BTreeMap<Key, Vec<Compensation>>,
}

impl Compensations {
    /// The compensations of a scope, in order of completion.
    pub fn of_scope(&self, scope: Key) -> &[Compensation] {
        self.by_scope.get(&scope).map_or(&[], Vec::as_slice)
    }

    /// All compensations, with their scopes.
    pub fn iter(&self) -> impl Iterator<Item = (Key, &Compensation)> {
        self.by_scope.iter().flat_map(|(scope, list)| list.iter().map(move |it| (*scope, it)))
    }

    /// Adds a compensation.
    pub fn insert(&mut self, scope: Key, compensation: Compensation) {
        self.by_scope.entry(scope).or_default().push(compensation);
    }

    /// Moves the compensations of a completed sub-process to its enclosing scope.
    pub fn move_up(&mut self, from: Key, to: Key, activity: ElementIndex) {
        let moved = self.by_scope.remove(&from).unwrap_or_default();
        for compensation in moved {
            self.insert(to, Compensation { activity, ..compensation });
        }
    }

    /// Removes the compensations of one activity, or all of the scope, when their handlers start.
    pub fn take(&mut self, scope: Key, activity: Option<ElementIndex>) {
        let Some(list) = self.by_scope.get_mut(&scope) else { return };
        list.retain(|compensation| activity.is_some_and(|wanted| wanted != compensation.activity));
        if list.is_empty() {
            self.by_scope.remove(&scope);
        }
    }

    /// Maps the elements of a scope to another definition. Unmapped compensations are dropped.
    pub fn migrate(&mut self, scope: Key, element: impl Fn(ElementIndex) -> Option<ElementIndex>) {
        let Some(list) = self.by_scope.remove(&scope) else { return };
        for Compensation { done, activity, handler } in list {
            if let (Some(activity), Some(handler)) = (element(activity), element(handler)) {
                self.insert(scope, Compensation { done, activity, handler });
            }
        }
    }

    /// Removes the compensations of a scope.
    pub fn remove_scope(&mut self, scope: Key) {
        self.by_scope.remove(&scope);
    }
}
