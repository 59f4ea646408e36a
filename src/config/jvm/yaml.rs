//! A JVM gateway's YAML file as a list of settings.

use saphyr::{LoadableYamlNode as _, Scalar, Yaml};
use serde_json::{Map, Number, Value};

use super::spring;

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

/// The names and values of each document of a file.
///
/// # Errors
/// [`YamlError`]
pub(crate) fn documents(text: &str) -> Result<Vec<Vec<(String, String)>>, YamlError> {
    let documents =
        Yaml::load_from_str(text).map_err(|error| YamlError::Syntax(error.to_string()))?;
    documents.iter().map(|document| Ok(spring::flat(&json(document, 0)?))).collect()
}

/// Applies the merge key `<<`. A mapping's own keys win, and then the earlier merged mappings.
fn merge(object: &mut Map<String, Value>, value: Value, is_top: bool) -> Result<(), YamlError> {
    let others = if let Value::Array(others) = value { others } else { vec![value] };
    let own: Vec<String> = object.keys().cloned().collect();
    for other in others {
        let Value::Object(fields) = other else {
            return Err(YamlError::Syntax("`<<` needs a mapping or a list of them".to_owned()));
        };
        for (key, value) in fields {
            // Contrary to YAML's rule, Spring would take the merged value here.
            if is_top && own.contains(&key) {
                return Err(YamlError::Syntax(format!("`<<` also sets `{key}`; put `<<` first")));
            }
            object.entry(key).or_insert(value);
        }
    }
    Ok(())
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
                let value = json(value, depth + 1)?;
                if key == "<<" {
                    merge(&mut object, value, depth == 0)?;
                } else {
                    object.insert(key, value);
                }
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
