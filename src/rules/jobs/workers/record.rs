//! The attempts of one process instance, as gateways exchange and merge them.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use beegate_model::{Key, Millis};
use beegate_rest_model::attempts::AttemptOutcome::{self, Failed, Returned, Running, TimedOut};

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
    /// Whether it has ended because its job no longer existed.
    pub is_gone: bool,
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
            let has_unlocked = matches!(attempt.outcome, Failed | Returned) && !attempt.is_gone;
            if let Some(next_start) = next_start.filter(|at| *at < attempt.end && !has_unlocked) {
                (attempt.outcome, attempt.end, attempt.is_gone) = (TimedOut, next_start, false);
            } else if attempt.outcome == Running && attempt.end <= now {
                attempt.outcome = TimedOut;
            }
        }
    }
}
