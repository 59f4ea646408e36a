//! Signals that element instances and start events of this partition wait for.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use beegate_bpmn::ElementIndex;
use beegate_model::Key;

/// A signal subscription.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SignalWait {
    /// Its key.
    pub key: Key,
    /// The subscriber: an element instance, or a definition with a start event.
    pub owner: Key,
    /// The event that is triggered.
    pub event: ElementIndex,
    /// The tenant.
    pub tenant: Arc<str>,
    /// The signal's name.
    pub name: Arc<str>,
}

/// The owner and the key of a subscription.
type WaitId = (Key, Key);

/// All signal subscriptions, by owner and by signal name.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Signals {
    by_owner: BTreeMap<WaitId, SignalWait>,
    by_name: BTreeMap<(Arc<str>, Arc<str>), BTreeSet<WaitId>>,
}

impl Signals {
    /// The subscriptions of an owner.
    pub fn of_owner(&self, owner: Key) -> Vec<SignalWait> {
        let range = (owner, Key(i64::MIN))..=(owner, Key(i64::MAX));
        self.by_owner.range(range).map(|(_, wait)| wait.clone()).collect()
    }

    /// The subscriptions to a signal, in key order.
    pub fn waiting(&self, tenant: &str, name: &str) -> Vec<SignalWait> {
        let ids = self.by_name.get(&(tenant.into(), name.into())).into_iter().flatten();
        ids.filter_map(|id| self.by_owner.get(id)).cloned().collect()
    }

    /// All waits.
    pub fn iter(&self) -> impl Iterator<Item = &SignalWait> {
        self.by_owner.values()
    }

    /// Adds a wait.
    pub fn insert(&mut self, wait: SignalWait) {
        let id = (wait.owner, wait.key);
        self.by_name.entry((wait.tenant.clone(), wait.name.clone())).or_default().insert(id);
        self.by_owner.insert(id, wait);
    }

    /// Removes a wait.
    pub fn remove(&mut self, owner: Key, key: Key) {
        let Some(wait) = self.by_owner.remove(&(owner, key)) else { return };
        let name = (wait.tenant, wait.name);
        if let Some(ids) = self.by_name.get_mut(&name) {
            ids.remove(&(owner, key));
            if ids.is_empty() {
                self.by_name.remove(&name);
            }
        }
    }
}
