//! The attempt for a key that this gateway has no response to: it gets the key's claim, and then
//! sends the command.
//!
//! Invariant: a command is sent only with a claim that the brokers have accepted for this attempt,
//! or that its last holder has given up. An unknown outcome of a claim is never taken for either.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use super::gauges::Gauges;
use super::lookup::{Lookup, OwnKeys, still_running};
use super::peers::Peers;
use crate::fleet::shares_keys;
use crate::runtime::cell::ActorCell;
use crate::shared::Shared;
use crate::submitter::Submitter;
use crate::ticket::{CommandResult, Ticket};
use beegate_error::{ErrorClass, GatewayError};
use beegate_limits::permits::Permits;
use beegate_model::{Backoff, Command, Millis};
use beegate_routing::failures::Cause;
use beegate_routing::idempotency::{
    Claim, Deadlines, Finding, Outcome, Query, is_already_claimed, met_backpressure,
    met_full_memory,
};

/// The pauses of a command that meets backpressure.
const BACKOFF: Backoff = Backoff { first: Duration::from_millis(50), max: Duration::from_secs(1) };
/// About how long gossip takes to announce a new gateway.
const GOSSIP_DELAY: Duration = Duration::from_secs(1);

/// A command with an idempotency key.
#[derive(Clone, Debug)]
pub(super) struct KeyedCall {
    pub query: Query,
    pub command: Command,
    pub deadlines: Deadlines,
}

/// What the attempts of one actor share.
pub(super) struct AttemptParts {
    /// The actor's data thread.
    pub thread: usize,
    pub cell: Arc<ActorCell>,
    pub shared: Shared,
    pub submitter: Submitter,
    pub gauges: Arc<Gauges>,
    pub peers: Peers,
}

pub(super) struct Attempt<'a, K> {
    pub parts: &'a AttemptParts,
    pub own: &'a K,
    pub call: &'a KeyedCall,
}

impl<K: OwnKeys> Attempt<'_, K> {
    /// Returns the claim that it has had, if any, and the call's result.
    pub(super) async fn run(&self, unused: Option<Claim>) -> (Option<Claim>, CommandResult) {
        let claimed = match unused {
            Some(claim) => Ok(claim),
            None => self.claim().await,
        };
        match claimed {
            Ok(claim) => (Some(claim), self.execute().await),
            Err(result) => (None, result),
        }
    }

    /// Gets the claim, or else the call's result.
    async fn claim(&self) -> Result<Claim, CommandResult> {
        let KeyedCall { query, deadlines, .. } = self.call;
        let ttl = self.parts.shared.config().idempotency.ttl;
        let (command, claim) = Claim::request(&query.key, ttl, deadlines, self.now());
        match self.send(command).await {
            Ok(_) => Ok(claim),
            Err(error) if is_already_claimed(&error) => self.ask_fleet().await,
            Err(error) => Err(Err(self.not_claimed(error))),
        }
    }

    /// Finds the gateway that has the claim, and takes that over or gets its result.
    async fn ask_fleet(&self) -> Result<Claim, CommandResult> {
        let AttemptParts { shared, peers, gauges, .. } = self.parts;
        let KeyedCall { query, deadlines, .. } = self.call;
        let _permits = self.permits();
        self.own.set_has_claim(query.key, false);
        let lookup = Lookup { own: self.own, peers };
        let mut finding = lookup.wait_for(query, deadlines.send_by).await;
        if finding == Finding::Absent && shares_keys(&shared.config()) {
            // A 409 sends the caller searching, although the holder may only have just joined.
            tokio::time::sleep(GOSSIP_DELAY.min(self.time_until(deadlines.send_by))).await;
            finding = lookup.wait_for(query, deadlines.send_by).await;
        }
        if matches!(finding, Finding::Ended(_)) {
            gauges.recalled.fetch_add(1, Relaxed);
        }
        let unavailable = |cause: &str| GatewayError::KeyUnavailable { cause: cause.to_owned() };
        Err(Err(match finding {
            Finding::Ended(Outcome::Unused(claim)) => {
                self.own.set_has_claim(query.key, true);
                return Ok(claim);
            }
            Finding::Ended(Outcome::Replied(reply)) => return Err(Ok(reply)),
            Finding::Ended(Outcome::Unknown(cause)) => GatewayError::OutcomeUnknown { cause },
            Finding::Running => still_running(),
            Finding::Reused => GatewayError::IdempotencyKeyReused,
            Finding::Silent => unavailable("a gateway that may have the key does not respond"),
            Finding::Expiring => {
                unavailable("an earlier attempt was not either, and its claim must expire first")
            }
            Finding::Absent => GatewayError::OutcomeUnknown {
                cause: "the brokers know the key, but no gateway has its response".to_owned(),
            },
        }))
    }

    /// The caller's error for a claim that has failed. It must invite a retry, and must not read as
    /// a verdict on the caller's own command.
    fn not_claimed(&self, error: GatewayError) -> GatewayError {
        match (error.class(), &error) {
            (_, GatewayError::NoPartitionForMessage { .. }) => return GatewayError::NoTopology,
            (
                ErrorClass::Unavailable | ErrorClass::ResourceExhausted | ErrorClass::Overloaded,
                _,
            ) if !met_full_memory(&error) => {
                return error;
            }
            (_, GatewayError::Rejected { .. } | GatewayError::Broker { .. }) => {
                self.parts.shared.failures().record(Cause::ClaimRefused, "", &error, self.now());
            }
            _ => {}
        }
        GatewayError::KeyUnavailable { cause: format!("the key's claim has failed: {error}") }
    }

    /// Sends the command. It waits out backpressure, because without a fleet no other gateway could
    /// use the claim.
    async fn execute(&self) -> CommandResult {
        self.parts.gauges.ran.fetch_add(1, Relaxed);
        let mut failures = 0;
        loop {
            let result = self.send(self.call.command.clone()).await;
            failures += 1;
            let pause = BACKOFF.delay(failures);
            let has_time = || pause < self.time_until(self.call.deadlines.send_by);
            if !(result.as_ref().is_err_and(met_backpressure) && has_time()) {
                return result;
            }
            let _permits = self.permits();
            tokio::time::sleep(pause).await;
        }
    }

    /// Waits for a broker's response for longer than the client does, so that a retry gets it.
    async fn send(&self, mut command: Command) -> CommandResult {
        let AttemptParts { thread, cell, submitter, .. } = self.parts;
        let Deadlines { send_by, give_up } = self.call.deadlines;
        command.timeout = Some(self.time_until(give_up));
        cell.sent();
        submitter.execute_by(send_by, *thread, command, self.permits()).await
    }

    /// Counts the attempt and its payload against the limits, also once its client has left.
    fn permits(&self) -> Permits {
        self.parts.shared.admission().admit_internal(Ticket::bytes_of(&self.call.command))
    }

    fn time_until(&self, end: Millis) -> Duration {
        Duration::from_millis((end - self.now()).0.try_into().unwrap_or(0))
    }

    fn now(&self) -> Millis {
        self.parts.shared.clock().now()
    }
}
