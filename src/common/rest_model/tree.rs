//! The tree of a process instance, and what its nodes wait for.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::attempts::TaskTimes;
use crate::items::{Element, Incident, Instance, Job, State, UserTask};
use crate::{Key, WithRaw};

/// An instance with its elements and the instances that they called.
#[derive(Debug, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Tree {
    /// In depth-first order, so that no client has to parse deep JSON. The first is the instance.
    pub items: Vec<Node>,
    pub is_truncated: bool,
    /// If the embedded broker's clock is stopped, says so and how to start it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stopped_clock: Option<String>,
    /// Sentences about the attempts that the nodes' `times` may lack.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub attempt_notices: Vec<String>,
}

#[derive(Debug, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ClockStatus {
    /// If the clock is stopped, says so and how to start it.
    pub stopped_clock: Option<String>,
    /// The time at which `PUT /v2/clock` holds it, in milliseconds since the epoch.
    pub pinned_at: Option<i64>,
}

#[derive(Debug, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct SearchStatus {
    /// Whether a search shows every command that was acknowledged before it.
    pub is_current: bool,
    /// Whether exporting is paused, so that no further change appears.
    pub is_paused: bool,
    /// `broker.search_lag`.
    pub lag_millis: u64,
}

/// An element instance or, with the type PROCESS, a process instance.
#[derive(Debug, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Node {
    pub key: Key,
    pub parent_key: Option<Key>,
    pub depth: usize,
    pub r#type: String,
    pub element_id: String,
    pub name: String,
    pub state: State,
    pub start_date: Option<String>,
    pub end_date: Option<String>,
    pub process_instance_key: Key,
    pub process_definition_key: Key,
    pub process_definition_id: String,
    pub tenant_id: String,
    pub has_incident: bool,
    pub omitted_children: usize,
    pub iteration: Option<Iteration>,
    pub jobs: Vec<WithRaw<Job>>,
    pub user_task: Option<WithRaw<UserTask>>,
    pub incidents: Vec<WithRaw<Incident>>,
    pub waits: Vec<Wait>,
    /// Only the embedded broker records them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub nulls: Vec<NullResult>,
    /// Only the web page's tree has them, for elements with jobs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub times: Option<TaskTimes>,
}

/// The name of an element on one line, or its id if it has none.
pub fn label(name: Option<&str>, id: &str) -> String {
    let words: Vec<&str> = name.unwrap_or_default().split_whitespace().collect();
    if words.is_empty() { id.to_owned() } else { words.join(" ") }
}

impl From<Element> for Node {
    fn from(element: Element) -> Self {
        Self {
            key: element.element_instance_key,
            parent_key: None,
            depth: 0,
            r#type: element.r#type,
            name: label(element.element_name.as_deref(), &element.element_id),
            element_id: element.element_id,
            state: element.state,
            start_date: element.start_date,
            end_date: element.end_date,
            process_instance_key: element.process_instance_key,
            process_definition_key: element.process_definition_key,
            process_definition_id: element.process_definition_id,
            tenant_id: element.tenant_id,
            has_incident: element.has_incident == Some(true),
            omitted_children: 0,
            iteration: None,
            jobs: Vec::new(),
            user_task: None,
            incidents: Vec::new(),
            waits: Vec::new(),
            nulls: Vec::new(),
            times: None,
        }
    }
}

impl From<Instance> for Node {
    fn from(instance: Instance) -> Self {
        Self::from(Element {
            element_instance_key: instance.process_instance_key,
            process_instance_key: instance.process_instance_key,
            process_definition_key: instance.process_definition_key,
            element_id: instance.process_definition_id.clone(),
            process_definition_id: instance.process_definition_id,
            element_name: instance.process_definition_name,
            r#type: "PROCESS".to_owned(),
            state: instance.state,
            has_incident: instance.has_incident,
            start_date: instance.start_date,
            end_date: instance.end_date,
            tenant_id: instance.tenant_id,
        })
    }
}

/// The variables that an expression read, and its warnings.
#[derive(Debug, Default, Deserialize, Serialize, JsonSchema)]
#[serde(default)]
pub struct Reads {
    pub variables: Vec<Read>,
    pub warnings: Vec<String>,
}

#[derive(Debug, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Read {
    pub name: String,
    /// JSON; null if there is no such variable.
    pub value: Option<String>,
    pub is_truncated: bool,
    pub similar_name: Option<String>,
}

/// A script or mapping whose result is or contains null, with a warning that says why. The embedded
/// broker stores it in this form.
#[derive(Debug, Deserialize, Serialize, JsonSchema)]
pub struct NullResult {
    /// The variable or field that it sets.
    pub target: String,
    pub expression: String,
    /// The start of its JSON.
    pub result: String,
    #[serde(flatten)]
    pub reads: Reads,
}

/// An inner instance of a multi-instance activity.
#[derive(Debug, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Iteration {
    pub counter: Option<i64>,
    /// The name of the input element.
    pub variable: Option<String>,
    /// The start of its JSON.
    pub item: Option<String>,
    pub is_truncated: bool,
}

impl Iteration {
    /// Maximum number of characters of an item.
    pub const ITEM_CHARS: usize = 200;

    /// Takes the counter and the item as JSON.
    pub fn new(counter: Option<&str>, variable: Option<&str>, item: Option<&str>) -> Self {
        Self {
            counter: counter.and_then(|counter| counter.parse().ok()),
            variable: variable.map(str::to_owned),
            item: item.map(|item| item.chars().take(Self::ITEM_CHARS).collect()),
            is_truncated: item.is_some_and(|item| item.chars().nth(Self::ITEM_CHARS).is_some()),
        }
    }
}

#[derive(Debug, Deserialize, Serialize, JsonSchema)]
pub struct Wait {
    /// It completes "it waits for".
    pub text: String,
    #[serde(flatten)]
    pub kind: WaitKind,
}

/// What a node waits for, with the keys by which a user can end the wait.
#[derive(Debug, Deserialize, Serialize, JsonSchema)]
#[serde(tag = "kind", rename_all = "SCREAMING_SNAKE_CASE", rename_all_fields = "camelCase")]
pub enum WaitKind {
    Suspended,
    Incident {
        incident_key: Key,
        job_key: Option<Key>,
    },
    Job {
        job_key: Key,
        job_type: String,
        needs_worker: bool,
        is_connector: Option<bool>,
        /// When the attempt of its worker times out.
        locked_until: Option<String>,
        /// When its backoff ends. Only the embedded broker knows that.
        retry_at: Option<String>,
    },
    UserTask {
        user_task_key: Option<Key>,
        job_key: Option<Key>,
    },
    Called,
    Activation,
    Message {
        message_name: String,
        correlation_key: String,
        element_id: Option<String>,
    },
    Timer(TimerWait),
    Signal {
        signal_name: String,
        element_id: String,
    },
    Condition {
        expression: String,
        element_id: String,
    },
    Join {
        element_id: String,
    },
}

/// Of a timer in a cluster, only the element is known.
#[derive(Debug, Default, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct TimerWait {
    pub element_id: String,
    pub timer_key: Option<Key>,
    pub due_date: Option<String>,
    pub repetitions: Option<i64>,
}
