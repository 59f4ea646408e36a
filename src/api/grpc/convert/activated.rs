//! Activated jobs as protobuf. Their JSON texts are printed straight into the buffer that is sent.

use bytes::Bytes;
use prost::encoding::{WireType, encode_key, encode_varint};
use prost::{Message as _, length_delimiter_len};

use super::document::not_json;
use crate::call::UserTask;
use crate::grpc::proto as pb;
use beegate_actors::gateway::ActivatedJob;
use beegate_config::Compatibility;
use beegate_error::GatewayError;
use beegate_wire::DecodeError;
use beegate_wire::msgpack::json::write_json;
use pb::activated_job::{JobKind, ListenerEventType};

/// Numbers of fields: one of `ActivateJobsResponse`, two of `ActivatedJob`.
const JOBS: u32 = 1;
const CUSTOM_HEADERS: u32 = 9;
const VARIABLES: u32 = 13;

/// What is left of a job that was written.
pub struct WrittenJob {
    /// All but its headers and variables.
    pub fields: pb::ActivatedJob,
    pub variable_bytes: usize,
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
    job: ActivatedJob,
    compatibility: Compatibility,
    out: &mut Vec<u8>,
) -> Result<WrittenJob, GatewayError> {
    delimited(JOBS, size_hint(&job), out, |out| write(job, compatibility, out))
}

/// Appends an `ActivatedJob`; exactly as of 8.6 it does not say what it is for.
///
/// # Errors
/// [`GatewayError::Internal`] when its documents cannot be written as JSON. A part of it stays in `out`.
pub fn write(
    ActivatedJob { key, record: job }: ActivatedJob,
    compatibility: Compatibility,
    out: &mut Vec<u8>,
) -> Result<WrittenJob, GatewayError> {
    let (kind, listener_event_type, user_task) = match compatibility.exact {
        true => (0, 0, None),
        false => (
            kind(&job.job_kind) as i32,
            listener_event(&job.job_listener_event_type) as i32,
            UserTask::of(&job).map_err(unreadable)?.map(user_task),
        ),
    };
    let fields = pb::ActivatedJob {
        key: key.0,
        r#type: job.job_type,
        process_instance_key: job.process_instance_key,
        bpmn_process_id: job.bpmn_process_id,
        process_definition_version: job.process_definition_version,
        process_definition_key: job.process_definition_key,
        element_id: job.element_id,
        element_instance_key: job.element_instance_key,
        custom_headers: String::new(),
        worker: job.worker,
        retries: job.retries,
        deadline: job.deadline,
        variables: String::new(),
        tenant_id: job.tenant_id,
        user_task,
        kind,
        listener_event_type,
        tags: job.tags,
        priority: job.priority,
        job_lease_token: Some(job.job_lease_token).filter(|token| !token.is_empty()),
    };
    // Empty fields are not encoded, and protobuf takes fields in any order.
    fields.encode_raw(out);
    write_document(CUSTOM_HEADERS, &job.custom_headers.0, out)?;
    let variable_bytes = write_document(VARIABLES, job.variables.as_msgpack(), out)?;
    Ok(WrittenJob { fields, variable_bytes })
}

/// Appends a field with the JSON text of a value; gives the length of the text.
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
    encode_key(field, WireType::LengthDelimited, out);
    let room = out.len()..out.len() + length_delimiter_len(guess);
    out.resize(room.end, 0);
    let written = content(out)?;
    let length = out.len() - room.end;
    if length_delimiter_len(length) != room.len() {
        out.splice(room.clone(), std::iter::repeat_n(0, length_delimiter_len(length)));
    }
    encode_varint(length as u64, &mut &mut out[room.start..]);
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
    use super::super::document::variables;
    use super::*;
    use beegate_model::Key;
    use beegate_wire::record::JobRecord;

    #[test]
    fn write_element_has_the_right_lengths_where_they_get_another_digit() {
        let texts = (0..200).chain(10_600..10_700).chain(16_300..16_400);
        let texts: Vec<_> =
            texts.map(|size| format!(r#"{{"a":"{}"}}"#, "x".repeat(size))).collect();
        let mut out = Vec::new();
        for text in &texts {
            let record = JobRecord { variables: variables(text).unwrap(), ..Default::default() };
            let job = ActivatedJob { key: Key(7), record };
            let written = write_element(job, Compatibility { exact: false }, &mut out).unwrap();
            assert_eq!(written.variable_bytes, text.len());
        }
        let read = pb::ActivateJobsResponse::decode(&*out).unwrap();
        assert_eq!(read.encoded_len(), out.len());
        assert!(read.jobs.iter().map(|job| &job.variables).eq(&texts));
        assert!(read.jobs.iter().all(|job| job.key == 7 && job.custom_headers == "{}"));
    }
}
