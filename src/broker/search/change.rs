//! The changes that batch operations apply. They are stored as JSON, so serialized names must not
//! change.

use serde::{Deserialize, Serialize};

use beegate_model::Key;

/// The change applied to each item.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Change {
    /// Cancel the process instance.
    Cancel,
    /// Resolve the incident.
    Resolve,
    /// Migrate the process instance.
    Migrate(Migration),
    /// Move tokens of the process instance.
    Move(Vec<ElementMove>),
    /// Suspend the process instance.
    Suspend,
    /// Resume the process instance.
    Resume,
    /// Update the job.
    UpdateJob(JobChanges),
    /// Delete the process instance from the history.
    #[serde(rename = "ForgetInstance")]
    DeleteInstance,
    /// Delete the decision evaluation from the history.
    #[serde(rename = "ForgetDecision")]
    DeleteDecision,
}

/// The job attributes to update.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct JobChanges {
    /// The remaining retries.
    pub retries: Option<i32>,
    /// The new timeout from now, in milliseconds.
    pub timeout: Option<i64>,
    /// Jobs with a higher priority are activated first.
    pub priority: Option<i32>,
}

/// A migration plan.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Migration {
    /// The target definition.
    #[serde(with = "key")]
    pub target_process_definition_key: Key,
    /// The mapping from source to target elements.
    pub mapping_instructions: Vec<ElementMove>,
}

/// A pair of source and target elements.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct ElementMove {
    /// The source element.
    pub source_element_id: String,
    /// The target element.
    pub target_element_id: String,
}

/// Keys are strings or numbers in JSON.
mod key {
    use serde::{Deserialize as _, Deserializer, Serializer, de::Error as _};
    use serde_json::Value as Json;

    use beegate_model::Key;

    pub fn serialize<S: Serializer>(key: &Key, to: S) -> Result<S::Ok, S::Error> {
        to.collect_str(key)
    }

    pub fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Key, D::Error> {
        let given = Json::deserialize(from)?;
        let key = match &given {
            Json::String(text) => text.parse().ok(),
            other => other.as_i64(),
        };
        key.map(Key).ok_or_else(|| D::Error::custom(format!("{given} is not a key")))
    }
}
