//! Commands for partition leaders, and their replies.

use std::time::Duration;

use bytes::Bytes;
use serde::Serialize;

use super::authorization::Authorization;
use super::class::Class;
use super::ids::{BrokerId, Key, PartitionId};
use super::intent;
use super::protocol::ValueType;
use super::release::{Release, Requirement};

/// Whether a command's record names its tenant. Other commands address an entity by its key, and
/// the tenant in their records is a default.
enum Naming {
    Tenant,
    NoTenant,
}

/// Whether a command may start process instances.
enum Starting {
    Start,
    NoStart,
}

macro_rules! command_kinds {
    ($(
        $(#[$meta:meta])*
        $kind:ident = $value_type:ident, $module:ident::$intent:ident,
            $class:ident, $naming:ident, $starting:ident $(since $since:ident)?;
    )*) => {
        /// Every command a gateway sends to a partition (command-api §1.4).
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize)]
        pub enum CommandKind {
            $($(#[$meta])* $kind,)*
        }

        impl CommandKind {
            /// All kinds, in the order of the table.
            pub const ALL: &'static [CommandKind] = &[$(CommandKind::$kind,)*];

            /// The value type the command carries.
            pub const fn value_type(self) -> ValueType {
                match self { $(Self::$kind => ValueType::$value_type,)* }
            }

            /// The intent's number.
            pub const fn intent(self) -> u8 {
                match self { $(Self::$kind => intent::$module::$intent,)* }
            }

            /// The intent's name, as clients see it in rejection messages.
            pub const fn intent_name(self) -> &'static str {
                match self { $(Self::$kind => stringify!($intent),)* }
            }

            /// Whether the command's record names its tenant.
            pub const fn names_tenant(self) -> bool {
                match self { $(Self::$kind => matches!(Naming::$naming, Naming::Tenant),)* }
            }

            /// Whether the command may start process instances.
            pub const fn starts_instances(self) -> bool {
                match self { $(Self::$kind => matches!(Starting::$starting, Starting::Start),)* }
            }

            /// The first release that supports the command; `None` if all do.
            pub fn since(self) -> Option<Release> {
                match self { $(Self::$kind => [$(Release::$since)?].first().copied(),)* }
            }
        }

        impl Class {
            /// The class of a command.
            pub const fn of(kind: CommandKind) -> Self {
                match kind { $(CommandKind::$kind => Self::$class,)* }
            }
        }
    };
}

