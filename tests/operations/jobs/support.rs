//! Requests to the admin port, and workers that run in the background.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use beegate_api::grpc::proto as pb;
use harness::process::{Process, complete, creation};
use harness::{Retry, eventually};
use serde_json::Value;
use tokio::task::JoinHandle;

use crate::requests::{request, response};

/// Long enough for a job to reach a worker if nothing held it back.
pub const QUIET: Duration = Duration::from_millis(1_500);
/// The number of instances that [`Process::deploy`] creates, at least.
pub const DEPLOYED: usize = 3;

/// Posts to a path below `/v2`, and returns the status and the body.
pub async fn post(gateway: &Process, path: &str, body: Value) -> (u16, Value) {
    let request = request(&gateway.rest, &format!("POST /v2/{path}"), body);
    response(request.header("user-agent", "test/1")).await
}

/// Sends a request such as `POST /path` to the admin port, and returns the status and the body.
pub async fn admin(gateway: &Process, line: &str, body: Value) -> (u16, Value) {
    response(request(&gateway.admin, line, body)).await
}

/// Changes a rule; `path` is the job type and the action.
pub async fn change(gateway: &Process, method: &str, path: &str, options: Value) -> Value {
    let (status, body) = admin(gateway, &format!("{method} /job-types/{path}"), options).await;
    assert_eq!(status, 200, "{body}");
    body
}

/// Waits until the response of the admin port satisfies `condition`, and returns it.
pub async fn until(gateway: &Process, path: &str, condition: impl Fn(&Value) -> bool) -> Value {
    let mut retry = Retry::default();
    loop {
        let body = gateway.admin_json(path).await;
        if condition(&body) {
            return body;
        }
        retry.pause(&format!("{path} is {body}")).await;
    }
}

/// Waits until a job type has this many open polls and streams.
pub async fn connected(gateway: &Process, job_type: &str, calls: u64) {
    until(gateway, &format!("/workers?job_type={job_type}"), |body| {
        let workers = body["job_types"][0]["workers"].as_array().into_iter().flatten();
        let clients = workers.flat_map(|it| it["clients"].as_array().into_iter().flatten());
        clients.filter_map(|client| client["open_calls"].as_u64()).sum::<u64>() == calls
    })
    .await;
}

/// Waits until the broker pushes jobs to a stream of this gateway.
pub async fn registered(gateway: &Process) {
    until(gateway, "/actors/job-streams", |it| it["observed"]["registrations"][0]["brokers"] == 1)
        .await;
}

pub async fn create(gateway: &Process, process: &str, count: usize) {
    let mut client = gateway.client().await;
    for _ in 0..count {
        client.create_process_instance(creation(process, String::new())).await.expect("creates");
    }
}

/// A worker that completes its jobs. It stops at the first error, which fails the test.
pub struct Worker {
    jobs: Arc<Mutex<Vec<pb::ActivatedJob>>>,
    task: JoinHandle<()>,
}

impl Drop for Worker {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl Worker {
    pub async fn polling(gateway: &Process, request: pb::ActivateJobsRequest) -> Self {
        let mut client = gateway.client().await;
        let jobs = Arc::<Mutex<Vec<_>>>::default();
        let received = Arc::clone(&jobs);
        let task = tokio::spawn(async move {
            loop {
                let mut poll =
                    client.activate_jobs(request.clone()).await.expect("polls").into_inner();
                while let Some(message) = poll.message().await.expect("the poll does not fail") {
                    received.lock().expect("not poisoned").extend(message.jobs.iter().cloned());
                    for job in message.jobs {
                        complete(&mut client, job.key).await.expect("completes");
                    }
                }
            }
        });
        Self { jobs, task }
    }

    pub async fn streaming(gateway: &Process, request: pb::StreamActivatedJobsRequest) -> Self {
        let mut client = gateway.client().await;
        let jobs = Arc::<Mutex<Vec<_>>>::default();
        let received = Arc::clone(&jobs);
        let task = tokio::spawn(async move {
            let mut stream =
                client.stream_activated_jobs(request).await.expect("opens").into_inner();
            while let Some(job) = stream.message().await.expect("the stream does not fail") {
                received.lock().expect("not poisoned").push(job.clone());
                complete(&mut client, job.key).await.expect("completes");
            }
        });
        Self { jobs, task }
    }

    pub fn jobs(&self) -> Vec<pb::ActivatedJob> {
        assert!(!self.task.is_finished(), "the worker saw an error, or its stream ended");
        self.jobs.lock().expect("not poisoned").clone()
    }

    pub fn count(&self) -> usize {
        self.jobs().len()
    }

    pub async fn receives(&self, count: usize) {
        eventually(&format!("the worker has {count} jobs"), || self.count() >= count).await;
    }
}
