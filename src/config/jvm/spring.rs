//! Collects a JVM gateway's options from the environment: plain variables, `-Dname=value` in the
//! JVM's option variables, and `SPRING_APPLICATION_JSON` (config §1).

use serde_json::Value;

use super::names;
use crate::error::{ConfigError, Source};

/// Variables that hold JVM options, lowest precedence first.
const JVM_OPTIONS: [&str; 3] = ["JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS", "JAVA_OPTS"];
const JSON: &str = "SPRING_APPLICATION_JSON";

/// One option with its source.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Setting {
    pub(crate) at: Source,
    pub(crate) name: String,
    pub(crate) text: String,
}

/// All options in the environment, lowest precedence first.
///
/// # Errors
/// `SPRING_APPLICATION_JSON` is not a JSON object.
pub(crate) fn settings(environment: &[(String, String)]) -> Result<Vec<Setting>, ConfigError> {
    let mut found = Vec::new();
    for (name, text) in names::sorted(environment) {
        if name == JSON || (JVM_OPTIONS.contains(&name) && !other_than_properties(text)) {
            continue;
        }
        let at = Source::Environment(name.to_owned());
        found.push(Setting { at, name: name.to_owned(), text: text.to_owned() });
    }
    for variable in JVM_OPTIONS {
        let Some((_, text)) = environment.iter().find(|(name, _)| name == variable) else {
            continue;
        };
        for (name, text) in properties(text) {
            let at = Source::Environment(format!("{variable} (-D{name})"));
            found.push(Setting { at, name: name.to_owned(), text: text.to_owned() });
        }
    }
    if let Some((_, text)) = environment.iter().find(|(name, _)| name == JSON) {
        let bad = |cause: String| ConfigError::BadValue {
            at: Source::Environment(JSON.to_owned()),
            key: JSON.to_owned(),
            cause,
        };
        let value: Value = serde_json::from_str(text).map_err(|e| bad(e.to_string()))?;
        if !value.is_object() {
            return Err(bad("must be a JSON object".to_owned()));
        }
        for (name, text) in flat(&value) {
            let at = Source::Environment(format!("{JSON} ({name})"));
            found.push(Setting { at, name, text });
        }
    }
    Ok(found)
}

fn properties(text: &str) -> impl Iterator<Item = (&str, &str)> {
    text.split_whitespace().filter_map(|word| word.strip_prefix("-D")?.split_once('='))
}

/// Whether the variable has anything besides known `-D` options, which are reported individually.
fn other_than_properties(text: &str) -> bool {
    let known = |word: &str| {
        let name = word.strip_prefix("-D").and_then(|rest| rest.split_once('='));
        name.is_some_and(|(name, _)| names::jvm(name).is_some())
    };
    text.split_whitespace().any(|word| !known(word))
}

/// Flattens a tree into the names and values of a properties file. A list of scalars becomes one
/// value.
pub(crate) fn flat(tree: &Value) -> Vec<(String, String)> {
    let mut leaves = Vec::new();
    flatten(tree, "", &mut leaves);
    leaves
}

fn flatten(value: &Value, name: &str, leaves: &mut Vec<(String, String)>) {
    match value {
        Value::Object(fields) => {
            for (field, value) in fields {
                let dot = if name.is_empty() { "" } else { "." };
                flatten(value, &format!("{name}{dot}{field}"), leaves);
            }
        }
        Value::Array(items) if items.iter().any(|item| item.is_object() || item.is_array()) => {
            for (index, item) in items.iter().enumerate() {
                flatten(item, &format!("{name}[{index}]"), leaves);
            }
        }
        Value::Array(items) => {
            let items: Vec<String> = items.iter().map(plain).collect();
            leaves.push((name.to_owned(), items.join(",")));
        }
        other => leaves.push((name.to_owned(), plain(other))),
    }
}

fn plain(value: &Value) -> String {
    match value {
        Value::Null => String::new(),
        Value::String(text) => text.clone(),
        other => other.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn environment(pairs: &[(&str, &str)]) -> Vec<(String, String)> {
        pairs.iter().map(|(name, text)| ((*name).to_owned(), (*text).to_owned())).collect()
    }

    fn collected(pairs: &[(&str, &str)]) -> Vec<(String, String, String)> {
        let settings = settings(&environment(pairs)).expect("readable");
        settings.into_iter().map(|one| (one.at.to_string(), one.name, one.text)).collect()
    }

    #[test]
    fn properties_come_after_variables_and_json_last() {
        let found = collected(&[
            ("SPRING_APPLICATION_JSON", r#"{"zeebe":{"gateway":{"network":{"port":3}}}}"#),
            ("JAVA_OPTS", "-Dserver.port=2"),
            ("SERVER_PORT", "1"),
        ]);
        let texts: Vec<&str> = found.iter().map(|(_, _, text)| text.as_str()).collect();
        assert_eq!(texts, ["1", "2", "3"]);
        assert_eq!(found[1].0, "environment variable JAVA_OPTS (-Dserver.port)");
        assert_eq!(found[2].1, "zeebe.gateway.network.port");
    }

    #[test]
    fn other_jvm_options_are_reported_once() {
        let found = collected(&[("JAVA_OPTS", "-Xmx512m -XX:+UseZGC -Dserver.port=2")]);
        let names: Vec<&str> = found.iter().map(|(_, name, _)| name.as_str()).collect();
        assert_eq!(names, ["JAVA_OPTS", "server.port"]);
    }

    #[test]
    fn trees_are_flattened_as_spring_does() {
        let tree = serde_json::json!({
            "a": { "b": [1, "x"], "c": null, "d.e": true },
            "i": [{ "id": "x" }, { "id": "y" }],
        });
        let leaves = flat(&tree);
        let expected =
            [("a.b", "1,x"), ("a.c", ""), ("a.d.e", "true"), ("i[0].id", "x"), ("i[1].id", "y")];
        let expected = environment(&expected);
        assert_eq!(leaves, expected);
    }

    #[test]
    fn invalid_json_is_refused() {
        for text in ["", "[]", "{", "1"] {
            assert!(settings(&environment(&[(JSON, text)])).is_err(), "{text}");
        }
    }
}
