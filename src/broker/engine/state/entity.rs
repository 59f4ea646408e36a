//! The state as a list of entities, which is the format of a snapshot. Indices and counts are
//! rebuilt on restore, so they can change without a new format.
//!
//! A new store in [`State`] needs its entities here. The test harness compares the original and the
//! restored state after every test.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::agents::AgentChange;
use super::channels::Channel;
use super::compensations::Compensation;
use super::conditions::ConditionWait;
use super::definitions::Definition;
use super::deletion::Deletion;
use super::elements::ElementInstance;
use super::incidents::Incident;
use super::jobs::Job;
use super::loops::Loop;
use super::messages::{Message, Subscription};
use super::partition::State;
use super::requests::Awaiting;
use super::resources::{Resource, VersionedId};
use super::signals::SignalWait;
use super::starts::{StartLock, StartSubscription};
use super::step::Step;
use super::suspensions::Suspension;
use super::timers::Timer;
use super::user_tasks::UserTask;
use super::variables::Entries;
use super::waits::MessageWait;
use beegate_model::{Key, Millis, PartitionId};

/// One entry of a snapshot.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Entity {
    /// The number of applied events.
    Position(u64),
    /// The counter of the next key.
    NextKey(u64),
    /// The pinned time.
    Clock(Millis),
    /// A process definition.
    Definition(#[serde(with = "super::stored_definition::in_full")] Arc<Definition>),
    /// A deleted definition that running instances still use.
    DeletedDefinition(#[serde(with = "super::stored_definition::in_full")] Arc<Definition>),
    /// A tenant, a process id and its highest assigned version.
    VersionNumber(Arc<str>, Arc<str>, i32),
    /// A deletion that waits for other partitions.
    Deletion(Deletion),
    /// A DMN resource or a form.
    Resource(Arc<Resource>),
    /// An element instance.
    Element(Box<ElementInstance>),
    /// The progress of a multi-instance activity or an ad-hoc sub-process.
    Loop(Key, Loop),
    /// The variables of a scope.
    Variables(Key, #[serde(with = "super::stored_values")] Entries),
    /// A job.
    Job(Box<Job>),
    /// A user task.
    UserTask(Box<UserTask>),
    /// A timer.
    Timer(Timer),
    /// An element instance waits for a message.
    MessageWait(MessageWait),
    /// A process instance is suspended.
    Suspension(Key, Suspension),
    /// A published message.
    Message(Box<Message>),
    /// A subscription to messages.
    Subscription(Box<Subscription>),
    /// A signal subscription.
    SignalWait(SignalWait),
    /// An element instance waits for a condition.
    ConditionWait(ConditionWait),
    /// A compensation and its scope.
    Compensation(Key, Compensation),
    /// The subscription of a message start event.
    StartSubscription(StartSubscription),
    /// A process instance and the correlation key that it locks.
    StartLock(Key, StartLock),
    /// An open incident.
    Incident(Box<Incident>),
    /// A request that awaits the result of a process instance.
    Awaiting(Key, Awaiting),
    /// The channel to another partition.
    #[serde(rename = "Link")] // as it is stored
    Channel(PartitionId, Channel),
    /// A postponed step.
    Step(Step),
    /// The highest deleted version of a form or a script.
    DeletedVersion(VersionedId, i32),
    /// A step that waits for room in the channels.
    ThrottledStep(Step),
    /// An agent instance with its items.
    Agent(Box<AgentChange>),
}

impl State {
    /// All entities, in the order that [`State::restore`] expects.
    pub fn entities(&self) -> impl Iterator<Item = Entity> + '_ {
        let counters = [Entity::Position(self.position), Entity::NextKey(self.keys.next_counter())];
        let partition = counters.into_iter().chain(self.pinned_clock.map(Entity::Clock));
        partition
            .chain(self.deployed())
            .chain(self.running())
            .chain(self.awaited())
            .chain(
                self.channels.iter().map(|(peer, channel)| Entity::Channel(peer, channel.clone())),
            )
            .chain(self.postponed.iter().cloned().map(Entity::Step))
            .chain(self.throttled.iter().cloned().map(Entity::ThrottledStep))
    }

    fn deployed(&self) -> impl Iterator<Item = Entity> + '_ {
        let numbers = self.definitions.numbers();
        self.draining()
            .map(|it| Entity::DeletedDefinition(it.clone()))
            .chain(self.definitions.iter().cloned().map(Entity::Definition))
            .chain(numbers.map(|(tenant, id, highest)| {
                Entity::VersionNumber(tenant.clone(), id.clone(), highest)
            }))
            .chain(self.resources.iter().cloned().map(Entity::Resource))
            .chain(
                self.resources
                    .deleted_versions()
                    .map(|(id, version)| Entity::DeletedVersion(id.clone(), version)),
            )
            .chain(self.deletions.values().cloned().map(Entity::Deletion))
    }

    fn running(&self) -> impl Iterator<Item = Entity> + '_ {
        let elements = self.elements.iter().cloned().map(|it| Entity::Element(Box::new(it)));
        elements
            .chain(self.loops.iter().map(|(body, it)| Entity::Loop(body, it.clone())))
            .chain(
                self.variables
                    .scopes()
                    .map(|scope| Entity::Variables(scope, self.variables.local_entries(scope))),
            )
            .chain(self.jobs.iter().cloned().map(|it| Entity::Job(Box::new(it))))
            .chain(self.user_tasks.iter().cloned().map(|it| Entity::UserTask(Box::new(it))))
            .chain(self.agents.iter().cloned().map(Box::new).map(Entity::Agent))
            .chain(self.timers.iter().cloned().map(Entity::Timer))
            .chain(self.incidents.iter().cloned().map(|it| Entity::Incident(Box::new(it))))
            .chain(
                self.compensations
                    .iter()
                    .map(|(scope, it)| Entity::Compensation(scope, it.clone())),
            )
            .chain(self.suspensions.iter().map(|(key, it)| Entity::Suspension(key, it.clone())))
            .chain(self.requests.iter().map(|(key, it)| Entity::Awaiting(key, it.clone())))
    }

    fn awaited(&self) -> impl Iterator<Item = Entity> + '_ {
        let waits = self.waits.iter().cloned().map(Entity::MessageWait);
        waits
            .chain(self.messages.iter().cloned().map(|it| Entity::Message(Box::new(it))))
            .chain(
                self.messages.subscriptions().cloned().map(|it| Entity::Subscription(Box::new(it))),
            )
            .chain(self.signals.iter().cloned().map(Entity::SignalWait))
            .chain(self.conditions.iter().cloned().map(Entity::ConditionWait))
            .chain(self.starts.subscriptions().cloned().map(Entity::StartSubscription))
            .chain(self.starts.locks().map(|(key, it)| Entity::StartLock(key, it.clone())))
    }

    /// Adds an entity. All entities before it must have been restored.
    pub fn restore(&mut self, entity: Entity) {
        let schedule = &mut self.schedule;
        match entity {
            Entity::Position(events) => self.position = events,
            Entity::NextKey(counter) => self.keys.skip_to(counter),
            Entity::Clock(at) => self.pinned_clock = Some(at),
            Entity::Definition(definition) => self.definitions.insert(definition),
            // Decoding registered it, so its instances find it by key.
            Entity::DeletedDefinition(_) => {}
            Entity::VersionNumber(tenant, id, highest) => {
                self.definitions.reserve_version(tenant, id, highest);
            }
            Entity::Deletion(deletion) => drop(self.deletions.insert(deletion.key, deletion)),
            Entity::Resource(resource) => self.resources.insert(resource),
            Entity::DeletedVersion(id, version) => self.resources.reserve_version(id, version),
            Entity::Element(instance) => self.elements.restore(instance),
            Entity::Loop(body, it) => self.loops.restore(body, it),
            Entity::Variables(scope, entries) => self.variables.set(scope, &entries),
            Entity::Job(job) => self.jobs.insert(job, schedule),
            Entity::UserTask(task) => self.user_tasks.insert(*task),
            Entity::Agent(agent) => self.agents.apply(*agent),
            Entity::Timer(timer) => self.timers.insert(timer, schedule),
            Entity::MessageWait(wait) => self.waits.insert(wait),
            Entity::Suspension(process_instance, it) => self.suspend(process_instance, it),
            Entity::Message(message) => self.messages.insert(*message, schedule),
            Entity::Subscription(subscription) => self.messages.subscribe(*subscription),
            Entity::SignalWait(wait) => self.signals.insert(wait),
            Entity::ConditionWait(wait) => self.conditions.insert(wait, &self.elements),
            Entity::Compensation(scope, it) => self.compensations.insert(scope, it),
            Entity::StartSubscription(subscription) => self.starts.open(subscription),
            Entity::StartLock(process_instance, lock) => self.starts.lock(process_instance, lock),
            Entity::Incident(incident) => self.incidents.insert(*incident),
            Entity::Awaiting(key, awaiting) => self.requests.insert(key, awaiting),
            Entity::Channel(peer, channel) => self.channels.restore(peer, channel, schedule),
            Entity::ThrottledStep(step) => self.throttled.push_back(step),
            Entity::Step(step) => self.postponed.push_back(step),
        }
    }
}
