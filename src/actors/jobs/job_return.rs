//! Returns undelivered jobs to their broker, so that they do not stay locked until their timeout.
//!
//! A return is a failure with unchanged retries, and a broker accepts that from anybody. So it is
//! sent only while the lock is certainly still ours (ADR 0008).

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use crate::jobs::delivery::{ActivatedJob, Delivered, Returned};
use crate::jobs::lock::JobLock;
use crate::submitter::Submitter;
use crate::ticket::ReplyTo;
use beegate_metrics::{Exposition, Kind, Local, Source};
use beegate_model::{Command, CommandKind, Key, Millis, PartitionId, Reply, Route, event};
use beegate_wire::record::{AuthInfo, JobBatchRecord, JobRecord, Record};

/// The error message if the client is gone (command-api §4.1).
pub const NOT_SENT: &str = "Failed to send activated jobs to client";

/// Why jobs are returned.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReturnReason {
    /// The client left before they were sent, or no poll was left to take them.
    NotSent,
    /// They arrived after the activation was abandoned.
    Late,
    /// They did not fit into this message, but fit into another.
    NoCapacity,
    /// They fit into no message.
    TooLarge,
}

impl ReturnReason {
    const ALL: [Self; 4] = [Self::NotSent, Self::Late, Self::NoCapacity, Self::TooLarge];

    fn label(self) -> &'static str {
        match self {
            Self::NotSent => "not-sent",
            Self::Late => "late",
            Self::NoCapacity => "no-room",
            Self::TooLarge => "too-large",
        }
    }
}

/// What is needed to return a job.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JobReturn {
    key: Key,
    retries: i32,
    /// The lease token, if any. The broker rejects a leased job's failure without it.
    lease_token: String,
    /// The retry backoff.
    pause: Millis,
    lock: JobLock,
}

impl JobReturn {
    /// For this job, which has this lock.
    #[must_use]
    pub fn new(job: &ActivatedJob, lock: JobLock) -> Self {
        Self::of(job.key, &job.record, lock)
    }

    fn of(key: Key, job: &JobRecord, lock: JobLock) -> Self {
        let lease_token = job.job_lease_token.clone();
        Self { key, retries: job.retries, lease_token, pause: Millis(0), lock }
    }
}

/// Returns jobs, from any thread and without an actor. Cheap to clone.
#[derive(Clone, Debug)]
pub struct JobReturner(Local<Inner>);

#[derive(Clone, Debug)]
struct Inner {
    submitter: Submitter,
    counts: Arc<Counts>,
}

#[derive(Debug, Default)]
struct Counts {
    returned: [AtomicU64; ReturnReason::ALL.len()],
    left_locked: AtomicU64,
}

impl Source for Counts {
    fn expose(&self, out: &mut Exposition) {
        const RETURNED: &str = "beegate_jobs_returned_total";
        const MAYBE_LOST: &str = "beegate_jobs_maybe_lost_total";
        let help = "Activated jobs returned to the broker because no client received them.";
        out.family(RETURNED, Kind::Counter, help);
        for (why, count) in ReturnReason::ALL.iter().zip(&self.returned) {
            out.sample(RETURNED, &[("reason", why.label())], count.load(Relaxed));
        }
        // A released series. Delivered jobs are never returned.
        out.sample(RETURNED, &[("reason", "unread")], 0_u64);
        let help = "Undelivered jobs that were left to their timeout, because a return could have \
                    broken another worker's lock or raised an incident.";
        out.family(MAYBE_LOST, Kind::Counter, help);
        out.sample(MAYBE_LOST, &[], self.left_locked.load(Relaxed));
    }
}

impl JobReturner {
    /// Sends through this submitter.
    #[must_use]
    pub fn new(submitter: Submitter) -> Self {
        Self(Arc::new(Inner { submitter, counts: Arc::default() }.into()))
    }

    /// A clone with its own reference count, for an actor that clones it for every delivery.
    #[must_use]
    pub fn unshared(&self) -> Self {
        Self(Arc::new((*self.0).clone()))
    }

    /// Its metrics.
    #[must_use]
    pub fn metrics(&self) -> Arc<dyn Source> {
        self.0.counts.clone()
    }

    /// The number of jobs returned so far.
    #[must_use]
    pub fn count(&self) -> u64 {
        self.0.counts.returned.iter().map(|count| count.load(Relaxed)).sum()
    }

