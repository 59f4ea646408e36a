//! The items of searches, with the fields that beegate reads. A [`WithRaw`] keeps the others too.

use std::collections::BTreeMap;
use std::fmt;

use schemars::JsonSchema;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::{Json, Key, WithRaw};

/// The type of the jobs that stand for user tasks.
pub const USER_TASK_JOB: &str = "io.camunda.zeebe:userTask";
/// Starts the error message of a held job. A restarted gateway detects the outage by it.
pub const HELD: &str = "Held by beegate's circuit breaker. Last error: ";
/// Starts the error message of a job that waits in its grace period.
pub const IN_GRACE: &str = "Waiting in beegate's grace period. Last error: ";
/// Stands for the error message of a failure that has none.
pub const NO_MESSAGE: &str = "no message";

/// Why a gateway has made a failed job wait.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Delay {
    /// Its message starts with [`HELD`].
    Breaker,
    /// Its message starts with [`IN_GRACE`].
    GracePeriod,
}

/// Splits a job's error message into the delay that it states, and its worker's own message.
pub fn split_error(message: &str) -> (Option<Delay>, &str) {
    for (prefix, delay) in [(HELD, Delay::Breaker), (IN_GRACE, Delay::GracePeriod)] {
        if let Some(error) = message.strip_prefix(prefix) {
            return (Some(delay), error);
        }
    }
    (None, message)
}

/// A kind of item.
pub trait Item: DeserializeOwned + Send + 'static {
    /// The path of its search below `/v2`.
    const PATH: &str;
    /// The field to sort by, unless a caller needs another order.
    const ORDER: &str;
    /// Items per request: fewer if each may have a large value.
    const PAGE: usize = 1_000;
}

impl<T: Item> Item for WithRaw<T> {
    const PATH: &str = T::PATH;
    const ORDER: &str = T::ORDER;
    const PAGE: usize = T::PAGE;
}

macro_rules! searches {
    ($($item:ty: $path:literal by $order:literal $(in pages of $page:literal)?,)*) => {
        $(impl Item for $item {
            const PATH: &str = $path;
            const ORDER: &str = $order;
            $(const PAGE: usize = $page;)?
        })*
    };
}

searches! {
    Definition: "process-definitions/search" by "processDefinitionId",
    Instance: "process-instances/search" by "processInstanceKey",
    Element: "element-instances/search" by "elementInstanceKey",
    Job: "jobs/search" by "jobKey",
    UserTask: "user-tasks/search" by "creationDate",
    Incident: "incidents/search" by "incidentKey",
    Subscription: "message-subscriptions/search" by "messageSubscriptionKey",
    Correlation: "correlated-message-subscriptions/search" by "messageKey",
    Variable: "variables/search?truncateValues=false" by "name" in pages of 100,
    VariableChange: "variable-changes/search" by "name",
    Evaluation: "decision-instances/search" by "decisionEvaluationKey",
    PublishedMessage: "published-messages/search" by "messageKey",
    Timer: "timers/search" by "dueDate",
}

/// A response that is a list.
#[derive(Debug, Deserialize, Serialize, JsonSchema)]
pub struct Items<T> {
    pub items: Vec<T>,
}

/// The response of a search.
#[derive(Debug, Deserialize)]
pub struct Page<T> {
    pub items: Vec<T>,
    #[serde(default)]
    pub page: Position,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Position {
    pub total_items: usize,
    /// A cluster stops counting at 10,000.
    #[serde(default)]
    pub has_more_total_items: bool,
    pub end_cursor: Option<String>,
}

/// Some of the matches of a search, and the number of all.
#[derive(Debug, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Found<T> {
    pub items: Vec<T>,
    pub total_items: usize,
    /// Whether there may be more than `total_items`, because the cluster has stopped counting.
    #[serde(skip)]
    pub is_capped: bool,
}

impl<T> Found<T> {
    /// All matches.
    pub fn complete(items: Vec<T>) -> Self {
        Self { total_items: items.len(), items, is_capped: false }
    }

