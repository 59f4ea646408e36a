//! The polls and job streams of a session, as its frontend opens and reads them.

use std::future::poll_fn;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use futures::future::BoxFuture;

use super::activity::Activity;
use super::actor::{JobRequest, Message, OpenJobCall};
use super::handle::{OpenSession, SessionHandle};
use super::job_call::JobCall;
use super::lifetime::CallId;
use crate::jobs::delivery::JobDelivery;
use crate::jobs::queue::{DeliveryQueue, EndReason};
use crate::workers::trace;
use beegate_error::GatewayError;
use beegate_jobs::workers::{ClientRef, Mode, PollSize, Presence, WorkerRef};
use beegate_limits::budget::Permit;
use beegate_limits::quota::Use;
use beegate_limits::quotas::{Held, QuotaUse};
use beegate_limits::response_bytes::Charge;
use beegate_model::{ActivateJobs, StreamJobs};
use beegate_request_log::current;

impl SessionHandle {
    /// Returns a handle whose polls and job streams count against the quotas of `tenants`.
    pub fn with_job_quotas(self, tenants: Vec<String>) -> Self {
        Self { job_tenants: tenants, ..self }
    }

    /// Polls for jobs. The deliveries end when the poll is complete.
    pub fn activate_jobs(&self, mut poll: ActivateJobs) -> JobDeliveries {
        let held =
            self.quota(QuotaUse::Work(Use::Poll), self.job_tenants.iter().map(String::as_str));
        let presence =
            self.record(Some(PollSize::of(&poll)), &poll.job_type, &poll.worker, &poll.tenant_ids);
        trace::fetch(self.path().shared.workers().trace_variable(), &mut poll.fetch_variables);
        self.open_job_call(JobRequest::Poll(poll), held, presence)
    }

    /// Opens a job stream.
    pub fn stream_jobs(&self, stream: StreamJobs) -> JobDeliveries {
        self.stream_jobs_for(stream, false)
    }

    /// Opens a job stream for a library whose workers do or do not poll beside their streams.
    pub fn stream_jobs_for(&self, mut stream: StreamJobs, library_polls: bool) -> JobDeliveries {
        let held =
            self.quota(QuotaUse::Work(Use::Stream), self.job_tenants.iter().map(String::as_str));
        let StreamJobs { job_type, worker, tenant_ids, .. } = &stream;
        let presence = self.record(None, job_type, worker, tenant_ids);
        trace::fetch(self.path().shared.workers().trace_variable(), &mut stream.fetch_variables);
        let request = JobRequest::Stream { stream, library_polls, is_admitted: !self.has_quotas };
        self.open_job_call(request, held, presence)
    }

    /// Opens a poll or stream that gets no jobs. It counts against quotas, and ends with its session
    /// or its credentials. Its worker is not listed, because that would hide that a type has none.
    pub fn withhold_jobs(&self, job_type: &str, worker: &str, is_stream: bool) -> JobDeliveries {
        let wanted = QuotaUse::Work(if is_stream { Use::Stream } else { Use::Poll });
        let held = self.quota(wanted, self.job_tenants.iter().map(String::as_str));
        let job_type = job_type.to_owned();
        let worker = worker.to_owned();
        let is_admitted = !self.has_quotas;
        let request = JobRequest::Withheld { job_type, worker, is_stream, is_admitted };
        self.open_job_call(request, held, None)
    }

    /// Counts a stream that waits for new credentials against `limits.job_streams`.
    #[must_use]
    pub fn count_paused_stream(&self) -> Permit {
        self.path().jobs.count_paused_stream()
    }

    /// Lists the worker of a poll or stream.
    fn record(
        &self,
        poll_size: Option<PollSize>,
        job_type: &str,
        name: &str,
        tenants: &[String],
    ) -> Option<Presence> {
        let shared = &self.path().shared;
        let info = &self.inner.state.info;
        let worker = WorkerRef { physical_tenant: shared.physical_tenant(), job_type, name };
        let certificate = info.principal.as_ref().map(|principal| &*principal.name);
        let peer = info.peer.map(|peer| peer.ip().to_canonical());
        // A proxy sends the calls of several clients over one connection.
        current(|call| {
            let client = ClientRef {
                mode: if poll_size.is_some() { Mode::Polling } else { Mode::Streaming },
                frontend: info.frontend,
                address: call.and_then(|call| call.forwarded_for).or(peer),
                caller: self.scope.caller.as_deref().or(certificate),
                library: call.and_then(|call| call.user_agent()),
                tenants,
            };
            shared.workers().opened(worker, client, poll_size)
        })
    }

