//! Returns undelivered jobs to their broker, so that they do not stay locked until their timeout.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use crate::jobs::delivery::{ActivatedJob, OnUnconfirmed, Unconfirmed};
use crate::submitter::Submitter;
use crate::ticket::ReplyTo;
use beegate_metrics::{Exposition, Kind, Local, Source};
use beegate_model::{Command, CommandKind, Key, Millis, PartitionId, Reply, Route};
use beegate_wire::record::{AuthInfo, JobBatchRecord, JobRecord, Record};

/// The error message if the client is gone (command-api §4.1).
pub const NOT_SENT: &str = "Failed to send activated jobs to client";

/// Why jobs are returned.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReturnReason {
    /// The client left before they were sent, or no poll was left to take them.
    NotSent,
    /// The client's OS discarded them unread.
    Unread,
    /// They arrived after the activation was abandoned.
    Late,
    /// They did not fit into this message, but fit into another.
    NoCapacity,
    /// They fit into no message.
    TooLarge,
}

impl ReturnReason {
    const ALL: [Self; 5] =
        [Self::NotSent, Self::Unread, Self::Late, Self::NoCapacity, Self::TooLarge];

    fn label(self) -> &'static str {
        match self {
            Self::NotSent => "not-sent",
            Self::Unread => "unread",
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
}

impl JobReturn {
    fn new(key: Key, job: &JobRecord) -> Self {
        let lease_token = job.job_lease_token.clone();
        Self { key, retries: job.retries, lease_token, pause: Millis(0) }
    }

    /// The job.
    #[must_use]
    pub fn key(&self) -> Key {
        self.key
    }

    /// Sets the retry backoff.
    #[must_use]
    pub fn after(self, pause: Millis) -> Self {
        Self { pause, ..self }
    }

    /// Deducts one retry. With none left, the broker raises an incident.
    #[must_use]
    pub fn charged(self) -> Self {
        Self { retries: (self.retries - 1).max(0), ..self }
    }
}

impl From<&ActivatedJob> for JobReturn {
    fn from(job: &ActivatedJob) -> Self {
        Self::new(job.key, &job.record)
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
    maybe_lost: AtomicU64,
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
        let help = "Jobs sent to a client that closed its connection within a second without a \
                    sign that it had read them.";
        out.family(MAYBE_LOST, Kind::Counter, help);
        out.sample(MAYBE_LOST, &[], self.maybe_lost.load(Relaxed));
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

    /// Returns jobs with `reason` as their error message. The number of these commands is bounded
    /// by the jobs that were activated.
    pub fn jobs(
        &self,
        why: ReturnReason,
        returns: impl IntoIterator<Item = JobReturn>,
        reason: &str,
    ) {
        for job in returns {
            if let Some(count) = self.0.counts.returned.get(why as usize) {
                count.fetch_add(1, Relaxed);
            }
            let key = job.key;
            self.0.submitter.shared().workers().returned(key);
            let report = move |response| {
                if let Err(error) = response {
                    log::warn!("event=job_not_given_back key={key} cause=\"{error}\"");
                }
            };
            self.0.submitter.submit(command(job, reason), ReplyTo::Callback(Box::new(report)));
        }
    }

    /// Returns the jobs of an abandoned activation.
    pub fn reply(&self, partition: PartitionId, reply: &Reply) {
        match JobBatchRecord::from_bytes(&reply.value) {
            Ok(batch) => {
                let jobs = batch.job_keys.iter().zip(&batch.jobs);
                let returns = jobs.map(|(key, job)| JobReturn::new(Key(*key), job));
                self.jobs(ReturnReason::Late, returns, NOT_SENT);
            }
            Err(error) => {
                log::warn!("event=late_jobs_unreadable partition={partition} cause=\"{error}\"");
            }
        }
    }

    /// A callback that returns delivered jobs that turn out to be unread.
    #[must_use]
    pub fn on_unconfirmed(&self, returns: Arc<[JobReturn]>) -> OnUnconfirmed {
        let this = self.clone();
        Box::new(move |unconfirmed, returned| {
            let delivered = returns.iter().enumerate();
            let delivered = delivered.filter(|(index, _)| !returned.contains(index));
            let delivered = delivered.map(|(_, job)| job.clone());
            match unconfirmed {
                Unconfirmed::Unread => this.jobs(ReturnReason::Unread, delivered, NOT_SENT),
                Unconfirmed::Unknown => {
                    this.0.counts.maybe_lost.fetch_add(delivered.count() as u64, Relaxed);
                }
            }
        })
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
            let command = command(JobReturn::new(Key(7), record), NOT_SENT);
            JobRecord::from_bytes(&command.value).expect("a job")
        };
        let leased = JobRecord { job_lease_token: "token".to_owned(), ..record.clone() };
        assert_eq!((sent(&leased).job_lease_token.as_str(), sent(&leased).retries), ("token", 3));
        assert_eq!(sent(&record).job_lease_token, "");
    }
}
