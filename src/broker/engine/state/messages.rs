//! Published messages and their subscriptions, as held by the partition of the correlation key.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::schedule::{Deadline, Schedule};
use super::shared::SharedValues;
use crate::api::request::RequestId;
use beegate_model::{IDEMPOTENCY_CLAIM, Key, Millis, PartitionId};
use beegate_wire::record::Document;

/// The key on which messages and subscriptions are matched.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Address {
    /// The tenant.
    pub tenant: Arc<str>,
    /// The message's name.
    pub name: Arc<str>,
    /// The correlation key.
    pub correlation_key: Arc<str>,
}

/// Identity of a subscription: an element instance waits for a message of one name only once.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct SubscriptionId {
    /// The element instance that waits, or whose boundary event does.
    pub element_instance: Key,
    /// The message's name.
    pub name: Arc<str>,
}

/// A published message.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Message {
    /// Its key.
    pub key: Key,
    /// Its tenant, name and correlation key.
    pub address: Address,
    /// Unique per address while the message is buffered; may be empty.
    pub message_id: String,
    /// Its variables.
    #[serde(with = "super::stored_values::document")]
    pub variables: Document,
    /// When it expires. `None` means that it is removed once its publication is processed.
    pub expires: Option<Millis>,
    /// The processes that received it; each does so at most once.
    pub correlated: BTreeSet<Arc<str>>,
    /// The number of correlations that are not settled yet.
    pub pending: usize,
    /// The request that waits for its correlation.
    pub request: Option<RequestId>,
    /// The business id of the instances that it reaches or starts; empty to reach any.
    #[serde(default)]
    pub business_id: String,
}

impl Message {
    /// Whether it is a gateway's claim of an idempotency key, which users do not see.
    pub fn is_claim(&self) -> bool {
        &*self.address.name == IDEMPOTENCY_CLAIM
    }
}

/// An element instance's subscription to a message.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Subscription {
    /// Order among the subscriptions of an address: the oldest is served first.
    pub key: Key,
    /// Its id.
    pub id: SubscriptionId,
    /// The address of the message.
    pub address: Address,
    /// The partition of the element instance.
    pub partition: PartitionId,
    /// The process instance.
    pub process_instance: Key,
    /// The process.
    pub process_id: Arc<str>,
    /// Whether the first message ends it.
    pub interrupting: bool,
    /// The message being correlated. No other is sent meanwhile.
    pub correlating: Option<Key>,
    /// The business id of the process instance when it subscribed; may be empty. `None` if a release
    /// that did not store it opened the subscription.
    #[serde(default)]
    pub business_id: Option<Box<str>>,
}

impl Subscription {
    /// Whether a message with this business id may reach it.
    pub fn accepts(&self, business_id: &str) -> bool {
        business_id.is_empty() || self.business_id.as_deref().is_none_or(|own| own == business_id)
    }
}

/// The messages to one address.
#[derive(Clone, Debug, Default)]
struct Mailbox {
    keys: BTreeSet<Key>,
    /// For each process, the message up to which it has received all. This avoids scanning a long
    /// buffer, and is recomputed if missing.
    received: BTreeMap<Arc<str>, Key>,
}

impl PartialEq for Mailbox {
    fn eq(&self, other: &Self) -> bool {
        self.keys == other.keys
    }
}

/// The subscriptions without a correlation in flight, by process.
type Free = BTreeMap<Arc<str>, BTreeSet<Key>>;

/// Messages and subscriptions of a partition.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Messages {
    by_key: BTreeMap<Key, Message>,
    by_address: BTreeMap<Address, Mailbox>,
    ids: BTreeSet<(Address, String)>,
    held_requests: usize,
    claims: usize,
    claim_bytes: usize,
    documents: SharedValues,
    /// The memory of the messages without their variables, and without claims.
    envelopes: usize,
    subscriptions: BTreeMap<Key, Subscription>,
    subscriptions_by_id: BTreeMap<SubscriptionId, Key>,
    free: BTreeMap<Address, Free>,
}

