//! The results that open and close a breaker. Gateways send them to each other as JSON.

use serde::{Deserialize, Serialize};

use beegate_model::{Key, Millis};

/// When a job was last completed, and the latest jobs that have failed since.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Evidence {
    pub(super) completed: Option<Millis>,
    /// The last failure of each job, the oldest first.
    pub(super) failures: Vec<(Millis, Key)>,
}

impl Evidence {
    pub(super) fn complete(&mut self, at: Millis) {
        self.completed = self.completed.max(Some(at));
        self.failures.retain(|(failed_at, _)| *failed_at > at);
    }

    /// Keeps the failures of at most `jobs_max` jobs.
    pub(super) fn fail(&mut self, key: Key, at: Millis, jobs_max: u32) {
        if self.completed.is_some_and(|completed| at < completed) {
            return;
        }
        match self.failures.iter_mut().find(|(_, known)| *known == key) {
            Some((failed_at, _)) => *failed_at = at.max(*failed_at),
            None => self.failures.push((at, key)),
        }
        self.failures.sort_unstable();
        let surplus = self.failures.len().saturating_sub(jobs_max as usize);
        self.failures.drain(..surplus);
    }

    /// The time of the last result.
    pub(super) fn latest(&self) -> Option<Millis> {
        self.failures.last().map(|(at, _)| *at).or(self.completed)
    }

    /// The same for a clock that is `ahead` of the one that it refers to.
    pub(super) fn shifted(&self, ahead: Millis) -> Self {
        Self {
            completed: self.completed.map(|at| at + ahead),
            failures: self.failures.iter().map(|(at, key)| (*at + ahead, *key)).collect(),
        }
    }
}
