//! Events: the only way to change state, and the content of the log.

use std::sync::Arc;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::compensations::Compensation;
use super::conditions::ConditionWait;
use super::definitions::Definition;
use super::deletion::Deletion;
use super::elements::{ElementInstance, Occurrence};
use super::incidents::Incident;
use super::jobs::Job;
use super::messages::{Message, Subscription, SubscriptionId};
use super::migration::MigrationPlan;
use super::remote_command::RemoteCommand;
use super::resources::Resource;
use super::signals::SignalWait;
use super::starts::{StartLock, StartSubscription};
use super::step::Step;
use super::timers::Timer;
use super::user_tasks::UserTask;
use super::variables::{Entries, Name};
use super::waits::MessageWait;
use crate::request::RequestId;
use beegate_bpmn::{ElementIndex, FlowIndex};
use beegate_model::{Key, Millis, PartitionId};

/// The events that one input produced.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct EventBatch {
    /// The engine's time.
    pub at: Millis,
    /// The events, in order.
    pub events: Vec<Event>,
}

/// A state change. It carries everything needed to apply it, including times.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Event {
    /// A key was assigned that no entity stores.
    KeyUsed {
        /// The key.
        key: Key,
    },
    /// The clock was pinned or reset.
    ClockSet {
        /// Key of the record.
        key: Key,
        /// The pinned time; `None` after a reset.
        pinned: Option<Millis>,
    },

    /// A process definition was deployed.
    DefinitionAdded {
        /// The definition.
        #[serde(with = "super::stored_definition::in_full")]
        definition: Arc<Definition>,
    },
    /// A DMN resource or a form was deployed.
    ResourceAdded {
        /// The resource.
        resource: Arc<Resource>,
    },
    /// A DMN resource or a form was deleted.
    ResourceDeleted {
        /// The resource's key.
        key: Key,
    },
    /// A process definition was deleted.
    DefinitionDeleted {
        /// Its key.
        key: Key,
    },

    /// The deletion of a definition waits for the partitions' reports.
    DeletionBegun {
        /// The deletion.
        deletion: Box<Deletion>,
    },
    /// A partition reported that it runs no instance of the definition.
    #[serde(rename = "UnusedTold")]
    UnusedReported {
        /// The deletion.
        key: Key,
        /// The partition.
        partition: PartitionId,
    },
    /// The deletion was completed or rejected.
    DeletionEnded {
        /// The deletion.
        key: Key,
    },

    /// A request waits for the end of a process instance.
    ResultAwaited {
        /// The process instance.
        process_instance: Key,
        /// The request.
        request: RequestId,
        /// Names of the variables to return; empty means all.
        fetch_variables: Vec<String>,
    },
    /// The waiting request got its response.
    ResultSent {
        /// The process instance.
        process_instance: Key,
    },

    /// An element instance was created, in the activating phase.
    ElementActivating {
        /// The instance.
        instance: Box<ElementInstance>,
        /// The flows whose tokens it consumes in its scope.
        consumed: Vec<FlowIndex>,
    },
    /// An element instance became active.
    ElementActivated {
        /// Its key.
        key: Key,
    },
    /// An element instance finished its work.
    ElementCompleting {
        /// Its key.
        key: Key,
    },
    /// An element instance completed.
    ElementCompleted {
        /// Its key.
        key: Key,
    },
    /// An element instance is being terminated.
    ElementTerminating {
        /// Its key.
        key: Key,
        /// The interrupting event to activate afterwards.
        interruption: Option<Occurrence>,
    },
    /// An element instance was terminated.
    ElementTerminated {
        /// Its key.
        key: Key,
    },
    /// An event sub-process interrupted a scope. It starts when the scope's children have
    /// terminated.
    ScopeInterrupted {
        /// The scope.
        key: Key,
        /// The triggered start event.
        interruption: Occurrence,
    },
    /// An element is held because its process instance has too many active elements.
    ElementHeld {
        /// Its key.
        key: Key,
        /// The process instance.
        process_instance: Key,
    },
    /// The held elements continue.
    ElementsReleased {
        /// The process instance.
        process_instance: Key,
    },
    /// A process instance was migrated.
    InstanceMigrated {
        /// The process instance.
        process_instance: Key,
        /// The target definition.
        #[serde(with = "super::stored_definition::by_key")]
        definition: Arc<Definition>,
        /// The mapping from source to target elements.
        plan: Box<MigrationPlan>,
    },
    /// A running process instance was assigned a business id.
    BusinessIdAssigned {
        /// Its key.
        process_instance: Key,
        /// The business id.
        business_id: String,
    },
    /// A process instance was suspended.
    InstanceSuspended {
        /// Its key.
        process_instance: Key,
    },
    /// A step of a suspended process instance was deferred.
    StepHeld {
        /// The process instance.
        process_instance: Key,
        /// The step.
        step: Box<Step>,
    },
    /// A timer of a suspended process instance became due and was deferred.
    TimerHeld {
        /// The process instance.
        process_instance: Key,
        /// The timer.
        key: Key,
    },
    /// A process instance was resumed.
    InstanceResumed {
        /// Its key.
        process_instance: Key,
        /// The time of resumption.
        at: Millis,
    },
    /// An execution listener completed.
    ListenerDone {
        /// The element instance's key.
        key: Key,
    },
    /// A multi-instance activity evaluated its input collection.
    LoopBegun {
        /// The key of its body.
        key: Key,
        /// The items of the collection, as MsgPack values.
        items: Arc<[Bytes]>,
        /// The output collection variable.
        output: Option<Name>,
    },
    /// An ad-hoc sub-process was entered.
    AdHocBegun {
        /// Its key.
        key: Key,
        /// The output collection variable.
        output: Option<Name>,
        /// Whether it completes when all activated elements have.
        ends_when_empty: bool,
    },
    /// An inner instance produced its output element.
    LoopCollected {
        /// The key of the activity's body.
        key: Key,
        /// The zero-based index in the output collection; past the end, the value is appended.
        index: usize,
        /// A MsgPack value.
        value: Bytes,
    },
    /// The completion condition was met, so no more inner instances start.
    LoopCut {
        /// The key of its body.
        key: Key,
    },
    /// A sequence flow was taken.
    FlowTaken {
        /// The scope.
        scope: Key,
        /// The flow.
        flow: FlowIndex,
    },

    /// All tokens of a scope were discarded, and no more elements start in it.
    TokensDropped {
        /// The scope.
        scope: Key,
    },

    /// Variables of one scope were set.
    VariablesSet {
        /// The scope.
        scope: Key,
        /// Names and values.
        entries: Entries,
    },

    /// A job was created.
    JobCreated {
        /// The job.
        job: Box<Job>,
    },
    /// A worker activated jobs.
    JobsActivated {
        /// The jobs.
        keys: Vec<Key>,
        /// The worker.
        worker: Arc<str>,
        /// When the activation times out.
        deadline: Millis,
        /// The lease token of each job; empty if the worker requested none.
        #[serde(default)]
        leases: Vec<String>,
    },
    /// A job became activatable again, after a timeout, a back-off, an incident or a failed push.
    JobActivatable {
        /// Its key.
        key: Key,
    },
    /// A worker failed a job.
    JobFailed {
        /// Its key.
        key: Key,
        /// Remaining retries.
        retries: i32,
        /// The requested back-off, in milliseconds.
        backoff_ms: i64,
        /// When the back-off ends.
        recurs_at: Option<Millis>,
        /// The error message.
        message: String,
    },
    /// A job cannot be activated until its incident is resolved.
    JobBlocked {
        /// Its key.
        key: Key,
    },
    /// A worker threw an error. If nothing catches it, the job stays with an incident.
    JobErrorThrown {
        /// Its key.
        key: Key,
        /// The error's code.
        code: String,
        /// The error's message.
        message: String,
    },
    /// A job's retries, deadline or priority were set.
    JobUpdated {
        /// Its key.
        key: Key,
        /// The retries, if set.
        retries: Option<i32>,
        /// The deadline, if set.
        deadline: Option<Millis>,
        /// The priority, if set.
        #[serde(default)]
        priority: Option<i32>,
    },
    /// A job was removed: completed, ended by an error, or canceled with its element.
    JobRemoved {
        /// Its key.
        key: Key,
        /// The element instance it belonged to.
        element_instance: Key,
    },

    /// A user task was created.
    UserTaskCreated {
        /// The task.
        task: Box<UserTask>,
    },
    /// A change to a user task began, passed a listener or was applied.
    UserTaskChanged {
        /// The updated task.
        task: Box<UserTask>,
    },
    /// A listener denied the change to a user task.
    UserTaskChangeDenied {
        /// The task without the change.
        task: Box<UserTask>,
        /// The listener's job.
        job: Key,
        /// The worker's reason; may be empty.
        reason: String,
    },
    /// A user task was completed or canceled.
    UserTaskRemoved {
        /// Its key.
        key: Key,
    },

    /// A timer was created.
    TimerCreated {
        /// The timer.
        timer: Timer,
    },
    /// A timer fired.
    TimerFired {
        /// Its key.
        key: Key,
    },
    /// A timer was canceled. Earlier releases also logged this when it fired.
    TimerRemoved {
        /// Its key.
        key: Key,
    },

    /// An element instance or a start event waits for a signal.
    SignalAwaited {
        /// The subscription.
        wait: SignalWait,
    },
    /// A signal subscription was closed.
    SignalWaitEnded {
        /// The subscriber.
        owner: Key,
        /// The subscription's key.
        key: Key,
    },
    /// An element instance waits for a condition.
    ConditionAwaited {
        /// The subscription.
        wait: ConditionWait,
    },
    /// A condition subscription was closed.
    ConditionWaitEnded {
        /// The process instance.
        process_instance: Key,
        /// The subscriber.
        owner: Key,
        /// The conditional event.
        event: ElementIndex,
    },
    /// An activity with a compensation handler completed.
    CompensationAdded {
        /// The scope it is in.
        scope: Key,
        /// The activity and its handler.
        compensation: Compensation,
    },
    /// A sub-process completed, and its compensations moved to the enclosing scope.
    CompensationsMoved {
        /// The sub-process.
        from: Key,
        /// The scope it is in.
        to: Key,
        /// Its element.
        activity: ElementIndex,
    },
    /// Activities are being compensated.
    CompensationsTaken {
        /// The scope they are in.
        scope: Key,
        /// The activity to compensate; `None` means all.
        activity: Option<ElementIndex>,
    },
    /// An element instance waits for a message.
    MessageAwaited {
        /// The wait.
        wait: MessageWait,
    },
    /// An element instance stopped waiting for a message.
    MessageWaitEnded {
        /// The subscription.
        id: SubscriptionId,
    },
    /// A message was published.
    MessagePublished {
        /// The message.
        message: Box<Message>,
    },
    /// A message was removed.
    MessageExpired {
        /// Its key.
        key: Key,
    },
    /// A message was correlated to a start event.
    MessageTaken {
        /// The message.
        message: Key,
        /// The process.
        process_id: Arc<str>,
    },
    /// A message started a process instance. The event changes no state and exists for its record.
    MessageStartedInstance {
        /// The message.
        message: Key,
        /// The new instance.
        process_instance: Key,
        /// Its start event.
        event: ElementIndex,
    },
    /// A message start event was subscribed.
    StartSubscriptionOpened {
        /// The subscription.
        subscription: StartSubscription,
    },
    /// The message start events of a definition were unsubscribed.
    StartSubscriptionsClosed {
        /// The definition.
        definition: Key,
    },
    /// A process instance locked its correlation key, so that messages start no second instance.
    StartLocked {
        /// The instance.
        process_instance: Key,
        /// The lock.
        lock: StartLock,
    },
    /// A process instance released its correlation key.
    StartUnlocked {
        /// The instance.
        process_instance: Key,
    },
    /// A message subscription was opened.
    SubscriptionOpened {
        /// The subscription.
        subscription: Box<Subscription>,
    },
    /// A message subscription was closed.
    SubscriptionClosed {
        /// The subscription.
        id: SubscriptionId,
    },
    /// The process instance of a message subscription was migrated.
    SubscriptionMigrated {
        /// The subscription.
        id: SubscriptionId,
        /// The target process.
        process_id: Arc<str>,
        /// Whether the target event interrupts.
        interrupting: bool,
    },
    /// A message was sent to a subscription.
    CorrelationBegun {
        /// The subscription.
        id: SubscriptionId,
        /// The message.
        message: Key,
        /// The receiving process.
        process_id: Arc<str>,
    },
    /// A correlation was accepted or rejected.
    CorrelationEnded {
        /// The subscription.
        id: SubscriptionId,
        /// The message.
        message: Key,
    },
    /// A correlation was undone, so the process can receive the message again.
    CorrelationUndone {
        /// The message.
        message: Key,
        /// The process.
        process_id: Arc<str>,
    },
    /// A suspended process instance returned a message, and its subscription was paused.
    SubscriptionPaused {
        /// The subscription.
        id: SubscriptionId,
        /// The message.
        message: Key,
    },
    /// A paused subscription was resumed.
    SubscriptionResumed {
        /// The subscription.
        id: SubscriptionId,
    },
    /// The request that waited for a message's correlation got its response.
    #[serde(rename = "CorrelationAnswered")]
    CorrelationResponseSent {
        /// The message.
        message: Key,
    },

    /// An incident was raised.
    IncidentCreated {
        /// The incident.
        incident: Box<Incident>,
    },
    /// An incident was resolved or discarded.
    IncidentRemoved {
        /// Its key.
        key: Key,
    },

    /// A command was sent to another partition.
    CommandSent {
        /// The receiver.
        to: PartitionId,
        /// The command.
        command: Box<RemoteCommand>,
        /// When to resend it.
        resend_at: Millis,
    },
    /// Another partition acknowledged commands.
    CommandsAcknowledged {
        /// The partition.
        by: PartitionId,
        /// The sequence number of the last executed command.
        through: u64,
    },
    /// Unacknowledged commands were resent.
    CommandsResent {
        /// The receiver.
        to: PartitionId,
        /// When to resend them next.
        next: Millis,
    },
    /// A command of another partition was executed.
    CommandExecuted {
        /// The sender.
        from: PartitionId,
        /// Its sequence number.
        sequence: u64,
    },

    /// Steps exceeded the transaction's limit and were postponed.
    StepsPostponed {
        /// The remaining steps, in order.
        steps: Vec<Step>,
    },
    /// The oldest postponed steps were executed.
    StepsResumed {
        /// Their number.
        count: usize,
    },
}
