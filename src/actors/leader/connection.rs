//! One open connection to a partition leader: its waiting requests and its two pumps.
//!
//! Everything here lives on the thread of its [`LeaderConnection`](super::LeaderConnection). The
//! writer encodes all queued commands into one burst and flushes it once; the reader completes the
//! requests of all frames that a read brought.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use tokio::sync::Notify;
use tokio::task::JoinHandle;

use super::health::HealthCheck;
use super::mux::{Mux, Request, note, read, write};
use super::partition::Partition;
use super::target::{Target, is_suspected};
use crate::cell::ActorCell;
use crate::supervise::guarded;
use crate::ticket::Ticket;
use beegate_error::GatewayError;
use beegate_metrics::messaging::Outcome;
use beegate_model::{Millis, Route};
use beegate_net::{Connection, ConnectionError, KeepAlive, Stream};
use beegate_routing::health::{End, PING_AFTER};
use beegate_routing::{Concurrency, versions};
use beegate_runtime::clock::{instant, iso_duration};
use beegate_runtime::task;
use beegate_wire::heartbeat::Role;

/// Why a connection is not used any more.
#[derive(Clone, Copy, Debug)]
pub(super) enum Ending<'a> {
    /// It closed, for this reason.
    Closed(&'a str),
    /// Its broker does not lead any more, because of this.
    Deposed(&'a str),
}

/// The actor's handle. Dropping it ends the pumps and drops what waits, which answers it.
pub(super) struct OpenConnection {
    pub generation: u64,
    opened: Millis,
    mux: Rc<Mux>,
    pumps: [JoinHandle<()>; 2],
}

impl OpenConnection {
    /// Takes a connection into use. `lost` is told why it ended.
    pub fn open(
        partition: &Partition,
        generation: u64,
        target: Target,
        connection: Connection<Stream>,
        lost: impl Fn(String) + Clone + 'static,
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
            wake: Notify::new(),
            keep_alive: RefCell::new(KeepAlive::new(Role::Initiator, instant())),
            heard: Cell::new(false),
            confirmed: Cell::new(false),
            health,
            concurrency: RefCell::new(most.map(Concurrency::new)),
        });
        let Connection { reader, writer } = connection;
        let pumps = [
            spawn_pump(&partition.cell, read(Rc::clone(&mux), reader), lost.clone()),
            spawn_pump(&partition.cell, write(Rc::clone(&mux), writer), lost),
        ];
        Self { generation, opened, mux, pumps }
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
        let id = mux.partition.connector.endpoint.next_message_id();
        let request = Request { began: mux.now(), written: None, asked: None, ticket };
        let replaced = mux.table.borrow_mut().allocate(id, request.ticket.deadline(), request);
        debug_assert!(replaced.is_none(), "message ids are unique");
        mux.unsent.borrow_mut().push_back(id);
        mux.wake.notify_one();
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
            self.mux.wake.notify_one();
        }
    }

    /// Takes note of what gossip thinks of the broker.
    pub fn suspect(&self, suspected: bool, now: Millis) {
        if self.mux.health.suspect(suspected, now) {
            self.mux.wake.notify_one();
        }
    }

    /// Sends nothing more; gives back what was not sent.
    pub fn retire(&self) -> Vec<Ticket> {
        let mux = &self.mux;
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
                self.mux.health.ended(ticket.command().kind, now, End::GivenUp);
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

impl Drop for OpenConnection {
    fn drop(&mut self) {
        for pump in &self.pumps {
            pump.abort();
        }
        // The pumps may hold the mux a little longer; what waits in it must not.
        if let Ok(mut table) = self.mux.table.try_borrow_mut() {
            drop(table.drain());
        }
    }
}

fn spawn_pump(
    cell: &Arc<ActorCell>,
    pump: impl Future<Output = ConnectionError> + 'static,
    lost: impl Fn(String) + 'static,
) -> JoinHandle<()> {
    let pump = guarded(Arc::clone(cell), pump);
    task::spawn_here(async move {
        let cause = match pump.await {
            Ok(error) => error.to_string(),
            Err(panic) => format!("internal failure: {panic}"),
        };
        lost(cause);
    })
}
