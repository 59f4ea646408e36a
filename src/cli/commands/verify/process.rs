//! The checks of `--run-process` that cover every partition. Each instance of `process.bpmn` passes
//! a job that is polled, a message, and a job that is pushed.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde_json::{Value, json};
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout_at};
use tonic::Status;

use super::arguments::VerifyArguments;
use super::call::{self, Api, RETRY_DELAY};
use super::cleanup::{Cleanup, await_end};
use super::gateway::{Gateway, grpc_failure};
use super::report::{Finding, Outcome, Report, fail, pass, skip};
use super::table::pattern::text;
use crate::commands::interruption::Interruption;
use crate::error::CallError;
use crate::output::listed;
use beegate_model::{IDEMPOTENCY_VARIABLE, Key};
use beegate_proto::gateway::{self as pb, ActivatedJob, TopologyResponse};
use beegate_runtime::clock::whole_millis;

/// The checks of [`Run::check`], in order.
pub(super) const CHECKS: [&str; 7] =
    ["deployment", "creation", "idempotency", "polling", "message", "job-push", "completion"];

const MODEL: &str = include_str!("process.bpmn");
const WORKER: &str = "beegate verify";
const GATEWAY_BUG: &str = "report it as a bug of the gateway";
/// The element, worker and variables of a pushed job.
const PUSHED: [&str; 3] = ["pushed", WORKER, r#"{"fetched":1}"#];
/// Other clients' instances shift the gateway's round robin, so one per partition may not suffice.
const INSTANCES_PER_PARTITION: usize = 10;
/// How long to wait for pushes before polling for the jobs that are missing.
const PUSH_WINDOW: Duration = Duration::from_secs(1);

/// Job keys by process instance key.
type Jobs = BTreeMap<i64, i64>;

/// One run of the process.
pub(super) struct Run<'a> {
    pub(super) gateway: &'a Gateway,
    pub(super) topology: &'a TopologyResponse,
    pub(super) arguments: &'a VerifyArguments,
    /// The process id, unique to this run. It is also the message name and the job types' prefix.
    pub(super) id: &'a str,
    pub(super) cleanup: &'a Cleanup,
    /// The keys of the instances. An instance's index is its correlation key.
    pub(super) instances: Vec<i64>,
}

