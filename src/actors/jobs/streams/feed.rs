//! Polling on behalf of a job stream.
//!
//! A broker pushes a job when it becomes activatable, at its own pace, and never again. So a stream
//! that a rule covers is not registered at the brokers, and gets its jobs from polls, which obey
//! the rules. After the rule has ended, polls deliver the backlog beside the pushes.

use std::future::poll_fn;
use std::time::Duration;

use tokio::task::JoinHandle;

use crate::jobs::polling;
use crate::jobs::queue::{CallerLeft, DeliveryQueue, JobCaller};
use crate::jobs::tenants;
use crate::shared::Shared;
use beegate_model::{ActivateJobs, Frontend, StreamJobs};
use beegate_routing::job_rules::Gate;
use beegate_runtime::task;

/// Maximum number of jobs per poll. The next poll starts when the connection has taken them.
const BATCH: usize = 32;
const POLL_TIMEOUT_MS: i64 = 10_000;
/// The pause after a poll without jobs, which may have failed at once.
const PAUSE: Duration = Duration::from_millis(250);

/// Whether a rule covers the stream.
pub(super) fn is_restricted(gate: &Gate, stream: &StreamJobs) -> bool {
    let StreamJobs { job_type, tenant_ids, extra_properties, authorization, .. } = stream;
    gate.restricts(job_type, &tenants::effective(tenant_ids, extra_properties, authorization))
}

/// Polls for one client until it is dropped or no longer needed.
#[derive(Debug)]
pub(super) struct Feed(JoinHandle<()>);

impl Drop for Feed {
    fn drop(&mut self) {
        self.0.abort();
    }
}

/// Cancels a poll when it is dropped, which returns the jobs queued for it.
struct OpenPoll<'a>(DeliveryQueue, &'a polling::Shards, &'a str);

impl Drop for OpenPoll<'_> {
    fn drop(&mut self) {
        self.0.cancel(None);
        if !self.0.is_finished() {
            self.1.of(self.2).send(CallerLeft);
        }
    }
}

impl Feed {
    pub(super) fn start(
        shared: &Shared,
        polls: &polling::Shards,
        stream: &StreamJobs,
        client: &JobCaller,
    ) -> Self {
        let (shared, polls, stream) = (shared.clone(), polls.clone(), stream.clone());
        let (batch, client) = (client.capacity().min(BATCH), client.queue().clone());
        Self(task::spawn_local(async move {
            while !client.is_cancelled() {
                if poll(&polls, request(&stream, batch), &client).await {
                    continue;
                }
                let gate = shared.job_rules().gate(shared.group());
                let now = shared.clock().now();
                if !is_restricted(&gate, &stream) && !gate.may_have_backlog(&stream.job_type, now) {
                    return;
                }
                tokio::time::sleep(PAUSE).await;
            }
        }))
    }

    pub(super) fn is_running(&self) -> bool {
        !self.0.is_finished()
    }
}

fn request(stream: &StreamJobs, max_jobs: usize) -> ActivateJobs {
    let stream = stream.clone();
    ActivateJobs {
        frontend: Frontend::Grpc,
        job_type: stream.job_type,
        worker: stream.worker,
        timeout_ms: stream.timeout_ms,
        max_jobs: max_jobs as i32,
        extra_properties: stream.extra_properties,
        fetch_variables: stream.fetch_variables,
        tenant_ids: stream.tenant_ids,
        request_timeout_ms: POLL_TIMEOUT_MS,
        authorization: stream.authorization,
        max_response_bytes: None,
    }
}

/// Passes the jobs of one poll to the client. Returns whether there were any.
async fn poll(polls: &polling::Shards, request: ActivateJobs, client: &DeliveryQueue) -> bool {
    let (job_type, mut found) = (request.job_type.clone(), false);
    let open = OpenPoll(DeliveryQueue::default(), polls, &job_type);
    polls.activate(request, None, open.0.clone());
    while let Some(next) = poll_fn(|context| open.0.poll_next(context)).await {
        match next {
            Ok(delivery) => {
                found = true;
                client.push(delivery, usize::MAX);
            }
            Err(error) => {
                log::debug!("event=stream_poll_failed type={job_type:?} cause=\"{error}\"")
            }
        }
    }
    found
}
