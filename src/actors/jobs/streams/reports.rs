//! The reports on one client's jobs, which its actor takes in batches.
//!
//! Deliveries happen on another thread, and each wakeup of the actor is a system call. So, like
//! TCP's window updates, they are announced only when they have freed half of the client's buffer.

use std::fmt;
use std::sync::Arc;

use parking_lot::{Mutex, MutexGuard};

use beegate_jobs::job_streams::{Buffer, Report};
use beegate_jobs::workers::Observer;

/// The reports that the actor has not taken yet.
pub(super) struct Reports {
    pending: Mutex<Pending>,
    buffer: Buffer,
    notify: Box<dyn Fn() + Send + Sync>,
}

#[derive(Default)]
struct Pending {
    report: Report,
    is_announced: bool,
}

impl Reports {
    /// For a client with this buffer. `notify` asks the actor to call [`Self::take`].
    pub fn new(buffer: Buffer, notify: impl Fn() + Send + Sync + 'static) -> Arc<Self> {
        Arc::new(Self { pending: Mutex::default(), buffer, notify: Box::new(notify) })
    }

    /// A job has left the buffer. If it was not delivered, the client may be gone.
    pub fn settled(&self, bytes: usize, is_delivered: bool) {
        let mut pending = self.pending.lock();
        pending.report.freed.jobs += 1;
        pending.report.freed.bytes += bytes;
        let Buffer { jobs, bytes } = pending.report.freed;
        if !is_delivered || jobs >= self.buffer.jobs / 2 || bytes >= self.buffer.bytes / 2 {
            self.announce(pending);
        }
    }

    pub fn take(&self) -> Report {
        std::mem::take(&mut *self.pending.lock()).report
    }

    fn announce(&self, mut pending: MutexGuard<'_, Pending>) {
        if !std::mem::replace(&mut pending.is_announced, true) {
            drop(pending);
            (self.notify)();
        }
    }
}

impl Observer for Reports {
    fn ended(&self, timed_out: bool) {
        let mut pending = self.pending.lock();
        pending.report.ended += 1;
        pending.report.timed_out |= timed_out;
        self.announce(pending);
    }
}

impl fmt::Debug for Reports {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Reports").finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;

    use super::*;

    fn reports() -> (Arc<Reports>, mpsc::Receiver<()>) {
        let (notify, notified) = mpsc::channel();
        (Reports::new(Buffer { jobs: 6, bytes: 100 }, move || notify.send(()).unwrap()), notified)
    }

    #[test]
    fn deliveries_are_announced_once_when_they_free_half_of_the_buffer() {
        let (reports, notified) = reports();
        for (sizes, expected) in [([1, 1, 1, 1], [0, 0, 1, 0]), ([49, 1, 500, 1], [0, 1, 0, 0])] {
            let notifications = sizes.map(|bytes| {
                reports.settled(bytes, true);
                notified.try_iter().count()
            });
            assert_eq!(notifications, expected);
            assert_eq!(reports.take().freed, Buffer { jobs: 4, bytes: sizes.iter().sum() });
        }
    }

    #[test]
    fn a_failed_delivery_and_the_end_of_a_job_are_announced_at_once() {
        let (reports, notified) = reports();
        reports.settled(1, false);
        assert_eq!((notified.try_iter().count(), reports.take().freed.jobs), (1, 1));
        reports.ended(false);
        assert_eq!((notified.try_iter().count(), reports.take().ended), (1, 1));
    }
}
