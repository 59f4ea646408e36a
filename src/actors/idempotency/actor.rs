//! The actor that has a share of this gateway's idempotency keys, and starts their attempts.

use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use actix::{Actor, Context, Handler, Supervised};
use tokio::sync::oneshot;

use super::attempt::{AttemptParts, KeyedAttempt, KeyedCall};
use super::lookup::OwnKeys;
use crate::runtime::alarm::Alarm;
use crate::runtime::mailbox::{Mail, Mailbox};
use crate::runtime::supervise;
use crate::ticket::CommandResult;
use beegate_config as config;
use beegate_error::GatewayError;
use beegate_model::Millis;
use beegate_routing::idempotency::{
    Bounds, Claim, Decision, Finding, IdempotencyKey, KeyedAttempts, Query, StoredOutcome,
};
use beegate_runtime::task;

/// If no other key arrives, an outcome is evicted this long after it expires, so that evictions are
/// batched.
const SWEEP_AFTER: Millis = Millis(1_000);

/// One actor's share of the configured capacity.
pub(super) fn share(config: &config::Idempotency, shards: usize) -> Bounds {
    Bounds { ttl: config.ttl.into(), keys: config.keys / shards, bytes: config.bytes / shards }
}

/// A caller that waits. It may have gone away.
type Waiter = oneshot::Sender<Answer>;

/// What a waiter gets.
#[derive(Debug)]
pub(super) enum Answer {
    /// The result of its own attempt.
    Own(CommandResult),
    /// The result of an earlier attempt.
    Replayed(CommandResult),
    /// The attempt that it has waited for ran out of time, but its own time may not be over.
    BeginAgain,
}

/// A call with an idempotency key.
#[derive(Debug)]
pub(super) struct Begin {
    pub call: KeyedCall,
    pub waiter: Waiter,
}

/// Asks what the actor knows of a key.
#[derive(Debug)]
struct Find {
    query: Query,
    receiver: oneshot::Sender<Finding>,
}

/// A running attempt has learned whether it has the claim.
#[derive(Debug)]
struct Claimed {
    key: IdempotencyKey,
    has_claim: bool,
}

/// An attempt has ended.
#[derive(Debug)]
struct Ended {
    /// It counts against the limits until its outcome is stored, so that a stop waits for that.
    call: KeyedCall,
    claim: Option<Claim>,
    result: CommandResult,
    is_overdue: bool,
}

/// Asks an actor for all its outcomes.
#[derive(Debug)]
pub(super) struct Export(pub oneshot::Sender<Vec<StoredOutcome>>);

/// Outcomes from a gateway that stops.
#[derive(Debug)]
pub(super) struct Adopt(pub Vec<StoredOutcome>);

#[derive(Debug)]
pub(super) struct Reconfigured(pub Bounds);

impl OwnKeys for Mailbox<Keys> {
    async fn find(&self, query: &Query) -> Finding {
        let (receiver, finding) = oneshot::channel();
        self.send(Find { query: *query, receiver });
        finding.await.unwrap_or(Finding::Silent)
    }

    fn set_has_claim(&self, key: IdempotencyKey, has_claim: bool) {
        self.send(Claimed { key, has_claim });
    }
}

/// The idempotency actor.
pub(super) struct Keys {
    parts: Rc<AttemptParts>,
    mailbox: Mailbox<Keys>,
    /// The number of these actors.
    shards: usize,
    attempts: KeyedAttempts<Waiter>,
    /// The last replacement of the cluster's data that the outcomes reflect.
    replaced_at: Option<Millis>,
    alarm: Alarm,
}

impl Keys {
    pub(super) fn new(parts: Rc<AttemptParts>, mailbox: Mailbox<Self>, shards: usize) -> Self {
        let attempts = KeyedAttempts::new(share(&parts.shared.config().idempotency, shards));
        Self { parts, mailbox, shards, attempts, replaced_at: None, alarm: Alarm::default() }
    }

    fn now(&self) -> Millis {
        self.parts.shared.clock().now()
    }

    /// Discards all outcomes after a purge or restore, because their instances and claims may be gone.
    fn follow_cluster(&mut self) {
        let replaced_at = self.parts.shared.view().replaced_at;
        if replaced_at > self.replaced_at {
            self.replaced_at = replaced_at;
            self.attempts.evict_expired(Millis(i64::MAX));
        }
    }

    /// Runs an attempt in a task of its own, so that the actor never waits for a broker or a peer.
    fn spawn_attempt(&self, call: KeyedCall, claim: Option<Claim>) {
        let parts = Rc::clone(&self.parts);
        let mailbox = self.mailbox.clone();
        parts.gauges.running.fetch_add(1, Relaxed);
        task::spawn_local(async move {
            let attempt = KeyedAttempt { parts: &parts, own: &mailbox, call: &call };
            let ended = supervise::guarded(Arc::clone(&parts.cell), attempt.run(claim));
            let (claim, result) =
                ended.await.unwrap_or_else(|panic| (None, Err(GatewayError::Internal(panic))));
            parts.gauges.running.fetch_sub(1, Relaxed);
            let is_overdue =
                result.is_err() && parts.shared.clock().now() >= call.deadlines.send_by;
            mailbox.send(Ended { call, claim, result, is_overdue });
        });
    }

