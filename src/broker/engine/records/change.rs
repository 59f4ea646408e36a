//! The content of the records that searches and exporters receive.

use std::sync::Arc;

use bytes::Bytes;

use crate::records::explanation::{DecisionTrace, FlowChoice, Origin, Trace};
use crate::records::trigger::TriggerStep;
use crate::records::user_task::TaskStep;
use crate::state::{
    AgentChange, ConditionWait, Definition, Delivery, Entries, Incident, Job, Labels, Message,
    MessageWait, Name, Owner, Resource, SignalWait, Subscription,
};
use beegate_bpmn::{Element, ElementIndex, FlowIndex};
use beegate_model::{Key, Millis, ValueType};
use beegate_wire::record::{DecisionEvaluationRecord, Document};

/// A change with its position and time.
#[derive(Clone, Debug)]
pub struct Record {
    /// Increases with every event of a partition, also across restarts. Several records may share
    /// one.
    pub position: u64,
    /// The engine's time.
    pub at: Millis,
    /// The operation reference of the command that caused it.
    pub operation_reference: Option<Arc<Operation>>,
    /// The change.
    pub change: Change,
}

impl Record {
    pub(crate) const fn new(position: u64, at: Millis, change: Change) -> Self {
        Self { position, at, operation_reference: None, change }
    }
}

/// The operation that a command belongs to.
#[derive(Debug)]
pub struct Operation {
    /// The reference that the client chose.
    pub client: Option<i64>,
    /// The key of the batch operation.
    pub batch: Option<Key>,
}

/// The identifying data of an element instance.
#[derive(Clone, Debug)]
pub struct ElementRef {
    /// Its key.
    pub key: Key,
    /// Its element.
    pub element: ElementIndex,
    /// The process.
    pub definition: Arc<Definition>,
    /// The process instance.
    pub process_instance: Key,
    /// The root of the process instance's call hierarchy.
    pub root: Key,
    /// Its place in the call hierarchy, in the records that export it.
    pub path: Option<Arc<CallPath>>,
    /// The containing sub-process or process.
    pub scope: Option<Key>,
    /// Whether a compensation throw event activated it.
    pub compensates: bool,
    /// For a called process: the call activity and its process instance.
    pub caller: Option<(Key, Key)>,
    /// Whether it is the body of a multi-instance activity.
    pub is_body: bool,
    /// Whether it is the inner instance of an ad-hoc sub-process, in which one activation runs.
    pub is_inner_instance: bool,
    /// For such an instance while it activates: the element that it begins with.
    pub first_element: Option<ElementIndex>,
    /// For a process instance: its tags and business id.
    pub names: Option<Box<Labels>>,
}

impl ElementRef {
    /// Its element.
    pub fn element(&self) -> &Element {
        self.definition.process.element(self.element)
    }

    /// Its `elementId` in records.
    pub fn element_id(&self) -> String {
        let suffix = if self.is_inner_instance { "#innerInstance" } else { "" };
        [&self.element().id, suffix].concat()
    }

    /// Its `bpmnElementType` in records.
    pub fn element_type(&self) -> &'static str {
        match (self.is_body, self.is_inner_instance) {
            (true, _) => "MULTI_INSTANCE_BODY",
            (_, true) => "AD_HOC_SUB_PROCESS_INNER_INSTANCE",
            _ => self.element().bpmn_element_type(),
        }
    }
}

/// The way from the outermost calling process instance to an element instance.
#[derive(Debug, Default)]
pub struct CallPath {
    /// For each process instance, the keys from it down to the call activity or the element.
    pub element_instances: Vec<Vec<i64>>,
    /// The definition of each process instance.
    pub definitions: Vec<i64>,
    /// The number of each call activity in its process.
    pub calling_elements: Vec<i32>,
}

