//! A partition's open connection to its leader: its waiting requests, and its slot on a channel.
//!
//! Everything here lives on the thread of its [`LeaderConnection`](super::LeaderConnection).

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use super::channel::{Channel, Slot};
use super::health::HealthCheck;
use super::mux::{Mux, Request, note};
use super::partition::Partition;
use super::target::{Target, is_suspected};
use crate::ticket::Ticket;
use beegate_error::GatewayError;
use beegate_metrics::messaging::Outcome;
use beegate_model::{Millis, Route};
use beegate_routing::health::{End, PING_AFTER};
use beegate_routing::{Concurrency, versions};
use beegate_runtime::clock::iso_duration;

/// Why a connection is not used any more.
#[derive(Clone, Copy, Debug)]
pub(super) enum Ending<'a> {
    /// It closed, for this reason.
    Closed(&'a str),
    /// Its broker does not lead any more, because of this.
    Deposed(&'a str),
}

/// The actor's handle. Dropping it leaves the channel and drops what waits, which answers it.
pub(super) struct OpenConnection {
    pub generation: u64,
    opened: Millis,
    mux: Rc<Mux>,
    slot: Slot,
}

impl OpenConnection {
    /// Takes a channel into use. `lost` is told why it ended.
    pub fn open(
        partition: &Partition,
        generation: u64,
        target: Target,
        channel: Rc<Channel>,
        lost: impl Fn(String) + 'static,
    ) -> Self {
        let opened = partition.shared.clock().now();
        let health = HealthCheck::new(partition, opened);
        health.suspect(is_suspected(&partition.shared.view(), target.broker), opened);
        let most = partition.shared.admission().adaptive_most();
        if let Some(most) = most {
            partition.gauges.throttle.set(most);
        }
        let name = format!("command-api-{}", partition.id);
        let subject = versions::subject(partition.shared.group(), &name, target.release);
        let traffic = partition.connector.endpoint.traffic();
        let mux = Rc::new(Mux {
            traffic: traffic.row(&target.address.to_string(), &subject),
            subject,
            partition: partition.clone(),
            target,
            table: RefCell::default(),
            unsent: RefCell::default(),
            queue: RefCell::default(),
            heard: Cell::new(false),
            confirmed: Cell::new(false),
            health,
            concurrency: RefCell::new(most.map(Concurrency::new)),
        });
        let slot = channel.join(Rc::clone(&mux), lost);
        Self { generation, opened, mux, slot }
    }

    /// Whom it is connected to.
    pub fn target(&self) -> &Target {
        &self.mux.target
    }

    /// Since when.
    pub fn opened(&self) -> Millis {
        self.opened
    }

    /// Whether anything was ever received.
    pub fn heard(&self) -> bool {
        self.mux.heard.get()
    }

    /// Whether no request waits.
    pub fn is_idle(&self) -> bool {
        self.mux.table.borrow().is_empty()
    }

    /// Whether no request waits and nothing was learnt that must be forgotten.
    pub fn is_at_rest(&self) -> bool {
        self.is_idle() && !self.mux.concurrency.borrow().as_ref().is_some_and(Concurrency::limits)
    }

    /// Queues a command for the next burst.
    pub fn send(&self, ticket: Ticket) {
        let mux = &self.mux;
        let id = self.slot.next_id();
        let request = Request { began: mux.now(), written: None, asked: None, ticket };
        let replaced = mux.table.borrow_mut().allocate(id, request.ticket.deadline(), request);
        debug_assert!(replaced.is_none(), "message ids are unique");
        let mut unsent = mux.unsent.borrow_mut();
        if unsent.is_empty() {
            self.slot.schedule();
        }
        unsent.push_back(id);
    }

    /// When [`OpenConnection::expire`] or [`OpenConnection::check`] next has something to do.
    pub fn next_deadline(&self) -> Option<Millis> {
        let mux = &self.mux;
        // What the writer cannot get rid of is watched from when it does.
        let unsent = !mux.unsent.borrow().is_empty() && !mux.health.is_retired();
        let look = unsent.then(|| mux.now() + PING_AFTER);
        let deadline = mux.table.borrow().next_deadline();
        deadline.into_iter().chain(mux.health.next_check()).chain(look).min()
    }

    /// Judges whether the broker answers, and asks it for a sign of life if need be.
    pub fn check(&self, now: Millis) {
        if self.mux.health.check(now) {
            self.slot.ping();
        }
    }

    /// Takes note of what gossip thinks of the broker.
    pub fn suspect(&self, suspected: bool, now: Millis) {
        if self.mux.health.suspect(suspected, now) {
            self.slot.ping();
        }
    }

    /// Sends nothing more; gives back what was not sent. `next` leads now.
    pub fn retire(&self, next: Option<&Target>) -> Vec<Ticket> {
        let mux = &self.mux;
        // A new term at the same address may be that of a new process.
        let is_back = next.is_some_and(|next| next.address == mux.target.address);
        if is_back || !mux.partition.gauges.breaker.is_healthy() {
            self.slot.distrust();
        }
        mux.health.retire();
        let unsent = std::mem::take(&mut *mux.unsent.borrow_mut());
        let mut table = mux.table.borrow_mut();
        unsent.into_iter().filter_map(|id| table.cancel(id)).map(|r| r.ticket).collect()
    }

    /// Answers requests whose time is over.
    pub fn expire(&self, now: Millis) {
        let mux = &self.mux;
        loop {
            let expired = mux.table.borrow_mut().expire(now, note);
            let Some(mut request) = expired else { return };
            request.count(Outcome::Timeout);
            let (ticket, began) = (&request.ticket, request.began);
            if request.written.is_some() {
                mux.health.ended(ticket.command().kind, now, End::TimedOut);
            }
            mux.partition.gauges.timeouts.fetch_add(1, Relaxed);
            // Each attempt gets what is left of the time; the first one, all of it.
            let given = if ticket.attempt() == 1 || ticket.command().route == Route::Creation {
                ticket.timeout()
            } else {
                Duration::from_millis((ticket.deadline() - began).0.max(0).unsigned_abs())
            };
            let Target { partition, address, .. } = &mux.target;
            let cause = format!(
                "Request {} to {address} timed out in {} (partition {partition})",
                mux.subject,
                iso_duration(given)
            );
            mux.settle(request, Err(GatewayError::Timeout { cause }));
        }
    }

    /// Lets go of requests that nobody waits for any more.
    pub fn sweep(&self, now: Millis) {
        self.mux.forget_limit(now);
        let abandoned = |request: &Request| request.ticket.is_abandoned();
        let mut table = self.mux.table.borrow_mut();
        for id in table.ids_where(abandoned) {
            let given_up = table.orphan(id, now, note);
            if let Some(Request { ticket, written: Some(_), .. }) = given_up {
                self.mux.health.ended(ticket.command().kind, now, End::Abandoned);
            }
        }
        let gauges = &self.mux.partition.gauges;
        gauges.in_flight.store(table.len() as u64, Relaxed);
        gauges.orphans.store(table.orphans() as u64, Relaxed);
    }

    /// Ends the connection and fails what waits: certainly unsent commands may be sent elsewhere,
    /// the others may have been executed.
    pub fn close(self, ending: Ending<'_>) {
        let Target { partition, address, broker, .. } = &self.mux.target;
        for mut request in self.mux.table.borrow_mut().drain() {
            request.count(Outcome::Closed);
            let sent = request.written.is_some();
            let error = match ending {
                Ending::Closed(cause) | Ending::Deposed(cause) if !sent => GatewayError::Connect {
                    detail: format!(
                        "Failed to send to the leader of partition {partition} at {address}: \
                         {cause}"
                    ),
                },
                Ending::Closed(cause) => GatewayError::ConnectionClosed {
                    detail: format!(
                        "Connection to the leader of partition {partition} at {address} ({cause}) \
                         was closed"
                    ),
                },
                Ending::Deposed(cause) => GatewayError::LeaderChanged {
                    detail: format!(
                        "Broker {broker} at {address} does not lead partition {partition} any more \
                         ({cause}); the command may or may not have been executed"
                    ),
                },
            };
            self.mux.settle(request, Err(error));
        }
    }
}
