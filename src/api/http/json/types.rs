//! Walks the values of a body together with their schemas.

use serde_json::Value as Json;
use serde_json::value::RawValue;

use super::read::for_each_field;

/// Which values of a field its parser treats as absent.
pub(in crate::http) type Absent = &'static [&'static str];

/// Finds the first value of the wrong type.
pub(in crate::http) struct TypeCheck<T> {
    /// Members with these values are skipped.
    pub(in crate::http) absent: Absent,
    /// The error of one value, given its path, its JSON and its schema. A path looks like `a[0].b`.
    pub(in crate::http) error_of: fn(&str, &str, &Json) -> Option<T>,
}

impl<T> TypeCheck<T> {
    /// Parses only what the schema describes, because variables take far more memory as a tree. So
    /// the schema also bounds the depth of the recursion.
    pub(in crate::http) fn first_error(&self, path: &str, json: &str, schema: &Json) -> Option<T> {
        (self.error_of)(path, json, schema).or_else(|| match schema["type"].as_str()? {
            "array" => self.in_items(path, json, &schema["items"]),
            "object" if json.starts_with('{') => self.in_members(path, json, schema),
            _ => None,
        })
    }

    fn in_items(&self, path: &str, array: &str, schema: &Json) -> Option<T> {
        let items: Vec<&RawValue> = serde_json::from_str(array).ok()?;
        items.iter().enumerate().find_map(|(index, item)| {
            self.first_error(&format!("{path}[{index}]"), item.get(), schema)
        })
    }

    fn in_members(&self, path: &str, object: &str, schema: &Json) -> Option<T> {
        let members = schema["properties"].as_object()?;
        let mut error = None;
        for_each_field(object.as_bytes(), |name, json| {
            if let Some(schema) = members.get(name)
                && error.is_none()
                && !self.absent.contains(&json)
            {
                error = self.first_error(&member_path(path, name), json, schema);
            }
            Ok(())
        })
        .ok()?;
        error
    }
}

/// The path of an object's member. That of the body is empty.
pub(in crate::http) fn member_path(path: &str, name: &str) -> String {
    if path.is_empty() { name.to_owned() } else { format!("{path}.{name}") }
}
