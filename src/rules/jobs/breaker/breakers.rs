//! The breakers of one gateway, which its sessions, job actors and job rules share.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use arc_swap::ArcSwap;
use parking_lot::Mutex;

use super::evidence::Evidence;
use super::job::{JobFacts, Verdict};
use super::protected::{Activity, Protected, Protection};
use crate::scope::Scope;
use beegate_model::Millis;
use beegate_rest_model::workers::Retrying;

/// The breakers of all protected job types. Each rule has a lock, and other jobs take none.
#[derive(Debug, Default)]
pub struct Breakers {
    by_type: ArcSwap<BTreeMap<String, Vec<Arc<Rule>>>>,
    has_grace_period: AtomicBool,
}

/// A rule that protects a job type.
#[derive(Debug)]
struct Rule {
    scope: Scope,
    state: Mutex<Protected>,
}

impl Breakers {
    /// Replaces the rules. The breakers of a rule that stays keep their state.
    pub(crate) fn set_rules<'a>(&self, rules: impl Iterator<Item = (&'a Scope, Protection)>) {
        let before = self.by_type.load();
        let mut by_type = BTreeMap::<String, Vec<_>>::new();
        let mut has_grace_period = false;
        for (scope, settings) in rules {
            has_grace_period |= settings.grace.is_some();
            let mut of_type = before.get(&scope.job_type).into_iter().flatten();
            let rule = match of_type.find(|known| known.scope == *scope) {
                Some(known) => {
                    known.state.lock().settings = settings;
                    Arc::clone(known)
                }
                None => {
                    let state = Mutex::new(Protected::new(settings));
                    Arc::new(Rule { scope: scope.clone(), state })
                }
            };
            by_type.entry(scope.job_type.clone()).or_default().push(rule);
        }
        self.has_grace_period.store(has_grace_period, Relaxed);
        self.by_type.store(Arc::new(by_type));
        // A breaker whose tenant has got its own rule would see no completion, and stay open.
        for rule in before.values().flatten() {
            let Scope { physical_tenant, job_type, .. } = &rule.scope;
            rule.state.lock().retain_tenants(|tenant| {
                let applied = self.find(physical_tenant, job_type, tenant);
                applied.is_some_and(|applied| applied.scope == rule.scope)
            });
        }
    }

    /// Whether a rule protects this type, for any tenant.
    pub fn protects(&self, job_type: &str) -> bool {
        self.by_type.load().contains_key(job_type)
    }

    /// Whether any rule has a grace period.
    pub fn has_grace_period(&self) -> bool {
        self.has_grace_period.load(Relaxed)
    }

    /// The rule for this tenant, or else the one for all tenants.
    fn find(&self, physical_tenant: &str, job_type: &str, tenant: &str) -> Option<Arc<Rule>> {
        let by_type = self.by_type.load();
        let of_type = by_type.get(job_type)?.iter();
        let covering = of_type.filter(|rule| rule.scope.covers(physical_tenant, job_type, tenant));
        covering.max_by_key(|rule| rule.scope.tenant.is_some()).cloned()
    }

    /// Decides about a job that a broker has activated. `None` if it is not protected.
    pub fn judge(&self, job: JobFacts<'_>, now: Millis) -> Option<Verdict> {
        let rule = self.find(job.physical_tenant, job.job_type, job.tenant)?;
        Some(rule.state.lock().judge(job, now))
    }

    /// Records a completion, from the broker's reply.
    pub fn completed(&self, job: JobFacts<'_>, now: Millis) {
        let Some(rule) = self.find(job.physical_tenant, job.job_type, job.tenant) else { return };
        rule.state.lock().completed(job, now);
    }

    /// Records a worker's failure, from the broker's reply.
    pub fn failed(&self, job: JobFacts<'_>, now: Millis) {
        let Some(rule) = self.find(job.physical_tenant, job.job_type, job.tenant) else { return };
        rule.state.lock().failed(job, now);
    }

    /// Records a BPMN error, which neither opens nor closes a breaker.
    pub fn error_thrown(&self, job: JobFacts<'_>, now: Millis) {
        let Some(rule) = self.find(job.physical_tenant, job.job_type, job.tenant) else { return };
        rule.state.lock().error_thrown(job, now);
    }

    /// The breakers that hold jobs, each with for how long it has. Every scope names a tenant.
    pub fn open(&self, now: Millis) -> BTreeMap<Scope, Millis> {
        self.collect(|rule| rule.open(now)).into_iter().map(with_tenant).collect()
    }

    /// The tasks whose jobs are held or in their grace period, each with the scope of its rule.
    pub fn retrying(&self, now: Millis) -> Vec<(Scope, Retrying)> {
        self.collect(|rule| rule.retrying(now))
    }

    /// The results that have passed this gateway. Their times are relative to `now`, so that the
    /// clocks of a fleet need not agree.
    pub(crate) fn evidence(&self, now: Millis) -> Vec<(Scope, Evidence)> {
        self.collect(|rule| rule.evidence(now)).into_iter().map(with_tenant).collect()
    }

    /// Adds the [evidence](Self::evidence) of another gateway.
    pub(crate) fn merge(&self, evidence: &[(Scope, Evidence)], now: Millis) {
        for (scope, results) in evidence {
            if let Some(tenant) = &scope.tenant
                && let Some(rule) = self.find(&scope.physical_tenant, &scope.job_type, tenant)
            {
                rule.state.lock().merge_evidence(tenant, results, now);
            }
        }
    }

    /// What this gateway has recently seen of each rule's tasks and failed jobs, if anything.
    pub(crate) fn activity(&self, now: Millis) -> Vec<(Scope, Activity)> {
        self.collect(|rule| rule.activity(now))
    }

    /// Adds the [activity](Self::activity) of another gateway.
    pub(crate) fn merge_activity(&self, activities: &[(Scope, Activity)], now: Millis) {
        let by_type = self.by_type.load();
        for (scope, activity) in activities {
            let mut of_type = by_type.get(&scope.job_type).into_iter().flatten();
            if let Some(rule) = of_type.find(|rule| rule.scope == *scope) {
                rule.state.lock().merge_activity(activity, now);
            }
        }
    }

    fn collect<I: IntoIterator>(
        &self,
        read: impl Fn(&mut Protected) -> I,
    ) -> Vec<(Scope, I::Item)> {
        let mut found = Vec::new();
        for rule in self.by_type.load().values().flatten() {
            let values = read(&mut rule.state.lock());
            found.extend(values.into_iter().map(|value| (rule.scope.clone(), value)));
        }
        found
    }
}

fn with_tenant<T>((scope, (tenant, value)): (Scope, (String, T))) -> (Scope, T) {
    (Scope { tenant: Some(tenant), ..scope }, value)
}
