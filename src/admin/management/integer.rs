//! The integers in the bodies of management requests.

use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer};
use serde_json::Value;

/// An integer in a body. It may be in quotes, as the ids in Camunda's manual are.
#[derive(Debug)]
pub(super) struct Integer<T>(pub(super) T);

impl<'de, T: DeserializeOwned> Deserialize<'de> for Integer<T> {
    fn deserialize<D: Deserializer<'de>>(input: D) -> Result<Self, D::Error> {
        let mut value = Value::deserialize(input)?;
        if let Value::String(text) = &value
            && let Ok(number) = text.parse::<i64>()
        {
            value = number.into();
        }
        T::deserialize(value).map(Self).map_err(serde::de::Error::custom)
    }
}
