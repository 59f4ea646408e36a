//! `[access]`: the rules that say who may do what.

use beegate_model::{AccessOperation, NamePattern, UtcTime};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};

use crate::value::size;

/// `[access]`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
#[allow(missing_docs, reason = "defaults.toml documents every key")]
pub struct Access {
    #[serde(deserialize_with = "numbered")]
    pub rules: Vec<AccessRule>,
}

/// `[[access.rules]]`. It matches a call if all conditions that it has hold.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct AccessRule {
    /// What happens to a call that matches.
    pub effect: AccessEffect,
    /// What the call does.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub operations: Option<Vec<AccessOperation>>,
    /// The caller's name.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub callers: Option<Vec<NamePattern>>,
    /// One of the caller's groups.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub groups: Option<Vec<NamePattern>>,
    /// The processes, job types, messages, signals, decisions or forms of the call.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub names: Option<Vec<NamePattern>>,
    /// The tenants that the call names, or else the caller's.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tenants: Option<Vec<NamePattern>>,
    /// The number of bytes that the request exceeds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(serialize_with = "write_size", deserialize_with = "read_size")]
    pub larger_than: Option<usize>,
    /// The first moment at which it applies.
    #[serde(skip_serializing_if = "Option::is_none", serialize_with = "write_time")]
    pub from: Option<UtcTime>,
    /// The first moment at which it no longer applies.
    #[serde(skip_serializing_if = "Option::is_none", serialize_with = "write_time")]
    pub until: Option<UtcTime>,
    /// What a refused caller is told.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub reason: String,
}

/// What a rule does with a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Deserialize, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum AccessEffect {
    /// Lets it go on, whatever the later rules say.
    Allow,
    /// Refuses it.
    Deny,
    /// Counts and logs it, and leaves it to the later rules.
    Report,
}

impl AccessRule {
    /// Its `callers`, `groups`, `names` and `tenants`, in that order.
    pub fn lists(&self) -> [Option<&[NamePattern]>; 4] {
        [&self.callers, &self.groups, &self.names, &self.tenants].map(Option::as_deref)
    }

    /// Whether it applies to calls of this operation.
    pub fn concerns(&self, operation: AccessOperation) -> bool {
        self.operations.as_ref().is_none_or(|listed| listed.contains(&operation))
    }
}

/// Names the rule in an error, because the file's line is that of the first one.
fn numbered<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<AccessRule>, D::Error> {
    let mut rules = Vec::new();
    for (table, number) in Vec::<toml::Value>::deserialize(from)?.into_iter().zip(1..) {
        let rule = AccessRule::deserialize(table).map_err(|error| {
            de::Error::custom(format_args!("has an invalid rule {number}: {}", error.message()))
        })?;
        rules.push(rule);
    }
    Ok(rules)
}

fn read_size<'de, D: Deserializer<'de>>(from: D) -> Result<Option<usize>, D::Error> {
    let bytes = match toml::Value::deserialize(from)? {
        toml::Value::String(text) => size::parse(&text),
        other => size::parse(&other.to_string()),
    };
    bytes.map(Some).map_err(de::Error::custom)
}

fn write_size<S: Serializer>(bytes: &Option<usize>, to: S) -> Result<S::Ok, S::Error> {
    match bytes {
        Some(bytes) => size::serialize(bytes, to),
        None => to.serialize_none(),
    }
}

fn write_time<S: Serializer>(time: &Option<UtcTime>, to: S) -> Result<S::Ok, S::Error> {
    time.map(|time| time.to_string()).serialize(to)
}
