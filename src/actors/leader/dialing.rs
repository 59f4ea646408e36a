//! Connecting to the leader, and reconnecting after a failure.

use std::sync::atomic::Ordering::Relaxed;

use actix::fut::wrap_future;
use actix::{ActorFutureExt, AsyncContext, Context};

use super::connection::{Ending, OpenConnection};
use super::pool::Dialed;
use super::target::Target;
use super::{ConnectionLost, LeaderConnection, STEADY, State};
use crate::runtime::policy::RECONNECT;
use crate::runtime::supervise::with_jitter;
use beegate_error::{ConnectCause, GatewayError};
use beegate_model::event;
use beegate_net::DialError;
use beegate_routing::Fault;
use beegate_runtime::clock::instant;

impl LeaderConnection {
    pub(super) fn dial(&mut self, context: &mut Context<Self>) {
        let Some(target) = self.target.clone() else { return };
        self.last_dialed = Some(target.clone());
        self.generation += 1;
        self.sweep_soon(context);
        self.state = State::Dialing;
        let generation = self.generation;
        let dialing = self.pool.connect(&self.partition, &target.address);
        context.spawn(wrap_future::<_, Self>(dialing).map(move |result, this, context| {
            if generation == this.generation {
                this.dialed(target, result, context);
            }
        }));
        self.publish();
    }

    fn dialed(&mut self, target: Target, result: Dialed, context: &mut Context<Self>) {
        match result {
            Ok(channel) => {
                self.partition.gauges.connects.fetch_add(1, Relaxed);
                let mailbox = self.mailbox.clone();
                let generation = self.generation;
                let lost = move |cause| mailbox.send(ConnectionLost { generation, cause });
                let partition = &self.partition;
                let was_silent = std::mem::take(&mut self.was_silent);
                let connection =
                    OpenConnection::open(partition, generation, target, channel, was_silent, lost);
                // Time spent connecting does not count as queue time.
                let connected = instant();
                for mut ticket in self.pending.drain(..) {
                    ticket.queue(connected);
                    connection.send(ticket);
                }
                self.last_error = None;
                self.state = State::Up(connection);
                let soon = self.now();
                self.arm_for(soon, context);
                self.publish();
            }
            Err(error) => {
                let text = format!(
                    "Failed to connect to the leader of partition {}: {error}",
                    self.partition.id
                );
                let error = match *error {
                    DialError::Timeout { .. } => GatewayError::ConnectTimeout { detail: text },
                    _ => GatewayError::Connect { cause: ConnectCause::Unreachable(text) },
                };
                self.fail_pending(&error);
                self.back_off(&target, error, context);
            }
        }
    }

    /// Backs off before the next connection attempt.
    fn back_off(&mut self, target: &Target, error: GatewayError, context: &mut Context<Self>) {
        self.failures = self.failures.saturating_add(1);
        let pause = with_jitter(RECONNECT.delay(self.failures));
        if self.failures == 1 {
            event!(
                Warn,
                "leader_unreachable",
                partition = self.partition.id,
                address = target.address,
                cause = quoted(error)
            );
        }
        self.partition.gauges.losses.fetch_add(1, Relaxed);
        self.partition.set_fault(Some(Fault::Unreachable));
        self.partition.leader_lost(target, &error.to_string());
        self.last_error = Some(error.to_string());
        self.state = State::BackingOff(error);
        let generation = self.generation;
        context.run_later(pause, move |this, context| {
            if this.generation == generation && matches!(this.state, State::BackingOff(_)) {
                this.dial(context);
            }
        });
        self.publish();
    }

    pub(super) fn connection_lost(&mut self, lost: &ConnectionLost, context: &mut Context<Self>) {
        let is_lost = |connection: &OpenConnection| connection.generation == lost.generation;
        let ending = Ending::Closed(&lost.cause);
        if let Some(at) = self.retiring.iter().position(|retiring| is_lost(&retiring.connection)) {
            return self.retiring.swap_remove(at).connection.fail_pending(ending);
        }
        match std::mem::replace(&mut self.state, State::Idle) {
            State::Up(connection) if is_lost(&connection) => {
                if connection.has_received() {
                    self.failures = 0;
                }
                let steady =
                    connection.has_received() && self.now() - connection.opened() >= STEADY;
                let target = connection.target().clone();
                self.was_silent = connection.is_silent();
                connection.fail_pending(ending);
                if steady {
                    // Perhaps only the connection broke. If the broker is down, the attempt fails
                    // at once.
                    self.partition.gauges.losses.fetch_add(1, Relaxed);
                    self.dial(context);
                } else {
                    let error = self.unreachable(&lost.cause);
                    self.back_off(&target, error, context);
                }
            }
            other => self.state = other,
        }
    }

    pub(super) fn unreachable(&self, cause: &str) -> GatewayError {
        let partition = self.partition.id;
        let detail = format!("No connection to the leader of partition {partition}: {cause}");
        GatewayError::Connect { cause: ConnectCause::Unreachable(detail) }
    }
}
