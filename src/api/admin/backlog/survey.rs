//! Finds the job types that have open jobs, and counts each.
//!
//! The job search cannot group by type or sort by creation time, so both take several searches.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures::{StreamExt as _, TryStreamExt as _, stream};
use serde_json::json;

use super::search::{Connection, Search};
use beegate_model::Millis;
use beegate_runtime::clock::wall;

/// Maximum number of job types that are counted.
pub(super) const TYPES_MAX: usize = 200;
/// Maximum number of searches for an older job. Each finds one in another partition.
const OLDER_MAX: usize = 8;
const PARALLEL: usize = 4;
const TIMEOUT: Duration = Duration::from_secs(60);

/// The open jobs of one type.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct OpenJobs {
    pub(super) total: u64,
    pub(super) capped: bool,
    /// Clusters before 8.9 do not store when a job was created.
    pub(super) oldest_age: Option<Millis>,
}

/// The open jobs of a physical tenant.
#[derive(Debug)]
pub(super) struct Survey {
    counted: BTreeMap<String, OpenJobs>,
    /// Whether no other type has open jobs.
    complete: bool,
}

impl Survey {
    /// `None` if the type was left out.
    pub(super) fn of(&self, job_type: &str) -> Option<OpenJobs> {
        self.counted.get(job_type).copied().or(self.complete.then(OpenJobs::default))
    }

    /// The types with open jobs.
    pub(super) fn types(&self) -> impl Iterator<Item = &String> {
        self.counted.iter().filter(|(_, jobs)| jobs.total > 0).map(|(job_type, _)| job_type)
    }
}

/// Counts the `expected` types and then any others, at the first address that works.
pub(super) async fn run(
    search: &Search,
    physical_tenant: &str,
    expected: Vec<String>,
) -> Result<Survey, String> {
    let expected: BTreeSet<_> = expected.into_iter().take(TYPES_MAX).collect();
    let mut error = String::new();
    for _ in 0..search.addresses() {
        let attempt =
            async { survey(&search.connect(physical_tenant).await?, expected.clone()).await };
        match tokio::time::timeout(TIMEOUT, attempt).await {
            Ok(Ok(survey)) => return Ok(survey),
            Ok(Err(cause)) => error = cause,
            Err(_elapsed) => error = format!("counting took more than {} s", TIMEOUT.as_secs()),
        }
        search.use_next_address();
    }
    Err(error)
}

async fn survey(
    connection: &Connection<'_>,
    mut types: BTreeSet<String>,
) -> Result<Survey, String> {
    let complete = discover(connection, &mut types).await?;
    let counts = stream::iter(types).map(async |job_type| {
        let jobs = count(connection, &job_type).await?;
        Ok::<_, String>((job_type, jobs))
    });
    Ok(Survey { counted: counts.buffer_unordered(PARALLEL).try_collect().await?, complete })
}

/// Adds the types that have open jobs. Returns whether these are all.
async fn discover(
    connection: &Connection<'_>,
    types: &mut BTreeSet<String>,
) -> Result<bool, String> {
    loop {
        let others =
            if types.is_empty() { json!({}) } else { json!({ "type": { "$notIn": types } }) };
        let page = connection.open_jobs(others).await?;
        let (known, is_all) = (types.len(), page.has_all());
        for job in page.items {
            if types.len() == TYPES_MAX && !types.contains(&job.job_type) {
                return Ok(false);
            }
            types.insert(job.job_type);
        }
        if is_all || types.len() == known {
            return Ok(is_all);
        }
    }
}

async fn count(connection: &Connection<'_>, job_type: &str) -> Result<OpenJobs, String> {
    let mut page = connection.open_jobs(json!({ "type": job_type })).await?;
    let (total, capped) = (page.page.total_items, page.page.has_more_total_items);
    let mut oldest = page.oldest();
    // Keys are in the order of creation only within a partition.
    for _ in 0..OLDER_MAX {
        let Some(time) = oldest.filter(|_| !page.has_all()) else { break };
        let older = json!({ "type": job_type, "creationTime": { "$lt": format!("{time:.3}") } });
        page = connection.open_jobs(older).await?;
        oldest = page.oldest().or(oldest);
    }
    let oldest_age = oldest.map(|time| (wall() - Millis(time.as_millisecond())).max(Millis(0)));
    Ok(OpenJobs { total, capped, oldest_age })
}
