//! Starts surveys when they are due, and serves counts from the latest ones.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use parking_lot::Mutex;

use super::bypasses::{Bypass, PAUSES_MAX};
use super::search::{Incident, Search};
use super::survey::{self, Scope, Survey, TYPES_MAX};
use super::zeros::Zeros;
use beegate_actors::gateway::{JobTypeName, Report, Workers};
use beegate_config::{Config, ReadsApi};
use beegate_model::{Millis, event};
use beegate_rest_model::admin::Count;
use beegate_runtime::clock::{Clock, wall};

/// How long a request waits for a survey. KEDA gives up after three seconds.
const PATIENCE: Duration = Duration::from_secs(2);
/// A count is stale if it is this much older than the interval.
const STALE_AFTER: Millis = Millis(60_000);
/// A cluster may have deleted a job that is older than this.
const KEPT: Millis = Millis(24 * 3_600_000);

/// The cached surveys of one scope.
#[derive(Debug, Default)]
struct Surveys {
    /// Locked while a survey runs.
    running: Arc<tokio::sync::Mutex<()>>,
    /// The last one that succeeded, and when it ended.
    latest: Option<(Survey, Millis)>,
    /// When the last one ended, even if it failed.
    attempted_at: Option<Millis>,
    error: Option<String>,
    /// A type that the last two have found hidden. Once may be the lag of its first job.
    hidden: Option<String>,
}

impl Surveys {
    fn is_due(&self, interval: Millis, now: Millis) -> bool {
        self.attempted_at.is_none_or(|at| now >= at + interval) && self.running.try_lock().is_ok()
    }

    fn count(&self, job_type: &str, max_age: Millis, now: Millis) -> Count {
        let Some((survey, at)) = &self.latest else {
            return Count::unknown(
                self.error.as_deref().unwrap_or("the first count is not finished"),
            );
        };
        if survey.zeros.hidden.contains(job_type) {
            return Count::unknown(&hidden_message(job_type));
        }
        if survey.zeros.unconfirmed.contains(job_type) {
            let error = survey.zeros.error.as_deref();
            return Count::unknown(error.unwrap_or("its count of zero is not confirmed yet"));
        }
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
            tenants: jobs.tenants,
        }
    }

    fn types(&self) -> impl Iterator<Item = &String> {
        self.latest.iter().flat_map(|(survey, _)| survey.types())
    }

    /// What the next survey must confirm: the types of which brokers or workers have stated that
    /// they have had jobs. A confirmed zero lasts until a type has more, even if its history is deleted.
    fn to_confirm(&self, report: Report, scope: &Scope, now: Millis) -> Zeros {
        let mut zeros = Zeros::default();
        for one in report.job_types {
            let running = (one.jobs.in_progress > 0).then_some(0);
            let ages = [one.announced_ms_ago, one.finished_ms_ago, running];
            let Some(age) = ages.into_iter().flatten().min().map(Millis) else { continue };
            let is_in_scope = one.name.physical_tenant == scope.physical_tenant;
            if !is_in_scope || age >= KEPT || one.name.is_of_verify() {
                continue;
            }
            let job_type = one.name.job_type;
            if let Some((survey, at)) = &self.latest {
                if let Some(key) = survey.zeros.samples.get(&job_type) {
                    zeros.samples.insert(job_type.clone(), *key);
                }
                let was_zero = survey.of(&job_type).is_some_and(|jobs| jobs.total == 0);
                if was_zero && age > now - *at + STALE_AFTER {
                    continue;
                }
            }
            zeros.unconfirmed.insert(job_type);
        }
        zeros
    }
}

fn hidden_message(job_type: &str) -> String {
    format!(
        "brokers have had jobs of type '{job_type}', but the job search shows none: it lags, or the \
         caller in [workers.backlog] may not read their process instances"
    )
}

type Cache = Mutex<BTreeMap<Scope, Surveys>>;

/// The counts that one port serves.
#[derive(Debug)]
pub(crate) struct Backlog {
    /// Or the reason why nothing is counted.
    search: Result<Arc<Search>, &'static str>,
    /// Whether clients can search, even if the gateway counts nothing.
    pub(crate) has_searches: bool,
    workers: Workers,
    interval: Millis,
    cache: Arc<Cache>,
    clock: Clock,
}

impl Backlog {
    pub(crate) fn new(config: &Config, api: &ReadsApi, workers: Workers) -> Self {
        Self {
            search: Search::new(config, api).map(Arc::new),
            has_searches: api.exists(),
            workers,
            interval: config.workers.backlog.interval.into(),
            cache: Arc::default(),
            clock: Clock::system(),
        }
    }

