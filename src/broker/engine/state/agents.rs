//! Agent instances: what the worker of an AI agent reports about its conversation.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::definitions::Definition;
use beegate_model::{Key, Millis};

/// Fields of the REST API, each with its JSON.
pub type JsonFields = BTreeMap<String, String>;

/// An agent instance. It lasts as long as its process instance.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Agent {
    /// Its key.
    pub key: Key,
    /// The process.
    #[serde(with = "super::stored_definition::by_key")]
    pub definition: Arc<Definition>,
    /// The process instance.
    pub process_instance: Key,
    /// Its element.
    pub element_id: String,
    /// The instances of that element that have reported.
    pub element_instances: Vec<Key>,
    /// When it was created.
    pub created: Millis,
    /// The name of its status.
    pub status: String,
    /// Its model, provider, system prompt, tools and limits.
    pub configuration: JsonFields,
    /// Its counters, by their names in the API.
    pub metrics: BTreeMap<String, i64>,
}

impl Agent {
    /// The status with which it leaves the state.
    pub const COMPLETED: &str = "COMPLETED";
}

/// Whether an item is part of the conversation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CommitStatus {
    /// Its job has not ended.
    Pending,
    /// The activation that reported it completed the job.
    Committed,
    /// Its job ended in another way.
    Discarded,
}

/// An item of an agent's history.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct HistoryItem {
    /// Its key.
    pub key: Key,
    /// The worker's id, which a repeated report has too.
    pub id: String,
    /// The job that reported it.
    pub job: Key,
    /// The lease token of the job's activation.
    pub lease: String,
    /// Its status.
    pub status: CommitStatus,
    /// What its commit changes in the agent.
    pub configuration: JsonFields,
    /// The other fields of a new item, for searches. The state does not keep them.
    pub content: JsonFields,
}

/// An agent instance after a change, with the items that are new or have a new status.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct AgentChange {
    /// The agent instance.
    pub agent: Agent,
    /// The items.
    pub items: Vec<HistoryItem>,
}

impl AgentChange {
    /// Its memory.
    pub fn bytes(&self) -> usize {
        let of_fields = |fields: &JsonFields| fields.values().map(String::len).sum::<usize>();
        let of_item = |item: &HistoryItem| {
            let fields = of_fields(&item.configuration) + of_fields(&item.content);
            size_of_val(item) + item.id.len() + item.lease.len() + fields
        };
        of_fields(&self.agent.configuration) + self.items.iter().map(of_item).sum::<usize>()
    }
}

/// The agent instances of a partition, each with all its items in the order of their keys.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Agents {
    by_key: BTreeMap<Key, AgentChange>,
    /// Process instances and element instances, each with an agent instance.
    by_owner: BTreeSet<(Key, Key)>,
    bytes: usize,
}

impl Agents {
    /// The agent instance with this key.
    pub fn get(&self, key: Key) -> Option<&AgentChange> {
        self.by_key.get(&key)
    }

    /// The agent instances of a process instance or an element instance.
    pub fn of(&self, owner: Key) -> impl Iterator<Item = &AgentChange> {
        let pairs = self.by_owner.range((owner, Key(i64::MIN))..=(owner, Key(i64::MAX)));
        pairs.filter_map(|(_, key)| self.get(*key))
    }

    /// All agent instances.
    pub fn iter(&self) -> impl Iterator<Item = &AgentChange> {
        self.by_key.values()
    }

    /// Whether there is none.
    pub fn is_empty(&self) -> bool {
        self.by_key.is_empty()
    }

    /// Their memory.
    pub const fn bytes(&self) -> usize {
        self.bytes
    }

    /// Adds, changes or removes an agent instance.
    pub fn apply(&mut self, AgentChange { agent, items: changed }: AgentChange) {
        let before = self.by_key.remove(&agent.key);
        self.bytes -= before.as_ref().map_or(0, AgentChange::bytes);
        let owners = agent.element_instances.iter().chain([&agent.process_instance]);
        let owners = owners.map(|owner| (*owner, agent.key));
        if agent.status == Agent::COMPLETED {
            return owners.for_each(|owner| _ = self.by_owner.remove(&owner));
        }
        self.by_owner.extend(owners);
        let mut items = before.map(|before| before.items).unwrap_or_default();
        for mut item in changed {
            item.content.clear();
            match items.binary_search_by_key(&item.key, |known| known.key) {
                Ok(index) => items[index] = item,
                Err(index) => items.insert(index, item),
            }
        }
        let after = AgentChange { agent, items };
        self.bytes += after.bytes();
        self.by_key.insert(after.agent.key, after);
    }
}
