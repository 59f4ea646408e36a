//! Every command that clients can send, over gRPC and REST.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use beegate_proto::gateway as pb;
use beegate_proto::gateway::gateway_client::GatewayClient;
use tokio::runtime::Runtime;
use tokio::task::JoinHandle;
use tonic::metadata::MetadataValue;
use tonic::transport::Channel;
use tonic::{Request, Streaming};

/// A key of partition 2.
const KEY: i64 = (2 << 51) + 7;
const PROCESS: &str = "demo";
const MODEL: &[u8] = br#"<definitions xmlns="http://www.omg.org/spec/BPMN/20100524/MODEL"
    targetNamespace="peers"><process id="demo" isExecutable="true"><startEvent id="start"/></process>
    </definitions>"#;

/// What is newer than 8.6: since 8.what, the request, and value type and intent of the command that it becomes.
#[rustfmt::skip]
const NEWER: [(u32, &str, &str, &str, &str, &str); 38] = [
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
    /// The physical tenant that its calls name.
    tenant: Option<&'static str>,
}

/// Sends each request and collects what its command is called.
macro_rules! calls {
    ($client:ident, $sent:ident, $($rpc:ident($request:expr) => $kind:literal $intent:literal;)*) => {$(
        let mut grpc = $client.grpc.clone();
        let answer = $client.runtime.block_on(grpc.$rpc($client.named($request)));
        answer.with_context(|| stringify!($rpc))?;
        $sent.push(($kind.to_owned(), $intent.to_owned()));
    )*};
}

impl Client {
    /// A client of the gateway on these ports.
    pub fn connect(grpc: u16, rest: u16) -> Result<Self> {
        let runtime = Runtime::new()?;
        let grpc = runtime.block_on(GatewayClient::connect(format!("http://127.0.0.1:{grpc}")))?;
        Ok(Self { runtime, grpc, rest, tenant: None })
    }

    /// Names this physical tenant from now on.
    pub fn of_tenant(self, tenant: &'static str) -> Self {
        Self { tenant: Some(tenant), ..self }
    }

    /// The request of a call over gRPC.
    fn named<T>(&self, message: T) -> Request<T> {
        let mut request = Request::new(message);
        if let Some(tenant) = self.tenant {
            let value = MetadataValue::from_static(tenant);
            request.metadata_mut().insert("camunda-physical-tenant", value);
        }
        request
    }

    /// Creates so many instances.
    pub fn create(&mut self, count: usize, rest: bool) -> Result<()> {
        for _ in 0..count {
            if rest {
                self.call("POST", "/v2/process-instances", r#"{"processDefinitionId":"demo"}"#)?;
            } else {
                let request = self.named(creation());
                self.runtime.block_on(self.grpc.create_process_instance(request))?;
            }
        }
        Ok(())
    }

    /// Sends one of each and tells value types and intents of the commands that must come of it.
    pub fn each_command(&mut self) -> Result<Vec<(String, String)>> {
        let mut sent = Vec::new();
        let json = || r#"{"a":1}"#.to_owned();
        calls! { self, sent,
            deploy_resource(pb::DeployResourceRequest {
                resources: vec![pb::Resource { name: "a.bpmn".into(), content: MODEL.into() }],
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

    /// The same for what is newer than 8.6, to brokers of `8.minor`.
    pub fn newer_commands(&mut self, minor: u32) -> Result<Vec<(String, String)>> {
        let mut sent = Vec::new();
        for (since, method, path, body, kind, intent) in NEWER {
            if since <= minor {
                self.call(method, &path.replace("KEY", &KEY.to_string()), body)?;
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

    /// Opens a stream of jobs.
    pub fn stream(&mut self, job_type: &str) -> Result<Streaming<pb::ActivatedJob>> {
        let request = pb::StreamActivatedJobsRequest {
            r#type: job_type.to_owned(),
            worker: "peers".to_owned(),
            timeout: 10_000,
            ..Default::default()
        };
        let request = self.named(request);
        let opened = self.runtime.block_on(self.grpc.stream_activated_jobs(request))?;
        Ok(opened.into_inner())
    }

    /// Key of the next job.
    pub fn next(&self, jobs: &mut Streaming<pb::ActivatedJob>) -> Result<i64> {
        let next = async { tokio::time::timeout(Duration::from_secs(10), jobs.message()).await };
        let job = self.runtime.block_on(next).context("no job")??;
        Ok(job.context("the stream ended")?.key)
    }

    /// A poll for jobs that waits for so many milliseconds: 0 as long as the gateway lets it, -1 not at all.
    pub fn poll(
        &self,
        job_type: &str,
        request_timeout: i64,
    ) -> JoinHandle<Result<(), tonic::Status>> {
        let (mut grpc, request) =
            (self.grpc.clone(), self.named(polling(job_type, request_timeout)));
        self.runtime.spawn(async move {
            let mut answers = grpc.activate_jobs(request).await?.into_inner();
            while answers.message().await?.is_some() {}
            Ok(())
        })
    }

    fn call(&self, method: &str, path: &str, body: &str) -> Result<()> {
        let mut stream = TcpStream::connect(("127.0.0.1", self.rest))?;
        stream.set_read_timeout(Some(Duration::from_secs(20)))?;
        let before = self.tenant.map(|tenant| format!("/physical-tenants/{tenant}"));
        let before = before.unwrap_or_default();
        write!(
            stream,
            "{method} {before}{path} HTTP/1.0\r\nHost: localhost\r\nContent-Type: application/json\r\n\
             Content-Length: {}\r\n\r\n{body}",
            body.len()
        )?;
        let mut answer = String::new();
        stream.read_to_string(&mut answer)?;
        let status = answer.split_whitespace().nth(1).context("no status line")?;
        ensure!(status.starts_with('2'), "{method} {path}: {answer}");
        Ok(())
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