    /// Adds the result of another search.
    pub fn extend(&mut self, other: Self) {
        self.items.extend(other.items);
        self.total_items += other.total_items;
        self.is_capped |= other.is_capped;
    }

    /// Whether some matches may be left out.
    pub fn is_partial(&self) -> bool {
        self.is_capped || self.total_items > self.items.len()
    }

    /// The number of matches, such as `12` or `10000+`.
    pub fn total(&self) -> String {
        format!("{}{}", self.total_items, if self.is_capped { "+" } else { "" })
    }
}

/// The state of a process instance, an element instance or a user task.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum State {
    Active,
    Suspended,
    Terminated,
    Creating,
    Created,
    Assigning,
    Updating,
    Completing,
    Completed,
    Canceling,
    Canceled,
    Failed,
    #[serde(other)]
    Unknown,
}

impl fmt::Display for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&format!("{self:?}").to_lowercase())
    }
}

/// A version of a process or of a decision.
#[derive(Clone, Debug, Deserialize)]
pub struct Definition {
    #[serde(rename = "processDefinitionKey", alias = "decisionDefinitionKey")]
    pub key: Key,
    #[serde(rename = "processDefinitionId", alias = "decisionDefinitionId")]
    pub id: String,
    /// Where it is defined.
    #[serde(rename = "resourceName", alias = "decisionRequirementsId")]
    pub source: Option<String>,
    pub name: Option<String>,
    pub version: i32,
    pub state: Option<String>,
}

impl Definition {
    /// Whether it can no longer be started. Searches keep such a version, even as the latest. Only
    /// a release that reports the state can filter by it.
    pub fn is_deleted(&self) -> bool {
        matches!(self.state.as_deref(), Some("DRAINING" | "DELETED"))
    }
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Instance {
    pub process_instance_key: Key,
    pub process_definition_key: Key,
    pub process_definition_id: String,
    pub process_definition_name: Option<String>,
    pub process_definition_version: Option<i32>,
    pub parent_process_instance_key: Option<Key>,
    pub root_process_instance_key: Option<Key>,
    pub state: State,
    pub has_incident: Option<bool>,
    pub start_date: Option<String>,
    pub end_date: Option<String>,
    pub business_id: Option<String>,
    pub tags: Option<Vec<String>>,
    pub tenant_id: String,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Element {
    pub element_instance_key: Key,
    pub process_instance_key: Key,
    pub process_definition_key: Key,
    pub process_definition_id: String,
    pub element_id: String,
    pub element_name: Option<String>,
    pub r#type: String,
    pub state: State,
    pub has_incident: Option<bool>,
    pub start_date: Option<String>,
    pub end_date: Option<String>,
    pub tenant_id: String,
}

/// The instances of an element, as the statistics count them.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ElementCounts {
    pub element_id: String,
    pub active: u64,
    pub incidents: u64,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct TakenFlow {
    pub process_instance_key: Key,
    pub element_id: String,
}

#[derive(Debug, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Job {
    pub job_key: Key,
    pub r#type: String,
    pub kind: Option<String>,
    pub state: String,
    pub retries: i32,
    pub worker: Option<String>,
    pub error_code: Option<String>,
    pub error_message: Option<String>,
    pub custom_headers: Option<BTreeMap<String, String>>,
    pub creation_time: Option<String>,
    pub deadline: Option<String>,
    pub end_time: Option<String>,
    pub process_definition_key: Key,
    pub process_definition_id: String,
    pub process_instance_key: Key,
    pub element_id: Option<String>,
    pub element_instance_key: Key,
    pub tenant_id: String,
}

/// Whether a job type is that of one of Camunda's connectors.
pub fn is_connector_type(job_type: &str) -> bool {
    job_type.starts_with("io.camunda:") || job_type.starts_with("io.camunda.agenticai:")
}

impl Job {
    /// A header, unless it is blank.
    pub fn header(&self, name: &str) -> Option<&str> {
        Some(self.custom_headers.as_ref()?.get(name)?.trim()).filter(|value| !value.is_empty())
    }

