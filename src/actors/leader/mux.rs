//! The requests of one partition on a channel: encodes queued commands and matches replies.
//!
//! Invariant: a request counts as sent as soon as it is in a burst, so a command that is reported
//! as unsent was certainly not executed.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Instant;

use bytes::Bytes;
use tokio::io::AsyncWrite;

use super::connector::Evidence;
use super::health::HealthCheck;
use super::partition::{Partition, Transmission, denies_leadership};
use super::probe;
use super::reply::interpret;
use super::target::Target;
use crate::request_table::{Completion, RequestTable};
use crate::ticket::{CommandResult, Ticket};
use beegate_error::{ConnectCause, GatewayError};
use beegate_metrics::messaging::{Outcome, PendingRequest, Row};
use beegate_model::{CommandKind, ErrorCode, Millis, event};
use beegate_net::{FramedWriter, counted_as};
use beegate_routing::QueueTime;
use beegate_routing::concurrency::{Concurrency, Feedback};
use beegate_routing::health::is_prompt;
use beegate_runtime::clock::instant;
use beegate_wire::frame::Status;
use beegate_wire::sbe::ExecuteCommandRequest;

/// A burst is flushed once it has this many bytes.
pub(super) const BURST_BYTES: usize = 256 << 10;

/// A request on the connection.
#[derive(Debug)]
pub(super) struct Request {
    pub ticket: Ticket,
    pub started_at: Millis,
    /// When it was written, if it was.
    pub written: Option<Instant>,
    /// Its entry in the transport metrics, until it has an outcome.
    pub metered: Option<PendingRequest>,
}

impl Request {
    /// Records the outcome in the transport metrics.
    pub fn count(&mut self, outcome: Outcome) {
        if let Some(metered) = self.metered.take() {
            metered.ended(outcome, instant());
        }
    }
}

/// What remains of an abandoned request: its kind, and when it was started.
pub(super) type Note = (CommandKind, Millis);

/// Shared by the actor and the channel's reader and writer.
pub(super) struct Mux {
    pub partition: Partition,
    pub target: Target,
    pub subject: String,
    /// The transport metrics of this subject and broker.
    pub traffic: Row,
    pub table: RefCell<RequestTable<Request, Note>>,
    /// Ids of requests that are not encoded yet.
    pub unsent: RefCell<VecDeque<i64>>,
    /// How long they are queued.
    pub queue: RefCell<QueueTime>,
    pub has_received: Cell<bool>,
    /// Whether the topology was notified that the broker acts as leader.
    pub confirmed: Cell<bool>,
    /// Whether the broker has denied that.
    pub denied: Cell<bool>,
    pub health: HealthCheck,
    /// The id of all its probes, so that a late response to any of them is recognised.
    pub probe_id: Cell<Option<i64>>,
    /// Whether the next burst begins with a probe.
    pub is_probe_queued: Cell<bool>,
    /// The adaptive concurrency limit, if enabled.
    pub concurrency: RefCell<Option<Concurrency>>,
}

/// An unsent request leaves no note, because it cannot get a late reply.
pub(super) fn note(request: &Request) -> Option<Note> {
    request.written.map(|_| (request.ticket.command().kind, request.started_at))
}

impl Mux {
    pub fn now(&self) -> Millis {
        self.partition.shared.clock().now()
    }

    /// Encodes queued commands until the burst is full.
    pub fn fill<W>(&self, writer: &mut FramedWriter<W>)
    where
        W: AsyncWrite + Unpin,
    {
        let at = instant();
        let now = self.partition.shared.clock().at(at);
        if self.is_probe_queued.take()
            && let Some(id) = self.probe_id.get()
            && let Err(error) = writer.command(id, &self.subject, &probe::request(&self.target))
        {
            event!(Warn, "probe_not_sent", partition = self.partition.id, cause = quoted(error));
        }
        while writer.buffered() < BURST_BYTES {
            let Some(id) = self.unsent.borrow_mut().pop_front() else { return };
            let mut table = self.table.borrow_mut();
            let Some(request) = table.get_mut(id) else { continue };
            if request.ticket.is_abandoned() {
                drop(table.cancel(id));
                continue;
            }
            // After a freeze this runs before the timer that fails it. A late return of a job could
            // break another worker's lock.
            if request.ticket.deadline() < now {
                continue;
            }
            let queue = &mut *self.queue.borrow_mut();
            let kind = request.ticket.command().kind;
            let waited = request.ticket.waited(at);
            let mut admitted = self.partition.shared.leave_queue(queue, kind, waited, now);
            // It may have been queued for an older leader.
            if request.ticket.command().authorization.is_too_old_for(self.target.release) {
                admitted = Err(GatewayError::NoAuthenticationMode);
            }
            if let Some(send_by) = request.ticket.send_by() {
                admitted = admitted.and_then(|()| self.admit_keyed(send_by, now));
            }
            if let Err(error) = admitted {
                let late = table.cancel(id);
                drop(table);
                if let Some(request) = late {
                    self.settle(request, Err(error));
                }
                continue;
            }
            let command = self.command(&request.ticket);
            match writer.command(id, &self.subject, &command) {
                Ok(()) => {
                    request.written = Some(at);
                    request.metered = Some(self.traffic.request_sent(command.encoded_len(), at));
                    self.health.sent(request.ticket.command().kind, now);
                    self.partition.gauges.sent.fetch_add(1, Relaxed);
                }
                Err(error) => {
                    let refused = table.cancel(id);
                    drop(table);
                    if let Some(request) = refused {
                        let text = format!("command cannot be sent: {error}");
                        self.settle(request, Err(GatewayError::InvalidArgument(text)));
                    }
                }
            }
        }
    }

