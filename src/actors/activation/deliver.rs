//! Jobs on their way to the client of a poll, and what follows when it has them, or not.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use super::{Activated, ActivationParts, JobActivation, NOT_SENT, Open, Owed, Progress, Why};
use crate::gateway::{ActivatedJob, Delivered, JobDelivery};
use beegate_routing::long_poll::{PollId, Share};

impl JobActivation {
    /// Each poll gets its share, in order; what is left goes back.
    pub(super) fn distribute(&mut self, mut jobs: Activated, shares: &[Share]) {
        for Share { poll, count } in shares {
            if let Some(open) = self.open.get_mut(poll) {
                deliver(&self.parts, *poll, open, jobs.next(*count));
            }
        }
    }
}

/// Sends jobs to the client of a poll.
fn deliver(parts: &Arc<ActivationParts>, poll: PollId, open: &mut Open, jobs: Vec<ActivatedJob>) {
    let owed: Arc<[Owed]> = jobs.iter().map(Owed::from).collect();
    let (parts, mailbox) = (parts.clone(), parts.mailbox.clone());
    let on_unconfirmed = parts.give_back.on_unconfirmed(owed.clone());
    let settle = Box::new(move |delivered| settle(&parts, poll, &owed, delivered));
    let of = jobs.len();
    let taken = Box::new(move |count| mailbox.send(Progress::Taken { poll, count, of }));
    let delivery = JobDelivery::new(jobs, settle).with_on_taken(taken);
    open.caller.send(delivery.with_on_unconfirmed(on_unconfirmed));
    open.caller.may_end_early();
}

/// What became of a delivery: gives back what is owed, and ends the poll of a client that is gone.
/// Runs on the frontend's thread.
fn settle(parts: &ActivationParts, poll: PollId, owed: &[Owed], delivered: Delivered) {
    let count = match delivered {
        Delivered::All => owed.len(),
        Delivered::Except { returned, reason } => {
            // The JVM gateway has one reason and takes no retry (gateway-behaviour §8.1).
            let exact = parts.shared.config().compatibility.exact;
            let count = owed.len().saturating_sub(returned.len());
            for one in returned {
                let Some(job) = owed.get(one.index).map(|job| job.clone().after(one.pause)) else {
                    continue;
                };
                match one.fault.as_ref().filter(|_| !exact) {
                    Some(fault) => parts.give_back.jobs(Why::TooLarge, [job.charged()], fault),
                    None => parts.give_back.jobs(Why::NoRoom, [job], &reason),
                }
            }
            count
        }
        Delivered::Nothing => {
            parts.give_back.jobs(Why::NotSent, owed.iter().cloned(), NOT_SENT);
            parts.mailbox.send(Progress::Gone { poll });
            0
        }
    };
    parts.gauges.delivered_jobs.fetch_add(count as u64, Relaxed);
}
