//! The state of a partition: all its stores.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use super::agents::Agents;
use super::channels::Channels;
use super::compensations::Compensations;
use super::conditions::Conditions;
use super::definitions::{Definition, Definitions};
use super::deletion::Deletion;
use super::elements::{Elements, Labels, Phase};
use super::incidents::Incidents;
use super::jobs::Jobs;
use super::keys::Keys;
use super::loops::Loops;
use super::messages::Messages;
use super::requests::Requests;
use super::resources::Resources;
use super::schedule::Schedule;
use super::signals::Signals;
use super::starts::Starts;
use super::step::Step;
use super::suspensions::Suspensions;
use super::timers::Timers;
use super::user_tasks::UserTasks;
use super::variables::{Name, Variables};
use super::waits::Waits;
use beegate_model::{Key, Millis, PartitionId};

/// The state of one partition. Two states are equal when they hold the same entities.
#[derive(Clone, Debug, PartialEq)]
pub struct State {
    /// The number of applied events.
    pub position: u64,
    /// The key generator.
    pub keys: Keys,
    /// The pinned time, if any.
    pub pinned_clock: Option<Millis>,
    /// Process definitions.
    pub definitions: Definitions,
    /// Pending deletions of definitions.
    pub deletions: BTreeMap<Key, Deletion>,
    /// Decisions and forms.
    pub resources: Resources,
    /// Element instances.
    pub elements: Elements,
    /// The progress of multi-instance activities and ad-hoc sub-processes.
    pub loops: Loops,
    /// Variables.
    pub variables: Variables,
    /// Jobs.
    pub jobs: Jobs,
    /// User tasks.
    pub user_tasks: UserTasks,
    /// Agent instances.
    pub agents: Agents,
    /// Timers.
    pub timers: Timers,
    /// The messages that element instances wait for.
    pub waits: Waits,
    /// Messages and subscriptions of this partition's correlation keys.
    pub messages: Messages,
    /// Signal subscriptions.
    pub signals: Signals,
    /// Condition subscriptions.
    pub conditions: Conditions,
    /// Suspended process instances.
    pub suspensions: Suspensions,
    /// Completed activities that can be compensated.
    pub compensations: Compensations,
    /// Subscriptions and locks of message start events.
    pub starts: Starts,
    /// Open incidents.
    pub incidents: Incidents,
    /// Requests that wait for the end of an instance.
    pub requests: Requests,
    /// The channels to other partitions.
    pub channels: Channels,
    /// All deadlines, by time.
    pub schedule: Schedule,
    /// Steps that exceeded the limit of their transaction.
    pub postponed: VecDeque<Step>,
    /// The steps that wait for room in the channels.
    pub throttled: VecDeque<Step>,
}

impl State {
    /// Whether a scope defines a variable. An output collection is a variable of its activity.
    pub fn has_local(&self, scope: Key, name: &Name) -> bool {
        self.variables.get(scope, name).is_some()
            || self.loops.get(scope).and_then(|found| found.output_name()) == Some(name)
    }

    /// The memory of variables, and of everything else whose size clients and models decide.
    pub fn variable_bytes(&self) -> usize {
        self.memory().iter().map(|(bytes, _)| bytes).sum()
    }

    /// The parts of [`Self::variable_bytes`], with their names.
    pub fn memory(&self) -> [(usize, &'static str); 7] {
        [
            (self.variables.bytes(), "variables"),
            (self.messages.variable_bytes(), "buffered messages"),
            (self.loops.bytes(), "multi-instance collections"),
            (self.user_tasks.bytes(), "user tasks"),
            (self.jobs.bytes(), "jobs"),
            (self.agents.bytes(), "agent instances"),
            (self.incidents.bytes(), "incidents"),
        ]
    }

    /// The deleted definitions that still have running instances on this partition.
    pub fn draining(&self) -> impl Iterator<Item = &Arc<Definition>> {
        let in_use = self.elements.definitions();
        in_use.filter(|definition| self.definitions.of_any_tenant(definition.key).is_none())
    }

    /// The state of a partition that was never used.
    pub fn new(partition: PartitionId) -> Self {
        Self {
            position: 0,
            keys: Keys::new(partition),
            pinned_clock: None,
            definitions: Definitions::default(),
            deletions: BTreeMap::new(),
            resources: Resources::default(),
            elements: Elements::default(),
            loops: Loops::default(),
            variables: Variables::default(),
            jobs: Jobs::default(),
            user_tasks: UserTasks::default(),
            agents: Agents::default(),
            timers: Timers::default(),
            waits: Waits::default(),
            messages: Messages::default(),
            signals: Signals::default(),
            conditions: Conditions::default(),
            suspensions: Suspensions::default(),
            compensations: Compensations::default(),
            starts: Starts::default(),
            incidents: Incidents::default(),
            requests: Requests::default(),
            channels: Channels::default(),
            schedule: Schedule::default(),
            postponed: VecDeque::new(),
            throttled: VecDeque::new(),
        }
    }
}

impl State {
    /// The tags and business id of a process instance.
    pub fn labels(&self, process_instance: Key) -> Option<&Labels> {
        self.elements.get(process_instance)?.names.as_deref()
    }

    /// Whether an element instance is being terminated.
    pub fn is_ending(&self, element_instance: Key) -> bool {
        let instance = self.elements.get(element_instance);
        instance.is_none_or(|instance| instance.phase == Phase::Terminating)
    }

    /// The business id of a process instance; may be empty.
    pub fn business_id(&self, process_instance: Key) -> &str {
        self.labels(process_instance).map_or("", |labels| &labels.business_id)
    }

    /// What the job or user task with this key shows of its process instance.
    pub fn owner(&self, process_instance: Key, key: Key) -> Owner {
        let labels = self.labels(process_instance);
        Owner {
            root: self.root_of(process_instance),
            tags: labels.map(|labels| labels.tags.clone()).unwrap_or_default(),
            business_id: labels.map_or("", |labels| labels.business_id_of(key)).to_owned(),
        }
    }

    /// The root of a process instance's call hierarchy.
    pub fn root_of(&self, process_instance: Key) -> Key {
        let calling = |key: &Key| {
            let call = self.elements.get(*key)?.caller?;
            self.elements.get(call).map(|call| call.process_instance)
        };
        std::iter::successors(Some(process_instance), calling).last().unwrap_or(process_instance)
    }
}

/// The process instance of a job or a user task.
#[derive(Clone, Debug)]
pub struct Owner {
    /// The root of its call hierarchy.
    pub root: Key,
    /// Its tags.
    pub tags: Vec<String>,
    /// Its business id; may be empty.
    pub business_id: String,
}
