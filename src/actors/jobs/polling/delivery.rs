//! The delivery of activated jobs to the client of a poll.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use super::activated::{Activated, split_front};
use super::actor::{ActivationParts, Progress};
use crate::jobs::delivery::{Delivered, JobDelivery};
use crate::jobs::job_return::JobReturn;
use beegate_jobs::long_poll::PollId;
use beegate_jobs::workers::{Watch, WorkerRef};
use beegate_model::ActivateJobs;

impl Activated {
    /// Removes the next `count` jobs, for the client of a poll.
    pub(super) fn for_client(
        &mut self,
        count: usize,
        (poll, request): (PollId, &ActivateJobs),
        parts: &Arc<ActivationParts>,
    ) -> JobDelivery {
        let jobs = split_front(&mut self.jobs, count);
        let mut slots = split_front(&mut self.slots, count).into_iter();
        let ActivateJobs { job_type, worker: name, .. } = request;
        let worker = WorkerRef { physical_tenant: parts.shared.physical_tenant(), job_type, name };
        let watched = |job| (job, slots.next().and_then(|slots| Watch::new(None, slots)));
        parts.shared.workers().activated(worker, jobs.iter().map(watched), self.lock.timeout);

        let returns: Vec<_> = jobs.iter().map(|job| JobReturn::new(job, self.lock)).collect();
        let owner = Arc::clone(parts);
        let settle = move |delivered: Delivered| {
            let is_gone = delivered == Delivered::Nothing;
            let count = owner.returner.settle(&returns, delivered);
            owner.gauges.delivered_jobs.fetch_add(count as u64, Relaxed);
            if is_gone {
                owner.mailbox.send(Progress::Gone { poll });
            }
        };
        let of = jobs.len();
        let mailbox = parts.mailbox.clone();
        let taken = move |count| mailbox.send(Progress::Taken { poll, count, of });
        let mut delivery = JobDelivery::new(jobs, Box::new(settle));
        delivery.charge.clone_from(&self.memory);
        let clock = parts.shared.clock();
        delivery.with_on_taken(Box::new(taken)).until(self.lock.deliver_by(clock.now()), clock)
    }
}
