//! The state of a partition and the events that change it. The stores implement no BPMN rules, and
//! only [`State::apply`] changes them.

mod agents;
mod apply;
mod channels;
mod compensations;
mod conditions;
mod definitions;
mod deletion;
mod elements;
mod entity;
mod event;
mod incidents;
mod jobs;
mod keys;
mod locals;
mod loops;
mod messages;
mod migration;
mod partition;
mod remote_command;
mod requests;
mod resources;
mod running;
mod schedule;
mod shared;
mod signals;
mod starts;
mod step;
mod stored_definition;
mod stored_values;
mod suspend;
mod suspensions;
mod timers;
mod user_tasks;
mod variables;
mod waits;

pub use agents::{Agent, AgentChange, CommitStatus, HistoryItem, JsonFields};
pub use compensations::Compensation;
pub use conditions::ConditionWait;
pub use definitions::Definition;
pub use deletion::Deletion;
pub use elements::{ElementInstance, Entry, Labels, Occurrence, Part, Phase};
pub use entity::Entity;
pub use event::{Event, EventBatch, Note, VariableSource};
pub use incidents::{Incident, IncidentKind};
pub use jobs::{Job, JobState, ListenerEvent, SecretUse};
pub use loops::Loop;
pub use messages::{Address, Message, Subscription, SubscriptionId};
pub use migration::MigrationPlan;
pub use partition::{Owner, State};
pub use remote_command::{
    BroadcastCommand, CorrelateCommand, PartitionMessage, RemoteCommand, SubscribeCommand,
};
pub use resources::{DeployedDecision, Resource, ResourceKind};
pub use schedule::Deadline;
pub use shared::ByContent;
pub use signals::SignalWait;
pub use starts::{StartLock, StartSubscription};
pub use step::Step;
pub use stored_definition::{KnownDefinitions, with_definitions};
pub use stored_values::{ReadValues, WrittenValues};
pub use timers::{Every, Repetition, Timer};
pub use user_tasks::{TASK_ATTRIBUTES, UserTask, UserTaskChange, VariableUpdate};
pub use variables::{Entries, Name, Variables, document, entries, list};
pub use waits::{Delivery, MessageWait};
