//! Builds the OpenAPI schema of an object from the declarations by which it is parsed.

use serde_json::{Value as Json, json};

use crate::call::fields::Field;
use beegate_model::Version;

/// What names a member: a string, or a row of [`crate::call::fields`].
pub(in crate::http) trait Name {
    fn name(&self) -> &'static str;

    fn since(&self) -> Option<Version> {
        None
    }
}

impl Name for &'static str {
    #[inline]
    fn name(&self) -> &'static str {
        self
    }
}

impl<T> Name for Field<T> {
    #[inline]
    fn name(&self) -> &'static str {
        self.name
    }

    fn since(&self) -> Option<Version> {
        Some(self.since)
    }
}

/// What a schema says about a member. Endpoints check it themselves, in Camunda's words and order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::http) enum Rule {
    Required,
    NotEmpty,
    Min(i64),
    Max(i64),
    OneOf(&'static [&'static str]),
    Format(&'static str),
    /// The name of its schema in `components.json`.
    Schema(&'static str),
    /// A Rust expression. Only numbers and booleans are shown.
    DefaultsTo(&'static str),
}

/// The description and rules of the members that many requests have.
fn common(name: &str) -> (&'static str, &'static [Rule]) {
    match name {
        "operationReference" => ("Copied into all records of the operation.", &[Rule::Min(1)]),
        "leaseToken" => ("The name of `jobLeaseToken` in the pre-releases of 8.10.", &[]),
        _ => ("", &[]),
    }
}

/// Adds a member to the schema of an object.
pub(in crate::http) fn add(
    object: &mut Json,
    member: &dyn Name,
    mut schema: Json,
    text: &str,
    rules: &[Rule],
) {
    let name = member.name();
    if name.ends_with("Key") && schema["format"] == "int64" {
        schema = json!({"allOf": [{"$ref": "#/components/schemas/Key"}]});
    }
    let (common_text, common_rules) = common(name);
    let since = member.since().map(|it| format!(" Needs brokers of {it}.")).unwrap_or_default();
    match [common_text, text, &since].concat().trim() {
        "" => {}
        text => schema["description"] = text.into(),
    }
    for rule in rules.iter().chain(common_rules) {
        match *rule {
            Rule::Required => match &mut object["required"] {
                Json::Array(names) => names.push(name.into()),
                none => *none = json!([name]),
            },
            Rule::NotEmpty if schema["type"] == "array" => schema["minItems"] = 1.into(),
            Rule::NotEmpty if schema["type"] == "object" => schema["minProperties"] = 1.into(),
            Rule::NotEmpty => schema["minLength"] = 1.into(),
            Rule::Min(least) => schema["minimum"] = least.into(),
            Rule::Max(most) => schema["maximum"] = most.into(),
            Rule::OneOf(constants) => schema["enum"] = constants.into(),
            Rule::Format(format) => schema["format"] = format.into(),
            Rule::Schema(name) => schema = json!({"$ref": format!("#/components/schemas/{name}")}),
            Rule::DefaultsTo(expression) => {
                if let Ok(literal) = expression.parse() {
                    schema["default"] = literal;
                }
            }
        }
    }
    object["properties"][name] = schema;
}
