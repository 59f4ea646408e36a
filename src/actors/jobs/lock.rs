//! What the gateway may still do with an activated job, as its lock runs out (ADR 0008).

use beegate_jobs::job_timing::{DELIVERY_MIN, RETURN_TRANSIT};
use beegate_model::Millis;

/// A broker's lock on a job, on the gateway's monotonic clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct JobLock {
    /// The earliest time at which the broker can have activated the job.
    pub since: Millis,
    /// The job timeout that the worker asked for.
    pub timeout: Millis,
}

impl JobLock {
    /// The last moment at which a worker may get a job that `arrived` here at that time. The wait
    /// for the broker does not count, because the lock may have begun only at its end.
    pub fn deliver_by(self, arrived: Millis) -> Millis {
        arrived + Millis(self.timeout.0 / 4 * 3).max(DELIVERY_MIN)
    }

    /// For how long the gateway may try to return the job; `None` if the command could arrive when
    /// another worker holds it.
    pub fn time_to_return(self, now: Millis) -> Option<Millis> {
        self.time_left(RETURN_TRANSIT, now)
    }

    /// Like [`Self::time_to_return`], for a job that does not fit into a message. Leaving it to a
    /// short timeout would only repeat the activation for ever.
    pub fn time_to_reject(self, now: Millis) -> Option<Millis> {
        self.time_left(RETURN_TRANSIT.min(Millis(self.timeout.0 / 2)), now)
    }

    fn time_left(self, margin: Millis, now: Millis) -> Option<Millis> {
        Some(self.since + self.timeout - margin - now).filter(|left| left.0 > 0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lock(timeout: i64) -> JobLock {
        JobLock { since: Millis(1_000), timeout: Millis(timeout) }
    }

    #[test]
    fn a_return_must_reach_the_broker_before_the_lock_ends() {
        assert_eq!(lock(60_000).time_to_return(Millis(1_000)), Some(Millis(50_000)));
        assert_eq!(lock(60_000).time_to_return(Millis(50_999)), Some(Millis(1)));
        assert_eq!(lock(60_000).time_to_return(Millis(51_000)), None);
        assert_eq!(lock(10_000).time_to_return(Millis(1_000)), None);
        assert!(lock(i64::MAX).time_to_return(Millis(1_000)).is_some());
    }

    #[test]
    fn an_oversized_job_is_rejected_in_the_first_half_of_a_short_timeout() {
        assert_eq!(lock(4_000).time_to_reject(Millis(1_500)), Some(Millis(1_500)));
        assert_eq!(lock(4_000).time_to_reject(Millis(3_000)), None);
        assert_eq!(lock(60_000).time_to_reject(Millis(51_000)), None);
    }

    #[test]
    fn a_job_may_spend_three_quarters_of_its_timeout_in_the_gateway() {
        assert_eq!(lock(60_000).deliver_by(Millis(5_000)), Millis(50_000));
        assert_eq!(lock(1).deliver_by(Millis(5_000)), Millis(5_500));
    }
}
