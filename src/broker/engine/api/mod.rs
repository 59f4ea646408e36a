//! The inputs and outputs of an engine: its contract with the shell that does the I/O.

pub mod access;
pub mod cluster_variables;
pub mod cluster_wide;
pub mod groups;
pub mod options;
pub mod request;
pub mod secrets;
pub mod supervisor;

use std::sync::Arc;

use bytes::Bytes;

use self::access::Access;
use self::cluster_wide::{ClusterSettings, ClusterWide};
use self::request::RequestId;
use self::secrets::Secrets;
use self::supervisor::Supervisor;
use crate::state::PartitionMessage;
use beegate_model::{Behaviour, ErrorCode, Key, Millis, PartitionId, RejectionType, ValueType};
use beegate_wire::record::JobRecord;

/// Limits and identity of one partition's engine.
#[derive(Clone, Debug)]
pub struct EngineConfig {
    /// The partition this engine leads.
    pub partition: PartitionId,
    /// How many partitions the cluster has; they are numbered from 1.
    pub partitions: u16,
    /// Largest command value and largest reply value, in bytes (`maxMessageSize`, 4 MiB).
    pub max_record_bytes: usize,
    /// Maximum size of a response that nothing else bounds, such as an awaited result, in bytes.
    pub max_response_bytes: usize,
    /// Maximum size of a command's variables document, in bytes. A JVM broker rejects a document
    /// that does not fit twice into one log batch (command-api §5.2).
    pub max_document_bytes: usize,
    /// Maximum number of steps per call of `handle`, fewer if expressions are expensive. The rest
    /// is postponed to the next tick.
    pub max_steps: usize,
    /// Maximum number of queued steps. Exceeding it raises an incident.
    pub max_queued_steps: usize,
    /// Maximum number of active elements in one process instance, and of running instances that a
    /// repeating timer starts. Exceeding it raises an incident.
    pub max_instance_elements: usize,
    /// Maximum nesting depth of call activities.
    pub max_call_depth: usize,
    /// Maximum number of active elements in the partition. Commands that would start more are
    /// refused.
    pub max_elements: usize,
    /// Size of the partition's variables at which commands that would start more are refused. At
    /// twice this size, elements that would add variables get an incident.
    pub max_variable_bytes: usize,
    /// Maximum number of steps in the evaluation of an expression or a decision.
    pub max_expression_steps: usize,
    /// Maximum number of timers, deadlines and back-offs that one tick fires.
    pub max_due: usize,
    /// Milliseconds after which an unacknowledged message to another partition is resent.
    pub resend_after_ms: i64,
    /// Whether to collect events for the log; see [`crate::Engine::take_history`].
    pub keep_history: bool,
    /// Whether to collect records for search and exporters; see [`crate::Engine::take_records`].
    pub keep_records: bool,
    /// Whether the records include what only exporters use.
    pub keep_details: bool,
    /// The Camunda release whose rules apply to deployments and expressions.
    pub release: beegate_model::Release,
    /// The rules that are configurable in Camunda too.
    pub options: options::ProcessOptions,
    /// Cluster variables and global task listeners.
    pub cluster_wide: Arc<ClusterSettings>,
    /// The secrets that jobs can refer to.
    pub secrets: Secrets,
    /// Is asked before each piece of work.
    pub supervisor: Option<Arc<dyn Supervisor>>,
}

impl EngineConfig {
    /// Whether the chosen release has a behaviour.
    #[inline]
    pub fn has(&self, behaviour: Behaviour) -> bool {
        behaviour.applies(self.release)
    }

    /// The defaults for partition `partition` of `partitions`.
    pub fn new(partition: PartitionId, partitions: u16) -> Self {
        Self {
            partition,
            partitions,
            max_record_bytes: 4 << 20,
            max_response_bytes: usize::MAX,
            max_document_bytes: 2 << 20,
            max_steps: 4096,
            max_queued_steps: 1 << 16,
            max_instance_elements: 100_000,
            max_call_depth: 1000,
            max_elements: 2_000_000,
            max_variable_bytes: usize::MAX,
            max_expression_steps: beegate_feel::Budget::DEFAULT_STEPS,
            max_due: 1024,
            resend_after_ms: 5_000,
            keep_history: false,
            keep_records: false,
            keep_details: false,
            release: beegate_model::Release::default(),
            options: options::ProcessOptions::default(),
            cluster_wide: Arc::default(),
            secrets: Secrets::default(),
            supervisor: None,
        }
    }
}

/// Identifies a registered job stream. Opaque to the engine.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct StreamId(pub u64);

/// A client's command for this partition.
#[derive(Clone, Debug)]
pub struct CommandInput {
    /// The request to respond to.
    pub request: RequestId,
    /// The value type of the record.
    pub value_type: ValueType,
    /// The intent.
    pub intent: u8,
    /// The addressed entity, or [`Key::NONE`].
    pub key: Key,
    /// The client's operation reference.
    pub operation_reference: Option<i64>,
    /// What the caller may do.
    pub access: Access,
    /// The MsgPack record.
    pub value: Bytes,
}

/// A job stream that a gateway registered (command-api §4.7).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JobStream {
    /// The id that pushes refer to.
    pub id: StreamId,
    /// The job type.
    pub job_type: String,
    /// Name of the worker, written into the jobs.
    pub worker: String,
    /// How long a pushed job stays locked, milliseconds.
    pub timeout_ms: i64,
    /// Names of the variables to fetch; empty means all.
    pub fetch_variables: Vec<String>,
    /// Tenants to activate jobs for; empty means the default tenant.
    pub tenants: Vec<String>,
    /// What the worker may do. It gets only the jobs that it may update.
    pub access: Access,
    /// Whether each job gets a lease token.
    pub with_lease: bool,
}

