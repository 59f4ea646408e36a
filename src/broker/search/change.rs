//! What batch operations do with each of their items.

use serde::{Deserialize, Serialize};

use beegate_model::Key;

/// What is done with each item.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Change {
    /// The process instance is canceled.
    Cancel,
    /// The incident is resolved.
    Resolve,
    /// The process instance goes on with another definition.
    Migrate(Migration),
    /// Tokens of the process instance are moved.
    Move(Vec<ElementMove>),
    /// The process instance is suspended.
    Suspend,
    /// It goes on.
    Resume,
    /// The job is changed.
    UpdateJob(JobChanges),
    /// The process instance is forgotten.
    ForgetInstance,
    /// The evaluation of a decision is forgotten.
    ForgetDecision,
}

/// What is set of jobs; the rest stays.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct JobChanges {
    /// How many attempts are left.
    pub retries: Option<i32>,
    /// For how long workers have them from now on, in milliseconds.
    pub timeout: Option<i64>,
    /// Workers get jobs with a higher one first.
    pub priority: Option<i32>,
}

/// To which definition process instances go, and how.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Migration {
    /// The other definition.
    #[serde(with = "key")]
    pub target_process_definition_key: Key,
    /// From which of its elements to which.
    pub mapping_instructions: Vec<ElementMove>,
}

/// From one element to another.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct ElementMove {
    /// Where it is.
    pub source_element_id: String,
    /// Where it goes.
    pub target_element_id: String,
}

/// Keys are text or numbers.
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
        key.map(Key).ok_or_else(|| D::Error::custom(format!("{given} is no key")))
    }
}
