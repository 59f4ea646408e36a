//! The process engine of one partition: a pure state machine.
//!
//! It takes an input and the time, and produces responses, messages to other partitions and job
//! notifications. A command is validated against the state and produces events. Only events change
//! state, so replaying the log reproduces it. The engine has no I/O, clock or entropy source, and
//! never depends on the order of a hash table.
//!
//! ```text
//! Input ─▶ command/ (validate) ─▶ Event ─▶ state/ (apply)
//!              │                    ▲
//!              └─▶ element/ (BPMN) ─┘ ─▶ Output
//! ```
//!
//! `LIFECYCLE.md` describes the lifecycle of element instances.

mod api;
mod codec;
mod command;
mod element;
mod engine;
mod execution;
mod jobs;
mod partitions;
mod records;
mod state;
#[cfg(test)]
mod tests;
mod trigger;
mod variables;

pub use api::access::{Access, Grant, GrantScope, Grants, Permission};
pub use api::cluster_variables::{ClusterVariables, VariableChange};
pub use api::cluster_wide::{ClusterSettings, ClusterWide, TaskListener};
pub use api::groups::Groups;
pub use api::options::ProcessOptions;
pub use api::request::RequestId;
pub use api::secrets::Secrets;
pub use api::supervisor::{Supervisor, Work};
pub use api::{
    CommandInput, EngineConfig, EngineStats, IncidentView, Input, JobStream, Output, Response,
    StreamId, UserTaskView,
};
pub use beegate_model::Tenants;
pub use codec::{CodecError, Restoration, write as write_history};
pub use command::authorize;
pub use engine::Engine;
pub use records::change::{
    Awaited, CallPath, Change, Deployment, Detail, ElementRef, JobStep, Operation, Record,
    derived_key,
};
pub use records::explanation::{Cause, DecisionTrace, FlowChoice, Origin, Read, Trace};
pub use records::trigger::{StartStep, TriggerStep};
pub use records::user_task::TaskStep;
pub use state::{
    Agent, AgentChange, ByContent, CommitStatus, ConditionWait, Definition, Delivery, Entries,
    Event, EventBatch, HistoryItem, Incident, Job, JobState, ListenerEvent, Message, MessageWait,
    Name, Owner, PartitionMessage, RemoteCommand, Resource, ResourceKind, Subscription, UserTask,
    VariableSource,
};
pub use trigger::message::partition_of_correlation_key;
