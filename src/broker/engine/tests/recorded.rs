//! Commands recorded at a JVM broker get the responses recorded there (`tests/vectors/command`).

use std::path::PathBuf;

use bytes::Bytes;
use serde_json::json;

use super::harness::Cluster;
use crate::{Access, CommandInput, Input, RequestId, Response};
use beegate_model::{Key, Millis, RejectionType, ValueType};
use beegate_wire::record::{
    Document, MessageRecord, ProcessInstanceCreationRecord, ProcessInstanceMigrationRecord,
    ProcessInstanceModificationRecord, ProcessInstanceResultRecord, Record, UserTaskRecord,
};

fn vectors() -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../../../tests/vectors/command")
}

/// The fields of a payload after its eight bytes of header: the root block, then the var-data.
struct Payload {
    block: Vec<u8>,
    data: Vec<Bytes>,
}

impl Payload {
    fn read(name: &str) -> Self {
        let text = std::fs::read_to_string(vectors().join(name)).expect("a vector file");
        let bytes = harness::unhex(&text);
        let block_length = usize::from(u16::from_le_bytes([bytes[0], bytes[1]]));
        let (block, mut rest) = bytes[8..].split_at(block_length);
        let mut data = Vec::new();
        while let Some((length, tail)) = rest.split_first_chunk::<4>() {
            let (content, tail) = tail.split_at(u32::from_le_bytes(*length) as usize);
            data.push(Bytes::copy_from_slice(content));
            rest = tail;
        }
        Self { block: block.to_vec(), data }
    }

    fn key(&self) -> Key {
        Key(i64::from_le_bytes(self.block[2..10].try_into().expect("eight bytes")))
    }
}

/// Replays a recorded request and returns the response with the recorded one.
fn replay(cluster: &mut Cluster, name: &str) -> (Response, Payload) {
    let request = Payload::read(&format!("{name}.req.hex"));
    let key = request.key();
    let value = request.data[0].clone();
    replay_for(cluster, name, key, value)
}

/// Replays it for another entity than the recorded one.
fn replay_for(cluster: &mut Cluster, name: &str, key: Key, value: Bytes) -> (Response, Payload) {
    let request = Payload::read(&format!("{name}.req.hex"));
    let id = RequestId(9_999);
    let command = CommandInput {
        request: id,
        value_type: ValueType::from_wire(request.block[10]),
        intent: request.block[11],
        key,
        operation_reference: None,
        access: Access::UNRESTRICTED,
        value,
    };
    cluster.input(1, Input::Command(command));
    let response = cluster.replies.remove(&id).expect("a response");
    (response, Payload::read(&format!("{name}.rsp.hex")))
}

fn with_recorded_processes() -> Cluster {
    let mut cluster = Cluster::new(1);
    for name in ["proc1.bpmn", "proc-quick.bpmn"] {
        let path = vectors().join("resources").join(name);
        cluster.deploy_as(name, &std::fs::read_to_string(path).expect("a process"));
    }
    cluster
}

#[test]
fn rejections_have_the_recorded_type_and_text() {
    let mut cluster = with_recorded_processes();
    for name in [
        "grpc/deploy-resource-invalid",
        "grpc/deploy-resource-empty",
        "grpc/create-process-instance-zero-version",
        "grpc/create-process-instance-not-found",
        "grpc/create-process-instance-invalid-argument",
        "grpc/create-process-instance-invalid-start-instruction",
        "grpc/create-with-result-not-found",
        "grpc/activate-jobs-invalid-type",
        "grpc/activate-jobs-invalid-timeout",
        "grpc/update-job-retries-not-found",
        "grpc/update-job-timeout-not-found",
        "grpc/complete-job-not-found",
        "grpc/throw-error-not-found",
        "grpc/resolve-incident-not-found",
        "grpc/set-variables-not-found",
        "grpc/cancel-process-instance-not-found",
        "grpc/delete-resource-not-found",
        "grpc/modify-process-instance-not-found",
        "grpc/migrate-process-instance-not-found",
        "rest/ut-complete-not-found",
        "rest/create-not-found",
        "rest/set-variables-not-found",
        "rest/cancel-not-found",
        "rest/job-complete-not-found",
        "rest/correlate-not-found",
        "rest/delete-not-found",
        "rest/incident-not-found",
        "raw/tenant-foreign-create",
        "raw/tenant-foreign-correlate",
        "raw/key-other-partition",
    ] {
        let (response, recorded) = replay(&mut cluster, name);
        let Response::Rejection { rejection, reason, key, value_type, intent, .. } = response
        else {
            panic!("{name}: {response:?}")
        };
        assert_eq!(rejection, RejectionType::from_wire(recorded.block[13]), "{name}");
        assert_eq!(reason.as_bytes(), recorded.data[1], "{name}");
        assert_eq!(key, recorded.key(), "{name}");
        assert_eq!(value_type.to_wire(), recorded.block[11], "{name}");
        assert_eq!(intent, recorded.block[12], "{name}");
    }
}

