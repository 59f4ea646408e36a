//! The attempts of one process instance, as gateways exchange and merge them.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use beegate_model::{Key, Millis};
use beegate_rest_model::attempts::AttemptOutcome::{
    self, Completed, Error, Failed, Returned, Running, TimedOut,
};
use beegate_rest_model::timeouts::ResultRefusal;

/// An attempt at a job.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "the names say it")]
pub struct Recorded {
    pub job: Key,
    pub element: String,
    pub element_instance: Key,
    pub job_type: String,
    pub worker: String,
    pub start: Millis,
    /// Its deadline while it is running.
    pub end: Millis,
    /// Only a running one has it.
    pub broker_deadline: Option<Millis>,
    pub outcome: AttemptOutcome,
    #[serde(flatten)]
    pub marks: Marks,
}

/// What the outcome of an attempt does not say. An older gateway cannot read a new outcome, but it
/// ignores a new field.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Marks {
    /// Whether it has ended because its job no longer existed.
    pub is_gone: bool,
    /// Whether one of beegate's pages or commands has sent its result.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub by_operator: bool,
    /// Whether its result may be that of another worker, whose earlier attempt has timed out.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub uncertain: bool,
    /// Set if it has no result, because a broker has refused that.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub refusal: Option<ResultRefusal>,
}

/// Whether an attempt with this outcome has a result.
pub(super) fn is_result(outcome: AttemptOutcome) -> bool {
    matches!(outcome, Completed | Failed | Error)
}

/// The attempts that one or more gateways have recorded.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Record {
    /// The oldest first.
    pub attempts: Vec<Recorded>,
    /// An attempt that began before this time may be missing.
    pub complete_since: Millis,
}

impl Record {
    /// Maximum number of attempts. The latest are kept.
    pub const ATTEMPTS_MAX: usize = 10_000;

    pub(super) fn new(mut attempts: Vec<Recorded>, mut complete_since: Millis) -> Self {
        attempts.sort_by_key(|attempt| attempt.start);
        let surplus = attempts.len().saturating_sub(Self::ATTEMPTS_MAX);
        if let Some(last) = attempts.drain(..surplus).next_back() {
            complete_since = complete_since.max(last.start + Millis(1));
        }
        Self { attempts, complete_since }
    }

    /// Drops the attempts from before the cluster was purged or restored, which reuses keys.
    pub fn drop_before(&mut self, replaced_at: Option<Millis>) {
        let Some(replaced_at) = replaced_at else { return };
        self.attempts.retain(|attempt| attempt.start >= replaced_at);
        self.complete_since = self.complete_since.max(replaced_at);
    }

    /// Adds the record of a gateway whose clock is this far `ahead`.
    pub fn add(&mut self, other: Self, ahead: Millis) {
        let shifted =
            |it: Recorded| Recorded { start: it.start - ahead, end: it.end - ahead, ..it };
        let mut attempts = std::mem::take(&mut self.attempts);
        attempts.extend(other.attempts.into_iter().map(shifted));
        *self = Self::new(attempts, self.complete_since.max(other.complete_since - ahead));
    }

    /// Ends the attempts that cannot be running: those past their deadline, and those whose job a
    /// broker has activated again.
    pub fn end_overdue(&mut self, now: Millis) {
        let mut next_starts = BTreeMap::new();
        for attempt in self.attempts.iter_mut().rev() {
            let next_start = next_starts.insert(attempt.job, attempt.start);
            // These unlock the job, so only a difference of clocks can make them overlap.
            let has_unlocked =
                matches!(attempt.outcome, Failed | Returned) && !attempt.marks.is_gone;
            if let Some(next_start) = next_start.filter(|at| *at < attempt.end && !has_unlocked) {
                attempt.outcome = TimedOut;
                attempt.end = next_start;
                attempt.marks = Marks { refusal: attempt.marks.refusal, ..Marks::default() };
            } else if attempt.outcome == Running && attempt.end <= now {
                attempt.outcome = TimedOut;
            }
        }
    }

    /// Marks the results that follow another worker's timeout, which may have been at another gateway.
    pub fn mark_uncertain(&mut self) {
        let mut timed_out = BTreeMap::<Key, BTreeSet<&str>>::new();
        for Recorded { job, worker, outcome, marks, .. } in &mut self.attempts {
            let earlier = timed_out.entry(*job).or_default();
            if *outcome == TimedOut {
                earlier.insert(worker);
            } else if is_result(*outcome) && !marks.by_operator {
                marks.uncertain |= earlier.iter().any(|other| other != worker);
            }
        }
    }
}
