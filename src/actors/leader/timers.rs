//! The deadlines of a leader connection: one timer for requests, retired connections, health checks
//! and sweeps.

use std::collections::VecDeque;
use std::sync::atomic::Ordering::Relaxed;

use actix::Context;

use super::connection::{Ending, OpenConnection};
use super::{LeaderConnection, Retiring, SWEEP, State};
use crate::ticket::Ticket;
use beegate_error::GatewayError;
use beegate_model::Millis;
use beegate_runtime::clock::iso_duration;

/// How long to wait for a deposed leader's replies to the commands that it is still committing. The
/// new leader sends none, because it does not know who sent the requests.
pub(super) const RETIREMENT: Millis = Millis(1_000);

impl LeaderConnection {
    /// Keeps the current connection only for outstanding replies, and requeues its unsent commands.
    pub(super) fn retire(&mut self, cause: String, context: &mut Context<Self>) {
        match std::mem::replace(&mut self.state, State::Idle) {
            State::Up(connection) => {
                if connection.has_received() {
                    self.failures = 0;
                }
                self.pending.extend(connection.retire(self.target.as_ref()));
                if connection.awaits_reply() {
                    let end = self.now() + RETIREMENT;
                    self.retiring.push(Retiring { end, connection, cause });
                    self.arm_for(end, context);
                }
            }
            // Invalidates a connection attempt that is still running.
            State::Dialing | State::BackingOff(_) => self.generation += 1,
            State::Idle => {}
        }
    }

    pub(super) fn fail_pending(&mut self, error: &GatewayError) {
        for ticket in self.pending.drain(..) {
            self.partition.settle(ticket, None, Err(error.clone()));
        }
    }

    /// Fails overdue requests and checks the broker's health.
    pub(super) fn due(&mut self, context: &mut Context<Self>) {
        self.alarm.fired();
        let now = self.now();
        if let State::Up(connection) = &self.state {
            connection.expire(now);
            connection.check(now);
        }
        self.retiring.retain(|Retiring { end, connection, cause }| {
            connection.expire(now);
            if *end <= now {
                connection.fail_pending(Ending::Deposed(cause));
            }
            connection.awaits_reply()
        });
        self.expire_pending(now);
        // The final sweep can run early.
        if self.next_sweep.is_some_and(|at| at <= now || self.is_quiescent()) {
            self.sweep();
            self.next_sweep = (!self.is_quiescent()).then_some(now + SWEEP);
        }
        if let Some(next) = self.next_deadline() {
            self.arm_for(next, context);
        }
    }

    fn expire_pending(&mut self, now: Millis) {
        let overdue = |ticket: &Ticket| ticket.deadline() <= now;
        let (expired, remaining): (VecDeque<_>, VecDeque<_>) =
            self.pending.drain(..).partition(overdue);
        self.pending = remaining;
        for ticket in expired {
            self.partition.gauges.timeouts.fetch_add(1, Relaxed);
            let after = iso_duration(ticket.timeout());
            let partition = self.partition.id;
            let cause = format!("Request timed out after {after} (partition {partition})");
            self.partition.settle(ticket, None, Err(GatewayError::Timeout { cause }));
        }
    }

    fn current(&self) -> Option<&OpenConnection> {
        if let State::Up(connection) = &self.state { Some(connection) } else { None }
    }

    fn next_deadline(&self) -> Option<Millis> {
        let current = self.current().and_then(OpenConnection::next_deadline);
        let retiring = self
            .retiring
            .iter()
            .filter_map(|old| Some(old.connection.next_deadline()?.min(old.end)));
        let pending = self.pending.iter().map(Ticket::deadline);
        current.into_iter().chain(retiring).chain(pending).chain(self.next_sweep).min()
    }

    /// Ensures that the timer fires no later than `at`.
    pub(super) fn arm_for(&mut self, at: Millis, context: &mut Context<Self>) {
        self.alarm.set_by(at, self.partition.shared.clock(), context, Self::due);
    }

    /// Schedules a sweep. Sweeps repeat until the actor is idle.
    pub(super) fn sweep_soon(&mut self, context: &mut Context<Self>) {
        if self.next_sweep.is_none() {
            let at = self.now() + SWEEP;
            self.next_sweep = Some(at);
            self.arm_for(at, context);
        }
    }

    fn is_quiescent(&self) -> bool {
        let connected = match &self.state {
            State::Up(connection) => connection.is_quiescent(),
            State::Idle => true,
            State::Dialing | State::BackingOff(_) => false,
        };
        let waits = !self.pending.is_empty() || !self.retiring.is_empty();
        connected && !waits && self.partition.health().is_logged()
    }

    /// Removes abandoned requests, and publishes what remains on all connections.
    pub(super) fn sweep(&mut self) {
        let now = self.now();
        if self.partition.health().should_log(now) {
            self.partition.log_health();
        }
        self.pending.retain(|ticket| !ticket.is_abandoned());
        let mut in_flight = 0;
        let mut orphans = 0;
        for connection in self.retiring.iter().map(|old| &old.connection).chain(self.current()) {
            let (pending, abandoned) = connection.sweep(now);
            in_flight += pending;
            orphans += abandoned;
        }
        let gauges = &self.partition.gauges;
        gauges.in_flight.store(in_flight as u64, Relaxed);
        gauges.orphans.store(orphans as u64, Relaxed);
        gauges.pending.store(self.pending.len() as u64, Relaxed);
        if let Some(status) = gauges.connection().as_mut() {
            status.retiring = self.retiring.len();
        }
    }
}
