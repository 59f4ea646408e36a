//! Writes JSON so that the member that names an object's type comes first. Camunda's SDK for C#
//! reads it nowhere else, and `serde_json` sorts members by name.

use serde::{Serialize, Serializer};
use serde_json::Value as Json;

/// The members that name a type in responses: of a wait state's details, and of an agent's content.
const TYPE_MEMBERS: [&str; 2] = ["waitStateType", "contentType"];

/// Serializes a value in that order, at any depth.
pub struct TypeFirst<'a>(pub &'a Json);

impl Serialize for TypeFirst<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self.0 {
            Json::Array(items) => serializer.collect_seq(items.iter().map(TypeFirst)),
            Json::Object(members) => {
                let types = TYPE_MEMBERS.iter().filter_map(|name| members.get_key_value(*name));
                let rest =
                    members.iter().filter(|(name, _)| !TYPE_MEMBERS.contains(&name.as_str()));
                let ordered = types.chain(rest).map(|(name, value)| (name, TypeFirst(value)));
                serializer.collect_map(ordered)
            }
            other => other.serialize(serializer),
        }
    }
}