impl Run<'_> {
    /// Runs the checks until one fails or the run is interrupted.
    pub(super) async fn check(&mut self, report: &mut Report, interruption: &mut Interruption) {
        // Opened first, because brokers push only to streams that are already registered.
        let (_stream, mut pushes) = self.open_stream();
        // No call that creates something is abandoned, because cleanup needs the key in its response.
        if report.record("deployment", self.deploy().await)
            && report.record("creation", self.create(interruption).await)
        {
            interruption.or(self.advance(report, &mut pushes)).await;
        }
    }

    /// Takes the instances from their first job to their end.
    async fn advance(
        &self,
        report: &mut Report,
        pushes: &mut mpsc::Receiver<Result<ActivatedJob, Status>>,
    ) {
        report.record("idempotency", self.retry_with_key().await);
        if !report.record("polling", self.poll().await) {
            return;
        }
        if let Err(failure) = self.publish().await {
            report.record("message", Err(failure));
            return;
        }
        let (correlated, pushed) = self.receive(pushes).await;
        let cure = "check that the brokers reach each other on port 26502, and that the gateway hashes \
                    correlation keys over the same partitions as they do";
        let message = self.require_all(&correlated, "no message was correlated", cure);
        if !report.record("message", message.map(|()| pass("correlated on every partition"))) {
            return;
        }
        let cure = "check that the brokers can reach the gateway at cluster.advertised_host and \
                    cluster.port, and that no proxy buffers gRPC streams";
        let push = pushed
            .and_then(|jobs| self.require_all(&jobs, "no job was pushed", cure).map(|()| jobs));
        let outcome = push.clone().map(|_| pass("every partition pushed its jobs to a stream"));
        report.record("job-push", outcome);
        if let Ok(jobs) = push {
            report.record("completion", self.finish(&jobs).await);
        }
    }

    async fn try_send(&self, name: &str, request: Value) -> Result<Value, CallError> {
        let request = request.as_object().expect("a request is an object");
        let result = call::send(self.gateway, Api::Grpc, name, request).await;
        self.cleanup.note(name, request, &result);
        result
    }

    async fn send(&self, name: &str, request: Value) -> Result<Value, Finding> {
        self.try_send(name, request).await.map_err(|error| call::failure(name, &error))
    }

    async fn deploy(&self) -> Outcome {
        let content = MODEL.replace("PROCESS_ID", self.id);
        let resource = json!({"name": format!("{}.bpmn", self.id), "content": content});
        let request = json!({"resources": [resource], "tenantId": self.arguments.tenant.id()});
        let response = self.send("DeployResource", request).await?;
        let key = key(&response["deployments"][0]["process"], "processDefinitionKey")?;
        Ok(pass(format!("process {}, key {key}", self.id)))
    }

    async fn create(&mut self, interruption: &mut Interruption) -> Outcome {
        let mut deadline = Instant::now() + self.arguments.wait;
        let mut missing: BTreeSet<i32> = (1..=self.topology.partitions_count).collect();
        let max = missing.len() * INSTANCES_PER_PARTITION;
        let mut error = None;
        while !missing.is_empty() && self.instances.len() < max && Instant::now() < deadline {
            if interruption.has_occurred().await {
                return Ok(skip("interrupted"));
            }
            let request = json!({
                "bpmnProcessId": self.id,
                "version": 1,
                "variables": {"correlationKey": self.instances.len().to_string(), "fetched": 1},
                "tenantId": self.arguments.tenant.id(),
            });
            match self.try_send("CreateProcessInstance", request).await {
                Ok(created) => {
                    let instance = key(&created, "processInstanceKey")?;
                    if missing.remove(&partition(instance)) {
                        deadline = Instant::now() + self.arguments.wait;
                    }
                    self.instances.push(instance);
                }
                // The deployment reaches the other partitions asynchronously.
                Err(early) if early.is_not_found() => {
                    error = Some(format!("; last error: {early}"));
                    sleep(RETRY_DELAY).await;
                }
                Err(error) => return Err(call::failure("CreateProcessInstance", &error)),
            }
        }
        if missing.is_empty() {
            let count = self.instances.len();
            let partitions = self.topology.partitions_count;
            return Ok(pass(format!("{count} instances on all {partitions} partitions")));
        }
        let missing = listed(&Vec::from_iter(missing));
        Err(fail(
            format!("no instance was created on partition {missing}{}", error.unwrap_or_default()),
            "check that the gateway reaches these partitions' leaders on port 26501, and that the \
             brokers distribute deployments",
        ))
    }

    /// Makes the gateway claim a key at the brokers. The command is a message that nothing waits for.
    async fn retry_with_key(&self) -> Outcome {
        let request = json!({
            "name": format!("{}-keyed", self.id),
            "variables": {IDEMPOTENCY_VARIABLE: self.id},
            "tenantId": self.arguments.tenant.id(),
        });
        let first = key(&self.send("PublishMessage", request.clone()).await?, "key")?;
        let retry = key(&self.send("PublishMessage", request).await?, "key")?;
        Ok(match first == retry {
            true => pass("the brokers accepted a key's claim, and a retry got the first response"),
            false => skip("this gateway ignores idempotency keys"),
        })
    }

    async fn poll(&self) -> Outcome {
        let deadline = Instant::now() + self.arguments.wait;
        let mut jobs = Jobs::new();
        while !self.missing(&jobs).is_empty() && Instant::now() < deadline {
            jobs.extend(self.activate("poll").await?);
            sleep(RETRY_DELAY).await;
        }
        let cure = "check that the caller may update instances of this process: jobs are hidden \
                    from other callers";
        self.require_all(&jobs, "no job was activated", cure)?;
        self.complete(&jobs).await?;
        Ok(pass(format!("{} jobs activated and completed", jobs.len())))
    }

    async fn publish(&self) -> Result<(), Finding> {
        for index in 0..self.instances.len() {
            let request = json!({
                "name": self.id,
                "correlationKey": index.to_string(),
                // The subscription may not be open yet.
                "timeToLive": whole_millis(self.arguments.wait),
                "tenantId": self.arguments.tenant.id(),
            });
            self.send("PublishMessage", request).await?;
        }
        Ok(())
    }

    /// Waits for the jobs behind the message. Returns those that exist, which proves correlation,
    /// and those that were pushed.
    async fn receive(
        &self,
        pushes: &mut mpsc::Receiver<Result<ActivatedJob, Status>>,
    ) -> (Jobs, Result<Jobs, Finding>) {
        let deadline = Instant::now() + self.arguments.wait;
        let mut existing = Jobs::new();
        let mut pushed = Jobs::new();
        let mut error = None;
        loop {
            match timeout_at(Instant::now() + PUSH_WINDOW, pushes.recv()).await {
                Ok(Some(Ok(job))) => {
                    existing.insert(job.process_instance_key, job.key);
                    pushed.insert(job.process_instance_key, job.key);
                    let found = [&*job.element_id, &*job.worker, &*job.variables];
                    if found != PUSHED {
                        let cause = format!("a pushed job has {found:?}, expected {PUSHED:?}");
                        error = Some(fail(cause, GATEWAY_BUG));
                    }
                }
                Ok(Some(Err(status))) => error = Some(grpc_failure("StreamActivatedJobs", &status)),
                Ok(None) | Err(_) => match self.requeue().await {
                    Ok(jobs) => existing.extend(jobs),
                    Err(failure) => return (existing, Err(failure)),
                },
            }
            let awaited = if error.is_some() { &existing } else { &pushed };
            if self.missing(awaited).is_empty() || Instant::now() >= deadline {
                return (existing, error.map_or(Ok(pushed), Err));
            }
        }
    }

    /// Activates jobs that were not pushed and fails them with retries left, which makes the broker
    /// offer them to streams again.
    async fn requeue(&self) -> Result<Jobs, Finding> {
        sleep(RETRY_DELAY).await;
        let jobs = self.activate("push").await?;
        for &job_key in jobs.values() {
            self.send("FailJob", json!({"jobKey": job_key, "retries": 3})).await?;
        }
        Ok(jobs)
    }

    async fn finish(&self, jobs: &Jobs) -> Outcome {
        self.complete(jobs).await?;
        for key in &self.instances {
            await_end(self.gateway, &key.to_string(), Instant::now() + self.arguments.wait).await?;
        }
        Ok(pass(format!("all {} instances ended", self.instances.len())))
    }

    /// Opens the job stream in a task, which ends when the returned set is dropped. The JVM gateway
    /// sends no response headers before the first job.
    fn open_stream(&self) -> (JoinSet<()>, mpsc::Receiver<Result<ActivatedJob, Status>>) {
        let request = pb::StreamActivatedJobsRequest {
            r#type: format!("{}-push", self.id),
            worker: WORKER.to_owned(),
            timeout: self.job_timeout(),
            fetch_variable: vec!["fetched".to_owned()],
            tenant_ids: self.tenants(),
            ..Default::default()
        };
        let mut client = self.gateway.grpc();
        let mut task = JoinSet::new();
        let (sender, receiver) = mpsc::channel(64);
        task.spawn(async move {
            let stream = async {
                let mut jobs = client.stream_activated_jobs(request).await?.into_inner();
                while let Some(job) = jobs.message().await? {
                    sender.send(Ok(job)).await.map_err(|_| Status::cancelled("the run is over"))?;
                }
                Err::<(), _>(Status::unavailable("the gateway closed the stream"))
            };
            if let Err(status) = stream.await {
                let _run_is_over = sender.send(Err(status)).await;
            }
        });
        (task, receiver)
    }

    /// Polls once, without waiting, for the jobs of one of the two tasks.
    async fn activate(&self, task: &str) -> Result<Jobs, Finding> {
        let request = json!({
            "type": format!("{}-{task}", self.id),
            "worker": WORKER,
            "timeout": self.job_timeout(),
            "maxJobsToActivate": self.instances.len(),
            "requestTimeout": -1,
            "tenantIds": self.tenants(),
        });
        let response = self.send("ActivateJobs", request).await?;
        let jobs = response["jobs"].as_array().into_iter().flatten();
        jobs.map(|job| Ok((key(job, "processInstanceKey")?, key(job, "key")?))).collect()
    }

    async fn complete(&self, jobs: &Jobs) -> Result<(), Finding> {
        for &job_key in jobs.values() {
            self.send("CompleteJob", json!({"jobKey": job_key})).await?;
        }
        Ok(())
    }

    /// The partitions of the instances that have no job in `jobs`.
    fn missing(&self, jobs: &Jobs) -> Vec<i32> {
        let without = self.instances.iter().filter(|instance| !jobs.contains_key(instance));
        without.map(|key| partition(*key)).collect::<BTreeSet<_>>().into_iter().collect()
    }

    fn require_all(&self, jobs: &Jobs, cause: &str, cure: &str) -> Result<(), Finding> {
        let missing = self.missing(jobs);
        let wait = self.arguments.wait;
        match missing.is_empty() {
            true => Ok(()),
            false => Err(fail(
                format!("{cause} on partition {} within {wait:?}", listed(&missing)),
                cure,
            )),
        }
    }

    /// Long enough that no job times out during a step.
    fn job_timeout(&self) -> i64 {
        whole_millis(self.arguments.wait + Duration::from_secs(60))
    }

    fn tenants(&self) -> Vec<String> {
        self.arguments.tenant.named().into_iter().collect()
    }
}

fn key(response: &Value, name: &str) -> Result<i64, Finding> {
    text(&response[name]).parse().map_err(|_| fail(format!("a response lacks {name}"), GATEWAY_BUG))
}

fn partition(key: i64) -> i32 {
    i32::try_from(Key(key).partition_number()).unwrap_or_default()
}
