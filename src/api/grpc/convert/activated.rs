//! Encodes activated jobs as protobuf, writing their JSON directly into the send buffer.

use beegate_proto::gateway as pb;
use bytes::Bytes;
use prost::encoding::{WireType, encode_varint, message, string};
use prost::length_delimiter_len;

use super::document::not_json;
use crate::call::UserTask;
use beegate_actors::gateway::ActivatedJob;
use beegate_config::Compatibility;
use beegate_error::GatewayError;
use beegate_wire::DecodeError;
use beegate_wire::msgpack::json::write_json;
use pb::activated_job::{JobKind, ListenerEventType};

/// The field of `ActivateJobsResponse`.
const JOBS: u32 = 1;

/// The fields of `ActivatedJob`.
mod field {
    pub const KEY: u32 = 1;
    pub const TYPE: u32 = 2;
    pub const PROCESS_INSTANCE_KEY: u32 = 3;
    pub const BPMN_PROCESS_ID: u32 = 4;
    pub const PROCESS_DEFINITION_VERSION: u32 = 5;
    pub const PROCESS_DEFINITION_KEY: u32 = 6;
    pub const ELEMENT_ID: u32 = 7;
    pub const ELEMENT_INSTANCE_KEY: u32 = 8;
    pub const CUSTOM_HEADERS: u32 = 9;
    pub const WORKER: u32 = 10;
    pub const RETRIES: u32 = 11;
    pub const DEADLINE: u32 = 12;
    pub const VARIABLES: u32 = 13;
    pub const TENANT_ID: u32 = 14;
    pub const USER_TASK: u32 = 15;
    pub const KIND: u32 = 16;
    pub const LISTENER_EVENT_TYPE: u32 = 17;
    pub const TAGS: u32 = 18;
    pub const PRIORITY: u32 = 19;
    pub const BUSINESS_ID: u32 = 20;
    pub const JOB_LEASE_TOKEN: u32 = 21;
    pub const PHYSICAL_TENANT_ID: u32 = 22;
}

/// Bytes that are usually enough for a job.
pub fn size_hint(job: &ActivatedJob) -> usize {
    let documents = job.record.variables.as_msgpack().len() + job.record.custom_headers.0.len();
    384 + documents + documents / 2
}

/// Appends a job to an `ActivateJobsResponse`.
///
/// # Errors
/// As [`write()`].
pub fn write_element(
    job: &ActivatedJob,
    compatibility: Compatibility,
    physical_tenant: &str,
    out: &mut Vec<u8>,
) -> Result<usize, GatewayError> {
    delimited(JOBS, size_hint(job), out, |out| write(job, compatibility, physical_tenant, out))
}

/// Appends an `ActivatedJob` and returns the length of its variables. `compatibility.exact` omits
/// its kind, user task and physical tenant.
///
/// # Errors
/// [`GatewayError::Internal`] when its documents cannot be written as JSON. Part of the job then
/// remains in `out`.
pub fn write(
    ActivatedJob { key, record: job, .. }: &ActivatedJob,
    compatibility: Compatibility,
    physical_tenant: &str,
    out: &mut Vec<u8>,
) -> Result<usize, GatewayError> {
    number(field::KEY, key.0, out);
    string_field(field::TYPE, &job.job_type, out);
    number(field::PROCESS_INSTANCE_KEY, job.process_instance_key, out);
    string_field(field::BPMN_PROCESS_ID, &job.bpmn_process_id, out);
    number(field::PROCESS_DEFINITION_VERSION, job.process_definition_version.into(), out);
    number(field::PROCESS_DEFINITION_KEY, job.process_definition_key, out);
    string_field(field::ELEMENT_ID, &job.element_id, out);
    number(field::ELEMENT_INSTANCE_KEY, job.element_instance_key, out);
    write_document(field::CUSTOM_HEADERS, &job.custom_headers.0, out)?;
    string_field(field::WORKER, &job.worker, out);
    number(field::RETRIES, job.retries.into(), out);
    number(field::DEADLINE, job.deadline, out);
    let variable_bytes = write_document(field::VARIABLES, job.variables.as_msgpack(), out)?;
    string_field(field::TENANT_ID, &job.tenant_id, out);
    if !compatibility.exact {
        if let Some(task) = UserTask::of(job).map_err(unreadable)? {
            message::encode(field::USER_TASK, &user_task(task), out);
        }
        number(field::KIND, kind(&job.job_kind) as i64, out);
        number(
            field::LISTENER_EVENT_TYPE,
            listener_event(&job.job_listener_event_type) as i64,
            out,
        );
    }
    string::encode_repeated(field::TAGS, &job.tags, out);
    number(field::PRIORITY, job.priority.into(), out);
    string_field(field::BUSINESS_ID, &job.business_id, out);
    string_field(field::JOB_LEASE_TOKEN, &job.job_lease_token, out);
    if !compatibility.exact {
        string_field(field::PHYSICAL_TENANT_ID, physical_tenant, out);
    }
    Ok(variable_bytes)
}

