//! Workers that poll and stream at both gateways, and record each job that they get.

use std::sync::Arc;

use beegate_proto::gateway as pb;
use reqwest::Method;
use serde::Deserialize;
use serde_json::json;
use tokio_util::task::TaskTracker;

use super::calls::{Clients, Failure, fetch, in_time};
use super::cluster::Port;
use super::history::{
    Command, GATEWAYS, JOB_TIMEOUT, Job, Outcome, RETRIES, Response, Span, Time, Variables, now,
};
use super::load::sleep;
use super::models::{LAST, LIMITED, PAUSED, POLLED, PROTECTED, PUSHED};

const BATCH: i32 = 8;
const POLL_MILLIS: i64 = 5_000;
/// The system behind the protected type is down for the first part of each period.
const OUTAGE: Time = 20_000;
const OUTAGE_PERIOD: Time = 25_000;

#[derive(Clone, Copy, Debug)]
enum Mode {
    GrpcPoll,
    RestPoll,
    Stream,
}

const WORKERS: [(&str, Mode); 11] = [
    (POLLED, Mode::GrpcPoll),
    (POLLED, Mode::RestPoll),
    (PUSHED, Mode::Stream),
    (LAST, Mode::Stream),
    (LAST, Mode::RestPoll),
    (LIMITED, Mode::Stream),
    (LIMITED, Mode::GrpcPoll),
    (PAUSED, Mode::Stream),
    (PAUSED, Mode::RestPoll),
    (PROTECTED, Mode::Stream),
    (PROTECTED, Mode::RestPoll),
];

/// Starts the workers, which run as long as the runtime. `tasks` gets their work on jobs.
pub fn start(clients: &Arc<Clients>, tasks: &TaskTracker) {
    for gateway in 0..GATEWAYS {
        for (job_type, mode) in WORKERS {
            let clients = Arc::clone(clients);
            let tasks = tasks.clone();
            let name = format!("{mode:?}-{gateway}");
            tokio::spawn(Worker { clients, tasks, name, gateway, job_type }.run(mode));
        }
    }
}

#[derive(Deserialize)]
struct RestJobs {
    jobs: Vec<RestJob>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct RestJob {
    job_key: String,
    process_instance_key: String,
    deadline: Time,
    retries: i32,
    variables: Variables,
}

struct Worker {
    clients: Arc<Clients>,
    tasks: TaskTracker,
    name: String,
    gateway: u16,
    job_type: &'static str,
}

impl Worker {
    async fn run(self, mode: Mode) {
        let command = Command::Activate { job_type: self.job_type };
        loop {
            let call = |_| self.activate(mode);
            let response = self.clients.record(self.gateway, &self.name, &command, call).await;
            sleep(if response.outcome == Outcome::Accepted { 20 } else { 500 }).await;
        }
    }

    async fn activate(&self, mode: Mode) -> Result<Response, Failure> {
        match mode {
            Mode::GrpcPoll => in_time(self.poll_grpc()).await?,
            Mode::RestPoll => in_time(self.poll_rest()).await?,
            Mode::Stream => self.stream().await?,
        }
        Ok(Response::of(Outcome::Accepted))
    }

    async fn poll_grpc(&self) -> Result<(), Failure> {
        let request = pb::ActivateJobsRequest {
            r#type: self.job_type.to_owned(),
            worker: self.name.clone(),
            timeout: JOB_TIMEOUT,
            max_jobs_to_activate: BATCH,
            request_timeout: POLL_MILLIS,
            ..Default::default()
        };
        let mut batches = self.clients.grpc(self.gateway).activate_jobs(request).await?;
        while let Some(batch) = batches.get_mut().message().await? {
            batch.jobs.iter().try_for_each(|job| self.take_grpc(job))?;
        }
        Ok(())
    }

    async fn stream(&self) -> Result<(), Failure> {
        let request = pb::StreamActivatedJobsRequest {
            r#type: self.job_type.to_owned(),
            worker: self.name.clone(),
            timeout: JOB_TIMEOUT,
            ..Default::default()
        };
        let mut jobs = self.clients.grpc(self.gateway).stream_activated_jobs(request).await?;
        while let Some(job) = jobs.get_mut().message().await? {
            self.take_grpc(&job)?;
        }
        Ok(())
    }

    async fn poll_rest(&self) -> Result<(), Failure> {
        let body = json!({
            "type": self.job_type, "worker": self.name, "timeout": JOB_TIMEOUT,
            "maxJobsToActivate": BATCH, "requestTimeout": POLL_MILLIS,
        });
        let request =
            self.clients.request(Method::POST, self.gateway, Port::Rest, "/v2/jobs/activation");
        let RestJobs { jobs } = serde_json::from_str(&fetch(request.json(&body)).await?)?;
        for job in jobs {
            let key = serde_json::from_str(&job.job_key)?;
            let instance = serde_json::from_str(&job.process_instance_key)?;
            self.take(key, instance, job.deadline, job.retries, job.variables);
        }
        Ok(())
    }

    fn take_grpc(&self, job: &pb::ActivatedJob) -> Result<(), Failure> {
        let variables = serde_json::from_str(&job.variables)?;
        self.take(job.key, job.process_instance_key, job.deadline, job.retries, variables);
        Ok(())
    }

    fn take(&self, key: i64, instance: i64, deadline: Time, retries: i32, variables: Variables) {
        let Self { gateway, job_type, .. } = *self;
        let activated = deadline - JOB_TIMEOUT;
        let work = Span::since(now());
        let job = Job { key, job_type, instance, retries, variables, gateway, activated, work };
        self.tasks.spawn(work_on(Arc::clone(&self.clients), job));
    }
}

async fn work_on(clients: Arc<Clients>, mut job: Job) {
    if job.job_type == LIMITED || (job.job_type != LAST && rand::random_bool(0.25)) {
        sleep(3_000).await;
    }
    job.work.end = now();
    clients.history.lock().jobs.push(job.clone());
    let has_outages = job.job_type == PROTECTED && clients.history.lock().rules_lifted == 0;
    let is_down = has_outages && now() % OUTAGE_PERIOD < OUTAGE;
    // A late failure could end the lock of the job's next worker.
    if (is_down || rand::random_bool(0.05)) && now() < job.activated + JOB_TIMEOUT / 3 {
        // A fault can keep a breaker closed, and an incident would keep the instance from ending.
        let retries = if is_down { (job.retries - 1).max(1) } else { RETRIES };
        clients.send(&job.variables.id, &Command::Fail { job: job.key, retries }).await;
        return;
    }
    let command = Command::Complete { job: job.key, job_type: job.job_type };
    for _ in 0..4 {
        let response = clients.send(&job.variables.id, &command).await;
        if !matches!(response.outcome, Outcome::Refused | Outcome::NotConnected) {
            break;
        }
    }
}
