//! The checks of `--run-process` that cover every partition. Each instance of `process.bpmn` passes
//! a job that is polled, a message, and a job that is pushed.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout_at};
use tonic::{Code, Status};

use super::arguments::VerifyArguments;
use super::call::RETRY_DELAY;
use super::cleanup::{CANCEL, Cleanup, DELETE};
use super::gateway::{Gateway, grpc_failure};
use super::interruption::Interruption;
use super::report::{Finding, Outcome, Report, fail, pass, skip};
use crate::output::listed;
use beegate_model::Key;
use beegate_proto::gateway::deployment::Metadata;
use beegate_proto::gateway::{self as pb, ActivatedJob, TopologyResponse};
use beegate_runtime::clock::whole_millis;

/// The checks of [`Run::check`], in order.
pub(super) const CHECKS: [&str; 6] =
    ["deployment", "creation", "polling", "message", "job-push", "completion"];

const MODEL: &str = include_str!("process.bpmn");
const WORKER: &str = "beegate verify";
/// The element, worker and variables of a pushed job.
const PUSHED: [&str; 3] = ["pushed", WORKER, r#"{"fetched":1}"#];
/// Other clients' instances shift the gateway's round robin, so one per partition may not suffice.
const INSTANCES_PER_PARTITION: usize = 10;
/// How long to wait for pushes before polling for the jobs that are missing.
const PUSH_WINDOW: Duration = Duration::from_secs(1);

/// Job keys by process instance key.
type Jobs = BTreeMap<i64, i64>;

/// One run of the process, and everything that it has created.
pub(super) struct Run<'a> {
    gateway: &'a Gateway,
    topology: &'a TopologyResponse,
    arguments: &'a VerifyArguments,
    /// The process id, unique to this run. It is also the message name and the job types' prefix.
    id: &'a str,
    definition: Option<i64>,
    /// The keys of running instances. An instance's index is its correlation key.
    instances: Vec<i64>,
}

impl<'a> Run<'a> {
    pub(super) fn new(
        gateway: &'a Gateway,
        topology: &'a TopologyResponse,
        arguments: &'a VerifyArguments,
        id: &'a str,
    ) -> Self {
        Self { gateway, topology, arguments, id, definition: None, instances: Vec::new() }
    }

