//! Every command that clients can send, over gRPC and REST.

use std::io::{Read, Write};
use std::net::TcpStream;

use anyhow::{Context, Result, ensure};
use beegate_proto::gateway as pb;
use beegate_proto::gateway::gateway_client::GatewayClient;
use harness::models;
use tokio::runtime::Runtime;
use tokio::task::JoinHandle;
use tonic::metadata::MetadataValue;
use tonic::transport::Channel;
use tonic::{Request, Streaming};

use super::process::TIMEOUT;

/// A key of partition 2.
const KEY: i64 = (2 << 51) + 7;
const PROCESS: &str = "demo";

/// A REST request: the first minor version that supports it, method, path, body, and the value type
/// and intent of its command.
type Case = (u32, &'static str, &'static str, &'static str, &'static str, &'static str);

/// Operations and fields that were added after 8.6.
#[rustfmt::skip]
const NEWER: &[Case] = &[
    (8, "POST", "/v2/jobs/KEY/completion", r#"{"result":{"type":"userTask","corrections":{"assignee":"a","candidateUsers":["u"],"candidateGroups":["g"],"dueDate":"2030-01-01T00:00:00Z","followUpDate":"2030-01-01T00:00:00Z","priority":1}}}"#, "JOB", "COMPLETE"),
    (8, "POST", "/v2/jobs/KEY/completion", r#"{"result":{"type":"userTask","denied":true,"deniedReason":"r"}}"#, "JOB", "COMPLETE"),
    (8, "POST", "/v2/jobs/KEY/completion", r#"{"result":{"type":"adHocSubProcess","activateElements":[{"elementId":"a","variables":{"a":1}}],"isCompletionConditionFulfilled":true,"isCancelRemainingInstances":true}}"#, "JOB", "COMPLETE"),
    (8, "POST", "/v2/process-instances", r#"{"processDefinitionId":"demo","tags":["t"],"startInstructions":[{"elementId":"a"}],"runtimeInstructions":[{"type":"TERMINATE_PROCESS_INSTANCE","afterElementId":"a"}]}"#, "PROCESS_INSTANCE_CREATION", "CREATE"),
    (9, "POST", "/v2/process-instances", r#"{"processDefinitionId":"demo","businessId":"b"}"#, "PROCESS_INSTANCE_CREATION", "CREATE"),
    (7, "POST", "/v2/process-instances/KEY/modification", r#"{"activateInstructions":[{"elementId":"a","variableInstructions":[{"variables":{"a":1},"scopeId":"s"}]}],"terminateInstructions":[{"elementInstanceKey":"KEY"}]}"#, "PROCESS_INSTANCE_MODIFICATION", "MODIFY"),
    (9, "POST", "/v2/process-instances/KEY/modification", r#"{"moveInstructions":[{"sourceElementInstruction":{"sourceType":"byId","sourceElementId":"a"},"targetElementId":"b"}],"terminateInstructions":[{"elementId":"c"}]}"#, "PROCESS_INSTANCE_MODIFICATION", "MODIFY"),
    (9, "POST", "/v2/resources/KEY/deletion", r#"{"deleteHistory":true}"#, "RESOURCE_DELETION", "DELETE"),
    (9, "POST", "/v2/jobs/activation", r#"{"type":"t","timeout":1,"maxJobsToActivate":1,"requestTimeout":-1,"tenantFilter":"ASSIGNED"}"#, "JOB_BATCH", "ACTIVATE"),
    (10, "POST", "/v2/jobs/activation", r#"{"type":"t","timeout":1,"maxJobsToActivate":1,"requestTimeout":-1,"withLease":true}"#, "JOB_BATCH", "ACTIVATE"),
    (10, "POST", "/v2/jobs/KEY/completion", r#"{"businessId":"b","jobLeaseToken":"l"}"#, "JOB", "COMPLETE"),
    (10, "POST", "/v2/messages/publication", r#"{"name":"m","correlationKey":"k","businessId":"b"}"#, "MESSAGE", "PUBLISH"),
    (10, "POST", "/v2/expression/evaluation", r#"{"expression":"=a","scopeKey":"KEY","variables":{"a":1}}"#, "EXPRESSION", "EVALUATE"),
    (10, "POST", "/v2/cluster-variables/global", r#"{"name":"a","value":1,"kind":"JSON","metadata":{"m":1}}"#, "CLUSTER_VARIABLE", "CREATE"),
    (7, "GET", "/v2/resources/KEY", "", "RESOURCE", "FETCH"),
    (8, "POST", "/v2/groups", r#"{"groupId":"a","name":"A"}"#, "GROUP", "CREATE"),
    (8, "PUT", "/v2/groups/a", r#"{"name":"B"}"#, "GROUP", "UPDATE"),
    (8, "PUT", "/v2/groups/a/users/demo", "", "GROUP", "ADD_ENTITY"),
    (8, "DELETE", "/v2/groups/a/users/demo", "", "GROUP", "REMOVE_ENTITY"),
    (8, "DELETE", "/v2/groups/a", "", "GROUP", "DELETE"),
    (8, "POST", "/v2/roles", r#"{"roleId":"a","name":"A"}"#, "ROLE", "CREATE"),
    (8, "PUT", "/v2/roles/a", r#"{"name":"B"}"#, "ROLE", "UPDATE"),
    (8, "PUT", "/v2/roles/a/users/demo", "", "ROLE", "ADD_ENTITY"),
    (8, "DELETE", "/v2/roles/a/users/demo", "", "ROLE", "REMOVE_ENTITY"),
    (8, "DELETE", "/v2/roles/a", "", "ROLE", "DELETE"),
    (8, "POST", "/v2/tenants", r#"{"tenantId":"a","name":"A"}"#, "TENANT", "CREATE"),
    (8, "PUT", "/v2/tenants/a", r#"{"name":"B"}"#, "TENANT", "UPDATE"),
    (8, "PUT", "/v2/tenants/a/users/demo", "", "TENANT", "ADD_ENTITY"),
    (8, "DELETE", "/v2/tenants/a/users/demo", "", "TENANT", "REMOVE_ENTITY"),
    (8, "DELETE", "/v2/tenants/a", "", "TENANT", "DELETE"),
    (8, "POST", "/v2/mapping-rules", r#"{"mappingRuleId":"a","claimName":"c","claimValue":"v","name":"n"}"#, "MAPPING_RULE", "CREATE"),
    (8, "PUT", "/v2/mapping-rules/a", r#"{"claimName":"c","claimValue":"v","name":"n"}"#, "MAPPING_RULE", "UPDATE"),
    (8, "DELETE", "/v2/mapping-rules/a", "", "MAPPING_RULE", "DELETE"),
    (8, "POST", "/v2/authorizations", r#"{"ownerId":"a","ownerType":"USER","resourceId":"*","resourceType":"RESOURCE","permissionTypes":["READ"]}"#, "AUTHORIZATION", "CREATE"),
    (8, "PUT", "/v2/authorizations/KEY", r#"{"ownerId":"a","ownerType":"USER","resourceId":"*","resourceType":"RESOURCE","permissionTypes":["READ"]}"#, "AUTHORIZATION", "UPDATE"),
    (8, "DELETE", "/v2/authorizations/KEY", "", "AUTHORIZATION", "DELETE"),
    (8, "DELETE", "/v2/users/demo", "", "USER", "DELETE"),
    (8, "POST", "/v2/batch-operations/KEY/cancellation", "", "BATCH_OPERATION_LIFECYCLE_MANAGEMENT", "CANCEL"),
    (8, "POST", "/v2/batch-operations/KEY/suspension", "", "BATCH_OPERATION_LIFECYCLE_MANAGEMENT", "SUSPEND"),
    (8, "POST", "/v2/batch-operations/KEY/resumption", "", "BATCH_OPERATION_LIFECYCLE_MANAGEMENT", "RESUME"),
    (8, "POST", "/v2/element-instances/ad-hoc-activities/KEY/activation", r#"{"elements":[{"elementId":"a"}]}"#, "AD_HOC_SUB_PROCESS_INSTRUCTION", "ACTIVATE"),
    (9, "POST", "/v2/cluster-variables/global", r#"{"name":"a","value":1}"#, "CLUSTER_VARIABLE", "CREATE"),
    (9, "PUT", "/v2/cluster-variables/global/a", r#"{"value":2}"#, "CLUSTER_VARIABLE", "UPDATE"),
    (9, "DELETE", "/v2/cluster-variables/global/a", "", "CLUSTER_VARIABLE", "DELETE"),
    (9, "POST", "/v2/global-task-listeners", r#"{"id":"a","type":"t","eventTypes":["creating"]}"#, "GLOBAL_LISTENER", "CREATE"),
    (9, "PUT", "/v2/global-task-listeners/a", r#"{"type":"t","eventTypes":["creating"]}"#, "GLOBAL_LISTENER", "UPDATE"),
    (9, "DELETE", "/v2/global-task-listeners/a", "", "GLOBAL_LISTENER", "DELETE"),
    (9, "POST", "/v2/conditionals/evaluation", r#"{"variables":{"a":1}}"#, "CONDITIONAL_EVALUATION", "EVALUATE"),
    (9, "POST", "/v2/expression/evaluation", r#"{"expression":"=1"}"#, "EXPRESSION", "EVALUATE"),
    (10, "POST", "/v2/process-instances/KEY/suspension", "", "PROCESS_INSTANCE", "SUSPEND"),
    (10, "POST", "/v2/process-instances/KEY/resumption", "", "PROCESS_INSTANCE", "RESUME"),
    (10, "POST", "/v2/process-instances/KEY/business-id-assignment", r#"{"businessId":"b"}"#, "PROCESS_INSTANCE_BUSINESS_ID", "ASSIGN"),
];

/// A client of one gateway.
pub struct Client {
    runtime: Runtime,
    grpc: GatewayClient<Channel>,
    rest: u16,
    /// The physical tenant of its requests.
    tenant: Option<&'static str>,
    /// The value of the Authorization header.
    credentials: Option<String>,
}

/// Sends each request and collects the value type and intent of its command.
macro_rules! calls {
    ($client:ident, $sent:ident, $($rpc:ident($request:expr) => $kind:literal $intent:literal;)*) => {$(
        let mut grpc = $client.grpc.clone();
        let response = $client.runtime.block_on(grpc.$rpc($client.grpc_request($request)));
        response.with_context(|| stringify!($rpc))?;
        $sent.push(($kind.to_owned(), $intent.to_owned()));
    )*};
}

impl Client {
    /// A client of the gateway on these ports.
    pub fn connect(grpc: u16, rest: u16) -> Result<Self> {
        let runtime = Runtime::new()?;
        let grpc = runtime.block_on(GatewayClient::connect(format!("http://127.0.0.1:{grpc}")))?;
        Ok(Self { runtime, grpc, rest, tenant: None, credentials: None })
    }

    /// Addresses this physical tenant.
    pub fn of_tenant(self, tenant: &'static str) -> Self {
        Self { tenant: Some(tenant), ..self }
    }

    /// Sends this Authorization header.
    pub fn with_credentials(self, credentials: &str) -> Self {
        Self { credentials: Some(credentials.to_owned()), ..self }
    }

    /// A gRPC request with the client's metadata.
    fn grpc_request<T>(&self, message: T) -> Request<T> {
        let mut request = Request::new(message);
        if let Some(tenant) = self.tenant {
            let value = MetadataValue::from_static(tenant);
            request.metadata_mut().insert("camunda-physical-tenant", value);
        }
        if let Some(credentials) = &self.credentials {
            let value = credentials.parse().expect("credentials are ASCII");
            request.metadata_mut().insert("authorization", value);
        }
        request
    }

    /// Creates `count` instances.
    pub fn create(&mut self, count: usize, rest: bool) -> Result<()> {
        for _ in 0..count {
            if rest {
                self.call("POST", "/v2/process-instances", r#"{"processDefinitionId":"demo"}"#)?;
            } else {
                let request = self.grpc_request(creation());
                self.runtime.block_on(self.grpc.create_process_instance(request))?;
            }
        }
        Ok(())
    }

    /// Sends every request of 8.6 and returns the value types and intents of their commands.
    pub fn each_command(&mut self) -> Result<Vec<(String, String)>> {
        let mut sent = Vec::new();
        let json = || r#"{"a":1}"#.to_owned();
        calls! { self, sent,
            deploy_resource(pb::DeployResourceRequest {
                resources: vec![pb::Resource { name: "a.bpmn".into(), content: models::process(PROCESS, &models::start("start")).into() }],
                ..Default::default()
            }) => "DEPLOYMENT" "CREATE";
            create_process_instance(creation()) => "PROCESS_INSTANCE_CREATION" "CREATE";
            publish_message(pb::PublishMessageRequest {
                name: "m".into(), correlation_key: "k".into(), time_to_live: 1, ..Default::default()
            }) => "MESSAGE" "PUBLISH";
            broadcast_signal(pb::BroadcastSignalRequest {
                signal_name: "s".into(), ..Default::default()
            }) => "SIGNAL" "BROADCAST";
            evaluate_decision(pb::EvaluateDecisionRequest {
                decision_id: "d".into(), ..Default::default()
            }) => "DECISION_EVALUATION" "EVALUATE";
            complete_job(pb::CompleteJobRequest {
                job_key: KEY, variables: json(), ..Default::default()
            }) => "JOB" "COMPLETE";
            fail_job(pb::FailJobRequest { job_key: KEY, retries: 2, ..Default::default() })
                => "JOB" "FAIL";
            throw_error(pb::ThrowErrorRequest {
                job_key: KEY, error_code: "c".into(), ..Default::default()
            }) => "JOB" "THROW_ERROR";
            update_job_retries(pb::UpdateJobRetriesRequest {
                job_key: KEY, retries: 3, ..Default::default()
            }) => "JOB" "UPDATE_RETRIES";
            update_job_timeout(pb::UpdateJobTimeoutRequest {
                job_key: KEY, timeout: 9_000, ..Default::default()
            }) => "JOB" "UPDATE_TIMEOUT";
            resolve_incident(pb::ResolveIncidentRequest {
                incident_key: KEY, ..Default::default()
            }) => "INCIDENT" "RESOLVE";
            set_variables(pb::SetVariablesRequest {
                element_instance_key: KEY, variables: json(), ..Default::default()
            }) => "VARIABLE_DOCUMENT" "UPDATE";
            cancel_process_instance(pb::CancelProcessInstanceRequest {
                process_instance_key: KEY, ..Default::default()
            }) => "PROCESS_INSTANCE" "CANCEL";
            modify_process_instance(pb::ModifyProcessInstanceRequest {
                process_instance_key: KEY, ..Default::default()
            }) => "PROCESS_INSTANCE_MODIFICATION" "MODIFY";
            migrate_process_instance(pb::MigrateProcessInstanceRequest {
                process_instance_key: KEY,
                migration_plan: Some(pb::migrate_process_instance_request::MigrationPlan {
                    target_process_definition_key: KEY, ..Default::default()
                }),
                ..Default::default()
            }) => "PROCESS_INSTANCE_MIGRATION" "MIGRATE";
            delete_resource(pb::DeleteResourceRequest { resource_key: KEY, ..Default::default() })
                => "RESOURCE_DELETION" "DELETE";
        }
        self.runtime.block_on(self.poll("t", -1))??;
        sent.push(("JOB_BATCH".to_owned(), "ACTIVATE".to_owned()));
        for (method, path, body, kind, intent) in [
            ("PATCH", format!("/v2/jobs/{KEY}"), r#"{"changeset":{"retries":1}}"#, "JOB", "UPDATE"),
            (
                "POST",
                "/v2/messages/correlation".to_owned(),
                r#"{"name":"m","correlationKey":"k"}"#,
                "MESSAGE_CORRELATION",
                "CORRELATE",
            ),
            (
                "POST",
                format!("/v2/user-tasks/{KEY}/assignment"),
                r#"{"assignee":"a"}"#,
                "USER_TASK",
                "ASSIGN",
            ),
            ("POST", format!("/v2/user-tasks/{KEY}/completion"), "{}", "USER_TASK", "COMPLETE"),
            (
                "PATCH",
                format!("/v2/user-tasks/{KEY}"),
                r#"{"changeset":{"priority":1}}"#,
                "USER_TASK",
                "UPDATE",
            ),
            ("PUT", "/v2/clock".to_owned(), r#"{"timestamp":1}"#, "CLOCK", "PIN"),
            ("POST", "/v2/clock/reset".to_owned(), "", "CLOCK", "RESET"),
        ] {
            self.call(method, &path, body)?;
            sent.push((kind.to_owned(), intent.to_owned()));
        }
        Ok(sent)
    }

    /// Like [`Client::each_command`], for the newer requests that brokers of `8.minor` support.
    pub fn newer_commands(&mut self, minor: u32) -> Result<Vec<(String, String)>> {
        let mut sent = Vec::new();
        let key = KEY.to_string();
        for &(since, method, path, body, kind, intent) in NEWER {
            if since <= minor {
                self.call(method, &path.replace("KEY", &key), &body.replace("KEY", &key))?;
                sent.push((kind.to_owned(), intent.to_owned()));
            }
        }
        if minor >= 10 {
            calls! { self, sent,
                update_job_priority(pb::UpdateJobPriorityRequest {
                    job_key: KEY, priority: Some(5), ..Default::default()
                }) => "JOB" "UPDATE";
            }
        }
        Ok(sent)
    }

    /// Sends the requests that brokers of `8.minor` do not support. The gateway must refuse them,
    /// because those brokers would ignore the new properties.
    pub fn unsupported_commands(&self, minor: u32) -> Result<()> {
        let key = KEY.to_string();
        let mut unrefused = Vec::new();
        for (_, method, path, body, ..) in NEWER.iter().filter(|case| case.0 > minor) {
            let (status, response) =
                self.request(method, &path.replace("KEY", &key), &body.replace("KEY", &key))?;
            if !matches!(status, 400..=499 | 501) {
                unrefused.push(format!("{method} {path} {body}: {status} {response}"));
            }
        }
        ensure!(unrefused.is_empty(), "not refused by the gateway:\n{}", unrefused.join("\n"));
        Ok(())
    }

    /// Opens a job stream.
    pub fn stream(&self, job_type: &str) -> Result<Streaming<pb::ActivatedJob>> {
        let request = pb::StreamActivatedJobsRequest {
            r#type: job_type.to_owned(),
            worker: "peers".to_owned(),
            timeout: 10_000,
            tenant_ids: vec!["<default>".to_owned()],
            ..Default::default()
        };
        let request = self.grpc_request(request);
        let opened = self.runtime.block_on(self.grpc.clone().stream_activated_jobs(request))?;
        Ok(opened.into_inner())
    }

    /// Key of the next job.
    pub fn next(&self, jobs: &mut Streaming<pb::ActivatedJob>) -> Result<i64> {
        let next = async { tokio::time::timeout(TIMEOUT, jobs.message()).await };
        let job = self.runtime.block_on(next).context("no job")??;
        Ok(job.context("the stream ended")?.key)
    }

    /// Polls for jobs. `request_timeout` is in milliseconds: 0 for the gateway's default, -1 to
    /// return immediately.
    pub fn poll(
        &self,
        job_type: &str,
        request_timeout: i64,
    ) -> JoinHandle<Result<(), tonic::Status>> {
        let mut grpc = self.grpc.clone();
        let request = self.grpc_request(polling(job_type, request_timeout));
        self.runtime.spawn(async move {
            let mut responses = grpc.activate_jobs(request).await?.into_inner();
            while responses.message().await?.is_some() {}
            Ok(())
        })
    }

    /// Sends a REST request that must succeed.
    fn call(&self, method: &str, path: &str, body: &str) -> Result<()> {
        let (status, body) = self.request(method, path, body)?;
        ensure!(status < 300, "{method} {path}: {status} {body}");
        Ok(())
    }

    /// Sends a REST request and returns the status and body of the response.
    pub fn request(&self, method: &str, path: &str, body: &str) -> Result<(u16, String)> {
        let mut stream = TcpStream::connect(("127.0.0.1", self.rest))?;
        stream.set_read_timeout(Some(TIMEOUT))?;
        let prefix = self.tenant.map_or(String::new(), |it| format!("/physical-tenants/{it}"));
        let credentials = self
            .credentials
            .as_ref()
            .map_or(String::new(), |it| format!("Authorization: {it}\r\n"));
        write!(
            stream,
            "{method} {prefix}{path} HTTP/1.0\r\nHost: localhost\r\n{credentials}\
             Content-Type: application/json\r\nContent-Length: {}\r\n\r\n{body}",
            body.len()
        )?;
        let mut response = String::new();
        stream.read_to_string(&mut response)?;
        let status = response.split_whitespace().nth(1).context("no status line")?.parse()?;
        let (_, body) = response.split_once("\r\n\r\n").context("no end of the headers")?;
        Ok((status, body.to_owned()))
    }
}

fn creation() -> pb::CreateProcessInstanceRequest {
    pb::CreateProcessInstanceRequest {
        bpmn_process_id: PROCESS.to_owned(),
        version: -1,
        ..Default::default()
    }
}

fn polling(job_type: &str, request_timeout: i64) -> pb::ActivateJobsRequest {
    pb::ActivateJobsRequest {
        r#type: job_type.to_owned(),
        worker: "peers".to_owned(),
        timeout: 1_000,
        max_jobs_to_activate: 2,
        request_timeout,
        ..Default::default()
    }
}
