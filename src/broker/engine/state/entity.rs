//! The state as a list of what is in it, which is how a snapshot keeps it: indices and sums are made
//! anew, so that they can change without a new format.
//!
//! Whoever adds a store to [`State`] adds its entities here; the tests' harness compares both states after
//! every test.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::channels::Channel;
use super::loops::Loop;
use super::{
    Awaiting, Compensation, ConditionWait, Definition, Deletion, ElementInstance, Entries,
    Incident, Job, Message, MessageWait, Resource, SignalWait, StartLock, StartSubscription, State,
    Subscription, Suspension, Timer, UserTask,
};
use crate::step::Step;
use beegate_model::{Key, Millis, PartitionId};

/// Something that a partition knows.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Entity {
    /// How many events there were.
    Position(u64),
    /// The counter of the next key.
    NextKey(u64),
    /// The time at which the clock stands.
    Clock(Millis),
    /// A process definition.
    Definition(#[serde(with = "crate::journal::in_full")] Arc<Definition>),
    /// One that only running instances still have.
    DeletedDefinition(#[serde(with = "crate::journal::in_full")] Arc<Definition>),
    /// Tenant, process id and the highest version number ever given.
    VersionNumber(Arc<str>, Arc<str>, i32),
    /// A deletion that waits for other partitions.
    Deletion(Deletion),
    /// Decisions or a form.
    Resource(Arc<Resource>),
    /// An element instance.
    Element(Box<ElementInstance>),
    /// How far a multi-instance activity or an ad-hoc sub-process is.
    Loop(Key, Loop),
    /// The variables of a scope.
    Variables(Key, Entries),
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
    /// Somebody waits for a signal.
    SignalWait(SignalWait),
    /// An element instance waits for a condition.
    ConditionWait(ConditionWait),
    /// What can be compensated in a scope.
    Compensation(Key, Compensation),
    /// A start event that listens to messages.
    StartSubscription(StartSubscription),
    /// A process instance that keeps messages from starting another one.
    StartLock(Key, StartLock),
    /// An open incident.
    Incident(Box<Incident>),
    /// Who waits for the end of a process instance.
    Awaiting(Key, Awaiting),
    /// The talk with another partition.
    #[serde(rename = "Link")] // as it is stored
    Channel(PartitionId, Channel),
    /// Something left to do.
    Step(Step),
}

impl State {
    /// Everything in it, in the order in which [`State::restore`] wants it.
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
    }

    fn deployed(&self) -> impl Iterator<Item = Entity> + '_ {
        let in_use = self.elements.definitions();
        let deleted = in_use.filter(|it| self.definitions.of_any_tenant(it.key).is_none());
        let numbers = self.definitions.numbers();
        deleted
            .map(|it| Entity::DeletedDefinition(it.clone()))
            .chain(self.definitions.iter().cloned().map(Entity::Definition))
            .chain(numbers.map(|(tenant, id, highest)| {
                Entity::VersionNumber(tenant.clone(), id.clone(), highest)
            }))
            .chain(self.resources.iter().cloned().map(Entity::Resource))
            .chain(self.deletions.values().cloned().map(Entity::Deletion))
    }

    fn running(&self) -> impl Iterator<Item = Entity> + '_ {
        let elements = self.elements.iter().cloned().map(|it| Entity::Element(Box::new(it)));
        elements
            .chain(self.loops.iter().map(|(body, it)| Entity::Loop(body, it.clone())))
            .chain(self.variables.iter().map(|(scope, it)| {
                let entries = it.iter().map(|(name, value)| (name.clone(), value.clone()));
                Entity::Variables(scope, entries.collect())
            }))
            .chain(self.jobs.iter().cloned().map(|it| Entity::Job(Box::new(it))))
            .chain(self.user_tasks.iter().cloned().map(|it| Entity::UserTask(Box::new(it))))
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

    /// Adds something to a state that holds what came before it.
    pub fn restore(&mut self, entity: Entity) {
        let schedule = &mut self.schedule;
        match entity {
            Entity::Position(events) => self.position = events,
            Entity::NextKey(counter) => self.keys.go_on_from(counter),
            Entity::Clock(at) => self.pinned_clock = Some(at),
            Entity::Definition(definition) => self.definitions.insert(definition),
            // Who has it finds it by its key.
            Entity::DeletedDefinition(_) => {}
            Entity::VersionNumber(tenant, id, highest) => {
                self.definitions.number_given(tenant, id, highest);
            }
            Entity::Deletion(deletion) => drop(self.deletions.insert(deletion.key, deletion)),
            Entity::Resource(resource) => self.resources.insert(resource),
            Entity::Element(instance) => self.elements.restore(*instance),
            Entity::Loop(body, it) => self.loops.restore(body, it),
            Entity::Variables(scope, entries) => self.variables.set(scope, entries),
            Entity::Job(job) => self.jobs.insert(*job, schedule),
            Entity::UserTask(task) => self.user_tasks.insert(*task),
            Entity::Timer(timer) => self.timers.insert(timer, schedule),
            Entity::MessageWait(wait) => self.waits.insert(wait),
            Entity::Suspension(process_instance, it) => self.suspend(process_instance, it),
            Entity::Message(message) => self.messages.insert(*message, schedule),
            Entity::Subscription(subscription) => self.messages.subscribe(*subscription),
            Entity::SignalWait(wait) => self.signals.insert(wait),
            Entity::ConditionWait(wait) => self.conditions.insert(wait),
            Entity::Compensation(scope, it) => self.compensations.insert(scope, it),
            Entity::StartSubscription(subscription) => self.starts.open(subscription),
            Entity::StartLock(process_instance, lock) => self.starts.lock(process_instance, lock),
            Entity::Incident(incident) => self.incidents.insert(*incident),
            Entity::Awaiting(key, awaiting) => self.requests.insert(key, awaiting),
            Entity::Channel(peer, channel) => self.channels.restore(peer, channel, schedule),
            Entity::Step(step) => self.postponed.push_back(step),
        }
    }
}
