//! The rules of one physical tenant, in the form that activation requests are checked against.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::bucket::{Bucket, WAIT_MIN};
use beegate_model::{DEFAULT_TENANT, Millis};

/// Stands for the tenants of a request if only the brokers know them.
pub const UNKNOWN_TENANTS: &str = "*";
const NEVER: Millis = Millis(i64::MAX);

/// What a rule means for one tenant of a job type, or for all of them.
#[derive(Clone, Debug)]
pub(super) struct Restriction {
    pub(super) tenant: Option<String>,
    /// `None` for a pause.
    pub(super) bucket: Option<Arc<Bucket>>,
}

impl Restriction {
    /// Whether it covers every job that a request for these tenants may get. If the request's
    /// tenants are unknown, that has to be assumed.
    fn covers_all(&self, tenants: &[String]) -> bool {
        self.tenant.is_none() || tenants.iter().any(|tenant| tenant == UNKNOWN_TENANTS)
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
    /// Job types whose rule has ended, and until when they may have a backlog from it.
    pub(super) backlogs: BTreeMap<String, Millis>,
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

/// The bounds of one activation request. Dropping it returns the tokens that were not used.
#[derive(Debug)]
pub struct Permit {
    /// The maximum number of jobs.
    pub jobs: i32,
    /// The tenants to request, if some must be left out.
    pub tenants: Option<Vec<String>>,
    /// When a tenant that was left out may be requested again.
    pub complete_at: Millis,
    activated: i32,
    charges: Vec<Charge>,
}

#[derive(Debug)]
struct Charge {
    tenant: Option<String>,
    bucket: Arc<Bucket>,
    used: i32,
    /// Set if this bucket bounds the request.
    rest_until: Option<Millis>,
}

impl Permit {
    /// Records that a job of this tenant was activated.
    pub fn charge(&mut self, tenant: &str) {
        self.activated += 1;
        for charge in &mut self.charges {
            charge.used += i32::from(charge.tenant.as_ref().is_none_or(|own| own == tenant));
        }
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        for Charge { bucket, used, rest_until, .. } in &self.charges {
            bucket.settle(self.jobs, *used, rest_until.filter(|_| self.activated >= self.jobs));
        }
    }
}

impl Gate {
    /// Whether a rule applies to these jobs.
    #[must_use]
    pub fn restricts(&self, job_type: &str, tenants: &[String]) -> bool {
        let mut restrictions = self.types.get(job_type).into_iter().flatten();
        self.closed || restrictions.any(|restriction| restriction.applies_to(tenants))
    }

    /// Whether jobs of this type may have accumulated under a rule that ended recently.
    #[must_use]
    pub fn may_have_backlog(&self, job_type: &str, now: Millis) -> bool {
        self.backlogs.get(job_type).is_some_and(|until| now < *until)
    }

    /// Checks a request for up to `wanted` jobs.
    #[must_use]
    pub fn admit(&self, job_type: &str, tenants: &[String], wanted: i32, now: Millis) -> Admission {
        if !self.restricts(job_type, tenants) {
            return Admission::Free;
        }
        let Some(restrictions) = self.types.get(job_type).filter(|_| !self.closed) else {
            return Admission::Wait(NEVER);
        };
        let (mut excluded, mut complete_at, mut open) = (Vec::new(), NEVER, Vec::new());
        for restriction in restrictions.iter().filter(|one| one.applies_to(tenants)) {
            let bucket = restriction.bucket.as_ref().ok_or(NEVER);
            match bucket.and_then(|bucket| Ok((bucket, bucket.available(now)?))) {
                Ok((bucket, jobs)) => open.push((&restriction.tenant, bucket, jobs)),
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
        // A broker decides how many jobs each tenant gets, so any of them may get all.
        let jobs = open.iter().fold(wanted, |jobs, (.., available)| jobs.min(*available));
        let charges = open.into_iter().map(|(tenant, bucket, available)| {
            bucket.take(jobs);
            let rest_until = (available == jobs).then_some(now + WAIT_MIN);
            Charge { tenant: tenant.clone(), bucket: Arc::clone(bucket), used: 0, rest_until }
        });
        let charges = charges.collect();
        Admission::Permit(Box::new(Permit { jobs, tenants, complete_at, activated: 0, charges }))
    }
}