/// Appends a field, unless it has its default.
#[inline(always)]
fn number(field: u32, value: i64, out: &mut Vec<u8>) {
    if value != 0 {
        key(field, WireType::Varint, out);
        varint(value.cast_unsigned(), out);
    }
}

#[inline(always)]
fn string_field(field: u32, value: &str, out: &mut Vec<u8>) {
    if !value.is_empty() {
        key(field, WireType::LengthDelimited, out);
        varint(value.len() as u64, out);
        out.extend_from_slice(value.as_bytes());
    }
}

#[inline(always)]
fn key(field: u32, kind: WireType, out: &mut Vec<u8>) {
    varint((field << 3 | kind as u32).into(), out);
}

#[inline(always)]
fn varint(value: u64, out: &mut Vec<u8>) {
    match value {
        ..0x80 => out.push(value as u8),
        _ => long_varint(value, out),
    }
}

/// Reserves capacity once, where prost checks it for each byte.
fn long_varint(mut value: u64, out: &mut Vec<u8>) {
    let start = out.len();
    let mut last = 0;
    out.extend_from_slice(&[0; 10]);
    for (index, byte) in out[start..start + 10].iter_mut().enumerate() {
        if value < 0x80 {
            (*byte, last) = (value as u8, index);
            break;
        }
        (*byte, value) = (value as u8 | 0x80, value >> 7);
    }
    out.truncate(start + last + 1);
}

/// Appends a field with a value as JSON, and returns the length of the JSON.
fn write_document(field: u32, value: &Bytes, out: &mut Vec<u8>) -> Result<usize, GatewayError> {
    delimited(field, value.len(), out, |out| {
        let begin = out.len();
        write_json(value, out).map_err(not_json)?;
        Ok(out.len() - begin)
    })
}

/// Appends a field whose length is known only when it is written. Its content is moved only if that
/// length has more or fewer digits than the `guess`.
fn delimited<T>(
    field: u32,
    guess: usize,
    out: &mut Vec<u8>,
    content: impl FnOnce(&mut Vec<u8>) -> Result<T, GatewayError>,
) -> Result<T, GatewayError> {
    key(field, WireType::LengthDelimited, out);
    let header = out.len()..out.len() + length_delimiter_len(guess);
    out.resize(header.end, 0);
    let written = content(out)?;
    let length = out.len() - header.end;
    if length_delimiter_len(length) != header.len() {
        out.splice(header.clone(), std::iter::repeat_n(0, length_delimiter_len(length)));
    }
    encode_varint(length as u64, &mut &mut out[header.start..]);
    Ok(written)
}

fn unreadable(error: DecodeError) -> GatewayError {
    GatewayError::Internal(format!("unreadable headers of a job: {error}"))
}

