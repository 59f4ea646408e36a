//! Responses that are read and also passed on.

use schemars::JsonSchema;
use serde::de::{DeserializeOwned, Error as _};
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Value;

// It is written as it was received, including the members that `T` does not know. A doc comment
// would replace that of `T` in the schemas.
#[derive(Clone, Debug, Serialize, JsonSchema)]
#[serde(transparent)]
#[schemars(bound = "T: JsonSchema")]
pub struct WithRaw<T> {
    #[serde(skip)]
    pub known: T,
    #[schemars(with = "T")]
    pub json: Value,
}

impl<T> std::ops::Deref for WithRaw<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.known
    }
}

impl<T> std::borrow::Borrow<T> for WithRaw<T> {
    fn borrow(&self) -> &T {
        &self.known
    }
}

impl<'de, T: DeserializeOwned> Deserialize<'de> for WithRaw<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let json = Value::deserialize(deserializer)?;
        Ok(Self { known: T::deserialize(&json).map_err(D::Error::custom)?, json })
    }
}
