//! The poll that finds a stream's waiting jobs. It goes through the scheduler like any other, and
//! so obeys the job rules.

use crate::jobs::polling::{Activate, Poller, StreamPoller};
use crate::jobs::queue::{DeliveryQueue, JobCaller};
use crate::jobs::{polling, tenants};
use beegate_jobs::job_rules::{Coverage, Gate};
use beegate_jobs::job_timing::STREAM_POLL_TIMEOUT;
use beegate_model::{ActivateJobs, Frontend, StreamJobs};

/// How far rules apply to the stream. A gateway that is cut off takes no pushes either, because it
/// could not complete their jobs.
pub(super) fn coverage(gate: &Gate, stream: &StreamJobs, is_cut_off: bool) -> Coverage {
    let StreamJobs { job_type, tenant_ids, extra_properties, authorization, .. } = stream;
    let tenants = tenants::effective(tenant_ids, extra_properties, authorization);
    match gate.coverage(job_type, &tenants) {
        Coverage::None if is_cut_off => Coverage::SomeTenants,
        coverage => coverage,
    }
}

/// An open poll. Dropping it cancels the poll.
#[derive(Debug)]
pub(super) struct Feed {
    queue: DeliveryQueue,
}

impl Feed {
    pub(super) fn start(
        polls: &polling::Shards,
        params: &StreamJobs,
        max_jobs: usize,
        poller: Box<dyn StreamPoller>,
    ) -> Self {
        let queue = DeliveryQueue::default();
        polls.of(&params.job_type).send(Activate {
            poll: request(params.clone(), max_jobs),
            poller: Poller::Stream(poller),
            caller: JobCaller::new(queue.clone(), 1, polling::KIND),
        });
        Self { queue }
    }
}

impl Drop for Feed {
    fn drop(&mut self) {
        self.queue.cancel(None);
    }
}

fn request(stream: StreamJobs, max_jobs: usize) -> ActivateJobs {
    ActivateJobs {
        frontend: Frontend::Grpc,
        job_type: stream.job_type,
        worker: stream.worker,
        timeout_ms: stream.timeout_ms,
        max_jobs: i32::try_from(max_jobs).unwrap_or(i32::MAX),
        extra_properties: stream.extra_properties,
        fetch_variables: stream.fetch_variables,
        tenant_ids: stream.tenant_ids,
        request_timeout_ms: STREAM_POLL_TIMEOUT.0,
        authorization: stream.authorization,
        requirement: stream.requirement,
    }
}
