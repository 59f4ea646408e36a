//! The commands that tests send most often.

use super::cluster::Cluster;
use super::records::{creation, deployment, document, done, json, partition_of};
use crate::{RequestId, Response};
use beegate_model::{CommandKind, Key};
use beegate_wire::record::{
    DeploymentRecord, JobBatchRecord, JobRecord, JobResult, MessageRecord,
    ProcessInstanceCreationRecord, ProcessInstanceResultRecord, Record, property_bytes,
    with_properties,
};

impl Cluster {
    pub fn deploy(&mut self, xml: &str) -> DeploymentRecord {
        self.deploy_as("process.bpmn", xml)
    }

    pub fn deploy_as(&mut self, name: &str, xml: &str) -> DeploymentRecord {
        let response = self.call(1, CommandKind::Deploy, Key::NONE, &deployment(&[(name, xml)]));
        done(&response).1
    }

    pub fn create(
        &mut self,
        partition: u16,
        process_id: &str,
        variables: serde_json::Value,
    ) -> Key {
        let record = creation(process_id, variables);
        let kind = CommandKind::CreateProcessInstance;
        let created: ProcessInstanceCreationRecord =
            done(&self.call(partition, kind, Key::NONE, &record)).1;
        Key(created.process_instance_key)
    }

    /// Starts an instance whose result is awaited.
    pub fn start(
        &mut self,
        partition: u16,
        process_id: &str,
        variables: serde_json::Value,
    ) -> RequestId {
        let record = creation(process_id, variables);
        let kind = CommandKind::CreateProcessInstanceWithResult;
        self.send(partition, kind, Key::NONE, record.to_bytes())
    }

    /// The variables of an instance that ended and was awaited.
    pub fn result(&mut self, request: RequestId) -> serde_json::Value {
        let response = self.replies.remove(&request).expect("the instance has ended");
        json(&done::<ProcessInstanceResultRecord>(&response).1.variables)
    }

    pub fn activate(&mut self, partition: u16, job_type: &str, max: i32) -> Vec<(Key, JobRecord)> {
        let batch = JobBatchRecord {
            job_type: job_type.to_owned(),
            worker: "worker".to_owned(),
            timeout: 60_000,
            max_jobs_to_activate: max,
            ..JobBatchRecord::default()
        };
        let response = self.call(partition, CommandKind::ActivateJobs, Key::NONE, &batch);
        let batch: JobBatchRecord = done(&response).1;
        batch.job_keys.into_iter().map(Key).zip(batch.jobs).collect()
    }

    /// Activates the only job of a type.
    pub fn take(&mut self, partition: u16, job_type: &str) -> (Key, JobRecord) {
        let mut jobs = self.activate(partition, job_type, 10);
        assert_eq!(jobs.len(), 1, "jobs of type {job_type}");
        jobs.remove(0)
    }

    pub fn complete(&mut self, job: Key, variables: serde_json::Value) -> Response {
        let record = JobRecord { variables: document(variables), ..JobRecord::default() };
        self.call(partition_of(job), CommandKind::CompleteJob, job, &record)
    }

    /// Completes a job with further properties besides variables.
    pub fn complete_with(
        &mut self,
        job: Key,
        variables: serde_json::Value,
        result: &JobResult,
    ) -> Response {
        let record = JobRecord { variables: document(variables), ..JobRecord::default() };
        let value = with_properties(&record.to_bytes(), &[("result", property_bytes(result))]);
        let value = value.expect("a record");
        let request = self.send(partition_of(job), CommandKind::CompleteJob, job, value);
        self.replies.remove(&request).expect("a reply")
    }

    pub fn fail(&mut self, job: Key, retries: i32, backoff: i64) -> Response {
        let record = JobRecord {
            retries,
            retry_backoff: backoff,
            error_message: "boom".to_owned(),
            ..JobRecord::default()
        };
        self.call(partition_of(job), CommandKind::FailJob, job, &record)
    }

    pub fn publish(
        &mut self,
        partition: u16,
        name: &str,
        correlation_key: &str,
        ttl: i64,
        variables: serde_json::Value,
    ) -> Response {
        let record = MessageRecord {
            name: name.to_owned(),
            correlation_key: correlation_key.to_owned(),
            time_to_live: ttl,
            variables: document(variables),
            ..MessageRecord::default()
        };
        self.call(partition, CommandKind::PublishMessage, Key::NONE, &record)
    }

    pub fn set_variables(
        &mut self,
        scope: Key,
        variables: serde_json::Value,
        local: bool,
    ) -> Response {
        let record = beegate_wire::record::VariableDocumentRecord {
            scope_key: scope.0,
            update_semantics: if local { "LOCAL" } else { "PROPAGATE" }.into(),
            variables: document(variables),
        };
        self.call(partition_of(scope), CommandKind::SetVariables, Key::NONE, &record)
    }

    pub fn resolve(&mut self, incident: Key) -> Response {
        let record = beegate_wire::record::IncidentRecord::default();
        self.call(partition_of(incident), CommandKind::ResolveIncident, incident, &record)
    }

    /// Gives a failed job a retry and resolves its incident.
    pub fn retry(&mut self, job: Key, incident: Key) -> Response {
        let record = JobRecord { retries: 1, ..JobRecord::default() };
        self.call(partition_of(job), CommandKind::UpdateJobRetries, job, &record);
        self.resolve(incident)
    }

    pub fn suspend(&mut self, instance: Key) -> Response {
        let record = beegate_wire::record::ProcessInstanceRecord::default();
        let kind = CommandKind::SuspendProcessInstance;
        self.call(partition_of(instance), kind, instance, &record)
    }

    pub fn resume(&mut self, instance: Key) -> Response {
        let record = beegate_wire::record::ProcessInstanceRecord::default();
        let kind = CommandKind::ResumeProcessInstance;
        self.call(partition_of(instance), kind, instance, &record)
    }

    pub fn cancel(&mut self, instance: Key) -> Response {
        let record = beegate_wire::record::ProcessInstanceRecord::default();
        let kind = CommandKind::CancelProcessInstance;
        self.call(partition_of(instance), kind, instance, &record)
    }

    pub fn throw(&mut self, job: Key, code: &str, variables: serde_json::Value) -> Response {
        let record = JobRecord {
            error_code: code.to_owned(),
            variables: document(variables),
            ..JobRecord::default()
        };
        self.call(partition_of(job), CommandKind::ThrowError, job, &record)
    }

    pub fn delete(&mut self, resource: Key) -> Response {
        let record = beegate_wire::record::ResourceDeletionRecord {
            resource_key: resource.0,
            tenant_id: String::new(),
            ..Default::default()
        };
        self.call(partition_of(resource), CommandKind::DeleteResource, resource, &record)
    }
}
