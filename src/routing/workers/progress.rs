//! The job types whose jobs some worker of the fleet is taking and completing.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::report::LIMITS;
use super::table::id;
use beegate_model::Millis;

/// How long a completion counts as progress.
const LASTS: Millis = Millis(10_000);
/// How often the other gateways are reminded of it.
const REMINDER: Millis = Millis(3_000);

/// The hash of a job type and its physical tenant.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct JobTypeId(pub(super) u64);

impl JobTypeId {
    /// The id of this job type.
    #[must_use]
    pub fn new(physical_tenant: &str, job_type: &str) -> Self {
        Self(id(&(physical_tenant, job_type)))
    }
}

#[derive(Debug)]
struct Entry {
    at: Millis,
    next_reminder: Millis,
}

/// When each job type last made progress.
#[derive(Debug, Default)]
pub struct Progress(BTreeMap<JobTypeId, Entry>);

impl Progress {
    /// Whether the job type has made progress lately.
    #[must_use]
    pub fn has(&self, job_type: JobTypeId, now: Millis) -> bool {
        self.0.get(&job_type).is_some_and(|entry| now < entry.at + LASTS)
    }

    /// Records progress at this gateway. Returns whether to notify the others.
    pub fn made(&mut self, job_type: JobTypeId, now: Millis) -> bool {
        let entry = self.touch(job_type, now).filter(|entry| entry.next_reminder <= now);
        entry.map(|entry| entry.next_reminder = now + REMINDER).is_some()
    }

    /// Records progress at another gateway.
    pub fn reported(&mut self, job_type: JobTypeId, now: Millis) {
        self.touch(job_type, now);
    }

    /// Returns `None` if the table is full.
    fn touch(&mut self, job_type: JobTypeId, now: Millis) -> Option<&mut Entry> {
        if self.0.len() >= LIMITS.job_types && !self.0.contains_key(&job_type) {
            self.0.retain(|_, entry| now < entry.at + LASTS);
            if self.0.len() >= LIMITS.job_types {
                return None;
            }
        }
        let entry = self.0.entry(job_type).or_insert(Entry { at: now, next_reminder: now });
        entry.at = now;
        Some(entry)
    }
}
