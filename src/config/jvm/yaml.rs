//! A JVM gateway's YAML file as a list of settings.
//!
//! It is read event by event, so that a limit applies before the stack or the memory is used up.

use std::collections::{HashMap, HashSet};
use std::str::Chars;

use saphyr::{Scalar, Yaml};
use saphyr_parser::{BufferedInput, Event, Parser};
use serde_json::{Map, Value};

use super::{indentation, spring};

/// Maximum nesting depth; the deepest real option has six levels.
const DEPTH_MAX: usize = 32;
/// How many bytes all aliases of a file may copy.
const COPIED_MAX: usize = 256 * 1024;

/// Why a file cannot be parsed.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum YamlError {
    /// It is not YAML.
    #[error("not YAML: {0}")]
    Syntax(String),
    /// Its nesting is too deep for a configuration.
    #[error("nested more than {DEPTH_MAX} levels deep")]
    TooDeep,
    /// Its aliases stand for too much data.
    #[error("its aliases copy more than {COPIED_MAX} bytes")]
    TooManyAliases,
    /// The key that ends in this line is not a scalar.
    #[error("a key in line {0} is a list or a mapping")]
    ComplexKey(usize),
}

/// The names and values of each document of a file.
///
/// # Errors
/// [`YamlError`]
pub(crate) fn documents(text: &str) -> Result<Vec<Vec<(String, String)>>, YamlError> {
    match read(text) {
        Err(YamlError::Syntax(_)) => read(&indentation::completed(text)),
        result => result,
    }
}

fn read(text: &str) -> Result<Vec<Vec<(String, String)>>, YamlError> {
    let parser = Parser::new_from_iter(text.chars());
    let mut reader = Reader { parser, line: 1, anchors: HashMap::new(), copied: 0 };
    let mut documents = Vec::new();
    while let Some(document) = reader.node(0)? {
        documents.push(spring::flat(&document));
        reader.anchors.clear();
    }
    Ok(documents)
}

struct Reader<'t> {
    parser: Parser<'t, BufferedInput<Chars<'t>>>,
    line: usize,
    anchors: HashMap<usize, Value>,
    copied: usize,
}

impl Reader<'_> {
    /// The next node, or `None` at the end of a list, a mapping or the file.
    fn node(&mut self, depth: usize) -> Result<Option<Value>, YamlError> {
        let Some(next) = self.parser.next() else { return Ok(None) };
        let (event, span) = next.map_err(|error| YamlError::Syntax(error.to_string()))?;
        self.line = span.start.line();
        let (value, anchor) = match event {
            Event::SequenceEnd | Event::MappingEnd | Event::StreamEnd => return Ok(None),
            _ if depth > DEPTH_MAX => return Err(YamlError::TooDeep),
            Event::Scalar(text, style, anchor, tag) => {
                (scalar(Yaml::value_from_cow_and_metadata(text, style, tag.as_ref())), anchor)
            }
            Event::SequenceStart(anchor, _) => {
                let items = std::iter::from_fn(|| self.node(depth + 1).transpose());
                (items.collect::<Result<_, _>>()?, anchor)
            }
            Event::MappingStart(anchor, _) => (self.mapping(depth)?, anchor),
            Event::Alias(anchor) => return self.alias(anchor, depth).map(Some),
            _ => return self.node(depth),
        };
        if anchor != 0 {
            self.anchors.insert(anchor, value.clone());
        }
        Ok(Some(value))
    }

    fn mapping(&mut self, depth: usize) -> Result<Value, YamlError> {
        let mut object = Map::new();
        let mut names = HashSet::new();
        while let Some(key) = self.node(depth + 1)? {
            let name = match key {
                Value::Array(_) | Value::Object(_) => return Err(YamlError::ComplexKey(self.line)),
                Value::String(text) => text,
                other => other.to_string(),
            };
            if !names.insert(name.clone()) {
                return Err(YamlError::Syntax(format!("line {} repeats a key", self.line)));
            }
            let value = self.node(depth + 1)?.unwrap_or_default();
            if name == "<<" {
                merge(&mut object, value, depth == 0)?;
            } else {
                object.insert(name, value);
            }
        }
        Ok(Value::Object(object))
    }

    fn alias(&mut self, anchor: usize, depth: usize) -> Result<Value, YamlError> {
        let Some(value) = self.anchors.get(&anchor) else {
            return Err(YamlError::Syntax(format!("the alias in line {} has no value", self.line)));
        };
        self.copied += size(value, depth)?;
        if self.copied > COPIED_MAX {
            return Err(YamlError::TooManyAliases);
        }
        Ok(value.clone())
    }
}