// The columns: value type, intent, class, `Naming`, `Starting`, and the first release.
command_kinds! {
    /// Deploy resources.
    Deploy = Deployment, deployment::CREATE, Progress, Tenant, NoStart;
    /// Start a process instance.
    CreateProcessInstance = ProcessInstanceCreation, process_instance_creation::CREATE,
        Creation, Tenant, Start;
    /// Start a process instance and respond when it has completed.
    CreateProcessInstanceWithResult = ProcessInstanceCreation,
        process_instance_creation::CREATE_WITH_AWAITING_RESULT, Creation, Tenant, Start;
    /// Cancel a process instance.
    CancelProcessInstance = ProcessInstance, process_instance::CANCEL, Progress, NoTenant, NoStart;
    /// Modify a process instance.
    ModifyProcessInstance = ProcessInstanceModification, process_instance_modification::MODIFY,
        Progress, NoTenant, NoStart;
    /// Migrate a process instance.
    MigrateProcessInstance = ProcessInstanceMigration, process_instance_migration::MIGRATE,
        Progress, NoTenant, NoStart;
    /// Publish a message.
    PublishMessage = Message, message::PUBLISH, Creation, Tenant, Start;
    /// Correlate a message and respond with the instance that it reached.
    CorrelateMessage = MessageCorrelation, message_correlation::CORRELATE,
        Progress, Tenant, Start since V8_6;
    /// Broadcast a signal.
    BroadcastSignal = Signal, signal::BROADCAST, Creation, Tenant, Start;
    /// Activate a batch of jobs.
    ActivateJobs = JobBatch, job_batch::ACTIVATE, Poll, NoTenant, NoStart;
    /// Complete a job.
    CompleteJob = Job, job::COMPLETE, Completion, NoTenant, NoStart;
    /// Fail a job.
    FailJob = Job, job::FAIL, Completion, NoTenant, NoStart;
    /// Throw a BPMN error from a job.
    ThrowError = Job, job::THROW_ERROR, Completion, NoTenant, NoStart;
    /// Set a job's retries.
    UpdateJobRetries = Job, job::UPDATE_RETRIES, Completion, NoTenant, NoStart;
    /// Set a job's timeout.
    UpdateJobTimeout = Job, job::UPDATE_TIMEOUT, Completion, NoTenant, NoStart;
    /// Set a job's retries and timeout (REST, brokers from 8.6).
    UpdateJob = Job, job::UPDATE, Completion, NoTenant, NoStart since V8_6;
    /// Resolve an incident.
    ResolveIncident = Incident, incident::RESOLVE, Progress, NoTenant, NoStart;
    /// Set variables of a scope.
    SetVariables = VariableDocument, variable_document::UPDATE, Progress, NoTenant, NoStart;
    /// Evaluate a decision.
    EvaluateDecision = DecisionEvaluation, decision_evaluation::EVALUATE, Creation, Tenant, NoStart;
    /// Delete a deployed resource.
    DeleteResource = ResourceDeletion, resource_deletion::DELETE, Progress, NoTenant, NoStart;
    /// Assign a user task.
    AssignUserTask = UserTask, user_task::ASSIGN, Progress, NoTenant, NoStart;
    /// Claim a user task.
    ClaimUserTask = UserTask, user_task::CLAIM, Progress, NoTenant, NoStart;
    /// Update a user task.
    UpdateUserTask = UserTask, user_task::UPDATE, Progress, NoTenant, NoStart;
    /// Complete a user task.
    CompleteUserTask = UserTask, user_task::COMPLETE, Progress, NoTenant, NoStart;
    /// Pin the brokers' clock.
    PinClock = Clock, clock::PIN, Progress, NoTenant, NoStart since V8_6;
    /// Reset the brokers' clock to the system time.
    ResetClock = Clock, clock::RESET, Progress, NoTenant, NoStart since V8_6;
    /// Fire a timer before it is due. Only the embedded broker accepts this from clients.
    TriggerTimer = Timer, timer::TRIGGER, Progress, NoTenant, NoStart;
    /// Suspend a process instance.
    SuspendProcessInstance = ProcessInstance, process_instance::SUSPEND,
        Progress, NoTenant, NoStart since V8_10;
    /// Resume a process instance.
    ResumeProcessInstance = ProcessInstance, process_instance::RESUME,
        Progress, NoTenant, NoStart since V8_10;
    /// Assign a business id to a process instance.
    AssignBusinessId = ProcessInstanceBusinessId, process_instance_business_id::ASSIGN,
        Progress, NoTenant, NoStart since V8_10;
    /// Evaluate root-level conditional start events.
    EvaluateConditional = ConditionalEvaluation, conditional_evaluation::EVALUATE,
        Creation, Tenant, Start since V8_9;
    /// Evaluate a FEEL expression.
    EvaluateExpression = Expression, expression::EVALUATE, Creation, Tenant, NoStart since V8_9;
    /// Activate elements of an ad-hoc sub-process.
    ActivateAdHocActivities = AdHocSubProcessInstruction, ad_hoc_sub_process_instruction::ACTIVATE,
        Progress, NoTenant, NoStart since V8_8;
    /// Read a deployed resource.
    FetchResource = Resource, resource::FETCH, Progress, NoTenant, NoStart since V8_7;
    /// Cancel a batch operation.
    CancelBatchOperation = BatchOperationLifecycleManagement,
        batch_operation_lifecycle_management::CANCEL, Progress, NoTenant, NoStart since V8_8;
    /// Suspend a batch operation.
    SuspendBatchOperation = BatchOperationLifecycleManagement,
        batch_operation_lifecycle_management::SUSPEND, Progress, NoTenant, NoStart since V8_8;
    /// Resume a batch operation.
    ResumeBatchOperation = BatchOperationLifecycleManagement,
        batch_operation_lifecycle_management::RESUME, Progress, NoTenant, NoStart since V8_8;
    /// Create a cluster variable.
    CreateClusterVariable = ClusterVariable, cluster_variable::CREATE,
        Progress, Tenant, NoStart since V8_9;
    /// Update a cluster variable.
    UpdateClusterVariable = ClusterVariable, cluster_variable::UPDATE,
        Progress, Tenant, NoStart since V8_9;
    /// Delete a cluster variable.
    DeleteClusterVariable = ClusterVariable, cluster_variable::DELETE,
        Progress, Tenant, NoStart since V8_9;
    /// Create a global task listener.
    CreateGlobalListener = GlobalListener, global_listener::CREATE,
        Progress, NoTenant, NoStart since V8_9;
    /// Update a global task listener.
    UpdateGlobalListener = GlobalListener, global_listener::UPDATE,
        Progress, NoTenant, NoStart since V8_9;
    /// Delete a global task listener.
    DeleteGlobalListener = GlobalListener, global_listener::DELETE,
        Progress, NoTenant, NoStart since V8_9;
    /// Delete a user.
    DeleteUser = User, user::DELETE, Progress, NoTenant, NoStart since V8_8;
    /// Create a group of users.
    CreateGroup = Group, group::CREATE, Progress, NoTenant, NoStart since V8_8;
    /// Update a group.
    UpdateGroup = Group, group::UPDATE, Progress, NoTenant, NoStart since V8_8;
    /// Delete a group.
    DeleteGroup = Group, group::DELETE, Progress, NoTenant, NoStart since V8_8;
    /// Add a member to a group.
    AddToGroup = Group, group::ADD_ENTITY, Progress, NoTenant, NoStart since V8_8;
    /// Remove a member from a group.
    RemoveFromGroup = Group, group::REMOVE_ENTITY, Progress, NoTenant, NoStart since V8_8;
    /// Create a role.
    CreateRole = Role, role::CREATE, Progress, NoTenant, NoStart since V8_8;
    /// Update a role.
    UpdateRole = Role, role::UPDATE, Progress, NoTenant, NoStart since V8_8;
    /// Delete a role.
    DeleteRole = Role, role::DELETE, Progress, NoTenant, NoStart since V8_8;
    /// Assign a role to a member.
    AddToRole = Role, role::ADD_ENTITY, Progress, NoTenant, NoStart since V8_8;
    /// Unassign a role from a member.
    RemoveFromRole = Role, role::REMOVE_ENTITY, Progress, NoTenant, NoStart since V8_8;
    /// Create a tenant.
    CreateTenant = Tenant, tenant::CREATE, Progress, NoTenant, NoStart since V8_8;
    /// Update a tenant.
    UpdateTenant = Tenant, tenant::UPDATE, Progress, NoTenant, NoStart since V8_8;
    /// Delete a tenant.
    DeleteTenant = Tenant, tenant::DELETE, Progress, NoTenant, NoStart since V8_8;
    /// Add a member to a tenant.
    AddToTenant = Tenant, tenant::ADD_ENTITY, Progress, NoTenant, NoStart since V8_8;
    /// Remove a member from a tenant.
    RemoveFromTenant = Tenant, tenant::REMOVE_ENTITY, Progress, NoTenant, NoStart since V8_8;
    /// Create a mapping rule.
    CreateMappingRule = MappingRule, mapping_rule::CREATE, Progress, NoTenant, NoStart since V8_8;
    /// Update a mapping rule.
    UpdateMappingRule = MappingRule, mapping_rule::UPDATE, Progress, NoTenant, NoStart since V8_8;
    /// Delete a mapping rule.
    DeleteMappingRule = MappingRule, mapping_rule::DELETE, Progress, NoTenant, NoStart since V8_8;
    /// Create an authorization.
    CreateAuthorization = Authorization, authorization::CREATE,
        Progress, NoTenant, NoStart since V8_8;
    /// Update an authorization.
    UpdateAuthorization = Authorization, authorization::UPDATE,
        Progress, NoTenant, NoStart since V8_8;
    /// Delete an authorization.
    DeleteAuthorization = Authorization, authorization::DELETE,
        Progress, NoTenant, NoStart since V8_8;
}

