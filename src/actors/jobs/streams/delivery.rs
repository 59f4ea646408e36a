//! A pushed job on its way to a client.

use uuid::Uuid;

use crate::jobs::delivery::{ActivatedJob, Delivered, JobDelivery};
use crate::jobs::give_back::{GiveBack, Owed};
use beegate_model::Key;
use beegate_net::Responder;
use beegate_wire::record::JobPush;

/// A broker pushes a job.
#[derive(Debug)]
pub(super) struct Pushed {
    pub stream: Uuid,
    pub job: JobPush,
    /// Its size as it came.
    pub bytes: usize,
    pub responder: Responder,
}

/// `settle` is told once whether the client's transport took the job, and how to give it back.
pub(super) fn delivery(
    job: JobPush,
    give_back: &GiveBack,
    settle: impl FnOnce(bool, Owed) + Send + 'static,
) -> JobDelivery {
    let job = ActivatedJob { key: Key(job.key), record: job.record };
    let owed = Owed::from(&job);
    let on_unconfirmed = give_back.on_unconfirmed([owed.clone()].into());
    let on_delivered = move |delivered| {
        let taken = match delivered {
            Delivered::All => true,
            Delivered::Except { returned, .. } => returned.is_empty(),
            Delivered::Nothing => false,
        };
        settle(taken, owed);
    };
    JobDelivery::new(vec![job], Box::new(on_delivered)).with_on_unconfirmed(on_unconfirmed)
}
