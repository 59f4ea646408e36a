//! Applies the access rules to a poll or stream for as long as it is open.
//!
//! Its frontend takes each delivery through [`JobAccess::next`], so none passes a rule that is in
//! effect. The jobs that were queued for a refused call go back to their brokers.

use std::borrow::Cow;
use std::future::pending;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::future::OptionFuture;
use tokio::sync::watch;

use super::access::{Asked, Asker};
use super::caller::Caller;
use super::fields::TENANT_FILTER;
use beegate_actors::gateway::{Gateway, JobDeliveries, JobDelivery};
use beegate_error::GatewayError;
use beegate_model::{AccessOperation, DEFAULT_TENANT, Millis};
use beegate_runtime::clock::wall;

/// The wall clock may be set, or the machine may sleep, while a timer runs.
const SLEEP_MAX: Duration = Duration::from_secs(60);

/// The request of a poll or stream, as far as rules see it.
pub(crate) struct JobRequest<'a> {
    pub(crate) job_type: &'a str,
    pub(crate) tenant_ids: &'a [String],
    pub(crate) extra_properties: &'a [(&'static str, Bytes)],
    pub(crate) bytes: usize,
}

/// The permission of an open poll or stream.
pub(crate) struct JobAccess {
    gateway: Gateway,
    caller: Arc<Caller>,
    job_type: String,
    /// Empty if it takes the jobs of the caller's tenants.
    tenants: Vec<String>,
    bytes: u64,
    reloads: watch::Receiver<()>,
    /// When the next rule begins or ends.
    valid_until: Option<Millis>,
    /// Whether rules name groups, which the cluster may change while the call is open.
    follows_groups: bool,
}

impl JobAccess {
    /// Checks a new poll or stream.
    ///
    /// # Errors
    /// [`GatewayError::AccessDenied`].
    pub(super) fn admit(
        request: &JobRequest<'_>,
        caller: &Arc<Caller>,
        gateway: &Gateway,
    ) -> Result<Box<Self>, GatewayError> {
        let mut tenants = request.tenant_ids.to_vec();
        // Brokers take an empty list for the default tenant, unless a filter asks for the caller's.
        let mut properties = request.extra_properties.iter();
        if tenants.is_empty() && properties.all(|(name, _)| *name != TENANT_FILTER.property) {
            tenants.push(DEFAULT_TENANT.to_owned());
        }
        let mut access = Box::new(Self {
            gateway: gateway.clone(),
            caller: Arc::clone(caller),
            job_type: request.job_type.to_owned(),
            tenants,
            bytes: request.bytes as u64,
            reloads: gateway.access().changes(),
            valid_until: None,
            follows_groups: false,
        });
        access.check()?;
        Ok(access)
    }

    /// Like [`JobDeliveries::next`], but it ends with an error when a rule refuses the call.
    pub(crate) async fn next(
        &mut self,
        deliveries: &mut JobDeliveries,
    ) -> Option<Result<JobDelivery, GatewayError>> {
        let mut verdict = self.confirm();
        while verdict.is_ok() {
            tokio::select! {
                biased;
                () = self.outdated() => verdict = self.check(),
                next = deliveries.next() => return next,
            }
        }
        deliveries.cancel();
        verdict.err().map(Err)
    }

    /// Checks the call again if a reload or the time has changed the rules.
    ///
    /// # Errors
    /// [`GatewayError::AccessDenied`].
    pub(crate) fn confirm(&mut self) -> Result<(), GatewayError> {
        let is_reloaded = self.reloads.has_changed().is_ok_and(|has_changed| has_changed);
        if is_reloaded || self.valid_until.is_some_and(|end| end <= wall()) {
            return self.check();
        }
        Ok(())
    }

    fn check(&mut self) -> Result<(), GatewayError> {
        self.reloads.mark_unchanged();
        let rules = self.gateway.access().rules();
        self.valid_until = rules.next_change_for_work(wall());
        self.follows_groups = rules.has_groups();
        if rules.rules().is_empty() {
            return Ok(());
        }
        Asker::new(&self.gateway, &self.caller).check(Asked {
            operation: AccessOperation::Work,
            names: Ok(vec![Cow::from(&self.job_type)]),
            tenants: Ok(self.tenants.iter().map(Cow::from).collect()),
            bytes: Ok(self.bytes),
        })
    }

    /// Resolves when the last check may no longer hold. The rare waits are boxed, because thousands
    /// of calls wait without them.
    async fn outdated(&mut self) {
        let lease = self.caller.lease().filter(|_| self.follows_groups);
        let groups = lease.map(|lease| Box::pin(lease.clone().with_next_groups()));
        let time = self.valid_until.map(|end| Box::pin(reached(end)));
        tokio::select! {
            biased;
            Ok(()) = self.reloads.changed() => {}
            Some(()) = OptionFuture::from(time) => {}
            Some(lease) = OptionFuture::from(groups) => {
                self.caller = Arc::new(Caller::clone(&self.caller).with_lease(lease));
            }
            else => pending().await,
        }
    }
}

/// Resolves at a time of the wall clock.
async fn reached(time: Millis) {
    while let Ok(left @ 1..) = u64::try_from((time - wall()).0) {
        tokio::time::sleep(Duration::from_millis(left).min(SLEEP_MAX)).await;
    }
}
