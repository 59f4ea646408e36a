//! The limits on a job's timeouts, as the job actors read them.

use std::collections::BTreeMap;

use arc_swap::ArcSwap;

use super::effect::Effect;
use super::rule::{Rule, Scope};

/// The limits by job type. Reading takes no lock.
#[derive(Debug, Default)]
pub struct TimeoutLimits(ArcSwap<BTreeMap<String, Vec<(Scope, u32)>>>);

impl TimeoutLimits {
    /// Takes the limits among these rules.
    pub fn set<'a>(&self, rules: impl Iterator<Item = &'a Rule>) {
        let mut by_type = BTreeMap::<_, Vec<_>>::new();
        for Rule { scope, effect, .. } in rules {
            if let Effect::Timeouts(limit) = effect {
                by_type.entry(scope.job_type.clone()).or_default().push((scope.clone(), *limit));
            }
        }
        self.0.store(by_type.into());
    }

    /// Whether this type has a limit, for any tenant.
    pub fn has(&self, job_type: &str) -> bool {
        self.0.load().contains_key(job_type)
    }

    /// The lowest limit that covers such a job.
    pub fn of(&self, physical_tenant: &str, job_type: &str, tenant: &str) -> Option<u32> {
        let by_type = self.0.load();
        let limits = by_type.get(job_type)?.iter();
        let covering = limits.filter(|(scope, _)| scope.covers(physical_tenant, job_type, tenant));
        covering.map(|(_, limit)| *limit).min()
    }
}
