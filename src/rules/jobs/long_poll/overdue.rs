//! When a poll stops waiting for a partition.
//!
//! Many workers have only one poll, and start its jobs only when it ends. But a poll that leaves
//! early has jobs activated in vain. So it waits for a slow partition, and leaves only one whose
//! last request has timed out. The jobs of a response that nobody awaits go to a waiting poll, or
//! back to the broker.

use super::poll::Request;
use super::scheduler::LongPolls;
use super::types::Output;
use crate::job_timing::{PARTITION_WAIT, STUCK_PARTITION_WAIT};
use beegate_model::Millis;

impl LongPolls {
    /// Lets polls continue without their overdue requests.
    pub(super) fn review_requests(&mut self, now: Millis, out: &mut Vec<Output>) {
        self.review_at = now + STUCK_PARTITION_WAIT;
        let overdue = self.requests.iter().filter(|(_, request)| self.is_overdue(request, now));
        for activation in overdue.map(|(id, _)| *id).collect::<Vec<_>>() {
            let Some(request) = self.requests.get_mut(&activation) else { continue };
            // Otherwise it would keep the slots of a limit from the other partitions.
            let is_stuck = self.stuck.contains(&request.partition);
            request.is_void = is_stuck && request.permit.take().is_some();
            if let Some(queue) = self.queues.get_mut(&request.queue).filter(|_| request.is_void) {
                queue.held_until = Millis(0);
            }
            let Some(id) = request.poll.take() else { continue };
            let Some(poll) = self.polls.get_mut(&id) else { continue };
            poll.release(request);
            let queue = request.queue.clone();
            self.step(id, now, out);
            self.wake(&queue, now, out);
        }
    }

    fn is_overdue(&self, request: &Request, now: Millis) -> bool {
        let Some(poll) = request.poll.and_then(|id| self.polls.get(&id)) else { return false };
        let age = now - request.at;
        if self.stuck.contains(&request.partition) {
            return age >= STUCK_PARTITION_WAIT;
        }
        // The client's deadline is near, and would make it drop the jobs.
        poll.delivered > 0 && now >= poll.ends_by && age.0 >= PARTITION_WAIT.0 / 2
    }
}