impl CommandKind {
    /// The value type a success reply must have (command-api §1.5).
    pub const fn reply_value_type(self) -> ValueType {
        match self {
            Self::CreateProcessInstanceWithResult => ValueType::ProcessInstanceResult,
            other => other.value_type(),
        }
    }
}

/// How the dispatcher finds the partition of a command (command-api §3.2).
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Route {
    /// This partition.
    Partition(PartitionId),
    /// The partition in the upper bits of this key.
    Key(Key),
    /// The partition selected by the hash of this correlation key or business id.
    CorrelationKey(Bytes),
    /// The next partition with a leader, by a counter that all such commands share.
    RoundRobin,
    /// The next partition with a leader, by a counter for instance creation. After a failure that
    /// proves that the command was not executed, the following partition is tried (command-api
    /// §3.4).
    Creation,
}

/// A command, ready to be sent once a partition is chosen.
#[derive(Clone, Debug)]
pub struct Command {
    /// The kind of command.
    pub kind: CommandKind,
    /// Key of the addressed entity, or [`Key::NONE`].
    pub key: Key,
    /// How its partition is chosen.
    pub route: Route,
    /// The client's reference, echoed by the broker in its log.
    pub operation_reference: Option<i64>,
    /// The MsgPack record.
    pub value: Bytes,
    /// The caller on whose behalf it is sent.
    pub authorization: Authorization,
    /// What the brokers must support. It is not sent.
    pub requirement: Option<Requirement>,
    /// Whether the JVM gateway's policy waits for a leader and resends a command that provably did
    /// not reach one: over gRPC it does, over REST it does not (command-api §3.6). beegate's own
    /// policy waits for both.
    pub transport_retry: bool,
    /// The response timeout; `None` uses the configured request timeout.
    pub timeout: Option<Duration>,
}

impl Command {
    /// Sets the client's operation reference, whose 64 bits are copied unchanged (gateway-behaviour
    /// §3).
    pub fn with_reference(self, reference: Option<u64>) -> Self {
        Self { operation_reference: reference.map(u64::cast_signed), ..self }
    }
}

/// Routing and timing of a command, reported to its caller along with the result.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DispatchInfo {
    /// The partition that was last chosen for it, if any.
    pub partition: Option<PartitionId>,
    /// The broker it was last written to.
    pub broker: Option<BrokerId>,
    /// How often it was handed to a leader connection.
    pub attempts: u32,
    /// The time from admission until it was last written; the total time if it never was.
    pub queue: Option<Duration>,
    /// The time from that write until the reply was read or the command was abandoned.
    pub broker_time: Option<Duration>,
}

/// A broker's success reply.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reply {
    /// Partition that processed the command.
    pub partition: PartitionId,
    /// Key of the event.
    pub key: Key,
    /// Value type of the event.
    pub value_type: ValueType,
    /// Intent of the event.
    pub intent: u8,
    /// The MsgPack record.
    pub value: Bytes,
}