#[test]
fn replies_without_keys_are_the_recorded_bytes() {
    let mut cluster = with_recorded_processes();
    for name in [
        "grpc/activate-jobs-empty.1",
        "grpc/broadcast-signal",
        "grpc/broadcast-signal-unknown",
        "grpc/broadcast-signal-blank",
        "raw/tenant-foreign-activate",
        "raw/tenant-foreign-signal",
        "rest/clock-pin",
        "rest/clock-reset",
    ] {
        let (response, recorded) = replay(&mut cluster, name);
        let Response::Event { value_type, intent, value, .. } = response else {
            panic!("{name}: {response:?}")
        };
        assert_eq!(value_type.to_wire(), recorded.block[11], "{name}");
        assert_eq!(intent, recorded.block[12], "{name}");
        assert_eq!(value, recorded.data[0], "{name}");
    }
}

#[test]
fn publishing_responds_with_the_recorded_bytes() {
    let mut cluster = Cluster::new(1);
    for name in [
        "grpc/publish-message",
        "grpc/publish-message-empty-key",
        "grpc/publish-message-nonascii",
        "rest/publish",
        "rest/publish-min",
        "raw/ok-publish",
        "raw/minimal-props",
        "raw/reordered",
    ] {
        let reply = Payload::read(&format!("{name}.rsp.hex")).data[0].clone();
        let reply = MessageRecord::from_bytes(&reply).expect("a recorded message");
        cluster.now = Millis(reply.deadline - reply.time_to_live);
        let (response, recorded) = replay(&mut cluster, name);
        let Response::Event { value, .. } = response else { panic!("{name}: {response:?}") };
        assert_eq!(value, recorded.data[0], "{name}");
    }
    let (response, recorded) = replay(&mut cluster, "grpc/publish-message-duplicate");
    let Response::Rejection { reason, .. } = response else { panic!("{response:?}") };
    assert_eq!(reason.as_bytes(), recorded.data[1]);
}

#[test]
fn collected_variables_are_the_recorded_bytes() {
    let mut cluster = with_recorded_processes();
    for name in ["grpc/create-with-result", "grpc/create-with-result-fetch"] {
        let (response, recorded) = replay(&mut cluster, name);
        let Response::Event { value_type, intent, value, .. } = response else {
            panic!("{name}: {response:?}")
        };
        assert_eq!(value_type.to_wire(), recorded.block[11], "{name}");
        assert_eq!(intent, recorded.block[12], "{name}");
        let ours = ProcessInstanceResultRecord::from_bytes(&value).expect("a result");
        let theirs = ProcessInstanceResultRecord::from_bytes(&recorded.data[0]).expect("a result");
        assert_eq!(ours.variables, theirs.variables, "{name}");
        assert_eq!(ours.variables.as_msgpack(), theirs.variables.as_msgpack(), "{name}");
    }
}

fn headers(job: &beegate_wire::record::JobRecord) -> serde_json::Value {
    let headers = Document::from_msgpack(job.custom_headers.0.clone()).expect("a map");
    super::harness::json(&headers)
}

#[test]
fn creating_an_instance_responds_with_the_recorded_properties() {
    let mut cluster = with_recorded_processes();
    let (response, recorded) = replay(&mut cluster, "grpc/create-process-instance");
    let Response::Event { value, .. } = response else { panic!("{response:?}") };
    let mut ours = ProcessInstanceCreationRecord::from_bytes(&value).expect("a record");
    let theirs = ProcessInstanceCreationRecord::from_bytes(&recorded.data[0]).expect("a record");
    assert!(ours.process_instance_key > 0);
    ours.process_instance_key = theirs.process_instance_key;
    ours.process_definition_key = theirs.process_definition_key;
    assert_eq!(ours.to_bytes(), recorded.data[0]);
    // The job it created carries the recorded variables in the recorded order.
    let (_, job) = cluster.take(1, "vec-job");
    let batch = Payload::read("grpc/activate-jobs.1.rsp.hex").data[0].clone();
    let batch = beegate_wire::record::JobBatchRecord::from_bytes(&batch).expect("a batch");
    let recorded = &batch.jobs[0];
    assert_eq!(job.variables.as_msgpack(), recorded.variables.as_msgpack());
    // A JVM orders headers by hash; here they stay as they were written.
    assert_eq!(headers(&job), headers(recorded));
    assert_eq!((job.retries, &job.element_id), (recorded.retries, &recorded.element_id));
    assert_eq!(super::harness::json(&job.variables)["i"], json!(1));
}