/// The content of a record that only exporters use.
#[derive(Debug)]
#[allow(missing_docs, reason = "the fields are explained by their names and types")]
pub enum Detail {
    /// A command took effect. `value` is its MsgPack record.
    Command {
        value_type: ValueType,
        intent: Box<str>,
        key: Key,
        value: Bytes,
        scope: Option<ElementRef>,
    },
    /// A client cancels a process instance.
    Canceling(ElementRef),
    /// The deletion of a process began, or ended because it has no instance left, or both.
    ProcessDeletion { definition: Arc<Definition>, begins: bool, ends: bool },
    /// Another resource was deleted.
    ResourceDeletion(Arc<Resource>),
    /// A condition subscription changed.
    ConditionWait { intent: &'static str, wait: ConditionWait, owner: ElementRef },
    /// The correlation of a message to a subscription began or ended.
    Correlation { intent: &'static str, subscription: Subscription, delivery: Delivery },
    /// A signal was broadcast.
    Signal { key: Key, tenant: Arc<str>, name: Arc<str>, variables: Document },
    /// A signal subscription changed. That of a process's start event has no owner.
    SignalWait {
        intent: &'static str,
        wait: SignalWait,
        definition: Arc<Definition>,
        owner: Option<ElementRef>,
    },
    /// An escalation was thrown.
    Escalation { key: Key, thrower: ElementRef, code: String, catch_event: Option<String> },
    /// The instance's side of a message subscription changed.
    MessageWait {
        intents: &'static [&'static str],
        wait: MessageWait,
        owner: ElementRef,
        delivery: Option<Delivery>,
    },
    /// An output collection after a result, as the parts of a MsgPack list. Only the first is its own.
    Collection { scope: ElementRef, name: Name, parts: Vec<Bytes> },
}

/// What an intermediate catch event waits for, other than a message.
#[derive(Clone, Debug)]
pub enum Awaited {
    /// A timer.
    Timer {
        /// The due date.
        due: Millis,
        /// The remaining repetitions; -1 if unlimited.
        repetitions: i64,
    },
    /// A signal with this name.
    Signal(Arc<str>),
    /// A condition.
    Condition {
        /// The condition's expression.
        expression: String,
        /// The variable events that trigger a check: `create` or `update`. Empty means both.
        events: Vec<&'static str>,
    },
}

/// The content of a record.
#[derive(Clone, Debug)]
pub enum Change {
    /// A process was deployed.
    ProcessDeployed(Arc<Definition>),
    /// A process was deleted. If it has running instances on this partition, the record is repeated
    /// after the last one.
    ProcessDeleted(Key),
    /// A DMN resource or a form was deployed.
    ResourceDeployed(Arc<Resource>),
    /// A DMN resource or a form was deleted.
    ResourceDeleted(Key),
    /// A deployment was accepted. The records of its new resources precede this one.
    Deployed(Box<Deployment>),
    /// An element instance is activating.
    ElementBegan(ElementRef),
    /// An element instance is activated, completing or terminating.
    ElementStepped {
        /// The element instance.
        element_ref: ElementRef,
        /// The name of the intent.
        intent: &'static str,
    },
    /// An element instance completed or was terminated.
    ElementEnded {
        /// The element instance.
        element_ref: ElementRef,
        /// Whether it completed.
        completed: bool,
    },
    /// An element instance was migrated.
    ElementMigrated(ElementRef),
    /// A running process instance was assigned a business id.
    BusinessIdAssigned(ElementRef),
    /// A process instance was suspended or resumed.
    Suspended {
        /// The process instance.
        element_ref: ElementRef,
        /// Whether it was resumed.
        resumed: bool,
    },
    /// A sequence flow was taken.
    FlowTaken {
        /// The scope of the flow.
        scope: ElementRef,
        /// The flow.
        flow: FlowIndex,
        /// The key of this passage.
        key: Key,
    },
    /// The variables of a scope were migrated with it.
    VariablesMigrated {
        /// Their scope.
        scope: ElementRef,
        /// Their names.
        names: Vec<Name>,
    },
    /// An item of an output collection was set. The whole list is recorded when its activity begins
    /// and ends.
    ItemCollected {
        /// The scope of the collection.
        scope: Key,
        /// Its name.
        name: Name,
        /// The zero-based index of the item; one past the end appends it.
        index: usize,
        /// The item, as MsgPack.
        value: Bytes,
    },
    /// Variables were set.
    VariablesSet {
        /// Their scope.
        scope: ElementRef,
        /// Names and values.
        entries: Entries,
        /// For each entry, whether it is new in the scope.
        are_new: Vec<bool>,
        /// Where they come from.
        origin: Box<Origin>,
    },
    /// An exclusive or inclusive gateway evaluated its conditions.
    GatewayEvaluated {
        /// The gateway's instance.
        element_ref: ElementRef,
        /// Its outgoing flows.
        choices: Vec<FlowChoice>,
    },
    /// The result of a script or mapping is or contains null, and FEEL warned about it. Or a list
    /// missed an equal object, in any expression of an element.
    NullEvaluated {
        /// Its element's instance.
        element_ref: ElementRef,
        /// The variable or field that it sets.
        target: Box<str>,
        /// Its expression.
        expression: beegate_feel::Expression,
        /// The evaluation.
        trace: Box<Trace>,
    },
    /// A message that had to be correlated at once was rejected, because nothing waited for it.
    MessageRejected(Box<Message>),
    /// A job changed.
    Job {
        /// The job.
        job: Box<Job>,
        /// The kind of change.
        step: JobStep,
        /// Its process instance.
        owner: Owner,
        /// The variables of the worker's command, for exporters.
        variables: Option<Document>,
    },
    /// A change that only exporters use.
    Detail(Arc<Detail>),
    /// An agent instance changed.
    Agent(Box<AgentChange>),
    /// A user task changed.
    UserTask(Box<TaskStep>),
    /// A timer or a message changed.
    Trigger(Box<TriggerStep>),
    /// An incident was raised or resolved.
    Incident {
        /// The incident.
        incident: Box<Incident>,
        /// The blocked element instance.
        element_ref: ElementRef,
        /// Whether it was resolved.
        resolved: bool,
    },
    /// An open incident was migrated.
    IncidentMigrated {
        /// The incident.
        incident: Box<Incident>,
        /// The blocked element instance.
        element_ref: ElementRef,
    },
    /// A catch event waits for a timer, a signal or a condition.
    Awaited {
        /// The catch event's instance.
        element_ref: ElementRef,
        /// Its trigger.
        what: Awaited,
    },
    /// An element instance waits for a message.
    MessageAwaited {
        /// The element instance.
        element_ref: ElementRef,
        /// The wait.
        wait: MessageWait,
    },
    /// A message subscription changed.
    Subscription {
        /// The subscription.
        subscription: Box<Subscription>,
        /// The name of its state.
        state: &'static str,
        /// The correlated message.
        message: Option<Key>,
    },
    /// Decisions were evaluated.
    DecisionEvaluated {
        /// The evaluation's key.
        key: Key,
        /// The evaluation, with all required decisions.
        record: Box<DecisionEvaluationRecord>,
    },
    /// How the decisions of an evaluation came to their results. It follows `DecisionEvaluated`.
    DecisionTraced {
        /// The evaluation's key.
        key: Key,
        /// One trace for each evaluated decision.
        traces: Vec<DecisionTrace>,
        /// The names of the variables that a client gave.
        given: Vec<String>,
    },
}

/// The kinds of change to a job.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "the names are self-explanatory")]
pub enum JobStep {
    Created,
    Activated,
    /// The job timed out or was returned.
    TimedOut,
    /// The back-off after a failure ended.
    Recurred,
    RetriesUpdated,
    TimeoutUpdated,
    PriorityUpdated,
    Migrated,
    Failed,
    ErrorThrown,
    /// The error that its worker threw was caught, which ends the job.
    Caught,
    Completed,
    Canceled,
}

/// The result of a deployment.
#[derive(Clone, Debug)]
pub struct Deployment {
    /// Its key.
    pub key: Key,
    /// Its tenant.
    pub tenant: Arc<str>,
    /// Its processes.
    pub definitions: Vec<Arc<Definition>>,
    /// Its other resources.
    pub resources: Vec<Arc<Resource>>,
    /// Whether nothing had changed, so that all are versions of earlier deployments.
    pub is_duplicate: bool,
}

/// A stable key for something that the engine assigns none to, such as a variable. It has the
/// partition of `parent`.
pub fn derived_key(parent: Key, name: &str) -> Key {
    const COUNTER_BITS: u32 = 51;
    // FNV-1a, which is stable across releases.
    let bytes = parent.0.to_le_bytes().into_iter().chain(name.bytes());
    let hash = bytes.fold(0xcbf2_9ce4_8422_2325_u64, |hash, byte| {
        (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3)
    });
    let counter = i64::try_from(hash >> (u64::BITS - COUNTER_BITS)).unwrap_or_default();
    Key(parent.partition_number() << COUNTER_BITS | counter)
}
