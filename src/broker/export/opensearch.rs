//! Records for OpenSearch and Elasticsearch, in the indices that dashboards for Zeebe's exporters
//! use.

use serde::Deserialize;
use serde_json::{Value, json};

use super::failure::Failure;
use super::progress::Exported;
use super::values::line;
use beegate_model::{Millis, UtcTime};

/// Longer strings are stored but not indexed: an indexed term has at most 32,766 bytes.
const TEXT_MAX: u32 = 8191;
/// Zeebe's own templates have 20 and so take precedence.
const PRIORITY: u32 = 10;

fn index_name(value_type: &str) -> String {
    value_type.to_lowercase().replace('_', "-")
}

/// The path and the template for all indices of a value type.
pub fn template(value_type: &str) -> (String, Value) {
    let name = index_name(value_type);
    let text = json!({"type": "keyword", "ignore_above": TEXT_MAX});
    // A user-defined field may be a string in one record and an object in another.
    let unsearched = json!({"type": "object", "enabled": false});
    let template = json!({
        "index_patterns": [format!("zeebe-record_{name}_*")],
        "priority": PRIORITY,
        "template": {
            "settings": {"number_of_shards": 1, "number_of_replicas": 0},
            "aliases": {format!("zeebe-record-{name}"): {}},
            "mappings": {
                "date_detection": false,
                "dynamic_templates": [
                    {"texts": {"match_mapping_type": "string", "mapping": text}},
                ],
                "properties": {
                    "timestamp": {"type": "date"},
                    "value": {"properties": {
                        "customHeaders": unsearched,
                        "variables": unsearched,
                        "activateInstructions": unsearched,
                        "activateElements": unsearched,
                        "errorMessage": {"type": "text"},
                        "evaluationFailureMessage": {"type": "text"},
                        "resource": {"type": "binary"},
                    }},
                },
            },
        },
    });
    (format!("/_index_template/beegate-{name}"), template)
}

/// The action and document lines of a record in a bulk request.
pub fn lines(exported: &Exported) -> String {
    /// The bits of a sequence that hold the count. The partition is in the bits above.
    const COUNT_BITS: u32 = 51;
    let Exported { record, count } = exported;
    let text = |name: &str| record[name].as_str().unwrap_or_default();
    let at = UtcTime::from_millis(Millis(record["timestamp"].as_i64().unwrap_or_default()));
    let day = at.map(|at| at.0.strftime("%Y-%m-%d").to_string()).unwrap_or_default();
    let kind = index_name(text("valueType"));
    let version = text("brokerVersion");
    let partition = record["partitionId"].as_u64().unwrap_or_default();
    let action = json!({"index": {
        "_index": format!("zeebe-record_{kind}_{version}_{day}"),
        "_id": format!("{partition}-{}", record["position"]),
        "routing": partition.to_string(),
    }});
    let mut document = record.clone();
    if let Some(document) = document.as_object_mut() {
        // Zeebe's templates reject unknown fields.
        document.remove("authorizations");
        document.insert("sequence".to_owned(), ((partition << COUNT_BITS) + count).into());
    }
    format!("{action}\n{}", line(&document))
}

#[derive(Deserialize)]
struct BulkResponse {
    errors: bool,
    #[serde(default)]
    items: Vec<Item>,
}

#[derive(Deserialize)]
struct Item {
    index: Done,
}

#[derive(Deserialize)]
struct Done {
    #[serde(default, rename = "_id")]
    id: String,
    status: u16,
    #[serde(default)]
    error: Value,
}

/// Whether a record's own values are at fault. Status 400 also stands for conditions that an
/// operator can repair: a limit on shards or fields, a closed index, a strict or broken mapping.
fn is_permanent(error: &Value) -> bool {
    let with_causes = error.to_string();
    match error["type"].as_str() {
        Some("mapper_parsing_exception" | "document_parsing_exception") => {
            let repairable = ["Limit of ", "the allowed limit", "to parse mapping"];
            !repairable.iter().any(|text| with_causes.contains(text))
        }
        Some("illegal_argument_exception") => ["immense term", "cannot be changed from type"]
            .iter()
            .any(|text| with_causes.contains(text)),
        _ => false,
    }
}

/// The reasons for the records that were rejected permanently.
///
/// # Errors
/// The request should be retried.
pub fn refused(response: &[u8]) -> Result<Vec<String>, Failure> {
    let response: BulkResponse = serde_json::from_slice(response)
        .map_err(|error| format!("not an OpenSearch bulk response: {error}"))?;
    if !response.errors {
        return Ok(Vec::new());
    }
    let mut refused = Vec::new();
    for Item { index: Done { id, status, error } } in response.items {
        let reason = error["reason"].as_str().unwrap_or("no reason").replace('"', "'");
        match status {
            200..300 => {}
            400 if is_permanent(&error) => refused.push(format!("{id}: {reason}")),
            _ => {
                let cause = format!("status {status} for record {id}: {reason}");
                return Err(Failure { status: Some(status), cause });
            }
        }
    }
    Ok(refused)
}