#[test]
fn user_task_commands_respond_with_the_recorded_properties() {
    let mut cluster = Cluster::new(1);
    let path = vectors().join("resources/proc-ut.bpmn");
    cluster.deploy(&std::fs::read_to_string(path).expect("a process"));
    let instance = cluster.create(1, "proc-ut", json!({}));
    let task = cluster.engines[0].observe().open_user_tasks[0].key;
    // As in Zeebe, where clients derive the key by counting.
    assert_eq!(task.0, instance.0 + 5);
    for name in [
        "rest/ut-assign",
        "rest/ut-assign-default",
        "rest/ut-unassign",
        "rest/ut-claim",
        "rest/ut-update",
        "rest/ut-update-one",
        "rest/ut-complete",
    ] {
        let value = Payload::read(&format!("{name}.req.hex")).data[0].clone();
        let (response, recorded) = replay_for(&mut cluster, name, task, value);
        let Response::Event { value, intent, .. } = response else {
            panic!("{name}: {response:?}")
        };
        assert_eq!(intent, recorded.block[12], "{name}");
        let ours = UserTaskRecord::from_bytes(&value).expect("a record");
        let theirs = UserTaskRecord::from_bytes(&recorded.data[0]).expect("a record");
        let theirs = UserTaskRecord {
            user_task_key: ours.user_task_key,
            process_definition_key: ours.process_definition_key,
            process_instance_key: ours.process_instance_key,
            element_instance_key: ours.element_instance_key,
            creation_timestamp: ours.creation_timestamp,
            ..theirs
        };
        assert_eq!(ours.to_bytes(), theirs.to_bytes(), "{name}");
    }
    cluster.check_empty();
}

#[test]
fn instances_are_modified_and_migrated_as_recorded() {
    let mut cluster = with_recorded_processes();
    let path = vectors().join("resources/proc1b.bpmn");
    let target = cluster.deploy_as("proc1b.bpmn", &std::fs::read_to_string(path).expect("a file"));
    let target = target.processes_metadata[0].process_definition_key;
    let instance = cluster.create(1, "proc1", json!({}));
    let reported = |reason: &str, recorded: &Payload| {
        let key = Payload::key(recorded).to_string();
        assert_eq!(reason.replace(&instance.to_string(), &key).as_bytes(), recorded.data[1]);
    };
    for name in [
        "grpc/modify-process-instance-unknown-element",
        "grpc/modify-process-instance-terminate-not-found",
        "grpc/modify-process-instance",
        "rest/modify",
    ] {
        let value = Payload::read(&format!("{name}.req.hex")).data[0].clone();
        let mut record =
            ProcessInstanceModificationRecord::from_bytes(&value).expect("a modification");
        record.process_instance_key = instance.0;
        let (response, recorded) = replay_for(&mut cluster, name, instance, record.to_bytes());
        match response {
            Response::Rejection { reason, .. } => reported(&reason, &recorded),
            Response::Event { value, intent, .. } => {
                assert_eq!(intent, recorded.block[12], "{name}");
                let ours = ProcessInstanceModificationRecord::from_bytes(&value).expect("a record");
                assert_eq!(ours.activate_instructions[0].ancestor_scope_keys, [instance.0]);
            }
            other => panic!("{name}: {other:?}"),
        }
    }
    for name in ["grpc/migrate-process-instance-unmapped", "grpc/migrate-process-instance"] {
        let value = Payload::read(&format!("{name}.req.hex")).data[0].clone();
        let mut record = ProcessInstanceMigrationRecord::from_bytes(&value).expect("a migration");
        record.process_instance_key = instance.0;
        record.target_process_definition_key = target;
        let (response, recorded) = replay_for(&mut cluster, name, instance, record.to_bytes());
        match response {
            Response::Rejection { reason, .. } => reported(&reason, &recorded),
            Response::Event { intent, .. } => assert_eq!(intent, recorded.block[12], "{name}"),
            other => panic!("{name}: {other:?}"),
        }
    }
}
