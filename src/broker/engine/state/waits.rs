//! Messages that element instances of this partition wait for. The subscriptions themselves are
//! on the partition of the correlation key.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::messages::SubscriptionId;
use beegate_bpmn::ElementIndex;
use beegate_model::{Key, PartitionId};
use beegate_wire::record::Document;

/// An element instance waits for a message.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct MessageWait {
    /// The element instance and the message name.
    pub id: SubscriptionId,
    /// The event that is triggered: the catch event itself, or a boundary event.
    pub event: ElementIndex,
    /// The partition with the subscription.
    pub partition: PartitionId,
    /// Whether the first message ends the wait.
    pub interrupting: bool,
    /// The correlation key, for records. Data of earlier releases has none.
    #[serde(default)]
    pub correlation_key: Arc<str>,
}

/// A message that reached an element instance.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Delivery {
    /// The message's key.
    pub message: Key,
    /// Its variables; empty unless records have details.
    pub variables: Document,
}

/// All waits of a partition.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Waits {
    by_id: BTreeMap<SubscriptionId, MessageWait>,
}

impl Waits {
    /// The wait with this identity.
    pub fn get(&self, id: &SubscriptionId) -> Option<&MessageWait> {
        self.by_id.get(id)
    }

    /// The waits of an element instance.
    pub fn of_element_instance(&self, element_instance: Key) -> Vec<MessageWait> {
        let start = SubscriptionId { element_instance, name: Arc::from("") };
        let waits = self.by_id.range(start..).map(|(_, wait)| wait);
        waits.take_while(|wait| wait.id.element_instance == element_instance).cloned().collect()
    }

    /// All waits.
    pub fn iter(&self) -> impl Iterator<Item = &MessageWait> {
        self.by_id.values()
    }

    /// Adds a wait.
    pub fn insert(&mut self, wait: MessageWait) {
        self.by_id.insert(wait.id.clone(), wait);
    }

    /// Removes a wait.
    pub fn remove(&mut self, id: &SubscriptionId) {
        self.by_id.remove(id);
    }
}
