//! Activities of the executable model, with their forms, listeners and loop characteristics.

use serde::{Deserialize, Serialize};

use super::job::{Binding, JobTask};
use beegate_feel::{Expression, Value};

/// A user task.
#[derive(Clone, Debug)]
pub struct UserTask {
    /// Whether the engine manages the task (`zeebe:userTask`) rather than a job worker.
    pub native: bool,
    /// The assignee: a string.
    pub assignee: Option<Expression>,
    /// The candidate groups: a list of strings.
    pub candidate_groups: Option<Expression>,
    /// The candidate users: a list of strings.
    pub candidate_users: Option<Expression>,
    /// The due date.
    pub due_date: Option<Expression>,
    /// The follow-up date.
    pub follow_up_date: Option<Expression>,
    /// The priority, from 0 to 100.
    pub priority: Option<Expression>,
    /// The task's form.
    pub form: Option<Form>,
    /// `zeebe:taskHeaders`, in document order.
    pub headers: Vec<(String, String)>,
    /// `zeebe:taskListeners`, in document order. Only native user tasks have them.
    pub listeners: Vec<(TaskEvent, Listener)>,
}

/// A lifecycle event of a user task.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TaskEvent {
    /// The task is being created.
    Creating,
    /// The task is being assigned or unassigned.
    Assigning,
    /// The task's attributes are being updated.
    Updating,
    /// The task is being completed.
    Completing,
    /// The task is being canceled, with its process or by an interrupting event.
    Canceling,
}

impl TaskEvent {
    /// The event with this name in a model. Each also has an older name.
    pub(crate) fn named(name: &str) -> Option<TaskEvent> {
        Some(match name {
            "creating" | "create" => Self::Creating,
            "assigning" | "assignment" => Self::Assigning,
            "updating" | "update" => Self::Updating,
            "completing" | "complete" => Self::Completing,
            "canceling" | "cancel" => Self::Canceling,
            _ => return None,
        })
    }

    /// The event's name in records.
    pub fn name(self) -> &'static str {
        match self {
            Self::Creating => "CREATING",
            Self::Assigning => "ASSIGNING",
            Self::Updating => "UPDATING",
            Self::Completing => "COMPLETING",
            Self::Canceling => "CANCELING",
        }
    }
}

/// The form of a user task.
#[derive(Clone, Debug)]
pub enum Form {
    /// A key that the task list application interprets.
    Key(Expression),
    /// A deployed form.
    Linked {
        /// The form's id.
        id: Expression,
        /// The version to use.
        binding: Binding,
    },
    /// A reference to an external form.
    External(Expression),
}

/// A script task that the engine evaluates itself.
#[derive(Clone, Debug)]
pub struct Script {
    /// The script.
    pub expression: Expression,
    /// The variable that receives the result.
    pub result_variable: String,
}

/// `zeebe:calledDecision`.
#[derive(Clone, Debug)]
pub struct CalledDecision {
    /// The decision id: a string.
    pub decision_id: Expression,
    /// The version to evaluate.
    pub binding: Binding,
    /// The version tag, if it is an expression. Only decisions accept one.
    pub dynamic_tag: Option<Expression>,
    /// The variable that receives the result.
    pub result_variable: String,
}

/// Maximum number of characters of a business id.
pub const BUSINESS_ID_CHARS_MAX: usize = 256;

/// A call activity.
#[derive(Clone, Debug)]
pub struct CallActivity {
    /// The id of the called process: a string.
    pub process_id: Expression,
    /// The version to call.
    pub binding: Binding,
    /// The child's business id: a string or null. Without it, the child inherits the caller's.
    pub business_id: Option<Expression>,
    /// Whether the child gets all variables visible to the activity, or only the local ones.
    pub propagate_all_parent_variables: bool,
    /// Whether all of the child's variables are propagated back when there is no output mapping.
    pub propagate_all_child_variables: bool,
}

/// The loop characteristics of a multi-instance activity.
#[derive(Clone, Debug)]
pub struct MultiInstance {
    /// Whether the instances run sequentially or in parallel.
    pub sequential: bool,
    /// The list to iterate over.
    pub input_collection: Expression,
    /// The variable that receives each item.
    pub input_element: Option<String>,
    /// The output to collect.
    pub output: Option<LoopOutput>,
    /// The condition that completes the activity early.
    pub completion_condition: Option<Expression>,
}

/// The output collected from each inner instance.
#[derive(Clone, Debug)]
pub struct LoopOutput {
    /// The variable that receives the list.
    pub collection: String,
    /// The value that each instance adds to the list.
    pub element: Expression,
    /// The variable that `element` reads, if it is a plain variable or path.
    pub variable: Option<String>,
}

/// An execution or task listener: a job that runs at a lifecycle event.
#[derive(Clone, Debug)]
pub struct Listener {
    /// The job type: a string.
    pub job_type: Expression,
    /// The number of retries.
    pub retries: Expression,
    /// `zeebe:taskHeaders`, which override those of the element.
    pub headers: Vec<(String, String)>,
}

/// The execution listeners of an element, in document order.
#[derive(Clone, Debug, Default)]
pub struct Listeners {
    /// Run before the input collection of a multi-instance activity is evaluated.
    pub before_all: Vec<Listener>,
    /// Run after the input mappings, before the element is activated.
    pub start: Vec<Listener>,
    /// Run after the output mappings, before the element completes.
    pub end: Vec<Listener>,
    /// Run when a process instance is canceled, after all of its children have terminated.
    pub cancel: Vec<Listener>,
}

/// An ad-hoc sub-process: its elements are activated in any order, or not at all.
#[derive(Clone, Debug)]
pub struct AdHoc {
    /// The elements to activate on entry: a list of ids.
    pub active_elements: Option<Expression>,
    /// The completion condition. Without one, it completes when all activated elements have
    /// completed.
    pub completion_condition: Option<Expression>,
    /// Whether running elements are terminated when the condition is met.
    pub cancel_remaining: bool,
    /// The output collected from each activated element.
    pub output: Option<LoopOutput>,
    /// The job whose worker activates elements and decides on completion.
    pub worker: Option<JobTask>,
    /// The value of `adHocSubProcessElements`, which describes the elements that can be activated.
    pub elements: Value,
}