    /// Returns jobs with `reason` as their error message, except those that must stay locked.
    /// The number of these commands is bounded by the jobs that were activated.
    pub fn jobs(
        &self,
        why: ReturnReason,
        returns: impl IntoIterator<Item = JobReturn>,
        reason: &str,
    ) {
        let Inner { submitter, counts } = &**self.0;
        let shared = submitter.shared();
        for job in returns {
            let now = shared.clock().now();
            let time_left = match why {
                ReturnReason::TooLarge => job.lock.time_to_reject(now),
                // A failure without retries raises an incident.
                _ if job.retries <= 0 => None,
                ReturnReason::NoCapacity => job.lock.time_to_reject(now),
                ReturnReason::NotSent | ReturnReason::Late => job.lock.time_to_return(now),
            };
            let Some(time_left) = time_left else {
                counts.left_locked.fetch_add(1, Relaxed);
                continue;
            };
            if let Some(count) = counts.returned.get(why as usize) {
                count.fetch_add(1, Relaxed);
            }
            let key = job.key;
            shared.workers().returned(key);
            let report = move |response| {
                if let Err(error) = response {
                    event!(Warn, "job_not_given_back", key, cause = quoted(error));
                }
            };
            let time_left = Duration::from_millis(time_left.0.unsigned_abs());
            let timeout = Some(time_left.min(shared.config().cluster.request_timeout));
            let command = Command { timeout, ..command(job, reason) };
            submitter.submit(command, ReplyTo::Callback(Box::new(report)));
        }
    }

    /// Returns the jobs of an abandoned activation that was sent at `sent`.
    pub fn reply(&self, partition: PartitionId, reply: &Reply, sent: Millis) {
        match JobBatchRecord::from_bytes(&reply.value) {
            Ok(batch) => {
                let lock = JobLock { since: sent, timeout: Millis(batch.timeout) };
                let jobs = batch.job_keys.iter().zip(&batch.jobs);
                let returns = jobs.map(|(key, job)| JobReturn::of(Key(*key), job, lock));
                self.jobs(ReturnReason::Late, returns, NOT_SENT);
            }
            Err(error) => {
                event!(Warn, "late_jobs_unreadable", partition, cause = quoted(error));
            }
        }
    }

    /// Returns those jobs of a delivery that were not delivered. The result is the number of the
    /// others.
    pub fn settle(&self, jobs: &[JobReturn], delivered: Delivered) -> usize {
        let (returned, reason) = match delivered {
            Delivered::All => return jobs.len(),
            Delivered::Except { returned, reason } => (returned, reason),
            Delivered::Nothing => {
                self.jobs(ReturnReason::NotSent, jobs.iter().cloned(), NOT_SENT);
                return 0;
            }
        };
        for Returned { index, pause, fault } in &returned {
            let Some(job) = jobs.get(*index) else { continue };
            let job = JobReturn { pause: *pause, ..job.clone() };
            // The JVM gateway uses one message and deducts no retry (gateway-behaviour §8.1).
            let compatibility = self.0.submitter.shared().config().compatibility;
            match fault.as_ref().filter(|_| !compatibility.exact) {
                // With no retry left, the broker raises an incident.
                Some(fault) => {
                    let job = JobReturn { retries: (job.retries - 1).max(0), ..job };
                    self.jobs(ReturnReason::TooLarge, [job], fault);
                }
                None => self.jobs(ReturnReason::NoCapacity, [job], &reason),
            }
        }
        jobs.len().saturating_sub(returned.len())
    }
}

/// A command that fails the job with its recorded retries, authorized as the gateway itself
/// (command-api §4.3).
fn command(job: JobReturn, reason: &str) -> Command {
    let record = JobRecord {
        retries: job.retries,
        retry_backoff: job.pause.0,
        error_message: reason.to_owned(),
        job_lease_token: job.lease_token,
        ..Default::default()
    };
    Command {
        kind: CommandKind::FailJob,
        key: job.key,
        route: Route::Key(job.key),
        operation_reference: None,
        value: record.to_bytes(),
        authorization: AuthInfo::own(),
        transport_retry: true,
        timeout: None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_leased_job_is_returned_with_its_token() {
        let record = JobRecord { retries: 3, ..JobRecord::default() };
        let sent = |record: &JobRecord| {
            let lock = JobLock { since: Millis(0), timeout: Millis(60_000) };
            let command = command(JobReturn::of(Key(7), record, lock), NOT_SENT);
            JobRecord::from_bytes(&command.value).expect("a job")
        };
        let leased = JobRecord { job_lease_token: "token".to_owned(), ..record.clone() };
        assert_eq!((sent(&leased).job_lease_token.as_str(), sent(&leased).retries), ("token", 3));
        assert_eq!(sent(&record).job_lease_token, "");
    }
}