    /// Hands a poll or stream to the actor. One that is refused gets deliveries that end with the error.
    fn open_job_call(
        &self,
        request: JobRequest,
        held: Result<Held, GatewayError>,
        presence: Option<Presence>,
    ) -> JobDeliveries {
        let session = Arc::clone(&self.inner);
        let queue = DeliveryQueue::default();
        let id = session.next_call.fetch_add(1, Relaxed);
        let held = match held {
            Ok(_) if session.path.shared.admission().is_stopping() => {
                Err(GatewayError::ShuttingDown)
            }
            held => held,
        };
        let _held = match held {
            Ok(held) => {
                let (JobRequest::Poll(ActivateJobs { job_type, worker, .. })
                | JobRequest::Stream { stream: StreamJobs { job_type, worker, .. }, .. }
                | JobRequest::Withheld { job_type, worker, .. }) = &request;
                let call = JobCall::new(queue.clone(), job_type, worker);
                let path = Arc::clone(self.path());
                let open = OpenJobCall { id, call, request, path, expires: self.scope.expires };
                session.mailbox.send(Message::Open(open));
                held
            }
            Err(error) => {
                self.record_error(&error);
                queue.finish(Some(error));
                Held::default()
            }
        };
        JobDeliveries { session, id, queue, presence, _held }
    }
}

/// The deliveries of one poll or job stream. Dropping it cancels the call.
#[derive(Debug)]
pub struct JobDeliveries {
    session: Arc<OpenSession>,
    id: CallId,
    queue: DeliveryQueue,
    presence: Option<Presence>,
    _held: Held,
}

impl JobDeliveries {
    /// Has the session end the call when `revoked` resolves, for credentials that can become
    /// invalid before they expire.
    pub fn end_when(self, revoked: Option<BoxFuture<'static, EndReason>>) -> Self {
        if let Some(revoked) = revoked {
            self.session.mailbox.send(Message::EndWhen(self.id, revoked));
        }
        self
    }

    /// Waits for the next delivery; `None` once the call has ended.
    pub async fn next(&mut self) -> Option<Result<JobDelivery, GatewayError>> {
        poll_fn(|cx| self.queue.poll_next(cx)).await
    }

    /// Returns the next delivery if it is ready.
    pub fn try_next(&mut self) -> Option<Result<JobDelivery, GatewayError>> {
        self.queue.try_next()
    }

    /// The counters of the call's connection.
    pub fn activity(&self) -> &Activity {
        &self.session.state.activity
    }

    /// Waits until a queued delivery holds memory of `limits.response_bytes`.
    pub async fn queued_charge(&self) -> Arc<Charge> {
        poll_fn(|cx| self.queue.poll_charge(cx)).await
    }

    /// Returns the queued jobs to their brokers, and ends the deliveries.
    pub fn cancel(&self) {
        self.queue.cancel(None);
    }

    /// Whether it will get no more deliveries.
    pub fn has_ended(&self) -> bool {
        self.queue.is_cancelled() || self.queue.is_finished()
    }

    /// Stops showing its worker as connected.
    pub fn unlist(&mut self) {
        if let Some(presence) = self.presence.take() {
            presence.close(self.session.path.shared.clock().now());
        }
    }

    /// Takes over the quota of the `ended` call that this one continues.
    pub fn inherit_quota(&mut self, ended: &mut Self) {
        self._held = std::mem::take(&mut ended._held);
    }

    /// Why the session ended the call, if it did. A stream reports this to its client. A poll just
    /// ends, because clients drop the jobs of a failed poll, and the next one gets the error.
    pub fn end_reason(&self) -> Option<EndReason> {
        self.queue.end_reason()
    }
}

impl Drop for JobDeliveries {
    fn drop(&mut self) {
        // Not left to the actor: no job may be activated for this call from now on.
        self.queue.cancel(None);
        self.session.mailbox.send(Message::Ended(self.id));
        self.unlist();
    }
}
