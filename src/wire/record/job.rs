//! Jobs, job batches and job streams.

use bytes::Bytes;

use super::ad_hoc::ActivateElement;
use super::auth::AuthInfo;
use super::define::record;
use super::document::{Document, RawValue};
use super::property::{Name, Record as _, Symbol};
use crate::error::DecodeError;
use beegate_model::{Authorization, DEFAULT_TENANT, Release};

record! {
    /// A job: the value of every JOB command, an element of a batch, or the content of a push.
    pub struct JobRecord {
        deadline: i64 = "deadline" or -1;
        timeout: i64 = "timeout" or -1;
        worker: Name = "worker" or Name::default();
        retries: i32 = "retries" or -1;
        retry_backoff: i64 = "retryBackoff" or 0;
        recurring_time: i64 = "recurringTime" or -1;
        job_type: Name = "type" or Name::default();
        custom_headers: RawValue = "customHeaders" or RawValue::default();
        variables: Document = "variables" or Document::empty();
        error_message: String = "errorMessage" or String::new();
        error_code: String = "errorCode" or String::new();
        bpmn_process_id: Name = "bpmnProcessId" or Name::default();
        process_definition_version: i32 = "processDefinitionVersion" or -1;
        process_definition_key: i64 = "processDefinitionKey" or -1;
        process_instance_key: i64 = "processInstanceKey" or -1;
        job_kind: Symbol = "jobKind" or Symbol::Borrowed("BPMN_ELEMENT");
        job_listener_event_type: Symbol = "jobListenerEventType" or Symbol::Borrowed("UNSPECIFIED");
        element_id: Name = "elementId" or Name::default();
        element_instance_key: i64 = "elementInstanceKey" or -1;
        tenant_id: Name = "tenantId" or Name::new_static(DEFAULT_TENANT);
        changed_attributes: Vec<String> = "changedAttributes" or Vec::new();
        + {
            tags: Vec<String> = "tags" or Vec::new();
            root_process_instance_key: i64 = "rootProcessInstanceKey" or -1;
            priority: i32 = "priority" or 0;
            business_id: String = "businessId" or String::new();
            /// Proves the lease of a job. A leased job cannot be completed or failed without it.
            job_lease_token: String = "jobLeaseToken" or String::new();
        }
    }

    /// A request for jobs, and its reply.
    pub struct JobBatchRecord {
        job_type: String = "type";
        worker: String = "worker" or String::new();
        timeout: i64 = "timeout" or -1;
        max_jobs_to_activate: i32 = "maxJobsToActivate" or -1;
        /// Key of the job at the same index of `jobs`.
        job_keys: Vec<i64> = "jobKeys" or Vec::new();
        jobs: Vec<JobRecord> = "jobs" or Vec::new();
        variables: Vec<String> = "variables" or Vec::new();
        truncated: bool = "truncated" or false;
        tenant_ids: Vec<String> = "tenantIds" or Vec::new();
    }

    /// The metadata with which a gateway registers a job stream (command-api §2.8).
    pub struct JobStreamMetadata {
        worker: String = "worker" or String::new();
        timeout: i64 = "timeout" or -1;
        variables: Vec<String> = "variables" or Vec::new();
        tenant_ids: Vec<String> = "tenantIds" or Vec::new();
    }

    /// The metadata for brokers from 8.8 on, which authorize the stream by its claims.
    pub struct CheckedJobStreamMetadata {
        worker: String = "worker" or String::new();
        timeout: i64 = "timeout" or -1;
        variables: Vec<String> = "variables" or Vec::new();
        tenant_ids: Vec<String> = "tenantIds" or Vec::new();
        claims: Document = "claims" or Document::empty();
    }

    /// A pushed job (command-api §2.8).
    pub struct JobPush {
        key: i64 = "key" or -1;
        record: JobRecord = "record" or JobRecord::default();
    }

    /// The part of a job batch or stream that requests a lease token for each job (8.10).
    pub struct Leasing {
        with_lease: bool = "withLease" or false;
    }

    /// The part of a job batch or stream that selects tenants: `PROVIDED` or `ASSIGNED` (8.9).
    pub struct JobTenants {
        tenant_filter: Symbol = "tenantFilter" or Symbol::Borrowed("PROVIDED");
    }

    /// The part of a job completion that [`JobRecord`] omits, to keep activated jobs small.
    pub struct JobCompletion {
        result: JobResult = "result" or JobResult::default();
        /// The business id to assign to the process instance.
        business_id: String = "businessId" or String::new();
    }

    /// The result of a task listener's or an ad-hoc sub-process's job (8.8).
    pub struct JobResult {
        result_type: Symbol = "type" or Symbol::Borrowed("USER_TASK");
        denied: bool = "denied" or false;
        denied_reason: String = "deniedReason" or String::new();
        corrections: JobResultCorrections = "corrections" or JobResultCorrections::default();
        /// The properties of `corrections` that apply. An empty value clears the attribute.
        corrected_attributes: Vec<String> = "correctedAttributes" or Vec::new();
        activate_elements: Vec<ActivateElement> = "activateElements" or Vec::new();
        is_completion_condition_fulfilled: bool = "isCompletionConditionFulfilled" or false;
        is_cancel_remaining_instances: bool = "isCancelRemainingInstances" or false;
    }

    /// A task listener's corrections to a user task.
    pub struct JobResultCorrections {
        assignee: String = "assignee" or String::new();
        due_date: String = "dueDate" or String::new();
        follow_up_date: String = "followUpDate" or String::new();
        candidate_users: Vec<String> = "candidateUsersList" or Vec::new();
        candidate_groups: Vec<String> = "candidateGroupsList" or Vec::new();
        priority: i32 = "priority" or -1;
    }
}

impl JobStreamMetadata {
    /// The metadata as a broker of this release reads it.
    ///
    /// # Errors
    /// The authorization is malformed.
    pub fn for_release(
        self,
        authorization: &Authorization,
        release: Release,
    ) -> Result<Bytes, DecodeError> {
        if release < Release::V8_8 {
            return Ok(self.to_bytes());
        }
        let Self { worker, timeout, variables, tenant_ids } = self;
        let claims = AuthInfo::parse(authorization.for_release(release))?.claims;
        let metadata = CheckedJobStreamMetadata { worker, timeout, variables, tenant_ids, claims };
        Ok(metadata.to_bytes())
    }
}