    /// Checks that a claim, or a command with a key, may be written now. The dispatcher has not seen
    /// a silence that began while it was queued, or that another thread has found.
    fn admit_keyed(&self, send_by: Millis, now: Millis) -> Result<(), GatewayError> {
        if send_by < now {
            let cause = "its timeout was over before it could be sent".to_owned();
            return Err(GatewayError::KeyUnavailable { cause });
        }
        let Some(fault) = self.partition.gauges.breaker.fault_on_any_thread() else {
            return Ok(());
        };
        Err(GatewayError::Connect {
            cause: ConnectCause::Unresponsive(self.partition.id, fault.name()),
        })
    }

    fn command(&self, ticket: &Ticket) -> ExecuteCommandRequest {
        let command = ticket.command();
        ExecuteCommandRequest {
            partition: self.target.partition.0,
            key: command.key.0,
            value_type: command.kind.value_type().to_wire(),
            intent: command.kind.intent(),
            operation_reference: command.operation_reference.unwrap_or(-1),
            value: Bytes::clone(&command.value),
            authorization: command.authorization.for_release(self.target.release).clone(),
        }
    }

    /// Records a sign of life from the broker.
    pub fn record_received(&self, now: Millis) {
        self.has_received.set(true);
        self.health.received(now);
    }

    /// Handles a reply.
    pub fn complete(&self, id: i64, status: Status, payload: &Bytes, now: Millis) {
        self.record_received(now);
        let gauges = &self.partition.gauges;
        let completed = self.table.borrow_mut().complete(id);
        match completed {
            Completion::Waiting(mut request) => {
                request.count(counted_as(status));
                gauges.received.fetch_add(1, Relaxed);
                let kind = request.ticket.command().kind;
                self.health.ended(kind);
                self.health.responded(now);
                let response = interpret(kind, &self.subject, &self.target, status, payload);
                self.confirm(&response);
                self.settle(request, response);
            }
            Completion::Orphan((kind, started_at)) => {
                gauges.late.fetch_add(1, Relaxed);
                self.health.responded(now);
                if kind == CommandKind::ActivateJobs {
                    let response = interpret(kind, &self.subject, &self.target, status, payload);
                    if let Ok(reply) = response {
                        self.partition.shared.late_jobs(self.partition.id, reply, started_at);
                    }
                }
            }
            Completion::Unknown if self.probe_id.get() == Some(id) => {
                self.health.responded(now);
                let response = interpret(probe::KIND, &self.subject, &self.target, status, payload);
                self.confirm(&response);
                if let Err(error) = response
                    && denies_leadership(&error)
                {
                    self.partition.leader_lost(&self.target, &error.to_string());
                }
            }
            Completion::Unknown => {
                gauges.unknown.fetch_add(1, Relaxed);
            }
        }
    }

    /// Notifies the topology, once, that the broker acts as leader.
    fn confirm(&self, response: &CommandResult) {
        self.denied.update(|denied| denied || response.as_ref().is_err_and(denies_leadership));
        let leads = matches!(response, Ok(_) | Err(GatewayError::Rejected { .. }));
        if leads && !self.health.is_retired() && !self.confirmed.replace(true) {
            self.partition.hint(&self.target, Evidence::Responded);
        }
    }

    fn update_limit(&self, request: &Request, response: &CommandResult) {
        let mut concurrency = self.concurrency.borrow_mut();
        let Some(limiter) = concurrency.as_mut().filter(|_| request.written.is_some()) else {
            return;
        };
        let feedback = match response {
            Ok(_) | Err(GatewayError::Rejected { .. }) => Feedback::Accepted,
            Err(GatewayError::Broker { code: ErrorCode::ResourceExhausted, .. }) => {
                Feedback::Refused
            }
            Err(_) => return,
        };
        let throttle = &self.partition.gauges.throttle;
        if is_prompt(request.ticket.command().kind)
            && let Some(limit) = limiter.record(feedback, throttle.in_flight(), self.now())
            && !self.health.is_retired()
        {
            throttle.set(limit);
        }
    }

    /// Lifts the concurrency limit of a leader that has not rejected anything for a while.
    pub fn expire_limit(&self, now: Millis) {
        if let Some(limiter) = self.concurrency.borrow_mut().as_mut()
            && let Some(limit) = limiter.expire_limit(now)
            && !self.health.is_retired()
        {
            self.partition.gauges.throttle.set(limit);
        }
    }

    pub fn settle(&self, request: Request, response: CommandResult) {
        self.update_limit(&request, &response);
        let Request { ticket, started_at: began, written, metered: _ } = request;
        let transmission = Transmission { target: &self.target, started_at: began, written };
        self.partition.settle(ticket, Some(transmission), response);
    }
}