/// An input to the engine.
#[derive(Clone, Debug)]
pub enum Input {
    /// A client command. It gets exactly one [`Output::Reply`], possibly much later.
    Command(CommandInput),
    /// A message from another partition. Duplicates and reordering are harmless.
    FromPartition {
        /// The sender.
        from: PartitionId,
        /// The message.
        message: PartitionMessage,
    },
    /// A pushed job was not accepted: it becomes activatable again.
    PushFailed {
        /// The job.
        key: Key,
        /// The deadline that it was pushed with, which distinguishes it from a later activation.
        deadline: Millis,
    },
    /// The set of job streams has changed.
    StreamsChanged {
        /// The full set; replaces the previous one.
        streams: Vec<JobStream>,
    },
    /// A change of cluster variables or global task listeners.
    ClusterWide(Arc<ClusterWide>),
    /// Time passed; see [`crate::Engine::next_due`].
    Tick,
}

/// The response to a command.
#[derive(Clone, Debug, PartialEq)]
pub enum Response {
    /// The command was accepted.
    Event {
        /// Key of the event.
        key: Key,
        /// Value type of the event.
        value_type: ValueType,
        /// Intent of the event.
        intent: u8,
        /// The MsgPack record.
        value: Bytes,
    },
    /// The command was rejected.
    Rejection {
        /// The rejection type.
        rejection: RejectionType,
        /// The rejection reason.
        reason: String,
        /// The command's record.
        value: Bytes,
        /// The command's key.
        key: Key,
        /// The command's value type.
        value_type: ValueType,
        /// The command's intent.
        intent: u8,
    },
    /// The command is malformed or unsupported.
    Error {
        /// The error code.
        code: ErrorCode,
        /// The error message.
        message: String,
    },
}

/// An action for the shell to perform.
#[derive(Clone, Debug)]
pub enum Output {
    /// Respond to a client.
    Reply {
        /// The request.
        request: RequestId,
        /// The response.
        response: Response,
    },
    /// Deliver a message to another partition. Losing it is harmless: it is resent until
    /// acknowledged.
    ToPartition {
        /// The receiver.
        to: PartitionId,
        /// The message.
        message: PartitionMessage,
    },
    /// Jobs of this type became activatable; at most once per type and `handle`.
    JobsAvailable {
        /// The type.
        job_type: String,
    },
    /// Push an activated job to a stream.
    PushJob {
        /// The stream.
        stream: StreamId,
        /// The job's key.
        key: Key,
        /// The job.
        job: Box<JobRecord>,
    },
}

/// Counts for the admin endpoint.
#[derive(Clone, Debug, Default, PartialEq, Eq, serde::Serialize)]
pub struct EngineStats {
    /// Deployed process definitions, all versions.
    pub process_definitions: usize,
    /// Running process instances.
    pub process_instances: usize,
    /// Running element instances, including those of the processes themselves.
    pub element_instances: usize,
    /// Activatable jobs.
    pub jobs_activatable: usize,
    /// Activated jobs.
    pub jobs_activated: usize,
    /// Jobs that wait for a back-off, new retries or an incident's resolution.
    pub jobs_failed: usize,
    /// Open native user tasks.
    pub user_tasks: usize,
    /// The oldest open user tasks, at most [`UserTaskView::LIMIT`].
    pub open_user_tasks: Vec<UserTaskView>,
    /// Buffered messages.
    pub messages: usize,
    /// Open message subscriptions of this partition's correlation keys.
    pub message_subscriptions: usize,
    /// Pending timers.
    pub timers: usize,
    /// Open incidents.
    pub incidents: usize,
    /// The oldest open incidents, at most [`IncidentView::LIMIT`].
    pub open_incidents: Vec<IncidentView>,
    /// Variables.
    pub variables: usize,
    /// Requests that wait for an instance to end or a message to be correlated.
    pub held_requests: usize,
    /// Unacknowledged messages to other partitions.
    pub unacknowledged: usize,
    /// Postponed steps.
    pub queued_steps: usize,
    /// The memory that counts against `broker.variables_size`.
    pub variable_bytes: usize,
    /// Why new work is refused, if it is.
    pub full: Option<String>,
}

/// An open incident as listed on the admin endpoint, with the keys needed to resolve it.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize)]
pub struct IncidentView {
    /// Its key, for ResolveIncident.
    pub key: Key,
    /// The error type.
    pub error_type: &'static str,
    /// The error message.
    pub error_message: String,
    /// The process instance.
    pub process_instance_key: Key,
    /// The blocked element.
    pub element_id: String,
    /// The failed job, if any.
    pub job_key: Option<Key>,
    /// The scope whose variables may need correcting.
    pub variable_scope_key: Key,
}

impl IncidentView {
    /// Maximum number listed per partition.
    pub const LIMIT: usize = 100;
}

/// An open user task as listed on the admin endpoint, with the key needed to complete it.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize)]
pub struct UserTaskView {
    /// The user task key.
    pub key: Key,
    /// The process instance.
    pub process_instance_key: Key,
    /// Its element.
    pub element_id: String,
    /// The assignee; empty if unassigned.
    pub assignee: String,
}

impl UserTaskView {
    /// Maximum number listed per partition.
    pub const LIMIT: usize = 100;
}
