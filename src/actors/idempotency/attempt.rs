//! The attempt for a key that this gateway has no response to: it gets the key's claim, and then
//! sends the command.
//!
//! Invariant: a command is sent only with a claim that the brokers have accepted for this attempt,
//! or that its last holder has given up. An unknown outcome of a claim is never taken for either.
//! The call counts once against the limits, whatever its attempt is waiting for.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use parking_lot::Mutex;

use super::gauges::Gauges;
use super::lookup::{Lookup, OwnKeys, still_running};
use crate::fleet::peers::Peers;
use crate::fleet::shares_keys;
use crate::runtime::cell::ActorCell;
use crate::runtime::supervise::with_jitter;
use crate::shared::Shared;
use crate::submitter::Submitter;
use crate::ticket::CommandResult;
use beegate_error::{ErrorClass, GatewayError};
use beegate_limits::budget::Purpose;
use beegate_limits::permits::Permits;
use beegate_model::{Backoff, Command, Millis, PartitionId};
use beegate_routing::failures::Cause;
use beegate_routing::idempotency::{
    Claim, Deadlines, Finding, Outcome, Query, first_partition, is_already_claimed,
    met_backpressure, met_full_memory, met_limit,
};

/// The pauses of a claim or command that meets backpressure.
const BACKOFF: Backoff = Backoff { first: Duration::from_millis(50), max: Duration::from_secs(1) };
/// About how long gossip takes to announce a new gateway.
const GOSSIP_DELAY: Duration = Duration::from_secs(1);

/// A command with an idempotency key.
#[derive(Clone, Debug)]
pub(super) struct KeyedCall {
    pub query: Query,
    pub command: Command,
    pub deadlines: Deadlines,
    /// They last until both the caller and its attempt have ended. A ticket has them while it runs.
    pub permits: Arc<Mutex<Option<Permits>>>,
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

pub(super) struct KeyedAttempt<'a, K> {
    pub parts: &'a AttemptParts,
    pub own: &'a K,
    pub call: &'a KeyedCall,
}

/// How an attempt's request for the claim has ended.
enum Claiming {
    /// It has the claim, and perhaps the command's [`first_partition`].
    Holds(Claim, Option<PartitionId>),
    /// It sends nothing, and this is the call's result.
    Ends(CommandResult),
}

impl<K: OwnKeys> KeyedAttempt<'_, K> {
    /// Returns the claim that it has had, if any, and the call's result.
    pub(super) async fn run(&self, unused: Option<Claim>) -> (Option<Claim>, CommandResult) {
        let claiming = match unused {
            Some(claim) => Claiming::Holds(claim, None),
            None => self.claim().await,
        };
        match claiming {
            Claiming::Holds(claim, first) => (Some(claim), self.execute(first).await),
            Claiming::Ends(result) => (None, result),
        }
    }

    /// Requests the claim from the brokers, or else from the gateway that has it.
    async fn claim(&self) -> Claiming {
        let shared = &self.parts.shared;
        let KeyedCall { query, deadlines, command, .. } = self.call;
        let mut refusals = 0;
        loop {
            let ttl = shared.config().idempotency.ttl;
            let (request, claim) = Claim::request(&query.key, ttl, deadlines, self.now());
            let error = match self.send(request, None).await {
                Ok(_) => {
                    let first = first_partition(&command.route, &query.key, &shared.view());
                    return Claiming::Holds(claim, first);
                }
                Err(error) if is_already_claimed(&error) => return self.ask_fleet().await,
                Err(error) if met_backpressure(&error) => error,
                Err(error) => return Claiming::Ends(Err(self.not_claimed(error))),
            };
            refusals += 1;
            if let Err(error) = self.pause(refusals, error).await {
                return Claiming::Ends(Err(error));
            }
        }
    }

    /// Finds the gateway that has the claim, and takes that over or gets its result.
    async fn ask_fleet(&self) -> Claiming {
        let AttemptParts { shared, peers, gauges, .. } = self.parts;
        let KeyedCall { query, deadlines, .. } = self.call;
        self.own.set_has_claim(query.key, false);
        let lookup = Lookup { own: self.own, peers };
        let mut finding = lookup.wait_for(query, deadlines.send_by).await;
        if finding == Finding::Absent && shares_keys(&shared.config()) {
            // An unknown outcome needs a person, and the holder may only have just joined.
            tokio::time::sleep(GOSSIP_DELAY.min(self.time_until(deadlines.send_by))).await;
            finding = lookup.wait_for(query, deadlines.send_by).await;
        }
        if matches!(finding, Finding::Ended(_)) {
            gauges.recalled.fetch_add(1, Relaxed);
        }
        let unavailable = |cause: &str| GatewayError::KeyUnavailable { cause: cause.to_owned() };
        let error = match finding {
            Finding::Ended(Outcome::Unused(claim)) => {
                self.own.set_has_claim(query.key, true);
                return Claiming::Holds(claim, None);
            }
            Finding::Ended(Outcome::Replied(reply)) => return Claiming::Ends(Ok(reply)),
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
        };
        Claiming::Ends(Err(error))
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

    /// Sends the command. Unlike the claim, it also waits out this gateway's limits, because without
    /// a fleet no other gateway could use the claim.
    async fn execute(&self, mut first: Option<PartitionId>) -> CommandResult {
        self.parts.gauges.ran.fetch_add(1, Relaxed);
        let mut refusals = 0;
        loop {
            let error = match self.send(self.call.command.clone(), first.take()).await {
                Err(error) if met_backpressure(&error) || met_limit(&error) => error,
                result => return result,
            };
            refusals += 1;
            self.pause(refusals, error).await?;
        }
    }

    /// Waits after a refusal, and meanwhile counts as held, so that other partitions keep working.
    /// Fails if the call has no time left, or there is no room to wait.
    async fn pause(&self, refusals: u32, refusal: GatewayError) -> Result<(), GatewayError> {
        let admission = self.parts.shared.admission();
        let pause = with_jitter(BACKOFF.delay(refusals));
        // A stop that cut the attempt off later could leave it in doubt.
        if pause >= self.time_until(self.call.deadlines.send_by) || admission.is_stopping() {
            return Err(refusal);
        }
        if let Some(permits) = &mut *self.call.permits.lock() {
            permits.count_as_held(admission.admit_hold(permits.bytes(), Purpose::Ordinary)?);
        }
        tokio::time::sleep(pause).await;
        Ok(())
    }

    /// Waits for a broker's response for longer than the client does, so that a retry gets it.
    async fn send(&self, mut command: Command, first: Option<PartitionId>) -> CommandResult {
        let AttemptParts { thread, cell, submitter, .. } = self.parts;
        let Deadlines { send_by, give_up } = self.call.deadlines;
        command.timeout = Some(self.time_until(give_up));
        let permits = self.call.permits.lock().take().expect("a call has one ticket at a time");
        cell.sent();
        let (result, permits) =
            submitter.execute_by(send_by, first, *thread, command, permits).await;
        *self.call.permits.lock() = Some(permits);
        result
    }

    fn time_until(&self, end: Millis) -> Duration {
        Duration::from_millis((end - self.now()).0.try_into().unwrap_or(0))
    }

    fn now(&self) -> Millis {
        self.parts.shared.clock().now()
    }
}