    /// Starts the surveys that are due, and waits a little for them. The physical tenants must
    /// exist, because each one keeps an entry in the cache.
    pub(crate) async fn refresh<'a>(&self, physical_tenants: impl IntoIterator<Item = &'a str>) {
        self.refresh_scopes(physical_tenants.into_iter().map(all_types)).await;
    }

    async fn refresh_scopes(&self, scopes: impl IntoIterator<Item = Scope>) {
        let Ok(search) = &self.search else { return };
        let running = scopes.into_iter().map(|scope| self.start_if_due(search, scope));
        let finished = join_all(running.map(tokio::sync::Mutex::lock_owned));
        // A slower survey continues, and serves a later request.
        let _elapsed = tokio::time::timeout(PATIENCE, finished).await;
    }

    fn start_if_due(&self, search: &Arc<Search>, scope: Scope) -> Arc<tokio::sync::Mutex<()>> {
        let mut cache = self.cache.lock();
        let surveys = cache.entry(scope.clone()).or_default();
        let is_due = surveys.is_due(self.interval, self.clock.now());
        if is_due && let Ok(running) = Arc::clone(&surveys.running).try_lock_owned() {
            let expected = surveys.types().cloned().collect();
            let search = Arc::clone(search);
            let cache = Arc::clone(&self.cache);
            let clock = self.clock;
            let workers = self.workers.clone();
            actix_web::rt::spawn(async move {
                let (report, _) = workers.report(false).await;
                let zeros = cache.lock().entry(scope.clone()).or_default().to_confirm(
                    report,
                    &scope,
                    clock.now(),
                );
                let pauses = workers.pauses().into_iter().map(|(pause, _)| pause);
                let pauses = pauses.filter(|pause| pause.physical_tenant == scope.physical_tenant);
                let pauses = Vec::from_iter(pauses.take(PAUSES_MAX));
                let result = survey::run(&search, &scope, expected, &zeros, &pauses).await;
                record(&cache, scope, result, clock.now());
                drop(running);
            });
        }
        Arc::clone(&surveys.running)
    }

    /// The count of a type in the latest survey of all types.
    pub(crate) fn count(&self, name: &JobTypeName) -> Count {
        self.cached(&all_types(&name.physical_tenant), &name.job_type)
    }

    /// Whether that survey has no count of the type, as when there are too many.
    pub(crate) fn omits(&self, name: &JobTypeName) -> bool {
        let cache = self.cache.lock();
        let latest =
            cache.get(&all_types(&name.physical_tenant)).and_then(|all| all.latest.as_ref());
        latest.is_some_and(|(survey, _)| survey.of(&name.job_type).is_none())
    }

    /// Counts only this type, with two searches and those that confirm a zero.
    pub(crate) async fn count_alone(&self, name: &JobTypeName) -> Count {
        let job_type = Some(name.job_type.clone());
        let mut scope = Scope { job_type, ..all_types(&name.physical_tenant) };
        // Callers choose the names, so beyond a limit they share the survey of all types.
        if !self.make_room(&scope) {
            scope.job_type = None;
        }
        self.refresh_scopes([scope.clone()]).await;
        self.cached(&scope, &name.job_type)
    }

    /// Counts only one tenant's jobs of each type.
    pub(crate) async fn count_for_tenant(
        &self,
        physical_tenant: &str,
        tenant: &str,
        job_types: &[String],
    ) -> Vec<Count> {
        let scope = Scope { tenant: Some(tenant.to_owned()), ..all_types(physical_tenant) };
        if !job_types.is_empty() && self.make_room(&scope) {
            self.refresh_scopes([scope.clone()]).await;
        }
        job_types.iter().map(|job_type| self.cached(&scope, job_type)).collect()
    }

    /// Returns whether the cache can hold this scope. Types and tenants have a limit each, so that
    /// neither crowds out the other. At the limit, outdated surveys are dropped.
    fn make_room(&self, scope: &Scope) -> bool {
        let mut cache = self.cache.lock();
        let now = self.clock.now();
        let is_alike = |other: &&Scope| other.tenant.is_some() == scope.tenant.is_some();
        if cache.keys().filter(is_alike).count() >= TYPES_MAX {
            cache.retain(|scope, old| scope.is_whole() || !old.is_due(self.interval, now));
        }
        cache.keys().filter(is_alike).count() < TYPES_MAX || cache.contains_key(scope)
    }

    fn cached(&self, scope: &Scope, job_type: &str) -> Count {
        if let Err(reason) = self.search {
            return Count::unknown(reason);
        }
        match self.cache.lock().get(scope) {
            Some(surveys) => surveys.count(job_type, self.interval + STALE_AFTER, self.clock.now()),
            None => Count::unknown("its physical tenant is unknown"),
        }
    }

    /// Each physical tenant that was asked for, with whether its last survey succeeded.
    pub(super) fn outcomes(&self) -> Vec<(String, bool)> {
        let succeeded = |surveys: &Surveys| {
            let latest = surveys.latest.as_ref();
            surveys.error.is_none() && latest.is_some_and(|(it, _)| it.zeros.error.is_none())
        };
        let cache = self.cache.lock();
        let whole = cache.iter().filter(|(scope, _)| scope.is_whole());
        whole.map(|(scope, surveys)| (scope.physical_tenant.clone(), succeeded(surveys))).collect()
    }

    /// Why this configuration counts no jobs, if it does not.
    pub(crate) fn obstacle(&self) -> Option<&'static str> {
        self.search.as_ref().err().copied()
    }

    /// Why the last count of all types failed, if it did.
    pub(crate) fn failure(&self) -> Option<String> {
        let cache = self.cache.lock();
        let mut whole = cache.iter().filter(|(scope, _)| scope.is_whole());
        whole.find_map(|(_, surveys)| {
            let unconfirmed = surveys.latest.as_ref().and_then(|(it, _)| it.zeros.error.clone());
            surveys.error.clone().or(unconfirmed).or(surveys.hidden.as_deref().map(hidden_message))
        })
    }

    /// The incidents in the latest survey of a physical tenant.
    pub(crate) fn incidents(&self, physical_tenant: &str) -> Vec<Incident> {
        let cache = self.cache.lock();
        let latest = cache.get(&all_types(physical_tenant)).and_then(|all| all.latest.as_ref());
        latest.map(|(survey, _)| survey.incidents.clone()).unwrap_or_default()
    }

    /// The jobs in the latest surveys that have run despite a pause that is still in effect.
    pub(crate) fn bypasses(&self) -> Vec<Bypass> {
        let pauses = self.workers.pauses();
        let now = wall();
        let cache = self.cache.lock();
        let latest = cache.values().filter_map(|surveys| surveys.latest.as_ref());
        let jobs = latest.flat_map(|(survey, _)| &survey.worked);
        jobs.filter(|job| pauses.iter().any(|pause| job.defies(pause, now))).cloned().collect()
    }

    /// The types that had open jobs in the latest surveys.
    pub(crate) fn types(&self) -> Vec<JobTypeName> {
        let mut names = Vec::new();
        for (scope, surveys) in self.cache.lock().iter().filter(|(key, _)| key.is_whole()) {
            names.extend(surveys.types().map(|job_type| JobTypeName {
                job_type: job_type.clone(),
                physical_tenant: scope.physical_tenant.clone(),
            }));
        }
        names.retain(|name| !name.is_of_verify());
        names
    }
}

