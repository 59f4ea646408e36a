//! Compares the response to a poll, byte for byte, with that of an encoder without shortcuts.

use proptest::collection::vec;
use proptest::prelude::*;
use serde_json::{Value, json};

use super::activation_result;
use crate::http::json::{Fields, Style};
use beegate_actors::gateway::ActivatedJob;
use beegate_config::KeyForm;
use beegate_model::{Key, Release};
use beegate_wire::msgpack::json::{JsonDialect, document_from_json};
use beegate_wire::record::{JobRecord, RawValue};

/// A job, and the JSON from which its headers and variables were made.
#[derive(Clone, Debug)]
struct Case {
    job: ActivatedJob,
    headers: String,
    variables: String,
}

fn text() -> impl Strategy<Value = String> {
    prop_oneof!["", "[a-z-]{1,40}", r"[a-z]{0,9}[\x00-\x7f][a-z]{0,9}", "(?s).{0,20}"]
}

/// Integers of every length.
fn integer() -> impl Strategy<Value = i64> {
    (any::<i64>(), 0..64).prop_map(|(value, cut)| value >> cut)
}

/// Values that Java and serde print identically.
fn variable() -> impl Strategy<Value = Value> {
    prop_oneof![
        integer().prop_map(Value::from),
        (0..1_000_000_000, 0..30).prop_map(|(cents, cut)| json!(f64::from(cents >> cut) / 100.0)),
        r#"[a-z"\nü]{0,40}"#.prop_map(Value::from),
    ]
}

prop_compose! {
    fn case()(
        texts in vec(text(), 7),
        integers in vec(integer(), 9),
        tags in vec(text(), 0..3),
        header in "[a-z]{0,20}",
        values in vec(variable(), 0..20),
    ) -> Case {
        let headers = json!({"name": header}).to_string();
        let variables = json!({"values": values}).to_string();
        let document = |json: &str| document_from_json(json, JsonDialect::Strict).unwrap();
        let record = JobRecord {
            job_type: texts[0].as_str().into(),
            bpmn_process_id: texts[1].as_str().into(),
            element_id: texts[2].as_str().into(),
            worker: texts[3].as_str().into(),
            tenant_id: texts[4].as_str().into(),
            business_id: texts[5].clone(),
            job_lease_token: texts[6].clone(),
            process_instance_key: integers[0],
            process_definition_key: integers[1],
            element_instance_key: integers[2],
            root_process_instance_key: integers[3],
            deadline: integers[4],
            process_definition_version: integers[5] as i32,
            retries: integers[6] as i32,
            priority: integers[7] as i32,
            tags,
            custom_headers: RawValue(document(&headers).as_msgpack().clone()),
            variables: document(&variables),
            ..JobRecord::default()
        };
        Case { job: ActivatedJob::new(Key(integers[8]), record), headers, variables }
    }
}

fn quoted(text: &str) -> String {
    let mut escaped = String::new();
    for character in text.chars() {
        match character {
            '"' | '\\' | '\n' | '\r' | '\t' => escaped.extend(character.escape_default()),
            ..' ' => escaped = format!("{escaped}\\u{:04X}", u32::from(character)),
            _ => escaped.push(character),
        }
    }
    format!("\"{escaped}\"")
}

/// The job as an official SDK of 8.10 gets it.
fn expected(Case { job, headers, variables }: &Case, keys: KeyForm) -> String {
    let record = &job.record;
    let null = || "null".to_owned();
    let optional = |text: &str| if text.is_empty() { null() } else { quoted(text) };
    let key = |key: i64| match keys {
        KeyForm::Number => key.to_string(),
        KeyForm::String => format!("\"{key}\""),
    };
    let tags: Vec<_> = record.tags.iter().map(|tag| quoted(tag)).collect();
    let root = record.root_process_instance_key;
    let mut fields = vec![
        ("jobKey", key(job.key.0)),
        ("type", quoted(&record.job_type)),
        ("processInstanceKey", key(record.process_instance_key)),
        ("processDefinitionId", quoted(&record.bpmn_process_id)),
        ("processDefinitionVersion", record.process_definition_version.to_string()),
        ("processDefinitionKey", key(record.process_definition_key)),
        ("elementId", quoted(&record.element_id)),
        ("elementInstanceKey", key(record.element_instance_key)),
        ("customHeaders", headers.clone()),
        ("worker", quoted(&record.worker)),
        ("retries", record.retries.to_string()),
        ("deadline", record.deadline.to_string()),
        ("variables", variables.clone()),
        ("tenantId", quoted(&record.tenant_id)),
        ("kind", quoted("BPMN_ELEMENT")),
        ("listenerEventType", quoted("UNSPECIFIED")),
        ("userTask", null()),
        ("tags", format!("[{}]", tags.join(","))),
        ("rootProcessInstanceKey", if root < 0 { null() } else { key(root) }),
        ("businessId", optional(&record.business_id)),
        ("priority", record.priority.to_string()),
        ("physicalTenantId", quoted("default")),
    ];
    if keys == KeyForm::String || !record.job_lease_token.is_empty() {
        fields.push(("jobLeaseToken", optional(&record.job_lease_token)));
    }
    let fields: Vec<_> = fields.iter().map(|(name, json)| format!("\"{name}\":{json}")).collect();
    format!("{{{}}}", fields.join(","))
}

proptest! {
    #[test]
    fn activated_jobs_match_the_plain_encoder(cases in vec(case(), 0..6), per_batch in 1..6_usize) {
        let jobs: Vec<_> = cases.iter().map(|case| case.job.clone()).collect();
        let batches: Vec<_> = jobs.chunks(per_batch).map(<[_]>::to_vec).collect();
        for keys in [KeyForm::Number, KeyForm::String] {
            let style = Style { keys, fields: Fields::Sdk(Release::V8_10) };
            let written = activation_result(&batches, style, "default").unwrap();
            let jobs: Vec<_> = cases.iter().map(|case| expected(case, keys)).collect();
            let response = format!("{{\"jobs\":[{}]}}", jobs.join(","));
            prop_assert_eq!(String::from_utf8(written).unwrap(), response);
        }
    }
}