    pub(super) fn is_deployed(&self) -> bool {
        self.definition.is_some()
    }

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
        &mut self,
        report: &mut Report,
        pushes: &mut mpsc::Receiver<Result<ActivatedJob, Status>>,
    ) {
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

    async fn deploy(&mut self) -> Outcome {
        let content = MODEL.replace("PROCESS_ID", self.id).into_bytes().into();
        let request = pb::DeployResourceRequest {
            resources: vec![pb::Resource { name: format!("{}.bpmn", self.id), content }],
            tenant_id: self.arguments.tenant.id(),
        };
        let response = self.gateway.call(self.gateway.grpc().deploy_resource(request)).await;
        let response = response.map_err(|status| grpc_failure("DeployResource", &status))?;
        self.definition = response.deployments.iter().find_map(|one| match &one.metadata {
            Some(Metadata::Process(process)) => Some(process.process_definition_key),
            _ => None,
        });
        let missing =
            || fail("the response names no process", format!("delete {} by hand", self.id));
        self.definition
            .ok_or_else(missing)
            .map(|key| pass(format!("process {}, key {key}", self.id)))
    }

    async fn create(&mut self, interruption: &mut Interruption) -> Outcome {
        let deadline = Instant::now() + self.arguments.wait;
        let mut missing: BTreeSet<i32> = (1..=self.topology.partitions_count).collect();
        let max = missing.len() * INSTANCES_PER_PARTITION;
        let mut error = None;
        while !missing.is_empty() && self.instances.len() < max && Instant::now() < deadline {
            if interruption.has_occurred().await {
                return Ok(skip("interrupted"));
            }
            let request = pb::CreateProcessInstanceRequest {
                process_definition_key: self.definition.unwrap_or_default(),
                variables: format!(
                    r#"{{"correlationKey":"{}","fetched":1}}"#,
                    self.instances.len()
                ),
                tenant_id: self.arguments.tenant.id(),
                ..Default::default()
            };
            match self.gateway.call(self.gateway.grpc().create_process_instance(request)).await {
                Ok(created) => {
                    missing.remove(&partition(created.process_instance_key));
                    self.instances.push(created.process_instance_key);
                }
                // The deployment reaches the other partitions asynchronously.
                Err(status)
                    if matches!(status.code(), Code::NotFound | Code::ResourceExhausted) =>
                {
                    error = Some(status);
                    sleep(RETRY_DELAY).await;
                }
                Err(status) => return Err(grpc_failure("CreateProcessInstance", &status)),
            }
        }
        if missing.is_empty() {
            let (count, partitions) = (self.instances.len(), self.topology.partitions_count);
            return Ok(pass(format!("{count} instances on all {partitions} partitions")));
        }
        let missing = listed(&Vec::from_iter(missing));
        let error = error.map(|status| format!("; last error: {}", status.message()));
        Err(fail(
            format!("no instance was created on partition {missing}{}", error.unwrap_or_default()),
            "check that the gateway reaches these partitions' leaders on port 26501, and that the \
             brokers distribute deployments",
        ))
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
            let request = pb::PublishMessageRequest {
                name: self.id.to_owned(),
                correlation_key: index.to_string(),
                // The subscription may not be open yet.
                time_to_live: whole_millis(self.arguments.wait),
                tenant_id: self.arguments.tenant.id(),
                ..Default::default()
            };
            let response = self.gateway.call(self.gateway.grpc().publish_message(request)).await;
            response.map_err(|status| grpc_failure("PublishMessage", &status))?;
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
        let (mut existing, mut pushed, mut error) = (Jobs::new(), Jobs::new(), None);
        loop {
            match timeout_at(Instant::now() + PUSH_WINDOW, pushes.recv()).await {
                Ok(Some(Ok(job))) => {
                    existing.insert(job.process_instance_key, job.key);
                    pushed.insert(job.process_instance_key, job.key);
                    let found = [&*job.element_id, &*job.worker, &*job.variables];
                    if found != PUSHED {
                        let cause = format!("a pushed job has {found:?}, expected {PUSHED:?}");
                        error = Some(fail(cause, "report it as a bug of the gateway"));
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
            let request = pb::FailJobRequest { job_key, retries: 3, ..Default::default() };
            let response = self.gateway.call(self.gateway.grpc().fail_job(request)).await;
            response.map_err(|status| grpc_failure("FailJob", &status))?;
        }
        Ok(jobs)
    }

    /// Completes the last jobs. An instance that has ended can no longer be cancelled.
    async fn finish(&mut self, jobs: &Jobs) -> Outcome {
        self.complete(jobs).await?;
        let count = self.instances.len();
        match self.cancel_all().await? {
            0 => Ok(pass(format!("all {count} instances ended"))),
            running => Err(fail(
                format!("{running} instances were still running after their last job"),
                "look for global listeners or incidents on the process",
            )),
        }
    }

    /// Hands over the process and the instances that still run.
    pub(super) fn leave_to(self, cleanup: &Cleanup) {
        let instances = self.instances.into_iter().map(|key| (CANCEL, key));
        for (call, key) in self.definition.map(|key| (DELETE, key)).into_iter().chain(instances) {
            cleanup.add(call, key.to_string());
        }
    }

    /// Returns how many instances were still running.
    async fn cancel_all(&mut self) -> Result<usize, Finding> {
        let (mut cancelled, mut failure) = (0, None);
        for process_instance_key in self.instances.clone() {
            let request =
                pb::CancelProcessInstanceRequest { process_instance_key, ..Default::default() };
            match self.gateway.call(self.gateway.grpc().cancel_process_instance(request)).await {
                Ok(_) => cancelled += 1,
                Err(status) if status.code() == Code::NotFound => {}
                Err(status) => {
                    failure = Some(grpc_failure("CancelProcessInstance", &status));
                    continue;
                }
            }
            self.instances.retain(|key| *key != process_instance_key);
        }
        failure.map_or(Ok(cancelled), Err)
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
        let (mut client, mut task) = (self.gateway.grpc(), JoinSet::new());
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
        let request = pb::ActivateJobsRequest {
            r#type: format!("{}-{task}", self.id),
            worker: WORKER.to_owned(),
            timeout: self.job_timeout(),
            max_jobs_to_activate: i32::try_from(self.instances.len()).unwrap_or(i32::MAX),
            request_timeout: -1,
            tenant_ids: self.tenants(),
            ..Default::default()
        };
        let poll = async {
            let mut responses = self.gateway.grpc().activate_jobs(request).await?.into_inner();
            let mut jobs = Jobs::new();
            while let Some(response) = responses.message().await? {
                jobs.extend(response.jobs.iter().map(|job| (job.process_instance_key, job.key)));
            }
            Ok(tonic::Response::new(jobs))
        };
        self.gateway.call(poll).await.map_err(|status| grpc_failure("ActivateJobs", &status))
    }

    async fn complete(&self, jobs: &Jobs) -> Result<(), Finding> {
        for &job_key in jobs.values() {
            let request = pb::CompleteJobRequest { job_key, ..Default::default() };
            let response = self.gateway.call(self.gateway.grpc().complete_job(request)).await;
            response.map_err(|status| grpc_failure("CompleteJob", &status))?;
        }
        Ok(())
    }

    /// The partitions of the instances that have no job in `jobs`.
    fn missing(&self, jobs: &Jobs) -> Vec<i32> {
        let without = self.instances.iter().filter(|instance| !jobs.contains_key(instance));
        without.map(|key| partition(*key)).collect::<BTreeSet<_>>().into_iter().collect()
    }

    fn require_all(&self, jobs: &Jobs, cause: &str, cure: &str) -> Result<(), Finding> {
        let (missing, wait) = (self.missing(jobs), self.arguments.wait);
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

fn partition(key: i64) -> i32 {
    i32::try_from(Key(key).partition_number()).unwrap_or_default()
}
