//! The instructions of Camunda Process Test's JSON format, as its schema defines them.

use std::num::NonZeroUsize;

use jiff::Span;
use serde::{Deserialize, Serialize};

use beegate_model::UtcTime;
use beegate_rest_model::items::State;
use beegate_rest_model::{Json, Object};

pub(super) type Variables = Object;

/// One step of a case.
#[derive(Debug)]
pub(super) enum Instruction {
    Assert(Assertion),
    Act(Action),
    Behavior(Behavior),
}

/// `CONDITIONAL_BEHAVIOR`: whenever all conditions hold, the next action runs. The last repeats.
#[derive(Debug)]
pub(super) struct Behavior {
    pub(super) conditions: Vec<Assertion>,
    pub(super) actions: Vec<Action>,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all_fields = "camelCase")]
pub(super) enum Assertion {
    #[serde(rename = "ASSERT_DECISION")]
    Decision(DecisionExpectation),
    #[serde(rename = "ASSERT_ELEMENT_INSTANCE")]
    Element {
        process_instance_selector: ProcessSelector,
        element_selector: ElementSelector,
        state: ExpectedElement,
        amount: Option<usize>,
    },
    #[serde(rename = "ASSERT_ELEMENT_INSTANCES")]
    Elements {
        process_instance_selector: ProcessSelector,
        element_selectors: Vec<ElementSelector>,
        state: ExpectedElements,
    },
    #[serde(rename = "ASSERT_PROCESS_INSTANCE")]
    Instance {
        process_instance_selector: ProcessSelector,
        state: Option<ExpectedInstance>,
        has_active_incidents: Option<bool>,
    },
    #[serde(rename = "ASSERT_PROCESS_INSTANCE_MESSAGE_SUBSCRIPTION")]
    Subscription {
        process_instance_selector: ProcessSelector,
        message_selector: MessageSelector,
        state: ExpectedSubscription,
    },
    #[serde(rename = "ASSERT_USER_TASK")]
    UserTask(TaskExpectation),
    #[serde(rename = "ASSERT_VARIABLE")]
    Variable {
        process_instance_selector: ProcessSelector,
        element_selector: Option<ElementSelector>,
        variable_name: String,
        satisfies_expression: Option<String>,
    },
    #[serde(rename = "ASSERT_VARIABLES")]
    Variables {
        process_instance_selector: ProcessSelector,
        element_selector: Option<ElementSelector>,
        #[serde(default)]
        variable_names: Vec<String>,
        #[serde(default)]
        variables: Variables,
    },
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE", rename_all_fields = "camelCase")]
pub(super) enum Action {
    BroadcastSignal {
        signal_name: String,
        #[serde(default)]
        variables: Variables,
    },
    CompleteJob {
        job_selector: JobSelector,
        #[serde(default)]
        variables: Variables,
        #[serde(default)]
        use_example_data: bool,
    },
    CompleteJobAdHocSubProcess(AdHocCompletion),
    CompleteJobUserTaskListener(ListenerCompletion),
    CompleteUserTask {
        user_task_selector: TaskSelector,
        #[serde(default)]
        variables: Variables,
        #[serde(default)]
        use_example_data: bool,
    },
    CorrelateMessage(Message),
    CreateProcessInstance(Creation),
    EvaluateConditionalStartEvent {
        variables: Variables,
    },
    EvaluateDecision {
        decision_definition_selector: DecisionDefinitionSelector,
        #[serde(default)]
        variables: Variables,
    },
    IncreaseTime {
        duration: Span,
    },
    MockChildProcess {
        process_definition_id: String,
        version_tag: Option<String>,
        #[serde(default)]
        variables: Variables,
    },
    MockDmnDecision {
        decision_definition_id: String,
        decision_output: Option<Json>,
        #[serde(default)]
        variables: Variables,
    },
    MockJobWorkerCompleteJob {
        job_type: String,
        #[serde(default)]
        variables: Variables,
        #[serde(default)]
        use_example_data: bool,
    },
    MockJobWorkerThrowBpmnError {
        job_type: String,
        error_code: String,
        error_message: Option<String>,
        #[serde(default)]
        variables: Variables,
    },
    PublishMessage(Message),
    ResolveIncident {
        incident_selector: IncidentSelector,
    },
    SetTime {
        time: UtcTime,
    },
    ThrowBpmnErrorFromJob {
        job_selector: JobSelector,
        error_code: String,
        error_message: Option<String>,
        #[serde(default)]
        variables: Variables,
    },
    UpdateVariables {
        process_instance_selector: ProcessSelector,
        element_selector: Option<ElementSelector>,
        variables: Variables,
        #[serde(default)]
        create_local_variables: bool,
    },
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Creation {
    pub(super) process_definition_selector: ProcessSelector,
    #[serde(default)]
    pub(super) variables: Variables,
    #[serde(default)]
    pub(super) start_instructions: Vec<StartInstruction>,
    #[serde(default)]
    pub(super) runtime_instructions: Vec<RuntimeInstruction>,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct StartInstruction {
    pub(super) element_id: String,
    /// Files have it, although there is only one kind.
    #[serde(rename = "type")]
    _kind: Option<String>,
}

#[derive(Debug, Deserialize, Serialize)]
#[serde(tag = "type", rename_all = "SCREAMING_SNAKE_CASE", rename_all_fields = "camelCase")]
pub(super) enum RuntimeInstruction {
    TerminateProcessInstance { after_element_id: String },
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Message {
    pub(super) name: String,
    #[serde(default)]
    pub(super) correlation_key: String,
    #[serde(default)]
    pub(super) variables: Variables,
    pub(super) time_to_live: Option<i64>,
    pub(super) message_id: Option<String>,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct AdHocCompletion {
    pub(super) job_selector: JobSelector,
    #[serde(default)]
    pub(super) variables: Variables,
    #[serde(default)]
    pub(super) activate_elements: Vec<Activation>,
    #[serde(default)]
    pub(super) cancel_remaining_instances: bool,
    #[serde(default)]
    pub(super) completion_condition_fulfilled: bool,
}

#[derive(Debug, Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Activation {
    element_id: String,
    #[serde(default)]
    variables: Variables,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct ListenerCompletion {
    pub(super) job_selector: JobSelector,
    #[serde(default)]
    pub(super) denied: bool,
    pub(super) denied_reason: Option<String>,
    pub(super) corrections: Option<Corrections>,
}

/// An empty list corrects nothing.
#[derive(Debug, Default, Deserialize, Serialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Corrections {
    assignee: Option<String>,
    due_date: Option<String>,
    follow_up_date: Option<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    candidate_users: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    candidate_groups: Vec<String>,
    priority: Option<i64>,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct DecisionExpectation {
    pub(super) decision_selector: DecisionSelector,
    pub(super) output: Option<Json>,
    #[serde(default)]
    pub(super) matched_rules: Vec<NonZeroUsize>,
    #[serde(default)]
    pub(super) not_matched_rules: Vec<NonZeroUsize>,
    #[serde(default)]
    pub(super) no_matched_rules: bool,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct TaskExpectation {
    pub(super) user_task_selector: TaskSelector,
    pub(super) state: Option<ExpectedTask>,
    pub(super) assignee: Option<String>,
    #[serde(default)]
    pub(super) candidate_groups: Vec<String>,
    pub(super) priority: Option<i64>,
    pub(super) element_id: Option<String>,
    pub(super) name: Option<String>,
    pub(super) due_date: Option<UtcTime>,
    pub(super) follow_up_date: Option<UtcTime>,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct ProcessSelector {
    pub(super) process_definition_id: String,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct DecisionDefinitionSelector {
    pub(super) decision_definition_id: String,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct DecisionSelector {
    pub(super) decision_definition_id: Option<String>,
    pub(super) decision_definition_name: Option<String>,
}

/// The id wins if both are given.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct ElementSelector {
    pub(super) element_id: Option<String>,
    pub(super) element_name: Option<String>,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct IncidentSelector {
    pub(super) element_id: Option<String>,
    pub(super) process_definition_id: Option<String>,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct JobSelector {
    pub(super) job_type: Option<String>,
    pub(super) element_id: Option<String>,
    pub(super) process_definition_id: Option<String>,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct MessageSelector {
    pub(super) message_name: String,
    pub(super) correlation_key: Option<String>,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct TaskSelector {
    pub(super) element_id: Option<String>,
    pub(super) task_name: Option<String>,
    pub(super) process_definition_id: Option<String>,
}

#[derive(Clone, Copy, Debug, Deserialize)]
pub(super) enum ExpectedInstance {
    #[serde(rename = "IS_ACTIVE")]
    Active,
    #[serde(rename = "IS_COMPLETED")]
    Completed,
    #[serde(rename = "IS_CREATED")]
    Created,
    #[serde(rename = "IS_TERMINATED")]
    Terminated,
}

#[derive(Clone, Copy, Debug, Deserialize)]
pub(super) enum ExpectedElement {
    #[serde(rename = "IS_ACTIVE")]
    Active,
    #[serde(rename = "IS_COMPLETED")]
    Completed,
    #[serde(rename = "IS_TERMINATED")]
    Terminated,
}

#[derive(Clone, Copy, Debug, Deserialize)]
pub(super) enum ExpectedElements {
    #[serde(rename = "IS_ACTIVE")]
    Active,
    #[serde(rename = "IS_COMPLETED")]
    Completed,
    #[serde(rename = "IS_TERMINATED")]
    Terminated,
    #[serde(rename = "IS_NOT_ACTIVE")]
    NotActive,
    #[serde(rename = "IS_NOT_ACTIVATED")]
    NotActivated,
    #[serde(rename = "IS_ACTIVE_EXACTLY")]
    ActiveExactly,
    #[serde(rename = "IS_COMPLETED_IN_ORDER")]
    CompletedInOrder,
}

#[derive(Clone, Copy, Debug, Deserialize)]
pub(super) enum ExpectedSubscription {
    #[serde(rename = "IS_WAITING")]
    Waiting,
    #[serde(rename = "IS_NOT_WAITING")]
    NotWaiting,
    #[serde(rename = "IS_CORRELATED")]
    Correlated,
}

#[derive(Clone, Copy, Debug, Deserialize)]
pub(super) enum ExpectedTask {
    #[serde(rename = "IS_CREATED")]
    Created,
    #[serde(rename = "IS_COMPLETED")]
    Completed,
    #[serde(rename = "IS_CANCELED")]
    Canceled,
    #[serde(rename = "IS_FAILED")]
    Failed,
}

impl ExpectedInstance {
    /// `None` stands for any state.
    pub(super) const fn state(self) -> Option<State> {
        match self {
            Self::Active => Some(State::Active),
            Self::Completed => Some(State::Completed),
            Self::Terminated => Some(State::Terminated),
            Self::Created => None,
        }
    }
}

impl ExpectedElement {
    pub(super) const fn state(self) -> State {
        match self {
            Self::Active => State::Active,
            Self::Completed => State::Completed,
            Self::Terminated => State::Terminated,
        }
    }
}

impl ExpectedTask {
    pub(super) const fn state(self) -> State {
        match self {
            Self::Created => State::Created,
            Self::Completed => State::Completed,
            Self::Canceled => State::Canceled,
            Self::Failed => State::Failed,
        }
    }
}