    /// Whether it has the type of a connector, or the headers that a connector runtime reads.
    pub fn is_connector(&self) -> bool {
        let headers = ["resultVariable", "resultExpression", "errorExpression"];
        is_connector_type(&self.r#type)
            || !self.is_listener() && headers.iter().any(|name| self.header(name).is_some())
    }

    pub fn is_listener(&self) -> bool {
        self.kind.as_ref().is_some_and(|kind| kind.ends_with("LISTENER"))
    }

    /// Whether it decides how an ad-hoc sub-process continues.
    pub fn is_agent(&self) -> bool {
        self.kind.as_deref() == Some("AD_HOC_SUB_PROCESS")
    }

    /// A property of the user task that it stands for, such as `assignee`.
    pub fn task_header(&self, name: &str) -> Option<&String> {
        self.custom_headers.as_ref()?.get(&format!("io.camunda.zeebe:{name}"))
    }
}

#[derive(Debug, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct UserTask {
    pub user_task_key: Key,
    pub process_definition_id: String,
    pub process_instance_key: Key,
    pub element_id: String,
    pub element_instance_key: Key,
    pub name: Option<String>,
    pub state: State,
    pub assignee: Option<String>,
    pub candidate_groups: Option<Vec<String>>,
    pub priority: Option<i64>,
    pub creation_date: Option<String>,
    pub completion_date: Option<String>,
    pub due_date: Option<String>,
    pub follow_up_date: Option<String>,
}

#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Incident {
    pub incident_key: Key,
    pub state: String,
    pub process_definition_id: String,
    pub process_instance_key: Key,
    pub element_id: String,
    pub element_instance_key: Key,
    pub job_key: Option<Key>,
    pub error_type: String,
    pub error_message: String,
    pub tenant_id: String,
}

impl Incident {
    /// With Elasticsearch, an open incident is PENDING for up to a minute before it is ACTIVE.
    pub fn is_open(&self) -> bool {
        self.state != "RESOLVED"
    }
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Subscription {
    pub message_subscription_state: String,
    pub message_name: String,
    pub correlation_key: Option<String>,
    pub element_id: Option<String>,
    pub element_instance_key: Option<Key>,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Correlation {
    pub message_key: Key,
    pub message_name: String,
    pub correlation_key: Option<String>,
    pub correlation_time: Option<String>,
    pub process_instance_key: Key,
    pub element_id: Option<String>,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Variable {
    pub variable_key: Key,
    pub name: String,
    /// JSON.
    pub value: String,
    #[serde(default)]
    pub is_truncated: bool,
    pub scope_key: Key,
}

impl Variable {
    /// Its name and value, as a member of an object.
    pub fn member(self) -> (String, Json) {
        (self.name, Json::from_text(&self.value))
    }
}

/// A value that a variable has had. Without a date, its origin was not recorded.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct VariableChange {
    pub name: String,
    pub revision: i64,
    pub value: String,
    pub is_truncated: bool,
    pub set_date: Option<String>,
    pub set_by_element_id: Option<String>,
    pub set_by_command: Option<String>,
    pub set_by_caller: Option<String>,
}

/// The evaluation of one decision.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Evaluation {
    pub decision_evaluation_key: Key,
    pub decision_evaluation_instance_key: String,
    pub process_instance_key: Option<Key>,
}

#[derive(Debug, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PublishedMessage {
    pub message_name: String,
    pub correlation_key: Option<String>,
    pub publish_date: Option<String>,
    pub expiry_date: Option<String>,
    pub is_buffered: bool,
    pub reached_instance_key: Option<Key>,
    /// Why it reached no instance, as a code.
    pub reason: Option<String>,
    /// The same as a sentence.
    pub explanation: Option<String>,
}

#[derive(Debug, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Timer {
    pub timer_key: Key,
    pub due_date: String,
    pub repetitions: Option<i64>,
    pub process_definition_id: String,
    pub process_instance_key: Option<Key>,
    pub element_id: String,
    pub element_name: Option<String>,
    pub element_instance_key: Option<Key>,
}