impl Messages {
    /// The message with this key.
    pub fn get(&self, key: Key) -> Option<&Message> {
        self.by_key.get(&key)
    }

    /// The oldest wanted message to an address that a process has not received.
    pub fn next_for(
        &self,
        address: &Address,
        process_id: &str,
        is_wanted: impl Fn(&Message) -> bool,
    ) -> Option<&Message> {
        let mailbox = self.by_address.get(address)?;
        let received = mailbox.received.get(process_id).copied().unwrap_or(Key(i64::MIN));
        let messages = mailbox.keys.range(received..).filter_map(|key| self.by_key.get(key));
        messages
            .into_iter()
            .find(|message| !message.correlated.contains(process_id) && is_wanted(message))
    }

    /// Whether a message with this id is buffered.
    pub fn has_id(&self, address: &Address, message_id: &str) -> bool {
        self.ids.contains(&(address.clone(), message_id.to_owned()))
    }

    /// All messages, oldest first.
    pub fn iter(&self) -> impl Iterator<Item = &Message> {
        self.by_key.values()
    }

    /// All subscriptions, oldest first.
    pub fn subscriptions(&self) -> impl Iterator<Item = &Subscription> {
        self.subscriptions.values()
    }

    /// The number of messages, without claims.
    pub fn len(&self) -> usize {
        self.by_key.len() - self.claims
    }

    /// The number of messages with a waiting request.
    pub fn held_requests(&self) -> usize {
        self.held_requests
    }

    /// The size of the messages' variables.
    pub fn variable_bytes(&self) -> usize {
        self.documents.bytes() + self.envelopes
    }

    /// The memory of the claims, which [`Self::variable_bytes`] does not include.
    pub fn claim_bytes(&self) -> usize {
        self.claim_bytes
    }

    /// Adds a message.
    pub fn insert(&mut self, mut message: Message, schedule: &mut Schedule) {
        if let Some(expires) = message.expires {
            schedule.add(expires, Deadline::MessageExpiry(message.key));
        }
        if !message.message_id.is_empty() {
            self.ids.insert((message.address.clone(), message.message_id.clone()));
        }
        let shared = self.documents.acquire(message.variables.as_msgpack());
        message.variables = Document::from_msgpack(shared).expect("equal to a document");
        if message.is_claim() {
            self.claims += 1;
            self.claim_bytes += envelope_bytes(&message);
        } else {
            self.envelopes += envelope_bytes(&message);
        }
        self.held_requests += usize::from(message.request.is_some());
        self.by_address.entry(message.address.clone()).or_default().keys.insert(message.key);
        self.by_key.insert(message.key, message);
    }

    /// Marks a message as received by a process.
    pub fn correlated(&mut self, key: Key, process_id: Arc<str>) {
        let Some(message) = self.by_key.get_mut(&key) else { return };
        message.correlated.insert(process_id.clone());
        let Some(mailbox) = self.by_address.get_mut(&message.address) else { return };
        let mut received = mailbox.received.get(&process_id).copied().unwrap_or(Key(i64::MIN));
        for next in mailbox.keys.range(received..) {
            match self.by_key.get(next) {
                Some(message) if message.correlated.contains(&process_id) => received = *next,
                _ => break,
            }
        }
        mailbox.received.insert(process_id, received);
    }

    /// Undoes [`Self::correlated`].
    pub fn not_correlated(&mut self, key: Key, process_id: &str) {
        let Some(message) = self.by_key.get_mut(&key) else { return };
        message.correlated.remove(process_id);
        if let Some(mailbox) = self.by_address.get_mut(&message.address) {
            mailbox.received.remove(process_id);
        }
    }

    /// Increments or decrements a message's number of correlations in flight.
    pub fn count_pending(&mut self, key: Key, begins: bool) {
        if let Some(message) = self.by_key.get_mut(&key) {
            message.pending = if begins { message.pending + 1 } else { message.pending - 1 };
        }
    }

