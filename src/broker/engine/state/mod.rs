//! Everything a partition knows, in stores that know nothing of BPMN's rules. Changed by
//! [`State::apply`] only.

mod apply;
mod channels;
mod compensations;
mod conditions;
mod definitions;
mod elements;
mod entity;
mod incidents;
mod jobs;
mod keys;
mod loops;
mod messages;
mod migration;
mod requests;
mod resources;
mod schedule;
mod signals;
mod starts;
mod suspensions;
mod timers;
mod user_tasks;
mod variables;
mod waits;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use bytes::Bytes;
use serde::{Deserialize, Serialize};

pub use channels::Channels;
pub use compensations::{Compensation, Compensations};
pub use conditions::{ConditionWait, Conditions};
pub use definitions::{Definition, Definitions};
pub use elements::{ElementInstance, Elements, Entry, Names, Occurrence, Part, Phase};
pub use entity::Entity;
pub use incidents::{Incident, IncidentKind, Incidents};
pub use jobs::{Job, JobState, Jobs, ListenerEvent};
pub use keys::Keys;
pub use loops::Loops;
pub use messages::{Address, Message, Messages, Subscription, SubscriptionId};
pub use migration::MigrationPlan;
pub use requests::{Awaiting, Requests};
pub use resources::{DeployedDecision, Resource, ResourceKind, Resources};
pub use schedule::{Deadline, Schedule};
pub use signals::{SignalWait, Signals};
pub use starts::{StartLock, StartSubscription, Starts};
pub use suspensions::{Suspension, Suspensions};
pub use timers::{Every, Repetition, Timer, Timers};
pub use user_tasks::{UserTask, UserTaskChange, UserTasks};
pub use variables::{Entries, Name, Variables, document, entries};
pub use waits::{MessageWait, Waits};

use super::api::RequestId;
use super::step::Step;
use beegate_model::{Key, Millis, PartitionId};

/// A process definition that somebody wants deleted.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Deletion {
    /// Its key.
    pub key: Key,
    /// The definition.
    pub definition: Key,
    /// The request to answer.
    pub request: RequestId,
    /// The record of the answer.
    pub value: Bytes,
    /// The partitions that have not told yet whether they use it.
    pub awaited: BTreeSet<PartitionId>,
}

/// The state of one partition. Two states are equal when they hold the same entities.
#[derive(Clone, Debug, PartialEq)]
pub struct State {
    /// How many events made it.
    pub position: u64,
    /// Which keys were handed out.
    pub keys: Keys,
    /// The time at which the clock was stopped, if it was.
    pub pinned_clock: Option<Millis>,
    /// What can be executed.
    pub definitions: Definitions,
    /// What somebody wants deleted.
    pub deletions: BTreeMap<Key, Deletion>,
    /// Decisions and forms.
    pub resources: Resources,
    /// What is being executed.
    pub elements: Elements,
    /// The lists it goes through.
    pub loops: Loops,
    /// Its data.
    pub variables: Variables,
    /// Its work for workers.
    pub jobs: Jobs,
    /// Its work for people.
    pub user_tasks: UserTasks,
    /// Its timers.
    pub timers: Timers,
    /// The messages it waits for.
    pub waits: Waits,
    /// Messages and subscriptions of this partition's correlation keys.
    pub messages: Messages,
    /// The signals it waits for.
    pub signals: Signals,
    /// The conditions it waits for.
    pub conditions: Conditions,
    /// The instances that are suspended.
    pub suspensions: Suspensions,
    /// Activities that are done and can be compensated.
    pub compensations: Compensations,
    /// Messages that start processes.
    pub starts: Starts,
    /// Where processing stopped.
    pub incidents: Incidents,
    /// Requests that wait for the end of an instance.
    pub requests: Requests,
    /// The talk with other partitions.
    pub channels: Channels,
    /// What becomes due when.
    pub schedule: Schedule,
    /// Steps one transaction did not get to.
    pub postponed: VecDeque<Step>,
}

impl State {
    /// The state of a partition that was never used.
    #[must_use]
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
        }
    }
}
