//! The rules of one physical tenant, in the form that activation requests are checked against.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::bucket::{Bucket, WAIT_MIN};
use super::slots::{Pool, Slots};
use beegate_model::{DEFAULT_TENANT, Millis};

/// Stands for the tenants of a request if only the brokers know them.
pub const UNKNOWN_TENANTS: &str = "*";
const NEVER: Millis = Millis(i64::MAX);

/// What a rule means for one tenant of a job type, or for all of them.
#[derive(Clone, Debug)]
pub(super) struct Restriction {
    pub(super) tenant: Option<String>,
    pub(super) bound: Bound,
}

/// What bounds the jobs under a rule.
#[derive(Clone, Debug)]
pub(super) enum Bound {
    Pause,
    Rate(Arc<Bucket>),
    InProgress(Arc<Pool>),
}

impl Bound {
    /// The number of jobs that may be activated now, or else when to ask again.
    fn available(&self, now: Millis) -> Result<i32, Millis> {
        match self {
            Self::Pause => Err(NEVER),
            Self::Rate(bucket) => bucket.available(now),
            Self::InProgress(pool) => pool.available(now),
        }
    }

    /// Sets aside up to `jobs` jobs for a request, and returns how many.
    fn take(&self, jobs: i32, now: Millis) -> i32 {
        match self {
            Self::Pause => 0,
            Self::Rate(bucket) => {
                bucket.take(jobs);
                jobs
            }
            Self::InProgress(pool) => pool.reserve(jobs, now),
        }
    }
}

impl Restriction {
    /// Whether it covers every job that a request for these tenants may get. If the request's
    /// tenants are unknown, that has to be assumed.
    fn covers_all(&self, tenants: &[String]) -> bool {
        self.tenant.is_none() || tenants.iter().any(|tenant| tenant == UNKNOWN_TENANTS)
    }

    fn is_of(&self, tenant: &str) -> bool {
        self.tenant.as_deref() == Some(tenant)
    }

    fn applies_to(&self, tenants: &[String]) -> bool {
        let is_named = |tenant: &String| {
            tenants.contains(tenant) || (tenants.is_empty() && tenant == DEFAULT_TENANT)
        };
        self.covers_all(tenants) || self.tenant.as_ref().is_some_and(is_named)
    }
}

/// Decides how many jobs may be activated. The default admits everything.
///
/// An empty list of tenants means the default tenant.
#[derive(Clone, Debug, Default)]
pub struct Gate {
    /// Whether all job types wait, because the fleet's rules are not known yet.
    pub(super) closed: bool,
    pub(super) types: BTreeMap<String, Vec<Restriction>>,
}

/// For which of a request's tenants there is a rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Coverage {
    /// For none.
    None,
    /// Not for all, so rules do not bound the number of its jobs.
    SomeTenants,
    /// For each.
    AllTenants,
}

/// The decision about an activation request.
#[derive(Debug)]
pub enum Admission {
    /// No rule applies.
    Free,
    /// It may be sent within the bounds of the permit.
    Permit(Box<Permit>),
    /// It must wait until this time, or until the rules change.
    Wait(Millis),
}

/// The bounds of one activation request. Dropping it returns the tokens and slots that were not
/// used.
#[derive(Debug)]
pub struct Permit {
    /// The maximum number of jobs.
    pub jobs: i32,
    /// The tenants to request, if some must be left out.
    pub tenants: Option<Vec<String>>,
    /// When a tenant that was left out may be requested again.
    pub complete_at: Millis,
    activated: i32,
    deductions: Vec<Deduction>,
}

#[derive(Debug)]
struct Deduction {
    restriction: Restriction,
    taken: i32,
    used: i32,
    /// Set if this restriction bounds the request.
    rest_until: Option<Millis>,
}

impl Permit {
    /// Records the job timeout of the request, which is how long its jobs may hold their slots.
    pub fn note_timeout(&self, timeout: Millis) {
        for deduction in &self.deductions {
            if let Bound::InProgress(pool) = &deduction.restriction.bound {
                pool.note_timeout(timeout);
            }
        }
    }

