//! The items of the searches that a test reads, with the fields that it needs.

use std::fmt;

use jiff::Timestamp;
use serde::Deserialize;
use serde::de::DeserializeOwned;

/// A kind of item.
pub(super) trait Item: DeserializeOwned {
    /// The path of its search below `/v2`.
    const PATH: &str;
    /// The field that lists the items in order of creation.
    const ORDER: &str;
}

macro_rules! searches {
    ($($item:ty: $path:literal by $order:literal,)*) => {
        $(impl Item for $item {
            const PATH: &str = $path;
            const ORDER: &str = $order;
        })*
    };
}

searches! {
    Instance: "process-instances/search" by "processInstanceKey",
    Element: "element-instances/search" by "elementInstanceKey",
    Job: "jobs/search" by "jobKey",
    UserTask: "user-tasks/search" by "creationDate",
    Incident: "incidents/search" by "incidentKey",
    Subscription: "message-subscriptions/search" by "messageSubscriptionKey",
    Correlation: "correlated-message-subscriptions/search" by "messageKey",
    Variable: "variables/search?truncateValues=false" by "name",
    Evaluation: "decision-instances/search" by "decisionEvaluationKey",
    PublishedMessage: "published-messages/search" by "messageKey",
}

/// The state of a process instance, an element instance or a user task.
#[derive(Clone, Copy, Debug, Deserialize, PartialEq, Eq)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub(super) enum State {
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
}

impl fmt::Display for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&format!("{self:?}").to_lowercase())
    }
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Instance {
    pub(super) process_instance_key: String,
    pub(super) process_definition_id: String,
    pub(super) parent_process_instance_key: Option<String>,
    pub(super) state: State,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Element {
    pub(super) element_instance_key: String,
    pub(super) process_definition_id: String,
    pub(super) element_id: String,
    pub(super) element_name: Option<String>,
    pub(super) state: State,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Job {
    pub(super) job_key: String,
    pub(super) r#type: String,
    pub(super) process_definition_id: String,
    pub(super) element_id: Option<String>,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct UserTask {
    pub(super) user_task_key: String,
    pub(super) process_definition_id: String,
    pub(super) element_id: String,
    pub(super) name: Option<String>,
    pub(super) state: State,
    pub(super) assignee: Option<String>,
    pub(super) candidate_groups: Vec<String>,
    pub(super) priority: i64,
    pub(super) due_date: Option<Timestamp>,
    pub(super) follow_up_date: Option<Timestamp>,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Incident {
    pub(super) incident_key: String,
    pub(super) element_id: String,
    pub(super) job_key: Option<String>,
    pub(super) error_type: String,
    pub(super) error_message: String,
}

#[derive(Debug, Deserialize)]
pub(super) struct Subscription {}

#[derive(Debug, Deserialize)]
pub(super) struct Correlation {}

#[derive(Debug, Deserialize)]
pub(super) struct Variable {
    pub(super) name: String,
    /// JSON.
    pub(super) value: String,
}

/// The evaluation of one decision. Only its lookup has the rules.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Evaluation {
    pub(super) decision_evaluation_key: String,
    pub(super) decision_evaluation_instance_key: String,
    pub(super) decision_definition_id: String,
    pub(super) process_instance_key: Option<String>,
    /// JSON.
    pub(super) result: Option<String>,
    #[serde(default)]
    pub(super) matched_rules: Vec<MatchedRule>,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct MatchedRule {
    /// Starts at 1.
    pub(super) rule_index: usize,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct TreeNode {
    pub(super) key: String,
    pub(super) process_instance_key: String,
    pub(super) element_id: String,
    pub(super) state: State,
    pub(super) omitted_children: usize,
    pub(super) iteration: Option<Iteration>,
    pub(super) incidents: Vec<Incident>,
    pub(super) waits: Vec<Wait>,
}

#[derive(Debug, Deserialize)]
pub(super) struct Iteration {
    /// JSON.
    pub(super) item: Option<String>,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Wait {
    pub(super) kind: String,
    pub(super) text: String,
    pub(super) due_date: Option<Timestamp>,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct PublishedMessage {
    pub(super) message_name: String,
    pub(super) correlation_key: Option<String>,
    /// Why it reached no instance.
    pub(super) explanation: Option<String>,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct TakenFlow {
    pub(super) element_id: String,
}
