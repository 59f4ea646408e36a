//! Flow nodes and their types.

use beegate_feel::Expression;

use super::activity::{
    AdHoc, CallActivity, CalledDecision, Listeners, MultiInstance, Script, UserTask,
};
use super::event::{Boundary, Message, Start, Throw, Trigger};
use super::index::{ElementIndex, FlowIndex};
use super::job::{JobTask, JobTaskKind};

/// One flow node, or the process itself.
#[derive(Clone, Debug)]
pub struct Element {
    /// The BPMN id.
    pub id: String,
    /// The display name.
    pub name: Option<String>,
    /// The type and its settings.
    pub kind: ElementKind,
    /// The enclosing process or sub-process. `None` for the process itself.
    pub flow_scope: Option<ElementIndex>,
    /// Incoming sequence flows.
    pub incoming: Vec<FlowIndex>,
    /// Outgoing sequence flows.
    pub outgoing: Vec<FlowIndex>,
    /// Boundary events attached to this activity.
    pub boundary_events: Vec<ElementIndex>,
    /// Start events directly inside this scope.
    pub starts: Vec<ElementIndex>,
    /// Start events of the event sub-processes directly inside this scope.
    pub event_sub_processes: Vec<ElementIndex>,
    /// `zeebe:ioMapping`.
    pub io_mapping: IoMapping,
    /// The multi-instance loop characteristics.
    pub multi_instance: Option<MultiInstance>,
    /// The execution listeners.
    pub listeners: Listeners,
}

/// The type of an element, with the settings specific to that type.
#[derive(Clone, Debug)]
pub enum ElementKind {
    /// The process itself.
    Process,
    /// An embedded sub-process.
    SubProcess,
    /// An event sub-process.
    EventSubProcess,
    /// A start event.
    StartEvent(Start),
    /// An end event.
    EndEvent(Throw),
    /// An intermediate throw event.
    IntermediateThrowEvent(Throw),
    /// An intermediate catch event.
    IntermediateCatchEvent(Trigger),
    /// A boundary event.
    BoundaryEvent(Boundary),
    /// A task that a job worker runs.
    JobTask(JobTask),
    /// A user task.
    UserTask(UserTask),
    /// A script task that the engine evaluates itself.
    ScriptTask(Script),
    /// A call activity.
    CallActivity(CallActivity),
    /// An ad-hoc sub-process.
    AdHocSubProcess(AdHoc),
    /// A business rule task that evaluates a deployed decision.
    DecisionTask(CalledDecision),
    /// A manual or undefined task: passes through.
    PassTask(PassTask),
    /// Waits for a message.
    ReceiveTask(Message),
    /// Takes the first outgoing flow whose condition holds.
    ExclusiveGateway(Branching),
    /// Takes every outgoing flow whose condition holds.
    InclusiveGateway(Branching),
    /// Takes all outgoing flows; waits for one token on each incoming flow.
    ParallelGateway,
    /// Waits for the first of the catch events that follow it.
    EventBasedGateway,
}

/// A task that passes through.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PassTask {
    /// `task`.
    Undefined,
    /// `manualTask`.
    Manual,
}

/// The settings of an exclusive or inclusive gateway.
#[derive(Clone, Copy, Debug)]
pub struct Branching {
    /// The flow taken when no condition holds.
    pub default: Option<FlowIndex>,
}

/// `zeebe:ioMapping`: variables copied in before and out after an element runs.
#[derive(Clone, Debug, Default)]
pub struct IoMapping {
    /// Evaluated in the enclosing scope. The targets become local variables of the element.
    pub inputs: Vec<Mapping>,
    /// Evaluated in the element's scope. The targets are set in the flow scope. Without output
    /// mappings, the element's variables are merged into the flow scope unchanged.
    pub outputs: Vec<Mapping>,
}

/// One mapping.
#[derive(Clone, Debug)]
pub struct Mapping {
    /// The value.
    pub source: Expression,
    /// The target variable, as a path: `["order", "id"]` for `order.id`.
    pub target: Vec<String>,
}

impl Element {
    /// Whether a catch event ends the wait of the element that subscribes to it.
    pub fn interrupts(&self) -> bool {
        match &self.kind {
            ElementKind::BoundaryEvent(boundary) => boundary.interrupting,
            ElementKind::StartEvent(start) => start.interrupting,
            _ => true,
        }
    }

