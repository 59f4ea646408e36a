//! Reports the end of a job to the stream and the limits that count it.

use std::fmt::Debug;
use std::sync::Arc;

use crate::job_rules::Slots;

/// Follows the jobs of a stream's client.
pub trait Observer: Debug + Send + Sync {
    /// Called once for each job, when it is no longer in progress. It must not block.
    fn ended(&self, timed_out: bool);
}

/// Accompanies a job while its worker is busy with it. Dropping it reports the end.
#[derive(Debug, Default)]
pub struct Watch {
    observer: Option<Arc<dyn Observer>>,
    pub(super) slots: Slots,
    pub(super) timed_out: bool,
}

impl Watch {
    /// Returns `None` for a job that nothing counts.
    pub fn new(observer: Option<Arc<dyn Observer>>, slots: Slots) -> Option<Box<Self>> {
        (observer.is_some() || !slots.is_empty())
            .then(|| Box::new(Self { observer, slots, timed_out: false }))
    }

    pub(super) fn is_of_stream(&self) -> bool {
        self.observer.is_some()
    }
}

impl Drop for Watch {
    fn drop(&mut self) {
        // First, so that the poll that the observer may start finds them free.
        self.slots = Slots::default();
        if let Some(observer) = &self.observer {
            observer.ended(self.timed_out);
        }
    }
}
