//! Commands of the simulated clients, and accessors for the jobs they receive.

use std::collections::BTreeMap;

use beegate_model::{
    ActivateJobs, Command, CommandKind, DEFAULT_TENANT, Frontend, Key, PartitionId, Route,
    StreamJobs,
};
use beegate_wire::record::{
    AuthInfo, Binary, DeploymentRecord, DeploymentResource, Document, JobRecord,
    ProcessInstanceCreationRecord, ProcessInstanceRecord, Record,
};
use bytes::Bytes;
use harness::models::{self, end, flows, mapped_task, start};

/// A process with one task whose job type is the process id.
fn process(id: &str, tag: u64) -> String {
    let headers = format!(
        r#"<zeebe:taskHeaders><zeebe:header key="tag" value="{tag}"/></zeebe:taskHeaders>"#
    );
    let body =
        [start("start"), mapped_task("task", id, &headers), end("end"), flows("start>task>end")];
    models::process(id, &body.concat())
}

fn command(kind: CommandKind, key: Key, route: Route, record: &impl Record) -> Command {
    Command {
        kind,
        key,
        transport_retry: route != Route::Creation,
        route,
        operation_reference: None,
        value: record.to_bytes(),
        authorization: AuthInfo::anonymous(),
        requirement: None,
        timeout: None,
    }
}

/// Deploys the process `id`. Each of its jobs carries `tag`. A restarted broker reuses keys, so the
/// tag distinguishes its jobs from earlier ones.
pub fn deploy(id: &str, tag: u64) -> Command {
    let resource_name = format!("{id}.bpmn");
    let resource = Binary(Bytes::from(process(id, tag)));
    let record = DeploymentRecord {
        resources: vec![DeploymentResource { resource_name, resource }],
        ..Default::default()
    };
    let route = Route::Partition(PartitionId::DEPLOYMENT);
    command(CommandKind::Deploy, Key::NONE, route, &record)
}

/// Creates an instance of `id` with the variable `n`.
pub fn create(id: &str, n: u64) -> Command {
    let mut variables = b"\x81\xa1n\xcf".to_vec();
    variables.extend_from_slice(&n.to_be_bytes());
    let record = ProcessInstanceCreationRecord {
        bpmn_process_id: id.to_owned(),
        variables: Document::from_msgpack(variables.into()).expect("a map"),
        ..Default::default()
    };
    command(CommandKind::CreateProcessInstance, Key::NONE, Route::Creation, &record)
}

/// Completes a job.
pub fn complete(job: Key) -> Command {
    command(CommandKind::CompleteJob, job, Route::Key(job), &JobRecord::default())
}

/// Fails a job.
pub fn fail(job: Key, retries: i32) -> Command {
    command(
        CommandKind::FailJob,
        job,
        Route::Key(job),
        &JobRecord { retries, ..Default::default() },
    )
}

/// Gives a job a new timeout.
pub fn extend(job: Key, timeout: i64) -> Command {
    let record = JobRecord { timeout, ..Default::default() };
    command(CommandKind::UpdateJobTimeout, job, Route::Key(job), &record)
}

/// Changes one `attribute` of a job, as REST does: its retries to 1, or its timeout to 0.
pub fn update(job: Key, attribute: &str) -> Command {
    let changed_attributes = vec![attribute.to_owned()];
    let record = JobRecord { retries: 1, timeout: 0, changed_attributes, ..Default::default() };
    command(CommandKind::UpdateJob, job, Route::Key(job), &record)
}

/// Cancels an instance.
pub fn cancel(instance: Key) -> Command {
    let record = ProcessInstanceRecord::default();
    command(CommandKind::CancelProcessInstance, instance, Route::Key(instance), &record)
}

/// Polls for jobs of this type.
pub fn poll(job_type: &str, lock_ms: i64, wait_ms: i64) -> ActivateJobs {
    ActivateJobs {
        frontend: Frontend::Grpc,
        job_type: job_type.to_owned(),
        worker: "poller".to_owned(),
        timeout_ms: lock_ms,
        max_jobs: 5,
        extra_properties: Vec::new(),
        fetch_variables: Vec::new(),
        tenant_ids: vec![DEFAULT_TENANT.to_owned()],
        request_timeout_ms: wait_ms,
        authorization: AuthInfo::anonymous(),
        requirement: None,
    }
}

/// Streams jobs of this type.
pub fn stream(job_type: &str, lock_ms: i64) -> StreamJobs {
    StreamJobs {
        extra_properties: Vec::new(),
        job_type: job_type.to_owned(),
        worker: "streamer".to_owned(),
        timeout_ms: lock_ms,
        fetch_variables: Vec::new(),
        tenant_ids: vec![DEFAULT_TENANT.to_owned()],
        authorization: AuthInfo::anonymous(),
        requirement: None,
    }
}

/// The variable `n` of a job.
pub fn number(job: &JobRecord) -> u64 {
    let variables: BTreeMap<String, u64> =
        rmp_serde::from_slice(job.variables.as_msgpack()).expect("numbers by name");
    variables["n"]
}

/// The tag of the deployment that a job belongs to.
pub fn tag(job: &JobRecord) -> u64 {
    let headers: BTreeMap<String, String> =
        rmp_serde::from_slice(&job.custom_headers.0).expect("texts by name");
    headers["tag"].parse().expect("a number")
}