    /// The type of its agent, if it has a `zeebe:agentDefinition`.
    pub fn agent_type(&self) -> Option<&str> {
        match &self.kind {
            ElementKind::JobTask(task) => task.agent_type.as_deref(),
            ElementKind::AdHocSubProcess(model) => model.worker.as_ref()?.agent_type.as_deref(),
            _ => None,
        }
    }

    /// Whether it is an error catch event. An error's variables are set on such an event.
    pub fn catches_errors(&self) -> bool {
        matches!(self.trigger(), Some(Trigger::Error(_)))
    }

    /// What triggers it, if it is a catch, boundary or start event.
    pub fn trigger(&self) -> Option<&Trigger> {
        match &self.kind {
            ElementKind::IntermediateCatchEvent(trigger) => Some(trigger),
            ElementKind::BoundaryEvent(boundary) => Some(&boundary.trigger),
            ElementKind::StartEvent(start) => start.trigger.as_ref(),
            _ => None,
        }
    }

    /// Whether it is an activity, to which boundary events can be attached.
    pub fn is_activity(&self) -> bool {
        !matches!(
            self.kind,
            ElementKind::Process
                | ElementKind::EventSubProcess
                | ElementKind::StartEvent(_)
                | ElementKind::EndEvent(_)
                | ElementKind::IntermediateThrowEvent(_)
                | ElementKind::IntermediateCatchEvent(_)
                | ElementKind::BoundaryEvent(_)
                | ElementKind::ExclusiveGateway(_)
                | ElementKind::InclusiveGateway(_)
                | ElementKind::ParallelGateway
                | ElementKind::EventBasedGateway
        )
    }

    /// The element type's name in records (`bpmnElementType`).
    pub fn bpmn_element_type(&self) -> &'static str {
        match &self.kind {
            ElementKind::Process => "PROCESS",
            ElementKind::SubProcess => "SUB_PROCESS",
            ElementKind::EventSubProcess => "EVENT_SUB_PROCESS",
            ElementKind::StartEvent(_) => "START_EVENT",
            ElementKind::EndEvent(_) => "END_EVENT",
            ElementKind::IntermediateThrowEvent(_) => "INTERMEDIATE_THROW_EVENT",
            ElementKind::IntermediateCatchEvent(_) => "INTERMEDIATE_CATCH_EVENT",
            ElementKind::BoundaryEvent(_) => "BOUNDARY_EVENT",
            ElementKind::JobTask(job) => match job.task {
                JobTaskKind::Service => "SERVICE_TASK",
                JobTaskKind::Script => "SCRIPT_TASK",
                JobTaskKind::Send => "SEND_TASK",
                JobTaskKind::BusinessRule => "BUSINESS_RULE_TASK",
                JobTaskKind::AdHoc => "AD_HOC_SUB_PROCESS",
            },
            ElementKind::UserTask(_) => "USER_TASK",
            ElementKind::ScriptTask(_) => "SCRIPT_TASK",
            ElementKind::CallActivity(_) => "CALL_ACTIVITY",
            ElementKind::AdHocSubProcess(_) => "AD_HOC_SUB_PROCESS",
            ElementKind::DecisionTask(_) => "BUSINESS_RULE_TASK",
            ElementKind::PassTask(PassTask::Undefined) => "TASK",
            ElementKind::PassTask(PassTask::Manual) => "MANUAL_TASK",
            ElementKind::ReceiveTask(_) => "RECEIVE_TASK",
            ElementKind::ExclusiveGateway(_) => "EXCLUSIVE_GATEWAY",
            ElementKind::InclusiveGateway(_) => "INCLUSIVE_GATEWAY",
            ElementKind::ParallelGateway => "PARALLEL_GATEWAY",
            ElementKind::EventBasedGateway => "EVENT_BASED_GATEWAY",
        }
    }

    /// The event type's name in records (`bpmnEventType`), or `UNSPECIFIED`.
    pub fn bpmn_event_type(&self) -> &'static str {
        match &self.kind {
            ElementKind::StartEvent(start) => {
                start.trigger.as_ref().map_or("NONE", Trigger::event_type)
            }
            ElementKind::EndEvent(throw) | ElementKind::IntermediateThrowEvent(throw) => {
                throw.event_type()
            }
            ElementKind::IntermediateCatchEvent(trigger) => trigger.event_type(),
            ElementKind::BoundaryEvent(boundary) => boundary.trigger.event_type(),
            ElementKind::ReceiveTask(_) => "MESSAGE",
            _ => "UNSPECIFIED",
        }
    }
}
