//! Collects a JVM gateway's options from the environment: plain variables, `-Dname=value` in the
//! JVM's option variables, and `SPRING_APPLICATION_JSON` (config §1).

use serde_json::Value;

use super::document::{Document, Kind, Setting};
use super::names;
use super::spelling::canonical;
use crate::error::{ConfigError, Source};

/// Variables that hold JVM options, lowest precedence first.
const JVM_OPTIONS: [&str; 4] =
    ["JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS", "JAVA_OPTS", "_JAVA_OPTIONS"];
const JSON: &str = "SPRING_APPLICATION_JSON";

/// The documents in the environment, highest precedence first.
///
/// # Errors
/// `SPRING_APPLICATION_JSON` is not a JSON object.
pub(super) fn documents(environment: &[(String, String)]) -> Result<Vec<Document>, ConfigError> {
    let setting = |at: String, name: &str, text: &str| Setting {
        at: Source::Environment(at),
        name: name.to_owned(),
        text: text.to_owned(),
    };
    let variables = names::sorted(environment)
        .into_iter()
        .filter(|(name, text)| !JVM_OPTIONS.contains(name) || other_than_properties(text))
        .map(|(name, text)| setting(name.to_owned(), name, text));
    let mut found = vec![Document::new(Kind::Variables, variables)];
    for variable in JVM_OPTIONS {
        let Some((_, text)) = environment.iter().find(|(name, _)| name == variable) else {
            continue;
        };
        let words = words(text);
        let options = words.iter().filter_map(|word| property(word));
        let options =
            options.map(|(name, text)| setting(format!("{variable} (-D{name})"), name, text));
        found.insert(0, Document::new(Kind::Options, options));
    }
    if let Some(Setting { at, name, text }) = found.iter().find_map(|one| one.get(JSON)) {
        let bad = |cause| ConfigError::BadValue { at: at.clone(), key: name.clone(), cause };
        let value: Value = serde_json::from_str(text).map_err(|e| bad(e.to_string()))?;
        if !value.is_object() {
            return Err(bad("must be a JSON object".to_owned()));
        }
        let options = flat(&value).into_iter();
        let options = options.map(|(name, text)| setting(format!("{JSON} ({name})"), &name, &text));
        found.insert(0, Document::new(Kind::Options, options));
    }
    Ok(found)
}

/// Splits options as a JVM does: at white space outside of quotes.
fn words(text: &str) -> Vec<String> {
    let mut words = Vec::new();
    let mut word = String::new();
    let mut quote = None;
    for c in text.chars() {
        match quote {
            None if c == '"' || c == '\'' => quote = Some(c),
            None if c.is_whitespace() => words.push(std::mem::take(&mut word)),
            Some(open) if c == open => quote = None,
            _ => word.push(c),
        }
    }
    words.into_iter().chain([word]).filter(|word| !word.is_empty()).collect()
}

fn property(word: &str) -> Option<(&str, &str)> {
    word.strip_prefix("-D")?.split_once('=')
}

/// Whether the variable has anything besides known `-D` options, which are reported individually.
fn other_than_properties(text: &str) -> bool {
    let known = |name: &str| names::jvm(name).is_some() || canonical(name).starts_with("spring");
    words(text).iter().any(|word| !property(word).is_some_and(|(name, _)| known(name)))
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
        let documents = documents(&environment(pairs)).expect("readable");
        let settings = documents.into_iter().rev().flat_map(|document| document.settings);
        let settings = settings.filter(|setting| setting.name != JSON);
        settings.map(|one| (one.at.to_string(), one.name, one.text)).collect()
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
            assert!(documents(&environment(&[(JSON, text)])).is_err(), "{text}");
        }
    }
}
