//! The actor that has a share of this gateway's idempotency keys, and runs their attempts.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use actix::{Actor, Context, Handler, Supervised};
use tokio::sync::oneshot;

use super::gauges::Gauges;
use super::mac::RemoteCaller;
use super::peers::Peers;
use super::promises::{Promises, Withdrawals};
use super::relay::{RelayRequest, encode_response};
use crate::runtime::alarm::Alarm;
use crate::runtime::mailbox::{Mail, Mailbox};
use crate::runtime::supervise;
use crate::shared::Shared;
use crate::submitter::Submitter;
use crate::ticket::{CommandResult, ReplyTo};
use beegate_config as config;
use beegate_model::{Command, Millis};
use beegate_routing::idempotency::{Attempts, Bounds, Decision, IdempotencyKey, StoredOutcome};
use beegate_runtime::task;

/// If no other key arrives, an outcome is evicted this long after it expires, so that evictions are
/// batched.
const SWEEP_AFTER: Millis = Millis(1_000);

/// An actor lists this many keys at once, so that creations do not wait for the whole list.
const KEYS_PER_LIST: usize = 4_096;

/// One actor's share of the configured capacity.
pub(super) fn share(config: &config::Idempotency, shards: usize) -> Bounds {
    let ttl = i64::try_from(config.ttl.as_millis()).unwrap_or(i64::MAX);
    Bounds { ttl: Millis(ttl), keys: config.keys / shards, bytes: config.bytes / shards }
}

/// How long the gateway waits for a creation: longer than its client does.
fn attempt_timeout(command: &Command, config: &config::Config) -> Duration {
    let timeout = command.timeout.unwrap_or(config.cluster.request_timeout);
    timeout.saturating_add(config.idempotency.late_response_timeout)
}

/// A creation with an idempotency key. Ignored if it has no command.
#[derive(Debug)]
pub(super) struct Create {
    pub request: RelayRequest,
    pub waiter: Waiter,
}

/// Asks for the outcome of an earlier attempt. If there is none, a local waiter is dropped.
#[derive(Debug)]
pub(super) struct Find {
    pub request: RelayRequest,
    pub waiter: Waiter,
}

/// Another gateway queries whether we have a key.
#[derive(Debug)]
pub(super) struct Recall {
    pub key: IdempotencyKey,
    pub caller: RemoteCaller,
}

/// No other gateway has the key.
#[derive(Debug)]
struct New {
    key: IdempotencyKey,
    command: Command,
}

/// The attempt with this key has ended.
#[derive(Debug)]
struct Ended {
    key: IdempotencyKey,
    response: CommandResult,
}

/// Asks an actor for all its outcomes.
#[derive(Debug)]
pub(super) struct Export(pub oneshot::Sender<Vec<StoredOutcome>>);

/// Asks an actor for its next keys. An empty list is the last.
#[derive(Debug)]
pub(super) struct ListKeys {
    pub after: Option<IdempotencyKey>,
    pub receiver: oneshot::Sender<Vec<IdempotencyKey>>,
}

/// Outcomes from a gateway that stops.
#[derive(Debug)]
pub(super) struct Adopt(pub Vec<StoredOutcome>);

#[derive(Debug)]
pub(super) struct Reconfigured(pub Bounds);

/// A caller waiting for a response. It may have gone away.
#[derive(Debug)]
pub(super) enum Waiter {
    Local(oneshot::Sender<CommandResult>),
    Remote(Box<RemoteCaller>),
}

impl Waiter {
    fn respond(self, response: CommandResult) {
        match self {
            Self::Local(waiter) => {
                waiter.send(response).ok();
            }
            Self::Remote(caller) => caller.reply(encode_response(Some(&response))),
        }
    }
}

#[derive(Clone)]
pub(super) struct IdempotencyParts {
    /// Its data thread, and the number of actors.
    pub thread: usize,
    pub shards: usize,
    pub mailbox: Mailbox<Creations>,
    pub shared: Shared,
    pub submitter: Submitter,
    pub gauges: Arc<Gauges>,
    pub peers: Peers,
    pub promises: Promises,
}

/// The idempotency actor.
pub(super) struct Creations {
    parts: IdempotencyParts,
    attempts: Attempts<Waiter>,
    /// Keys that are being looked up at other gateways.
    looking_up: BTreeSet<IdempotencyKey>,
    /// The last replacement of the cluster's data that the outcomes reflect.
    replaced_at: Option<Millis>,
    alarm: Alarm,
}