    /// Clears the request that waited for a message's correlation.
    pub fn clear_request(&mut self, key: Key) {
        if let Some(message) = self.by_key.get_mut(&key)
            && message.request.take().is_some()
        {
            self.held_requests -= 1;
        }
    }

    /// Removes a message.
    pub fn remove(&mut self, key: Key, schedule: &mut Schedule) {
        let Some(message) = self.by_key.remove(&key) else { return };
        if let Some(expires) = message.expires {
            schedule.remove(expires, Deadline::MessageExpiry(key));
        }
        if message.is_claim() {
            self.claims -= 1;
            self.claim_bytes -= envelope_bytes(&message);
        } else {
            self.envelopes -= envelope_bytes(&message);
        }
        self.documents.release(message.variables.as_msgpack().clone());
        self.held_requests -= usize::from(message.request.is_some());
        if let Some(mailbox) = self.by_address.get_mut(&message.address) {
            mailbox.keys.remove(&key);
            if mailbox.keys.is_empty() {
                self.by_address.remove(&message.address);
            }
        }
        if !message.message_id.is_empty() {
            self.ids.remove(&(message.address, message.message_id));
        }
    }

    /// The oldest free subscription of each process that a message would reach.
    pub fn free<'a>(
        &'a self,
        address: &Address,
        business_id: &'a str,
    ) -> impl Iterator<Item = &'a Subscription> + use<'a> {
        let by_process = self.free.get(address).into_iter().flat_map(BTreeMap::values);
        by_process.filter_map(move |keys| {
            let mut subscriptions = keys.iter().filter_map(|key| self.subscriptions.get(key));
            subscriptions.find(|subscription| subscription.accepts(business_id))
        })
    }

    /// The subscription with this identity.
    pub fn subscription(&self, id: &SubscriptionId) -> Option<&Subscription> {
        self.subscriptions.get(self.subscriptions_by_id.get(id)?)
    }

    /// The number of subscriptions.
    pub fn subscription_count(&self) -> usize {
        self.subscriptions.len()
    }

    /// Adds a subscription.
    pub fn subscribe(&mut self, subscription: Subscription) {
        let key = subscription.key;
        self.subscriptions_by_id.insert(subscription.id.clone(), key);
        self.set_free(&subscription, subscription.correlating.is_none());
        self.subscriptions.insert(key, subscription);
    }

    /// Sets or clears the message being correlated to a subscription.
    pub fn set_correlating(&mut self, id: &SubscriptionId, message: Option<Key>) {
        let key = self.subscriptions_by_id.get(id);
        let Some(mut subscription) = key.and_then(|key| self.subscriptions.remove(key)) else {
            return;
        };
        subscription.correlating = message;
        self.set_free(&subscription, message.is_none());
        self.subscriptions.insert(subscription.key, subscription);
    }

    fn set_free(&mut self, subscription: &Subscription, is_free: bool) {
        let Subscription { key, address, process_id, .. } = subscription;
        if is_free {
            let by_process = self.free.entry(address.clone()).or_default();
            by_process.entry(process_id.clone()).or_default().insert(*key);
            return;
        }
        let Some(by_process) = self.free.get_mut(address) else { return };
        if let Some(keys) = by_process.get_mut(process_id) {
            keys.remove(key);
            if keys.is_empty() {
                by_process.remove(process_id);
            }
        }
        if by_process.is_empty() {
            self.free.remove(address);
        }
    }

    /// Removes a subscription.
    pub fn unsubscribe(&mut self, id: &SubscriptionId) {
        let Some(key) = self.subscriptions_by_id.remove(id) else { return };
        if let Some(subscription) = self.subscriptions.remove(&key) {
            self.set_free(&subscription, false);
        }
    }
}

/// The memory of a message without its variables. Its entries in the indices double it.
fn envelope_bytes(Message { address, message_id, .. }: &Message) -> usize {
    address.name.len()
        + address.correlation_key.len()
        + 2 * (size_of::<Message>() + message_id.len())
}
