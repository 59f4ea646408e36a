//! Applies the access rules to a poll or stream for as long as it is open.
//!
//! Its frontend takes each delivery through [`JobAccess::next`], so none passes a rule that is in
//! effect. The jobs that were queued for a refused call go back to their brokers.
//!
//! Some libraries never recover from the error. Their refused calls are *withheld*: they stay open
//! and get no jobs, as if the type were paused.

use std::borrow::Cow;
use std::future::pending;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::future::OptionFuture;
use tokio::sync::watch;
use tokio::time::{interval, sleep};
use tokio_util::sync::CancellationToken;

use super::access::{AccessRequest, Denial, Requester};
use super::caller::Caller;
use super::fields::TENANT_FILTER;
use beegate_actors::gateway::{Gateway, JobDeliveries, JobDelivery, SessionHandle};
use beegate_error::GatewayError;
use beegate_model::{AccessOperation, ActivateJobs, DEFAULT_TENANT, Millis, StreamJobs};
use beegate_request_log::note;
use beegate_runtime::clock::{wall, whole_millis};

/// The wall clock may be set, or the machine may sleep, while a timer runs.
const SLEEP_MAX: Duration = Duration::from_secs(60);
/// How often a withheld call is shown again, because `doctor` looks only at the last minute.
const REMINDER: Duration = Duration::from_secs(20);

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
    /// Set while a rule refuses the call.
    denial: Option<Box<Denial>>,
    /// Whether a refusal ends the call with an error.
    fails: bool,
    /// Set if a refusal does not end the call at once.
    withholding: Option<Box<Withholding>>,
}

/// How a refused call waits.
struct Withholding {
    shutdown: CancellationToken,
    call: Waiting,
    /// Whether its deliveries are already those of a withheld call.
    is_withheld: bool,
}

enum Waiting {
    /// A poll that was refused from its start. It ends after this time, or with the refusal.
    Poll(Duration),
    /// A stream, with what is needed to open it again.
    Stream { stream: Box<StreamJobs>, library_polls: bool, session: SessionHandle },
}