impl Creations {
    pub(super) fn new(parts: IdempotencyParts) -> Self {
        let attempts = Attempts::new(parts.bounds());
        Self {
            parts,
            attempts,
            looking_up: BTreeSet::new(),
            replaced_at: None,
            alarm: Alarm::default(),
        }
    }

    fn now(&self) -> Millis {
        self.parts.shared.clock().now()
    }

    /// Discards all outcomes after a purge or restore, because their instances may be gone.
    fn follow_cluster(&mut self) {
        let replaced_at = self.parts.shared.view().replaced_at;
        if replaced_at > self.replaced_at {
            self.replaced_at = replaced_at;
            self.attempts.evict_expired(Millis(i64::MAX));
        }
    }

    /// Starts the first attempt for a key, unless another gateway has the key.
    fn first(&mut self, request: RelayRequest) {
        let RelayRequest { key, command: Some(command), .. } = &request else { return };
        let IdempotencyParts { peers, promises, .. } = &self.parts;
        peers.trace(key, "new");
        let withdrawals = promises.take(&[*key]);
        let others = peers.others();
        promises.renew(&others);
        if withdrawals.is_empty() && promises.possible_holders(key, others).is_empty() {
            return self.run(*key, command.clone());
        }
        self.looking_up.insert(*key);
        let parts = self.parts.clone();
        let cell = Arc::clone(self.parts.mailbox.cell());
        task::spawn_local(supervise::guarded(cell, parts.look_up(request, withdrawals)));
    }

    /// Runs an attempt with a longer timeout than its client's, so that a late response is cached.
    fn run(&self, key: IdempotencyKey, mut command: Command) {
        let IdempotencyParts { thread, shared, mailbox, submitter, peers, .. } = &self.parts;
        peers.trace(&key, "run");
        command.timeout = Some(attempt_timeout(&command, &shared.config()));
        mailbox.cell().sent();
        let mailbox = mailbox.clone();
        let gauges = Arc::clone(&self.parts.gauges);
        gauges.running.fetch_add(1, Relaxed);
        let ended = move |response| {
            gauges.running.fetch_sub(1, Relaxed);
            mailbox.send(Ended { key, response });
        };
        submitter.submit_on(*thread, command, ReplyTo::Callback(Box::new(ended)));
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
        gauges.keys.store(self.attempts.len() as u64, Relaxed);
        gauges.bytes.store(self.attempts.bytes() as u64, Relaxed);
        gauges.evicted.store(self.attempts.evicted(), Relaxed);
    }
}

impl IdempotencyParts {
    fn bounds(&self) -> Bounds {
        share(&self.shared.config().idempotency, self.shards)
    }

    /// Looks the key up at the other gateways, and fetches the response from one that has it.
    async fn look_up(self, request: RelayRequest, withdrawals: Withdrawals) {
        let RelayRequest { key, command: Some(command), .. } = &request else { return };
        let lookup = RelayRequest { command: None, ..request.clone() };
        // A timeout is stored as an unknown outcome, so this waits as long as an attempt does.
        let timeout = attempt_timeout(command, &self.shared.config());
        // First, or the responses to the lookup would grow stale meanwhile.
        self.promises.withdraw(withdrawals).await;
        let candidates = || self.promises.possible_holders(key, self.peers.others());
        let Some(there) = self.peers.recall(&lookup, candidates).await else {
            return self.mailbox.send(New { key: *key, command: command.clone() });
        };
        let response = self.peers.fetch(&there, &request, timeout).await;
        self.gauges.recalled.fetch_add(1, Relaxed);
        self.mailbox.send(Ended { key: *key, response });
    }
}

impl Actor for Creations {
    type Context = Context<Self>;
}

impl Supervised for Creations {
    fn restarting(&mut self, _: &mut Self::Context) {
        // Waiters notice that their channel has closed.
        *self = Self::new(self.parts.clone());
    }
}

impl Handler<Mail<Create>> for Creations {
    type Result = ();

