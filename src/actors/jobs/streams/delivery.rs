//! The delivery of a pushed job to a client.

use uuid::Uuid;

use crate::jobs::delivery::{ActivatedJob, Delivered, JobDelivery};
use crate::jobs::job_return::{JobReturn, JobReturner};
use beegate_net::Responder;
use beegate_wire::record::JobPush;

/// A job that a broker pushed.
#[derive(Debug)]
pub(super) struct Pushed {
    pub stream: Uuid,
    pub job: JobPush,
    /// Its encoded size.
    pub bytes: usize,
    pub responder: Responder,
}

/// `settle` is called once, with whether the client's transport accepted the job and with what is
/// needed to return it.
pub(super) fn delivery(
    job: ActivatedJob,
    returner: &JobReturner,
    settle: impl FnOnce(bool, JobReturn) + Send + 'static,
) -> JobDelivery {
    let returns = JobReturn::from(&job);
    let on_unconfirmed = returner.on_unconfirmed([returns.clone()].into());
    let on_delivered = move |delivered| {
        let taken = match delivered {
            Delivered::All => true,
            Delivered::Except { returned, .. } => returned.is_empty(),
            Delivered::Nothing => false,
        };
        settle(taken, returns);
    };
    JobDelivery::new(vec![job], Box::new(on_delivered)).with_on_unconfirmed(on_unconfirmed)
}
