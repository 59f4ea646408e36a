//! The tables that `derive.py` makes from the official definitions, and sample requests built from them.

use serde_json::{Map, Value, json};

/// Each operation is sent this often: unions have up to three variants, and flags two values.
pub const ROUNDS: usize = 6;

/// The content of every sample file, and the same in base64, as protobuf's JSON form has bytes.
pub const CONTENT: &str = "bytes";
pub const CONTENT_BASE64: &str = "Ynl0ZXM=";

/// The operations and types of one API.
pub struct Table(Value);

impl Table {
    pub fn rest() -> Self {
        Self(serde_json::from_str(include_str!("rest.json")).expect("JSON"))
    }

    pub fn grpc() -> Self {
        Self(serde_json::from_str(include_str!("grpc.json")).expect("JSON"))
    }

    pub fn operations(&self) -> &Map<String, Value> {
        self.0["operations"].as_object().expect("operations")
    }

    pub fn types(&self) -> &Map<String, Value> {
        self.0["types"].as_object().expect("types")
    }

    /// A value of this type with every field set. Scalars derive from their path, so that two fields
    /// cannot be swapped unnoticed. `round` selects union variants, enum values and flags.
    pub fn sample(&self, kind: &str, path: &str, round: usize) -> Value {
        let kind = kind.trim_end_matches("|null");
        if let Some(element) = element_of(kind) {
            return json!([self.sample(element, path, round)]);
        }
        let variants: Vec<&str> = kind.split('|').collect();
        let kind = variants[round % variants.len()];
        match self.types().get(kind) {
            None => scalar(kind, path, round),
            Some(Value::Array(values)) => values[round / 3 % values.len()].clone(),
            Some(Value::Object(values)) if values.values().any(Value::is_number) => {
                json!(values.keys().nth(round / 3))
            }
            Some(fields) => {
                let fields = fields.as_object().expect("fields").iter().enumerate();
                let fields = fields.map(|(index, (name, kind))| {
                    let name = name.trim_end_matches('?');
                    let value = match kind.as_str().or(kind[1].as_str()).expect("a type") {
                        "bool" | "bool|null" => json!((index + round / 3).is_multiple_of(2)),
                        kind => self.sample(kind, &format!("{path}.{name}"), round),
                    };
                    (name.to_owned(), value)
                });
                Value::Object(fields.collect())
            }
        }
    }
}

pub fn element_of(kind: &str) -> Option<&str> {
    kind.strip_circumfix('[', ']')
}

/// The sample of a field that has no fields of its own.
pub fn scalar(kind: &str, path: &str, round: usize) -> Value {
    let name = path.rsplit('.').next().expect("a name");
    // Within the range of priorities, and never a default.
    let number = 51 + path.bytes().fold(0, |sum, byte| (sum * 31 + i64::from(byte)) % 47);
    let key = (2 << 51) + number;
    match kind {
        _ if name == "requestTimeout" => json!(60_000),
        "key" => json!(key.to_string()),
        "int64" if name.ends_with("Key") => json!(key),
        "int" | "int32" | "int64" | "uint64" => json!(number),
        "date" => json!(format!("20{number}-01-02T03:04:05Z")),
        "object" => json!({ "entry": path }),
        "bytes" => json!(CONTENT_BASE64),
        "file" => json!({ "name": "sample.bpmn", "content": CONTENT }),
        // Protobuf has JSON documents and the tag of a job's result as strings.
        "string" if name == "variables" => json!(json!({ "entry": path }).to_string()),
        "string" if path == ".result.type" => json!(["userTask", "adHocSubProcess"][round % 2]),
        "string" if name.ends_with("Date") => scalar("date", path, round),
        "string" => json!(format!("{name}-{number}")),
        tag => json!(tag.strip_prefix('=').unwrap_or_else(|| panic!("unknown type {tag}"))),
    }
}

/// The scalars in a request, by their dotted paths.
pub fn leaves(value: &Value, path: &str) -> Vec<(String, Value)> {
    match value {
        Value::Object(fields) => fields
            .iter()
            .flat_map(|(name, value)| leaves(value, &format!("{path}.{name}")))
            .collect(),
        Value::Array(items) => items.iter().flat_map(|item| leaves(item, path)).collect(),
        Value::String(json) if json.starts_with('{') => {
            leaves(&serde_json::from_str(json).expect("a sample document"), path)
        }
        scalar => vec![(path.to_owned(), scalar.clone())],
    }
}

/// Removes the fields whose path ends with `.{field}`, and whatever that leaves empty.
pub fn remove(value: &mut Value, path: &str, field: &str) -> bool {
    match value {
        _ if path.ends_with(&format!(".{field}")) => true,
        Value::Object(fields) => {
            fields.retain(|name, value| !remove(value, &format!("{path}.{name}"), field));
            fields.is_empty()
        }
        Value::Array(items) => {
            items.retain_mut(|item| !remove(item, path, field));
            items.is_empty()
        }
        _ => false,
    }
}