    fn handle(&mut self, mail: Mail<Create>, _: &mut Self::Context) {
        let Create { request, mut waiter } = mail.open();
        self.follow_cluster();
        let is_stopping = self.parts.shared.admission().is_stopping();
        if is_stopping
            && !self.attempts.contains(&request.key)
            && let Waiter::Remote(caller) = waiter
        {
            // A stopping gateway accepts no new keys; the sender tries the next owner.
            return caller.reply(encode_response(None));
        }
        // A retry's payload is dropped here. If it stayed counted while the retry waits, the
        // connection from its gateway would no longer be read.
        if self.attempts.contains(&request.key)
            && let Waiter::Remote(caller) = &mut waiter
        {
            caller.responder.hold();
        }
        let begun = self.attempts.begin(request.key, request.fingerprint, waiter, self.now());
        let gauges = &self.parts.gauges;
        let counter = match &begun {
            Decision::Run => &gauges.ran,
            Decision::Wait => &gauges.waited,
            Decision::Completed(..) => &gauges.repeated,
            Decision::Refused(..) => &gauges.refused,
        };
        counter.fetch_add(1, Relaxed);
        // Before responding, so that the caller sees up-to-date statistics.
        self.publish();
        match begun {
            Decision::Run => self.first(request),
            Decision::Wait => {}
            Decision::Completed(waiter, reply) => waiter.respond(Ok(reply)),
            Decision::Refused(waiter, error) => waiter.respond(Err(error)),
        }
    }
}

impl Handler<Mail<Find>> for Creations {
    type Result = ();

    fn handle(&mut self, mail: Mail<Find>, _: &mut Self::Context) {
        let Find { request, mut waiter } = mail.open();
        self.follow_cluster();
        let now = self.now();
        self.attempts.evict_expired(now);
        if !self.attempts.contains(&request.key) {
            if let Waiter::Remote(caller) = waiter {
                caller.reply(encode_response(None));
            }
            return;
        }
        if let Waiter::Remote(caller) = &mut waiter {
            caller.responder.hold();
        }
        match self.attempts.begin(request.key, request.fingerprint, waiter, now) {
            Decision::Wait => {}
            Decision::Completed(waiter, reply) => waiter.respond(Ok(reply)),
            Decision::Refused(waiter, error) => waiter.respond(Err(error)),
            Decision::Run => unreachable!("the key is known, and has not expired at this time"),
        }
    }
}

impl Handler<Mail<New>> for Creations {
    type Result = ();

    fn handle(&mut self, mail: Mail<New>, _: &mut Self::Context) {
        let New { key, command } = mail.open();
        if self.looking_up.remove(&key) {
            self.run(key, command);
        }
    }
}

impl Handler<Mail<Recall>> for Creations {
    type Result = ();

    /// A key that is being looked up counts as unknown, or two gateways could wait for each other.
    fn handle(&mut self, mail: Mail<Recall>, _: &mut Self::Context) {
        let Recall { key, caller } = mail.open();
        self.follow_cluster();
        self.attempts.evict_expired(self.now());
        caller.confirm_if(self.attempts.contains(&key) && !self.looking_up.contains(&key));
    }
}

impl Handler<Mail<Ended>> for Creations {
    type Result = ();

    fn handle(&mut self, mail: Mail<Ended>, context: &mut Self::Context) {
        let Ended { key, response } = mail.open();
        self.follow_cluster();
        self.looking_up.remove(&key);
        let waiters = self.attempts.finish(key, &response, self.now());
        let step = if self.attempts.contains(&key) { "stored" } else { "dropped" };
        self.parts.peers.trace(&key, step);
        self.publish();
        self.set_timer(context);
        for waiter in waiters {
            waiter.respond(response.clone());
        }
    }
}

impl Handler<Mail<Export>> for Creations {
    type Result = ();

    fn handle(&mut self, mail: Mail<Export>, _: &mut Self::Context) {
        let Export(receiver) = mail.open();
        self.follow_cluster();
        // Fails only if the stop was abandoned.
        receiver.send(self.attempts.outcomes(self.now())).ok();
    }
}

impl Handler<Mail<ListKeys>> for Creations {
    type Result = ();

    fn handle(&mut self, mail: Mail<ListKeys>, _: &mut Self::Context) {
        let ListKeys { after, receiver } = mail.open();
        // Fails only if the gateway has stopped.
        receiver.send(self.attempts.keys_after(after).take(KEYS_PER_LIST).collect()).ok();
    }
}

impl Handler<Mail<Adopt>> for Creations {
    type Result = ();

    fn handle(&mut self, mail: Mail<Adopt>, context: &mut Self::Context) {
        let Adopt(outcomes) = mail.open();
        self.follow_cluster();
        self.attempts.adopt(outcomes, self.now());
        self.publish();
        self.set_timer(context);
    }
}

impl Handler<Mail<Reconfigured>> for Creations {
    type Result = ();

    fn handle(&mut self, mail: Mail<Reconfigured>, _: &mut Self::Context) {
        let Reconfigured(bounds) = mail.open();
        self.attempts.set_bounds(bounds);
        self.publish();
    }
}