    /// Records that a job of this tenant was activated. It holds the returned slots while it is in
    /// progress.
    pub fn count_job(&mut self, tenant: &str, now: Millis) -> Slots {
        self.activated += 1;
        let mut slots = Slots::default();
        for Deduction { restriction, used, .. } in &mut self.deductions {
            if restriction.tenant.as_ref().is_none_or(|own| own == tenant) {
                *used += 1;
                if let Bound::InProgress(pool) = &restriction.bound {
                    slots.add(pool, now);
                }
            }
        }
        slots
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        let is_used_up = self.activated >= self.jobs;
        for Deduction { restriction, taken, used, rest_until } in &self.deductions {
            match &restriction.bound {
                Bound::Pause => {}
                Bound::Rate(bucket) => {
                    bucket.settle(*taken, *used, rest_until.filter(|_| is_used_up))
                }
                Bound::InProgress(pool) => pool.release(taken - used),
            }
        }
    }
}

impl Gate {
    /// Whether a rule applies to these jobs.
    pub fn restricts(&self, job_type: &str, tenants: &[String]) -> bool {
        let mut restrictions = self.types.get(job_type).into_iter().flatten();
        self.closed || restrictions.any(|restriction| restriction.applies_to(tenants))
    }

    /// For which of these tenants there is a rule.
    pub fn coverage(&self, job_type: &str, tenants: &[String]) -> Coverage {
        if !self.restricts(job_type, tenants) {
            Coverage::None
        } else if tenants.chunks(1).all(|tenant| self.restricts(job_type, tenant)) {
            Coverage::AllTenants
        } else {
            Coverage::SomeTenants
        }
    }

    /// Whether these jobs wait only for this gateway's share of a limit on jobs in progress.
    pub fn awaits_share(&self, job_type: &str, tenants: &[String], now: Millis) -> bool {
        let mut restrictions = self.types.get(job_type).into_iter().flatten();
        restrictions.any(|restriction| match &restriction.bound {
            Bound::InProgress(pool) => restriction.applies_to(tenants) && pool.lacks_share(now),
            Bound::Pause | Bound::Rate(_) => false,
        })
    }

    /// Checks a request for up to `wanted` jobs.
    pub fn admit(&self, job_type: &str, tenants: &[String], wanted: i32, now: Millis) -> Admission {
        if !self.restricts(job_type, tenants) {
            return Admission::Free;
        }
        let Some(restrictions) = self.types.get(job_type).filter(|_| !self.closed) else {
            return Admission::Wait(NEVER);
        };
        let mut excluded = Vec::new();
        let mut complete_at = NEVER;
        let mut open = Vec::new();
        for restriction in restrictions.iter().filter(|one| one.applies_to(tenants)) {
            match restriction.bound.available(now) {
                Ok(jobs) => open.push((restriction, jobs)),
                Err(at) if restriction.covers_all(tenants) => return Admission::Wait(at),
                Err(at) => {
                    excluded.extend(&restriction.tenant);
                    complete_at = complete_at.min(at);
                }
            }
        }
        let allowed = tenants.iter().filter(|tenant| !excluded.contains(tenant));
        let tenants = (!excluded.is_empty()).then(|| allowed.cloned().collect::<Vec<_>>());
        if tenants.as_ref().is_some_and(Vec::is_empty) {
            return Admission::Wait(complete_at);
        }
        // A tenant may be within one of its rules and be left out by another.
        open.retain(|(restriction, _)| !excluded.iter().any(|tenant| restriction.is_of(tenant)));
        // A broker decides how many jobs each tenant gets, so any of them may get all.
        let mut jobs = open.iter().fold(wanted, |jobs, (_, available)| jobs.min(*available));
        let deductions = open.into_iter().map(|(restriction, available)| {
            jobs = restriction.bound.take(jobs, now);
            let rest_until = (available == jobs).then_some(now + WAIT_MIN);
            Deduction { restriction: restriction.clone(), taken: jobs, used: 0, rest_until }
        });
        let deductions = deductions.collect();
        let permit = Box::new(Permit { jobs, tenants, complete_at, activated: 0, deductions });
        if jobs > 0 { Admission::Permit(permit) } else { Admission::Wait(now + WAIT_MIN) }
    }
}