impl JobAccess {
    /// Checks a new poll or stream. One that `may_be_withheld` is not refused with an error.
    ///
    /// # Errors
    /// [`GatewayError::AccessDenied`].
    pub(super) fn admit(
        request: &JobRequest<'_>,
        caller: &Arc<Caller>,
        gateway: &Gateway,
        may_be_withheld: bool,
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
            denial: None,
            fails: !may_be_withheld,
            withholding: None,
        });
        access.check();
        access.confirm()?;
        Ok(access)
    }

    /// Opens the poll that was admitted.
    pub(super) fn open_poll(
        &mut self,
        poll: ActivateJobs,
        session: &SessionHandle,
        withhold_until: Option<&CancellationToken>,
    ) -> JobDeliveries {
        let Some(shutdown) = withhold_until.filter(|_| self.denial.is_some()).cloned() else {
            return session.activate_jobs(poll);
        };
        let settings = &self.gateway.config().long_polling;
        let poll = poll
            .with_max_timeout(whole_millis(settings.max_timeout), whole_millis(settings.timeout));
        let millis = u64::try_from(poll.request_timeout_ms).ok().filter(|_| settings.enabled);
        let call = Waiting::Poll(Duration::from_millis(millis.unwrap_or(0)));
        self.withholding = Some(Box::new(Withholding { shutdown, call, is_withheld: true }));
        session.withhold_jobs(&poll.job_type, &poll.worker, false)
    }

    /// Opens the stream that was admitted.
    pub(super) fn open_stream(
        &mut self,
        stream: StreamJobs,
        library_polls: bool,
        session: SessionHandle,
        withhold_until: Option<&CancellationToken>,
    ) -> JobDeliveries {
        let Some(shutdown) = withhold_until.cloned() else {
            return session.stream_jobs_for(stream, library_polls);
        };
        let deliveries = self.stream(&stream, library_polls, &session);
        // Its client makes no new call when it is opened again, so no limit may end it then.
        let session = session.without_quotas();
        let call = Waiting::Stream { stream: Box::new(stream), library_polls, session };
        let is_withheld = self.denial.is_some();
        self.withholding = Some(Box::new(Withholding { shutdown, call, is_withheld }));
        deliveries
    }

    fn stream(&self, stream: &StreamJobs, polls: bool, session: &SessionHandle) -> JobDeliveries {
        note(|note| note.is_streaming = self.denial.is_none());
        match self.denial {
            Some(_) => session.withhold_jobs(&stream.job_type, &stream.worker, true),
            None => session.stream_jobs_for(stream.clone(), polls),
        }
    }

    /// Like [`JobDeliveries::next`], but a call that a rule refuses ends or is withheld.
    pub(crate) async fn next(
        &mut self,
        deliveries: &mut JobDeliveries,
    ) -> Option<Result<JobDelivery, GatewayError>> {
        loop {
            let verdict = match self.confirm() {
                // Boxed, because thousands of calls wait without it.
                Ok(false) => Box::pin(self.withhold(deliveries)).await,
                verdict => verdict,
            };
            if !matches!(verdict, Ok(true)) {
                deliveries.cancel();
                return verdict.err().map(Err);
            }
            tokio::select! {
                biased;
                () = self.outdated() => self.check(),
                next = deliveries.next() => return next,
            }
        }
    }

    /// Whether the call may get jobs. It is checked again if a reload or the time has changed the
    /// rules, but a refusal stands until [`Self::next`] has acted on it.
    ///
    /// # Errors
    /// [`GatewayError::AccessDenied`], unless the call may be withheld.
    pub(crate) fn confirm(&mut self) -> Result<bool, GatewayError> {
        let is_reloaded = self.reloads.has_changed().is_ok_and(|has_changed| has_changed);
        let is_due = is_reloaded || self.valid_until.is_some_and(|end| end <= wall());
        if is_due && self.denial.is_none() {
            self.check();
        }
        match &self.denial {
            Some(denial) if self.fails => Err(denial.error()),
            denial => Ok(denial.is_none()),
        }
    }

    fn check(&mut self) {
        self.reloads.mark_unchanged();
        let rules = self.gateway.access().rules();
        self.valid_until = rules.next_change_for_work(wall());
        self.follows_groups = rules.has_groups();
        let was_refused = self.denial.take().is_some();
        if rules.rules().is_empty() {
            return;
        }
        let denial = Requester::new(&self.gateway, &self.caller).denial(AccessRequest {
            names: Ok(vec![Cow::from(&self.job_type)]),
            tenants: Ok(self.tenants.iter().map(Cow::from).collect()),
            ..AccessRequest::plain(AccessOperation::Work, Ok(self.bytes))
        });
        if let Some(denial) = denial.as_ref().filter(|_| !was_refused) {
            // A stream counts again for each period in which it is withheld.
            note(|note| note.refused_by = None);
            denial.record(&self.gateway);
        }
        self.denial = denial.map(Box::new);
    }

    /// Waits for as long as the call is refused. Returns whether it goes on then, with new
    /// `deliveries`. A poll just ends, and its client sends the next.
    async fn withhold(&mut self, deliveries: &mut JobDeliveries) -> Result<bool, GatewayError> {
        let Some(mut withholding) = self.withholding.take() else { return Ok(false) };
        let wait = match &withholding.call {
            Waiting::Poll(wait) => Some(sleep(*wait)),
            Waiting::Stream { .. } => None,
        };
        let mut timeout = pin!(OptionFuture::from(wait));
        let mut reminder = interval(REMINDER);
        // The refusal has just been shown, and the first tick would come at once.
        reminder.reset();
        if !std::mem::take(&mut withholding.is_withheld) {
            self.reopen(&withholding.call, deliveries);
        }
        while self.denial.is_some() {
            tokio::select! {
                biased;
                // A stream that has ended may have queued jobs, which dropping them returns.
                end = deliveries.next() => return end.transpose().map(|_| false),
                () = withholding.shutdown.cancelled() => return Ok(false),
                Some(()) = &mut timeout => return Ok(false),
                () = self.outdated() => self.check(),
                _ = reminder.tick() => self.denial.iter().for_each(|it| it.show(&self.gateway)),
            }
        }
        let goes_on = self.reopen(&withholding.call, deliveries);
        self.withholding = Some(withholding);
        Ok(goes_on)
    }

    /// Replaces the deliveries of a stream that has not ended, according to the last check.
    fn reopen(&self, call: &Waiting, deliveries: &mut JobDeliveries) -> bool {
        let Waiting::Stream { stream, library_polls, session } = call else { return false };
        if deliveries.has_ended() {
            return false;
        }
        let mut new = self.stream(stream, *library_polls, session).end_when(self.caller.revoked());
        new.inherit_quota(deliveries);
        *deliveries = new;
        true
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
        sleep(Duration::from_millis(left).min(SLEEP_MAX)).await;
    }
}