fn all_types(physical_tenant: &str) -> Scope {
    Scope { physical_tenant: physical_tenant.to_owned(), job_type: None, tenant: None }
}

fn record(cache: &Cache, scope: Scope, result: Result<Survey, String>, now: Millis) {
    let mut cache = cache.lock();
    let surveys = cache.entry(scope).or_default();
    surveys.attempted_at = Some(now);
    match result {
        Ok(survey) => {
            let had_failed =
                surveys.latest.as_ref().is_some_and(|(it, _)| it.zeros.error.is_some());
            if !had_failed && let Some(cause) = &survey.zeros.error {
                event!(Warn, "backlog_not_counted", cause = escaped(cause));
            }
            let before =
                surveys.latest.take().map_or(BTreeSet::new(), |(before, _)| before.zeros.hidden);
            let hidden = before.intersection(&survey.zeros.hidden).next().cloned();
            if let (None, Some(job_type)) = (&surveys.hidden, &hidden) {
                event!(Warn, "backlog_not_counted", cause = escaped(hidden_message(job_type)));
            }
            (surveys.latest, surveys.error, surveys.hidden) = (Some((survey, now)), None, hidden);
        }
        Err(cause) => {
            if surveys.error.is_none() {
                event!(Warn, "backlog_not_counted", cause = escaped(cause));
            }
            surveys.error = Some(cause);
        }
    }
}
