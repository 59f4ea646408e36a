//! Subscriptions of message start events, and the correlation keys that running instances lock.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::messages::Address;
use beegate_bpmn::ElementIndex;
use beegate_model::Key;

/// The subscription of a message start event. Only the latest version of a process has one.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct StartSubscription {
    /// The definition.
    pub definition: Key,
    /// The start event.
    pub event: ElementIndex,
    /// The tenant.
    pub tenant: Arc<str>,
    /// The process.
    pub process_id: Arc<str>,
    /// The message's name.
    pub name: Arc<str>,
}

/// Messages with one correlation key start only one instance of a process at a time.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct StartLock {
    /// The process.
    pub process_id: Arc<str>,
    /// The message's address. Its name is not part of the lock; see [`Starts::is_locked`].
    pub address: Address,
}

/// Tenant and name.
type MessageName = (Arc<str>, Arc<str>);

/// All start subscriptions and locks of a partition.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Starts {
    by_name: BTreeMap<MessageName, Vec<StartSubscription>>,
    names: BTreeMap<Key, Vec<MessageName>>,
    locked_by: BTreeMap<Key, StartLock>,
    locked: BTreeMap<LockKey, Key>,
}

/// Tenant, process and correlation key.
type LockKey = (Arc<str>, Arc<str>, Arc<str>);

fn lock_key(lock: &StartLock) -> LockKey {
    let Address { tenant, correlation_key, .. } = &lock.address;
    (tenant.clone(), lock.process_id.clone(), correlation_key.clone())
}

impl Starts {
    /// The subscriptions to messages with this name.
    pub fn listening(&self, tenant: &str, name: &str) -> impl Iterator<Item = &StartSubscription> {
        self.by_name.get(&(tenant.into(), name.into())).into_iter().flatten()
    }

    /// Whether an instance is running that a message of any name started with the same correlation
    /// key. The empty key locks nothing.
    pub fn is_locked(&self, lock: &StartLock) -> bool {
        self.locked.contains_key(&lock_key(lock))
    }

    /// The lock that a process instance holds.
    pub fn lock_of(&self, process_instance: Key) -> Option<&StartLock> {
        self.locked_by.get(&process_instance)
    }

    /// All subscriptions; those of a definition in the order in which they were opened.
    pub fn subscriptions(&self) -> impl Iterator<Item = &StartSubscription> {
        self.names.keys().flat_map(|definition| self.of_definition(*definition))
    }

    /// The subscriptions of a definition, in the order in which they were opened.
    pub fn of_definition(&self, definition: Key) -> impl Iterator<Item = &StartSubscription> {
        let names = self.names.get(&definition).map_or(&[][..], Vec::as_slice);
        names.iter().enumerate().filter_map(move |(at, name)| {
            let earlier = names[..at].iter().filter(|earlier| *earlier == name).count();
            self.by_name.get(name)?.iter().filter(|it| it.definition == definition).nth(earlier)
        })
    }

    /// All locks, with the process instances that hold them.
    pub fn locks(&self) -> impl Iterator<Item = (Key, &StartLock)> {
        self.locked_by.iter().map(|(process_instance, lock)| (*process_instance, lock))
    }

    /// Adds a subscription.
    pub fn open(&mut self, subscription: StartSubscription) {
        let name = (subscription.tenant.clone(), subscription.name.clone());
        self.names.entry(subscription.definition).or_default().push(name.clone());
        self.by_name.entry(name).or_default().push(subscription);
    }

    /// Removes the subscriptions of a definition.
    pub fn close(&mut self, definition: Key) {
        for name in self.names.remove(&definition).unwrap_or_default() {
            let Some(listening) = self.by_name.get_mut(&name) else { continue };
            listening.retain(|subscription| subscription.definition != definition);
            if listening.is_empty() {
                self.by_name.remove(&name);
            }
        }
    }

    /// Locks a correlation key for a process instance.
    pub fn lock(&mut self, process_instance: Key, lock: StartLock) {
        self.locked.insert(lock_key(&lock), process_instance);
        self.locked_by.insert(process_instance, lock);
    }

    /// Releases the lock of a process instance.
    pub fn unlock(&mut self, process_instance: Key) {
        if let Some(lock) = self.locked_by.remove(&process_instance) {
            self.locked.remove(&lock_key(&lock));
        }
    }
}
