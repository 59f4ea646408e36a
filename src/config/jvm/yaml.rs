//! A JVM gateway's YAML file as a list of settings.

use saphyr::{LoadableYamlNode as _, Scalar, Yaml};
use serde_json::{Map, Number, Value};

use super::{spelling, spring};

/// Maximum nesting depth; the deepest real option has six levels.
const DEPTH_MAX: usize = 32;

/// Why a file cannot be parsed.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum YamlError {
    /// It is not YAML.
    #[error("not YAML: {0}")]
    Syntax(String),
    /// Its nesting is too deep for a configuration.
    #[error("nested more than {DEPTH_MAX} levels deep")]
    TooDeep,
}

/// One document of a file.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Document {
    /// The profile that activates it; `None` if it always applies.
    pub(crate) profile: Option<String>,
    /// Names and values.
    pub(crate) settings: Vec<(String, String)>,
}

/// The documents of a file.
///
/// # Errors
/// [`YamlError`]
pub(crate) fn documents(text: &str) -> Result<Vec<Document>, YamlError> {
    let documents =
        Yaml::load_from_str(text).map_err(|error| YamlError::Syntax(error.to_string()))?;
    let read = |document: &Yaml<'_>| {
        let mut settings = spring::flat(&json(document, 0)?);
        let on_profile = |(name, _): &(String, String)| {
            spelling::same(name, "spring.config.activate.on-profile")
        };
        let profile = settings.iter().position(on_profile).map(|at| settings.remove(at).1);
        Ok(Document { profile, settings })
    };
    documents.iter().map(read).collect()
}

/// The `${…}` placeholder in a value.
pub(crate) enum Placeholder<'t> {
    /// There is none.
    None,
    /// The whole value is one placeholder: its name and optional default.
    Of(&'t str, Option<&'t str>),
    /// Nested placeholders, or one within other text.
    Unsupported,
}

/// Classifies a value's Spring placeholder.
pub(crate) fn placeholder(text: &str) -> Placeholder<'_> {
    if !text.contains("${") {
        return Placeholder::None;
    }
    let whole = text.trim().strip_prefix("${").and_then(|rest| rest.strip_suffix('}'));
    match whole {
        Some(inner) if !inner.contains("${") && !inner.contains('}') => {
            match inner.split_once(':') {
                Some((name, default)) => Placeholder::Of(name, Some(default)),
                None => Placeholder::Of(inner, None),
            }
        }
        _ => Placeholder::Unsupported,
    }
}

fn json(node: &Yaml<'_>, depth: usize) -> Result<Value, YamlError> {
    if depth > DEPTH_MAX {
        return Err(YamlError::TooDeep);
    }
    Ok(match node {
        Yaml::Value(scalar) => scalar_value(scalar),
        Yaml::Representation(text, ..) => Value::String(text.to_string()),
        Yaml::Sequence(items) => {
            let items: Result<_, _> = items.iter().map(|item| json(item, depth + 1)).collect();
            Value::Array(items?)
        }
        Yaml::Mapping(entries) => {
            let mut object = Map::new();
            for (key, value) in entries {
                let key = match json(key, depth + 1)? {
                    Value::String(text) => text,
                    other => other.to_string(),
                };
                object.insert(key, json(value, depth + 1)?);
            }
            Value::Object(object)
        }
        Yaml::Tagged(_, inner) => json(inner, depth + 1)?,
        Yaml::Alias(_) | Yaml::BadValue => Value::Null,
    })
}

fn scalar_value(scalar: &Scalar<'_>) -> Value {
    match scalar {
        Scalar::Null => Value::Null,
        Scalar::Boolean(flag) => Value::Bool(*flag),
        Scalar::Integer(number) => Value::Number((*number).into()),
        Scalar::FloatingPoint(number) => {
            Number::from_f64(number.into_inner()).map_or(Value::Null, Value::Number)
        }
        Scalar::String(text) => Value::String(text.to_string()),
    }
}
