//! Confirms counts of zero. A cluster silently leaves out what the caller may not read, so a type
//! that has had jobs has a zero only if the search shows one of them.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::json;

use super::search::Connection;
use beegate_rest_model::Key;

/// Maximum number of searches for new samples in one count. Each finds at least one.
const SEARCHES_MAX: usize = 5;
/// The jobs that each of these searches reads. A few busy types can fill a small page.
const PAGE_SIZE: usize = 200;

/// What the search has shown of the types that have had jobs.
#[derive(Clone, Debug, Default)]
pub(super) struct Zeros {
    /// A job of each type. One search for these keys confirms all, however long their histories are.
    pub(super) samples: BTreeMap<String, Key>,
    /// The types of which it has shown no job in this count.
    pub(super) unconfirmed: BTreeSet<String>,
    /// Those of them of which it has stated that there is none.
    pub(super) hidden: BTreeSet<String>,
    /// Why a search for them has failed.
    pub(super) error: Option<String>,
}

impl Zeros {
    /// Looks for a job of each unconfirmed type. The next count continues with those that remain.
    pub(super) async fn confirm(&mut self, connection: &Connection<'_>) -> Result<(), String> {
        let keys = Vec::from_iter(self.unconfirmed.iter().filter_map(|it| self.samples.get(it)));
        if !keys.is_empty() {
            let page =
                connection.any_jobs(json!({ "jobKey": { "$in": keys } }), keys.len()).await?;
            for job in page.items {
                self.unconfirmed.remove(&job.job_type);
            }
        }
        for _ in 0..SEARCHES_MAX {
            if self.unconfirmed.is_empty() {
                break;
            }
            let limit = if self.unconfirmed.len() == 1 { 1 } else { PAGE_SIZE };
            let filter = json!({ "type": { "$in": self.unconfirmed } });
            let page = connection.any_jobs(filter, limit).await?;
            let is_all = page.has_all();
            for job in page.items {
                if self.unconfirmed.remove(&job.job_type) {
                    self.samples.extend(job.job_key.map(|key| (job.job_type, key)));
                }
            }
            if is_all {
                self.hidden = self.unconfirmed.clone();
                break;
            }
        }
        Ok(())
    }
}
