//! What a gateway remembers about the jobs of a rule, because their records do not show it.

use std::collections::VecDeque;

use hashlink::LruCache;
use serde::{Deserialize, Serialize};

use super::job::{JobFacts, TaskId, WAIT_MAX};
use beegate_model::{Key, Millis};

/// Evicting a failed job only makes its grace period longer.
const FAILED_MAX: usize = 100_000;
const NEW_MAX: usize = 10_000;
/// The other gateways get this many events at most, each for this long.
const EVENTS_MAX: usize = 1_000;
const EVENT_LIFETIME: Millis = Millis(3_000);
/// A time from another gateway may be this much too late.
const TRANSIT_MAX: Millis = Millis(1_000);

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct FailedJob {
    pub(super) task: TaskId,
    /// When it was first held, or its grace period began.
    pub(super) retried_since: Option<Millis>,
    pub(super) grace_since: Option<Millis>,
    /// Since when its last retry waits.
    pub(super) delayed_at: Option<Millis>,
    /// When its last backoff ends. `None` if another gateway has had the job since, and counts it.
    due: Option<Millis>,
}

/// What happened to a failed job. Gateways exchange these, so that all know it and one counts it.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Event {
    /// It went back to its broker with this backoff.
    Held(Millis),
    /// A worker got it, or failed it with this backoff.
    Tried(Millis),
    /// It was finished, or has an incident.
    Ended,
}

#[derive(Debug)]
pub(super) struct FailedJobs {
    failed: LruCache<Key, FailedJob>,
    /// The retries of the other jobs. They are apart, so that they cannot push out a failed one.
    new: LruCache<Key, i32>,
    events: VecDeque<(Millis, Key, Event)>,
}

impl FailedJobs {
    pub(super) fn new() -> Self {
        let failed = LruCache::new(FAILED_MAX);
        let new = LruCache::new(NEW_MAX);
        Self { failed, new, events: VecDeque::new() }
    }

    /// Records an activation, and returns whether the job has failed before.
    pub(super) fn activated(&mut self, job: JobFacts<'_>) -> bool {
        if job.shows_failure() || self.failed.contains_key(&job.key) {
            return true;
        }
        // Without any grace period, a failure may have no message. It then shows only in the retries.
        self.new.insert(job.key, job.retries).is_some_and(|before| job.retries < before)
    }

    pub(super) fn get(&self, job: JobFacts<'_>) -> FailedJob {
        // A migration can move a job to another task.
        FailedJob { task: job.task(), ..self.failed.peek(&job.key).copied().unwrap_or_default() }
    }

    pub(super) fn held(&mut self, key: Key, job: FailedJob, backoff: Millis, now: Millis) {
        self.failed.insert(key, FailedJob { due: Some(now + backoff), ..job });
        self.publish(key, Event::Held(backoff), now);
    }

    pub(super) fn tried(&mut self, key: Key, job: FailedJob, backoff: Millis, now: Millis) {
        // The job's next hold can overtake the reply to its failure.
        let due = job.due.max(Some(now + backoff));
        self.failed.insert(key, FailedJob { due, delayed_at: None, ..job });
        self.publish(key, Event::Tried(backoff), now);
    }

    pub(super) fn end(&mut self, job: JobFacts<'_>, now: Millis) {
        self.new.remove(&job.key);
        if self.failed.remove(&job.key).is_some() || job.shows_failure() {
            self.publish(job.key, Event::Ended, now);
        }
    }

    fn publish(&mut self, key: Key, event: Event, now: Millis) {
        if self.events.len() == EVENTS_MAX {
            self.events.pop_front();
        }
        self.events.push_back((now, key, event));
    }

    /// The latest events, with times that are relative to `now`.
    pub(super) fn events(&self, now: Millis) -> Vec<(Millis, Key, Event)> {
        let recent = self.events.iter().filter(|(at, ..)| now - *at <= EVENT_LIFETIME);
        recent.map(|&(at, key, event)| (at - now, key, event)).collect()
    }

    /// Applies an event of another gateway.
    pub(super) fn merge(&mut self, key: Key, event: Event, at: Millis) {
        let (Event::Held(backoff) | Event::Tried(backoff)) = event else {
            self.failed.remove(&key);
            return;
        };
        let Some(job) = self.failed.peek_mut(&key) else {
            // After a failure without a message, its last retry would look like a first attempt.
            self.failed.insert(key, FailedJob::default());
            return;
        };
        job.due.take_if(|due| *due + TRANSIT_MAX < at + backoff);
        if matches!(event, Event::Tried(_)) {
            job.delayed_at = None;
        }
    }

    /// The task of each job that is being retried, and since when. An overdue job may be canceled.
    pub(super) fn retried(&self, now: Millis) -> impl Iterator<Item = (TaskId, Millis)> {
        let jobs = self.failed.iter().map(|(_, job)| job);
        let expected = jobs.filter(move |job| job.due.is_some_and(|due| now < due + WAIT_MAX));
        expected.filter_map(|job| Some((job.task, job.retried_since?)))
    }
}
