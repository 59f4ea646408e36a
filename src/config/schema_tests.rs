//! Generates the JSON Schema of `config.toml` from `defaults.toml`, and fails when it is outdated.
//! `TEST_UPDATE_DOCS=1 cargo test -p beegate-config manual` rewrites it.
//!
//! The schema has the keys, their types and fixed sets of values. `beegate check` knows the rest.

use std::collections::HashMap;
use std::path::Path;

use serde::de::DeserializeOwned;
use serde_json::{Map, Value, json};

use crate::sources::merge::{REJECT_UNKNOWN_FIELDS, RELEASE};
use crate::value::{duration, size};
use crate::{AccessEffect, CertificateSource, Config, DEFAULTS, TenantRule, User};
use beegate_model::{AccessOperation, Release};

/// The comment above each section and key, by its path.
fn comments() -> HashMap<String, String> {
    let mut comments = HashMap::new();
    let mut prefix = String::new();
    let mut comment = Vec::new();
    for line in DEFAULTS.lines() {
        if let Some(text) = line.strip_prefix('#') {
            comment.push(text.trim());
            continue;
        }
        if line.starts_with('[') {
            let section = line.trim_matches(['[', ']']);
            prefix = format!("{section}.");
            comments.insert(section.to_owned(), comment.join("\n"));
        } else if let Some((name, _)) = line.split_once(" = ") {
            comments.insert(format!("{prefix}{name}"), comment.join("\n"));
        }
        comment.clear();
    }
    comments
}

/// The types that the loader accepts for a key with this default.
fn types(default: &Value) -> Value {
    match default {
        Value::Bool(_) => json!("boolean"),
        Value::Number(number) if number.is_f64() => json!("number"),
        Value::Number(_) => json!("integer"),
        Value::String(text) if duration::parse(text).is_ok() || size::parse(text).is_ok() => {
            json!(["string", "integer"])
        }
        Value::Array(_) => json!(["array", "string"]),
        _ => json!("string"),
    }
}

/// The variants and aliases that serde lists when it refuses one in this input.
fn variants<T: DeserializeOwned>(input: Value) -> Option<Vec<String>> {
    let error = serde_json::from_value::<T>(input).err()?.to_string();
    let (_, expected) = error.strip_prefix("unknown variant")?.split_once("expected")?;
    Some(expected.split('`').skip(1).step_by(2).map(str::to_owned).collect())
}

/// The values of a key that has a fixed set.
fn choices(path: &str) -> Option<Vec<String>> {
    // These two are read as text, in any case.
    let names: &[&str] = match path {
        "log.level" => &["off", "fatal", "error", "warn", "info", "debug", "trace"],
        "cluster.compression" => &["none", "gzip", "snappy"],
        _ => {
            let only_this_key =
                path.rsplit('.').fold(json!("?"), |inner, name| json!({ name: inner }));
            return variants::<Config>(only_this_key);
        }
    };
    Some(names.iter().flat_map(|name| [name.to_lowercase(), name.to_uppercase()]).collect())
}

/// A release by its name, with a patch number, or without quotes.
fn releases() -> Value {
    let names = Release::NAMES.join("|").replace('.', r"\.");
    let numbers = Release::NAMES.map(|name| name.parse::<f64>().expect("a number"));
    let lowest = numbers.into_iter().reduce(f64::min);
    let highest = numbers.into_iter().reduce(f64::max);
    json!([
        { "enum": choices(RELEASE) },
        { "type": "string", "pattern": format!(r"^({names})\.[0-9]") },
        // Not a list, from which an editor would suggest 8.1 for 8.10.
        { "type": "number", "minimum": lowest, "maximum": highest },
    ])
}

/// The schema of a list's items. Lists of tables are empty by default, so a sample gives their keys.
fn items(path: &str) -> Value {
    let sample = match path {
        "access.rules" => return access_rule(),
        "authentication.users" => {
            let hash = format!("$pbkdf2-sha256$i=10000${0}${0}", "A".repeat(32));
            let password_hash = hash.try_into().expect("a hash");
            json!(User { name: String::new(), password_hash, tenants: Vec::new() })
        }
        "authentication.tenant_mapping" => {
            let certificate_source = Some(CertificateSource::Uri);
            json!(TenantRule { certificate_source, ..TenantRule::default() })
        }
        _ => return json!({ "type": "string" }),
    };
    let mut properties = Map::new();
    for (name, value) in sample.as_object().expect("a table") {
        let kind = if value.is_array() { "array" } else { "string" };
        properties.insert(name.clone(), json!({ "type": kind }));
    }
    if let Some(source) = properties.get_mut("certificate_source") {
        source["enum"] = json!(variants::<CertificateSource>(json!("?")).expect("an enum"));
    }
    closed_table(properties)
}

fn access_rule() -> Value {
    let names = json!({ "type": "array", "minItems": 1, "items": { "type": "string" } });
    let operations = json!({ "enum": AccessOperation::ALL });
    let properties = json!({
        "effect": { "enum": variants::<AccessEffect>(json!("?")).expect("an enum") },
        "operations": { "type": "array", "minItems": 1, "items": operations },
        "callers": names,
        "groups": names,
        "names": names,
        "tenants": names,
        "larger_than": { "type": ["string", "integer"] },
        "from": { "type": "string" },
        "until": { "type": "string" },
        "reason": { "type": "string" },
    });
    let mut rule = closed_table(properties.as_object().expect("a table").clone());
    rule["required"] = json!(["effect"]);
    rule
}

fn closed_table(properties: Map<String, Value>) -> Value {
    json!({ "type": "object", "properties": properties, "additionalProperties": false })
}

fn section(
    prefix: &str,
    defaults: &Map<String, Value>,
    comments: &HashMap<String, String>,
) -> Value {
    let mut properties = Map::new();
    for (name, default) in defaults {
        let path = format!("{prefix}{name}");
        let mut schema = match default {
            Value::Object(inner) => section(&format!("{path}."), inner, comments),
            _ => json!({ "type": types(default), "default": default }),
        };
        if default.is_array() {
            schema["items"] = items(&path);
        }
        if path == RELEASE {
            schema["type"] = json!(["string", "number"]);
            schema["anyOf"] = releases();
        } else if path == REJECT_UNKNOWN_FIELDS {
            schema["type"] = json!(["string", "boolean"]);
            schema["enum"] = json!(["auto", true, false, "true", "false"]);
        } else if let Some(choices) = choices(&path) {
            schema["enum"] = json!(choices);
        }
        if !comments[&path].is_empty() {
            schema["description"] = json!(comments[&path]);
        }
        properties.insert(name.clone(), schema);
    }
    closed_table(properties)
}

#[test]
fn the_manual_has_the_current_schema() {
    let mut schema = section("", &toml::from_str(DEFAULTS).expect("valid"), &comments());
    schema["$schema"] = json!("http://json-schema.org/draft-07/schema#");
    schema["title"] = json!("beegate's config.toml");
    schema.sort_all_objects();
    let text = format!("{schema:#}\n");

    let file = "docs/reference/config.schema.json";
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..").join(file);
    if std::env::var_os("TEST_UPDATE_DOCS").is_some() {
        std::fs::write(&path, &text).expect("writable");
    }
    assert!(
        std::fs::read_to_string(&path).is_ok_and(|stored| stored == text),
        "{file} is outdated; run TEST_UPDATE_DOCS=1 cargo test -p beegate-config manual"
    );
}