fn user_task(task: UserTask) -> pb::UserTaskProperties {
    pb::UserTaskProperties {
        action: task.action,
        assignee: task.assignee,
        candidate_groups: task.candidate_groups,
        candidate_users: task.candidate_users,
        changed_attributes: task.changed_attributes,
        due_date: task.due_date,
        follow_up_date: task.follow_up_date,
        form_key: task.form_key,
        priority: task.priority,
        user_task_key: task.user_task_key,
    }
}

fn kind(name: &str) -> JobKind {
    JobKind::from_str_name(name).unwrap_or(JobKind::BpmnElement)
}

fn listener_event(name: &str) -> ListenerEventType {
    ListenerEventType::from_str_name(name).unwrap_or(ListenerEventType::Unspecified)
}

#[cfg(test)]
mod tests {
    use prost::Message as _;

    use super::super::document::variables;
    use super::*;
    use beegate_model::Key;
    use beegate_wire::record::{JobRecord, RawValue};

    #[test]
    fn write_produces_the_same_bytes_as_prost() {
        let headers = r#"{"io.camunda.zeebe:action":"claim"}"#;
        for large in (0..64).map(|bits| 1_i64 << bits).chain([-1, 0, 127]) {
            let record = JobRecord {
                job_type: "t".repeat(200).into(),
                process_instance_key: large,
                bpmn_process_id: "process".into(),
                process_definition_version: -1,
                process_definition_key: 6,
                element_id: "element".into(),
                element_instance_key: 8,
                custom_headers: RawValue(variables(headers).unwrap().as_msgpack().clone()),
                worker: "worker".into(),
                retries: 11,
                deadline: 12,
                job_kind: "TASK_LISTENER".into(),
                job_listener_event_type: "BEFORE_ALL".into(),
                tags: vec!["a".to_owned(), String::new()],
                priority: -19,
                business_id: "order".to_owned(),
                job_lease_token: "token".to_owned(),
                ..Default::default()
            };
            let action = Some("claim".to_owned());
            // No `..Default::default()`, so that a new field cannot be overlooked.
            let expected = pb::ActivatedJob {
                key: 1,
                r#type: "t".repeat(200),
                process_instance_key: large,
                bpmn_process_id: "process".to_owned(),
                process_definition_version: -1,
                process_definition_key: 6,
                element_id: "element".to_owned(),
                element_instance_key: 8,
                custom_headers: headers.to_owned(),
                worker: "worker".to_owned(),
                retries: 11,
                deadline: 12,
                variables: "{}".to_owned(),
                tenant_id: "<default>".to_owned(),
                user_task: Some(pb::UserTaskProperties { action, ..Default::default() }),
                kind: JobKind::TaskListener.into(),
                listener_event_type: ListenerEventType::BeforeAll.into(),
                tags: vec!["a".to_owned(), String::new()],
                priority: -19,
                business_id: "order".to_owned(),
                job_lease_token: Some("token".to_owned()),
                physical_tenant_id: "east".to_owned(),
            };
            let job = ActivatedJob::new(Key(1), record);
            let mut out = Vec::new();
            write(&job, Compatibility { exact: false }, "east", &mut out).unwrap();
            assert_eq!(out, expected.encode_to_vec());
        }
    }

    #[test]
    fn lengths_are_right_where_their_encoding_grows() {
        let documents = (0..200).chain(10_600..10_700).chain(16_300..16_400);
        let documents: Vec<_> =
            documents.map(|size| format!(r#"{{"a":"{}"}}"#, "x".repeat(size))).collect();
        let mut out = Vec::new();
        for json in &documents {
            let record = JobRecord { variables: variables(json).unwrap(), ..Default::default() };
            let job = ActivatedJob::new(Key(7), record);
            let written =
                write_element(&job, Compatibility { exact: false }, "east", &mut out).unwrap();
            assert_eq!(written, json.len());
        }
        let read = pb::ActivateJobsResponse::decode(&*out).unwrap();
        assert_eq!(read.encoded_len(), out.len());
        assert!(read.jobs.iter().map(|job| &job.variables).eq(&documents));
        assert!(read.jobs.iter().all(|job| job.key == 7 && job.custom_headers == "{}"));
    }
}
