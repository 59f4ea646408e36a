//! Starts surveys when they are due, and serves counts from the latest ones.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use parking_lot::Mutex;

use super::search::Search;
use super::survey::{self, Survey, TYPES_MAX};
use beegate_actors::gateway::JobTypeName;
use beegate_config::Config;
use beegate_model::{Millis, event};
use beegate_rest_model::admin::Count;
use beegate_runtime::clock::Clock;

/// How long a request waits for a survey. KEDA gives up after three seconds.
const PATIENCE: Duration = Duration::from_secs(2);
/// A count is stale if it is this much older than the interval.
const STALE_AFTER: Millis = Millis(60_000);
/// How many of the counted types may be chosen by requests.
const REQUESTED_MAX: usize = TYPES_MAX / 4;

/// The cached surveys of one physical tenant.
#[derive(Debug, Default)]
struct Surveys {
    /// Locked while a survey runs.
    running: Arc<tokio::sync::Mutex<()>>,
    /// The last one that succeeded, and when it ended.
    latest: Option<(Survey, Millis)>,
    /// When the last one ended, even if it failed.
    attempted_at: Option<Millis>,
    error: Option<String>,
    /// Types that were asked for, but that a survey of too many types had left out.
    requested: VecDeque<String>,
}

impl Surveys {
    fn count(&self, job_type: &str, max_age: Millis, now: Millis) -> Count {
        let Some((survey, at)) = &self.latest else {
            return Count::unknown(
                self.error.as_deref().unwrap_or("the first count is not finished"),
            );
        };
        let Some(jobs) = survey.of(job_type) else {
            return Count::unknown(&format!("more than {TYPES_MAX} job types have open jobs"));
        };
        let age = now - *at;
        let too_old = || (age > max_age).then(|| "the job search is slow".to_owned());
        let error = self.error.clone().or_else(too_old);
        Count {
            open: Some(jobs.total),
            capped: jobs.capped,
            stale: error.is_some(),
            oldest_age_ms: jobs.oldest_age.map(|oldest| (oldest + age).0),
            counted_ms_ago: Some(age.0),
            error,
        }
    }

    fn types(&self) -> impl Iterator<Item = &String> {
        self.latest.iter().flat_map(|(survey, _)| survey.types())
    }
}

type Cache = Mutex<BTreeMap<String, Surveys>>;

/// The counts that one port serves.
#[derive(Debug)]
pub(crate) struct Backlog {
    /// Or the reason why nothing is counted.
    search: Result<Arc<Search>, &'static str>,
    interval: Millis,
    /// By physical tenant.
    cache: Arc<Cache>,
    clock: Clock,
}

impl Backlog {
    pub(crate) fn new(config: &Config) -> Self {
        Self {
            search: Search::new(config).map(Arc::new),
            interval: config.workers.backlog.interval.into(),
            cache: Arc::default(),
            clock: Clock::system(),
        }
    }

    /// Starts the surveys that are due, and waits a little for them. The physical tenants must
    /// exist, because each one keeps an entry in the cache.
    pub(crate) async fn refresh<'a>(&self, physical_tenants: impl IntoIterator<Item = &'a str>) {
        let Ok(search) = &self.search else { return };
        let running = physical_tenants.into_iter().map(|name| self.start_if_due(search, name));
        let finished = join_all(running.map(tokio::sync::Mutex::lock_owned));
        // A slower survey continues, and serves a later request.
        let _elapsed = tokio::time::timeout(PATIENCE, finished).await;
    }

    fn start_if_due(
        &self,
        search: &Arc<Search>,
        physical_tenant: &str,
    ) -> Arc<tokio::sync::Mutex<()>> {
        let mut cache = self.cache.lock();
        let surveys = cache.entry(physical_tenant.to_owned()).or_default();
        let is_due = surveys.attempted_at.is_none_or(|at| self.clock.now() >= at + self.interval);
        if is_due && let Ok(running) = Arc::clone(&surveys.running).try_lock_owned() {
            let expected = surveys.requested.iter().chain(surveys.types()).cloned().collect();
            let (search, cache, clock) = (Arc::clone(search), Arc::clone(&self.cache), self.clock);
            let name = physical_tenant.to_owned();
            actix_web::rt::spawn(async move {
                let result = survey::run(&search, &name, expected).await;
                record(&cache, name, result, clock.now());
                drop(running);
            });
        }
        Arc::clone(&surveys.running)
    }

    /// The cached count of a type.
    pub(crate) fn count(&self, name: &JobTypeName) -> Count {
        if let Err(reason) = self.search {
            return Count::unknown(reason);
        }
        match self.cache.lock().get(&name.physical_tenant) {
            Some(surveys) => {
                surveys.count(&name.job_type, self.interval + STALE_AFTER, self.clock.now())
            }
            None => Count::unknown("its physical tenant is unknown"),
        }
    }

    /// Makes later surveys count this type, however many others have open jobs.
    pub(crate) fn prefer(&self, name: &JobTypeName) {
        let mut cache = self.cache.lock();
        let Some(Surveys { latest: Some((survey, _)), requested, .. }) =
            cache.get_mut(&name.physical_tenant)
        else {
            return;
        };
        if survey.of(&name.job_type).is_none() && !requested.contains(&name.job_type) {
            requested.truncate(REQUESTED_MAX - 1);
            requested.push_front(name.job_type.clone());
        }
    }

    /// Each physical tenant that was asked for, with whether its last survey succeeded.
    pub(super) fn outcomes(&self) -> Vec<(String, bool)> {
        let succeeded = |surveys: &Surveys| surveys.latest.is_some() && surveys.error.is_none();
        self.cache.lock().iter().map(|(name, surveys)| (name.clone(), succeeded(surveys))).collect()
    }

    /// Why the last count failed, if it did.
    pub(crate) fn failure(&self) -> Option<String> {
        self.cache.lock().values().find_map(|surveys| surveys.error.clone())
    }

    /// The types that had open jobs in the latest surveys.
    pub(crate) fn types(&self) -> Vec<JobTypeName> {
        let mut names = Vec::new();
        for (physical_tenant, surveys) in self.cache.lock().iter() {
            names.extend(surveys.types().map(|job_type| JobTypeName {
                job_type: job_type.clone(),
                physical_tenant: physical_tenant.clone(),
            }));
        }
        names
    }
}

fn record(cache: &Cache, physical_tenant: String, result: Result<Survey, String>, now: Millis) {
    let mut cache = cache.lock();
    let surveys = cache.entry(physical_tenant).or_default();
    surveys.attempted_at = Some(now);
    match result {
        Ok(survey) => (surveys.latest, surveys.error) = (Some((survey, now)), None),
        Err(cause) => {
            if surveys.error.is_none() {
                event!(Warn, "backlog_not_counted", cause = escaped(cause));
            }
            surveys.error = Some(cause);
        }
    }
}
