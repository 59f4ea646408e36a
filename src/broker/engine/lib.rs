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

mod access;
mod api;
mod change;
mod cluster_variables;
mod cluster_wide;
mod codec;
mod command;
mod condition;
mod correlation;
mod decision;
mod deletion;
mod element;
mod engine;
mod executor;
mod explanation;
mod incident;
mod job_records;
mod jobs;
mod message;
mod overload;
mod records;
mod references;
mod remote;
mod request;
mod scope;
mod signal;
mod start_event;
mod state;
mod streams;
mod suspension;
mod task_records;
#[cfg(test)]
mod tests;
mod timers;
mod transaction;
mod trigger;
mod trigger_records;

pub use access::{Access, Grant, GrantScope, Grants, Permission};
pub use api::{
    CommandInput, EngineConfig, EngineStats, IncidentView, Input, JobStream, Output, Response,
    StreamId, UserTaskView,
};
pub use beegate_model::Tenants;
pub use change::{Awaited, Change, Deployment, ElementRef, JobStep, Record, derived_key};
pub use cluster_variables::ClusterVariables;
pub use cluster_wide::{ClusterWide, TaskListener};
pub use codec::{CodecError, Restoration, write as write_history};
pub use command::authorize;
pub use engine::Engine;
pub use explanation::{Cause, FlowChoice, Origin, Read, Trace};
pub use message::partition_of_correlation_key;
pub use request::RequestId;
pub use state::{
    Definition, Entries, Event, EventBatch, Incident, Job, JobState, ListenerEvent, Message,
    MessageWait, Name, Owner, PartitionMessage, RemoteCommand, Resource, ResourceKind,
    Subscription, UserTask,
};
pub use task_records::TaskStep;
pub use trigger_records::{StartStep, TriggerStep};