/// The bytes that a copy takes, if it fits at this depth.
fn size(value: &Value, depth: usize) -> Result<usize, YamlError> {
    let content = match value {
        _ if depth > DEPTH_MAX => Err(YamlError::TooDeep),
        Value::String(text) => Ok(text.len()),
        Value::Array(items) => items.iter().map(|item| size(item, depth + 1)).sum(),
        Value::Object(fields) => {
            fields.iter().map(|(name, field)| Ok(name.len() + size(field, depth + 1)?)).sum()
        }
        _ => Ok(0),
    };
    Ok(size_of::<Value>() + content?)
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

fn scalar(node: Yaml<'_>) -> Value {
    match node {
        Yaml::Value(Scalar::Boolean(flag)) => flag.into(),
        Yaml::Value(Scalar::Integer(number)) => number.into(),
        Yaml::Value(Scalar::FloatingPoint(number)) => number.into_inner().into(),
        Yaml::Value(Scalar::String(text)) => text.into(),
        Yaml::Tagged(_, inner) => scalar(*inner),
        _ => Value::Null,
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    /// A file in which each of 40 values is `pattern`, with the one before it in place of `@`.
    fn chain(pattern: &str) -> String {
        let line = |n| format!("a{n}: &a{n} {}", pattern.replace('@', &format!("*a{}", n - 1)));
        format!("a0: &a0 x\n{}", (1..40).map(line).collect::<Vec<_>>().join("\n"))
    }

    #[test]
    fn a_file_beyond_a_limit_is_refused() {
        let long = "x".repeat(COPIED_MAX / 2);
        for (text, error) in [
            ("- ".repeat(100_000), YamlError::TooDeep),
            ("? ".repeat(100_000), YamlError::TooDeep),
            ("- ".repeat(DEPTH_MAX + 1), YamlError::TooDeep),
            (chain("[@]"), YamlError::TooDeep),
            (chain("[@, @]"), YamlError::TooManyAliases),
            (chain("!tagged {a: @, b: @}"), YamlError::TooManyAliases),
            (format!("a: &a {long}\nb: [*a, *a]"), YamlError::TooManyAliases),
            (format!("a: &a {{? {long} : 1}}\nb: [*a, *a]"), YamlError::TooManyAliases),
            (format!("{}a{}", "{".repeat(30), ": 1}".repeat(30)), YamlError::ComplexKey(1)),
            ("a: &a [1]\n*a : 2".to_owned(), YamlError::ComplexKey(2)),
        ] {
            assert_eq!(documents(&text), Err(error), "{text:.60}");
        }
        assert!(documents(&"- ".repeat(DEPTH_MAX)).is_ok());
    }

    #[test]
    fn repeated_keys_and_aliases_without_a_value_are_refused() {
        for text in ["a: 1\na: 2", "a: &a [*a]", "a: &a 1\n---\nb: *a"] {
            assert_matches!(documents(text), Err(YamlError::Syntax(_)), "{text}");
        }
    }

    /// The expected values are those of `SnakeYAML`, which Spring uses.
    #[test]
    fn lines_inside_brackets_and_quotes_need_no_indentation() {
        for (value, expected) in [
            ("[\n    x,\n    y\n  ]", "x,y"),
            ("[\n  x,\ny\n]", "x,y"),
            ("\"x,\n  y\"", "x, y"),
            ("\"x\\\",\\\n  y\"", "x\",y"),
            ("'x'',\n\ny'", "x',\ny"),
            ("\n  - \"x,\n  y\"\n  - 'z,\r\n  z'", "x, y,z, z"),
        ] {
            let read = documents(&format!("# ü\na:\n  b: {value}\n  c: 1\nd: 2"));
            let expected = [("a.b", expected), ("a.c", "1"), ("d", "2")];
            let expected = expected.map(|(name, value)| (name.to_owned(), value.to_owned()));
            assert_eq!(read, Ok(vec![expected.to_vec()]), "{value}");
        }
        for text in ["a:\n  b: \"x\n  c: 1", "a:\n  b: [x\n  c: 1", "a:\n    b: 1\n  c: 2"] {
            assert_matches!(documents(text), Err(YamlError::Syntax(_)), "{text}");
        }
    }

    #[test]
    fn scalars_and_aliases_keep_their_values() {
        let read = documents("a: &a [0x10, 1.5, ~, !own x, '01', true]\nb: *a\n---\n1: ü");
        let pair = |name: &str, value: &str| (name.to_owned(), value.to_owned());
        let list = "16,1.5,,x,01,true";
        assert_eq!(read, Ok(vec![vec![pair("a", list), pair("b", list)], vec![pair("1", "ü")]]));
    }
}
