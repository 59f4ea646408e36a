//! The requests of one partition on a channel: from the queue into a burst, and from a reply to an answer.
//!
//! Invariant: a request counts as sent from the moment it enters the burst, so what is reported as unsent was
//! certainly not executed.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Instant;

use bytes::Bytes;
use tokio::io::AsyncWrite;

use super::connector::Evidence;
use super::health::HealthCheck;
use super::partition::{Attempt, Partition};
use super::reply::interpret;
use super::target::Target;
use crate::request_table::{Completion, RequestTable};
use crate::ticket::{CommandResult, Ticket};
use beegate_error::GatewayError;
use beegate_metrics::messaging::{Outcome, PendingRequest, Row};
use beegate_model::{CommandKind, ErrorCode, Millis};
use beegate_net::{FramedWriter, counted_as};
use beegate_routing::QueueTime;
use beegate_routing::concurrency::{Concurrency, Feedback};
use beegate_routing::health::{End, is_prompt};
use beegate_runtime::clock::instant;
use beegate_wire::frame::Status;
use beegate_wire::sbe::ExecuteCommandRequest;

/// A burst is flushed when it has this size, in bytes; the rest follows in the next one.
pub(super) const BURST_BYTES: usize = 256 << 10;

/// A request on the connection.
#[derive(Debug)]
pub(super) struct Request {
    pub ticket: Ticket,
    pub began: Millis,
    /// When it was written, if it was.
    pub written: Option<Instant>,
    /// The same for the metrics, until it has an outcome.
    pub asked: Option<PendingRequest>,
}

impl Request {
    /// Counts how the request ended, as the transport sees it.
    pub fn count(&mut self, outcome: Outcome) {
        if let Some(asked) = self.asked.take() {
            asked.ended(outcome, instant());
        }
    }
}

/// What is remembered of a request that was given up.
pub(super) type Note = CommandKind;

/// Shared by the actor and the pumps.
pub(super) struct Mux {
    pub partition: Partition,
    pub target: Target,
    pub subject: String,
    /// What is sent here, in numbers.
    pub traffic: Row,
    pub table: RefCell<RequestTable<Request, Note>>,
    /// Ids of requests that are not encoded yet.
    pub unsent: RefCell<VecDeque<i64>>,
    /// How long they wait.
    pub queue: RefCell<QueueTime>,
    pub heard: Cell<bool>,
    /// Whether the topology was told that the broker answers as leader.
    pub confirmed: Cell<bool>,
    pub health: HealthCheck,
    /// How many commands the leader takes at once, where that is to be learnt.
    pub concurrency: RefCell<Option<Concurrency>>,
}

/// An unsent request leaves nothing that a reply could be late for.
pub(super) fn note(request: &Request) -> Option<Note> {
    request.written.map(|_| request.ticket.command().kind)
}

impl Mux {
    pub fn now(&self) -> Millis {
        self.partition.shared.clock().now()
    }

    /// Encodes queued commands until the burst is large enough.
    pub fn fill<W>(&self, writer: &mut FramedWriter<W>)
    where
        W: AsyncWrite + Unpin,
    {
        let at = instant();
        let now = self.partition.shared.clock().at(at);
        while writer.buffered() < BURST_BYTES {
            let Some(id) = self.unsent.borrow_mut().pop_front() else { return };
            let mut table = self.table.borrow_mut();
            let Some(request) = table.get_mut(id) else { continue };
            if request.ticket.is_abandoned() {
                drop(table.cancel(id));
                continue;
            }
            let queue = &mut *self.queue.borrow_mut();
            let (kind, waited) = (request.ticket.command().kind, request.ticket.waited(at));
            if let Err(error) = self.partition.shared.leave_queue(queue, kind, waited, now) {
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
                    request.asked = Some(self.traffic.request_sent(command.encoded_len(), at));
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

    /// The broker gave a sign of life.
    pub fn hear(&self, now: Millis) {
        self.heard.set(true);
        self.health.received(now);
    }

    /// Takes a reply.
    pub fn complete(&self, id: i64, status: Status, payload: &Bytes, now: Millis) {
        self.hear(now);
        let gauges = &self.partition.gauges;
        let completed = self.table.borrow_mut().complete(id);
        match completed {
            Completion::Waiting(mut request) => {
                request.count(counted_as(status));
                gauges.received.fetch_add(1, Relaxed);
                let kind = request.ticket.command().kind;
                self.health.ended(kind, now, End::Responded);
                let answer = interpret(kind, &self.subject, &self.target, status, payload);
                self.confirm(&answer);
                self.settle(request, answer);
            }
            Completion::Orphan(kind) => {
                gauges.late.fetch_add(1, Relaxed);
                self.health.answered_late(now);
                if kind == CommandKind::ActivateJobs {
                    let answer = interpret(kind, &self.subject, &self.target, status, payload);
                    if let Ok(reply) = answer {
                        self.partition.shared.late_jobs(self.partition.id, reply);
                    }
                }
            }
            Completion::Unknown => {
                gauges.unknown.fetch_add(1, Relaxed);
            }
        }
    }

    /// Tells the topology once that the broker acts as the leader.
    fn confirm(&self, answer: &CommandResult) {
        let leads = matches!(answer, Ok(_) | Err(GatewayError::Rejected { .. }));
        if leads && !self.health.is_retired() && !self.confirmed.replace(true) {
            self.partition.hint(&self.target, Evidence::Responded);
        }
    }

    fn learn(&self, request: &Request, answer: &CommandResult) {
        let mut concurrency = self.concurrency.borrow_mut();
        let Some(learnt) = concurrency.as_mut().filter(|_| request.written.is_some()) else {
            return;
        };
        let sign = match answer {
            Ok(_) | Err(GatewayError::Rejected { .. }) => Feedback::Accepted,
            Err(GatewayError::Broker { code: ErrorCode::ResourceExhausted, .. }) => {
                Feedback::Refused
            }
            Err(_) => return,
        };
        let throttle = &self.partition.gauges.throttle;
        if is_prompt(request.ticket.command().kind)
            && let Some(limit) = learnt.record(sign, throttle.in_flight(), self.now())
            && !self.health.is_retired()
        {
            throttle.set(limit);
        }
    }

    /// Forgets what was learnt of a leader that has refused nothing for a while.
    pub fn forget_limit(&self, now: Millis) {
        if let Some(learnt) = self.concurrency.borrow_mut().as_mut()
            && let Some(limit) = learnt.expire_limit(now)
            && !self.health.is_retired()
        {
            self.partition.gauges.throttle.set(limit);
        }
    }

    pub fn settle(&self, request: Request, answer: CommandResult) {
        self.learn(&request, &answer);
        let Request { ticket, began, written, asked: _ } = request;
        let attempt = Attempt { target: &self.target, began, written };
        self.partition.settle(ticket, Some(attempt), answer);
    }
}