    /// Counts and wraps the result of a call that has executed nothing.
    fn answer_without_claim(&self, result: CommandResult) -> Answer {
        let gauges = &self.parts.gauges;
        match result {
            Ok(_) => {
                gauges.repeated.fetch_add(1, Relaxed);
                Answer::Replayed(result)
            }
            // Its caller reports it.
            Err(GatewayError::OutcomeUnknown { .. }) => Answer::Replayed(result),
            Err(_) => {
                gauges.refused.fetch_add(1, Relaxed);
                Answer::Own(result)
            }
        }
    }

    /// Evicts expired keys even if no new key arrives.
    fn set_timer(&mut self, context: &mut Context<Self>) {
        if let Some(end) = self.attempts.next_expiry() {
            self.alarm.set_by(end + SWEEP_AFTER, self.parts.shared.clock(), context, Self::sweep);
        }
    }

    fn sweep(&mut self, context: &mut Context<Self>) {
        self.alarm.fired();
        self.attempts.evict_expired(self.now());
        self.publish();
        self.set_timer(context);
    }

    fn publish(&self) {
        let gauges = &self.parts.gauges;
        gauges.keys.store(self.attempts.keys() as u64, Relaxed);
        gauges.bytes.store(self.attempts.bytes() as u64, Relaxed);
        gauges.evicted.store(self.attempts.evicted(), Relaxed);
    }
}

impl Actor for Keys {
    type Context = Context<Self>;
}

impl Supervised for Keys {
    fn restarting(&mut self, _: &mut Self::Context) {
        // Waiters notice that their channel has closed.
        *self = Self::new(Rc::clone(&self.parts), self.mailbox.clone(), self.shards);
    }
}

impl Handler<Mail<Begin>> for Keys {
    type Result = ();

    fn handle(&mut self, mail: Mail<Begin>, _: &mut Self::Context) {
        let Begin { call, waiter } = mail.open();
        self.follow_cluster();
        let decision = self.attempts.begin(&call.query, waiter, self.now());
        // Before responding, so that the caller sees up-to-date statistics.
        self.publish();
        match decision {
            Decision::Run(claim) => self.spawn_attempt(call, claim),
            Decision::Wait => {
                self.parts.gauges.waited.fetch_add(1, Relaxed);
            }
            Decision::Respond(waiter, result) => {
                drop(call);
                let _caller_gone = waiter.send(self.answer_without_claim(result));
            }
        }
    }
}

impl Handler<Mail<Find>> for Keys {
    type Result = ();

    fn handle(&mut self, mail: Mail<Find>, _: &mut Self::Context) {
        let Find { query, receiver } = mail.open();
        self.follow_cluster();
        let _caller_gone = receiver.send(self.attempts.find(&query, self.now()));
    }
}

impl Handler<Mail<Claimed>> for Keys {
    type Result = ();

    fn handle(&mut self, mail: Mail<Claimed>, _: &mut Self::Context) {
        let Claimed { key, has_claim } = mail.open();
        self.attempts.set_may_have_claim(&key, has_claim);
    }
}

impl Handler<Mail<Ended>> for Keys {
    type Result = ();

    fn handle(&mut self, mail: Mail<Ended>, context: &mut Self::Context) {
        let Ended { call, claim, result, is_overdue } = mail.open();
        self.follow_cluster();
        let mut waiters = self.attempts.finish(&call.query, claim, &result, self.now()).into_iter();
        // Before responding, so that the client's next call finds capacity.
        drop(call);
        self.publish();
        self.set_timer(context);
        let Some(first) = waiters.next() else { return };
        for waiter in waiters {
            let answer =
                if is_overdue { Answer::BeginAgain } else { Answer::Replayed(result.clone()) };
            let _caller_gone = waiter.send(answer);
        }
        let answer = match claim {
            Some(_) => Answer::Own(result),
            None => self.answer_without_claim(result),
        };
        let _caller_gone = first.send(answer);
    }
}

impl Handler<Mail<Export>> for Keys {
    type Result = ();

    fn handle(&mut self, mail: Mail<Export>, _: &mut Self::Context) {
        let Export(receiver) = mail.open();
        self.follow_cluster();
        let _stop_abandoned = receiver.send(self.attempts.export(self.now()));
    }
}

impl Handler<Mail<Adopt>> for Keys {
    type Result = ();

    fn handle(&mut self, mail: Mail<Adopt>, context: &mut Self::Context) {
        let Adopt(outcomes) = mail.open();
        self.follow_cluster();
        self.attempts.adopt(outcomes);
        self.publish();
        self.set_timer(context);
    }
}

impl Handler<Mail<Reconfigured>> for Keys {
    type Result = ();

    fn handle(&mut self, mail: Mail<Reconfigured>, _: &mut Self::Context) {
        let Reconfigured(bounds) = mail.open();
        self.attempts.set_bounds(bounds);
        self.publish();
    }
}
