//! Creations that name an idempotency key: each runs once, however often it comes.
//!
//! Door → **idempotency** → dispatcher, beside the session: an attempt must not end because the
//! client that made it went away, so it runs on the gateway's own account, and answers come back
//! here first. In a fleet one gateway keeps a key, and the others send it what they get (`peers`), each
//! with a proof that it is of the fleet (`proof`).
//! Invariant: what waits here is bounded by the permits of those who wait. The rules are in
//! [`routing::idempotency`](beegate_routing::idempotency). Keys live as long as this actor: a restart
//! forgets them.
//!
//! Where there is room for many keys, they are spread over several actors, each on a data thread of its own.

mod gauges;
mod mac;
mod peers;
mod relay;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use actix::{Actor, Context, Handler, Supervised};
use bytes::Bytes;
use gauges::{Gauges, Totals};
use mac::{Proof, Question};
use peers::{Changes, Peers};
use relay::{Asked, encode_answer};
use tokio::sync::oneshot;

use crate::admission::permits::Permits;
use crate::fleet::FleetHandle;
use crate::runtime::alarm::Alarm;
use crate::runtime::cell::Observe;
use crate::runtime::mailbox::{Mail, Mailbox};
use crate::runtime::policy::IDEMPOTENCY;
use crate::runtime::spawner::of_thread;
use crate::runtime::supervise;
use crate::shared::Shared;
use crate::submitter::Submitter;
use crate::ticket::{CommandResult, ReplyTo};
use beegate_config as config;
use beegate_error::GatewayError;
use beegate_model::{Command, Millis};
use beegate_net::{Handlers, Message, Messenger, Responder};
use beegate_routing::idempotency::{Attempts, Begun, Bounds, Fingerprint, IdempotencyKey};
use beegate_runtime::task;
use beegate_wire::Address;

/// Kind of this actor.
pub const KIND: &str = "idempotency";
/// So long after the time of an outcome it is forgotten if no other key comes; others go with it.
const SWEEP_AFTER: Millis = Millis(1_000);
/// Keys, and bytes of answers, that each of several actors has room for at least.
const SHARD_KEYS: usize = 100_000;
const SHARD_BYTES: usize = 16 << 20;

/// Where creations with a key go in. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Idempotency {
    shards: Arc<[Shard]>,
    shared: Shared,
    peers: Peers,
}

/// One of the actors.
#[derive(Debug)]
struct Shard {
    mailbox: Mailbox<Creations>,
    gauges: Arc<Gauges>,
}

/// Starts the actors.
#[must_use]
pub fn start(
    shared: &Shared,
    submitter: &Submitter,
    messenger: Messenger,
    fleet: FleetHandle,
) -> Idempotency {
    let peers = Peers::new(shared.clone(), messenger, fleet);
    let Bounds { keys, bytes, .. } = share(&shared.config().idempotency, 1);
    let count =
        (keys / SHARD_KEYS).min(bytes / SHARD_BYTES).clamp(1, shared.spawner().data_threads());
    let totals = Arc::new(Totals((0..count).map(|_| Arc::default()).collect()));
    shared.measure(totals.clone());
    let start = |(thread, gauges): (usize, Arc<Gauges>)| {
        let shown: Arc<dyn Observe> = if thread == 0 { totals.clone() } else { Arc::new(()) };
        let cell = shared.register(KIND, &of_thread(thread), shown);
        let (place, supervision) = (shared.spawner().nth(thread), shared.supervision(IDEMPOTENCY));
        let (own, submitter, peers, counts) =
            (shared.clone(), submitter.clone(), peers.clone(), gauges.clone());
        let mailbox = supervise::start(place, cell, supervision, move |mailbox| {
            Creations::new(IdempotencyParts {
                thread,
                shards: count,
                mailbox,
                shared: own,
                submitter,
                gauges: counts,
                peers,
            })
        });
        let follower = mailbox.clone();
        shared.on_config(move |config| {
            follower.send(Reconfigured(share(&config.idempotency, count)))
        });
        Shard { mailbox, gauges }
    };
    let shards = totals.0.iter().cloned().enumerate().map(start).collect();
    Idempotency { shards, shared: shared.clone(), peers }
}

/// The bounds of one among so many actors.
fn share(config: &config::Idempotency, shards: usize) -> Bounds {
    let ttl = i64::try_from(config.ttl.as_millis()).unwrap_or(i64::MAX);
    Bounds { ttl: Millis(ttl), keys: config.keys / shards, bytes: config.bytes / shards }
}

impl Idempotency {
    /// Takes what other gateways send about keys.
    pub fn register(&self, handlers: &mut Handlers) {
        let this = self.clone();
        handlers.on(
            &self.peers.subject(peers::CREATE),
            move |message: Message, responder: Responder| {
                // A gateway that ends keeps nothing new; the sender goes to the next.
                if this.shared.admission().is_stopping() || !this.serves(&message) {
                    return responder.no_handler(&message.subject);
                }
                let back = this.way_back(&message, responder);
                match Asked::decode(&message.payload) {
                    Ok(asked) => this
                        .shard(&asked.key)
                        .mailbox
                        .send(Create { asked, waiter: Waiter::There(Box::new(back)) }),
                    Err(error) => back.responder.error(format!("the creation {error}")),
                }
            },
        );
        let this = self.clone();
        handlers.on(
            &self.peers.subject(peers::RECALL),
            move |message: Message, responder: Responder| {
                if !this.serves(&message) {
                    return responder.no_handler(&message.subject);
                }
                let back = this.way_back(&message, responder);
                match Asked::decode(&message.payload) {
                    Ok(Asked { key, .. }) => this.shard(&key).mailbox.send(Recall { key, back }),
                    Err(error) => back.responder.error(format!("the question {error}")),
                }
            },
        );
    }

    /// Whether a message is answered: everybody in the cluster's network can send some. Only gateways of
    /// a fleet that looks at keys have anything to ask, and they prove to be such, also while a fleet gets
    /// its secret: a creation names any tenant.
    fn serves(&self, message: &Message) -> bool {
        let expected = {
            let config = self.shared.config();
            let fleet = &config.fleet;
            let known = !fleet.cluster_id.is_empty() && !fleet.secret.is_empty();
            known && config.idempotency.enabled
        };
        if !expected {
            return false;
        }
        let proven = self.peers.proof.check(message);
        if let Err(why) = &proven {
            let (subject, sender) = (message.subject.as_str(), &message.sender);
            log::warn!("event=stranger_refused subject={subject} sender={sender} cause=\"{why}\"");
        }
        proven.is_ok()
    }

    /// The actor that keeps a key. Keys are digests, so they spread evenly.
    fn shard(&self, key: &IdempotencyKey) -> &Shard {
        let [high, low, ..] = *key.bytes();
        &self.shards[usize::from(u16::from_be_bytes([high, low])) % self.shards.len()]
    }

    fn way_back(&self, message: &Message, responder: Responder) -> WayBack {
        let question = Question::of(&message.payload);
        WayBack { proof: self.peers.proof.clone(), question, responder }
    }

    /// Whether keys are looked at.
    #[must_use]
    pub fn is_enabled(&self) -> bool {
        self.shared.config().idempotency.enabled
    }

    /// Runs the command, waits for the attempt that runs already, or gives its answer again. The
    /// permits are those of the call that waits. Dropping the future ends the wait, not the attempt.
    ///
    /// # Errors
    /// Any [`GatewayError`].
    pub async fn create(
        &self,
        key: IdempotencyKey,
        command: Command,
        permits: Permits,
    ) -> CommandResult {
        let timeout = command.timeout.unwrap_or(self.shared.config().cluster.request_timeout);
        let answer = self.create_within(key, command, timeout).await;
        drop(permits);
        answer
    }

    async fn create_within(
        &self,
        key: IdempotencyKey,
        command: Command,
        timeout: Duration,
    ) -> CommandResult {
        let fingerprint = Fingerprint::of(&command);
        let (before_us, shard) = (self.peers.before_us(&key), self.shard(&key));
        let asked = Asked { key, fingerprint, command: Some(command) };
        for keeper in before_us {
            if let Some(answer) = self.peers.create(&keeper, &asked, timeout).await {
                shard.gauges.relayed.fetch_add(1, Relaxed);
                return answer;
            }
        }
        let (waiter, answer) = oneshot::channel();
        shard.mailbox.send(Create { asked, waiter: Waiter::Here(waiter) });
        match tokio::time::timeout(timeout, answer).await {
            Ok(Ok(answer)) => answer,
            Ok(Err(_)) => Err(GatewayError::ActorRestarted { actor: KIND, partition: None }),
            Err(_) => Err(GatewayError::Timeout {
                cause: format!(
                    "no answer within {} ms; a repetition with the same idempotency key gets it",
                    timeout.as_millis()
                ),
            }),
        }
    }
}

/// A creation that names a key; without a command there is nothing to do.
#[derive(Debug)]
struct Create {
    asked: Asked,
    waiter: Waiter,
}

/// Another gateway asks whether we know a key.
#[derive(Debug)]
struct Recall {
    key: IdempotencyKey,
    back: WayBack,
}

/// To the gateway that asked.
#[derive(Debug)]
struct WayBack {
    proof: Proof,
    question: Question,
    responder: Responder,
}

impl WayBack {
    fn reply(self, answer: Bytes) {
        self.responder.reply(self.proof.answer(&self.question, answer));
    }
}

/// Nobody else knows the key.
#[derive(Debug)]
struct New {
    key: IdempotencyKey,
    command: Command,
}

/// The attempt with this key ended.
#[derive(Debug)]
struct Ended {
    key: IdempotencyKey,
    answer: CommandResult,
}

#[derive(Debug)]
struct Reconfigured(Bounds);

/// Who waits for an answer; nobody may be waiting any more.
#[derive(Debug)]
enum Waiter {
    Here(oneshot::Sender<CommandResult>),
    There(Box<WayBack>),
}

impl Waiter {
    fn tell(self, answer: CommandResult) {
        match self {
            Self::Here(waiter) => {
                waiter.send(answer).ok();
            }
            Self::There(back) => back.reply(encode_answer(Some(&answer))),
        }
    }
}

#[derive(Clone)]
struct IdempotencyParts {
    /// The data thread that it runs on, and how many actors there are.
    thread: usize,
    shards: usize,
    mailbox: Mailbox<Creations>,
    shared: Shared,
    submitter: Submitter,
    gauges: Arc<Gauges>,
    peers: Peers,
}

/// See the module.
struct Creations {
    parts: IdempotencyParts,
    attempts: Attempts<Waiter>,
    changes: Changes,
    /// Keys of running attempts of which it is not known yet whether another gateway knows them.
    asking: BTreeSet<IdempotencyKey>,
    alarm: Alarm,
}

impl Creations {
    fn new(parts: IdempotencyParts) -> Self {
        let attempts = Attempts::new(parts.bounds());
        let changes = Changes::new(parts.shared.clock().now());
        Self { parts, attempts, changes, asking: BTreeSet::new(), alarm: Alarm::default() }
    }

    fn now(&self) -> Millis {
        self.parts.shared.clock().now()
    }

    /// Begins the first attempt with a key, unless another gateway knows the key.
    fn first(&mut self, asked: Asked) {
        let Asked { key, command: Some(command), .. } = &asked else { return };
        let ttl = self.parts.bounds().ttl;
        let others = self.changes.ask(&self.parts.peers, ttl, self.now());
        if others.is_empty() {
            return self.run(*key, command.clone());
        }
        self.asking.insert(*key);
        let (parts, cell) = (self.parts.clone(), Arc::clone(self.parts.mailbox.cell()));
        task::spawn_here(supervise::guarded(cell, async move { parts.ask(others, asked).await }));
    }

    /// Runs an attempt for longer than its client waits: a late answer is worth knowing.
    fn run(&self, key: IdempotencyKey, mut command: Command) {
        let IdempotencyParts { thread, shared, mailbox, submitter, .. } = &self.parts;
        let config = shared.config();
        let timeout = command.timeout.unwrap_or(config.cluster.request_timeout);
        command.timeout = Some(timeout.saturating_add(config.idempotency.patience));
        mailbox.cell().sent();
        let mailbox = mailbox.clone();
        let ended = move |answer| mailbox.send(Ended { key, answer });
        submitter.submit_on(*thread, command, ReplyTo::Callback(Box::new(ended)));
    }

    /// Keys whose time is over must not stay because no other comes.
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

    /// Asks the others whether they know the key, and if so, for the answer.
    async fn ask(self, others: Vec<Address>, asked: Asked) {
        let Asked { key, command: Some(command), .. } = &asked else { return };
        let question = Asked { command: None, ..asked.clone() };
        let timeout = command.timeout.unwrap_or(self.shared.config().cluster.request_timeout);
        let answer = match self.peers.recall(others, &question).await {
            Some(there) => self.peers.create(&there, &asked, timeout).await,
            None => None,
        };
        match answer {
            Some(answer) => {
                self.gauges.recalled.fetch_add(1, Relaxed);
                self.mailbox.send(Ended { key: *key, answer });
            }
            None => self.mailbox.send(New { key: *key, command: command.clone() }),
        }
    }
}

impl Actor for Creations {
    type Context = Context<Self>;
}

impl Supervised for Creations {
    fn restarting(&mut self, _: &mut Self::Context) {
        // Who waits is told by the end of its channel.
        *self = Self::new(self.parts.clone());
    }
}

impl Handler<Mail<Create>> for Creations {
    type Result = ();

    fn handle(&mut self, mail: Mail<Create>, _: &mut Self::Context) {
        let Create { asked, waiter } = mail.open();
        let begun = self.attempts.begin(asked.key, asked.fingerprint, waiter, self.now());
        let gauges = &self.parts.gauges;
        let counter = match &begun {
            Begun::Run => &gauges.ran,
            Begun::Wait => &gauges.waited,
            Begun::Completed(..) => &gauges.repeated,
            Begun::Refused(..) => &gauges.refused,
        };
        counter.fetch_add(1, Relaxed);
        // Before the answer, so that who has it sees what it changed.
        self.publish();
        match begun {
            Begun::Run => self.first(asked),
            Begun::Wait => {}
            Begun::Completed(waiter, reply) => waiter.tell(Ok(reply)),
            Begun::Refused(waiter, error) => waiter.tell(Err(error)),
        }
    }
}

impl Handler<Mail<New>> for Creations {
    type Result = ();

    fn handle(&mut self, mail: Mail<New>, _: &mut Self::Context) {
        let New { key, command } = mail.open();
        if self.asking.remove(&key) {
            self.run(key, command);
        }
    }
}

impl Handler<Mail<Recall>> for Creations {
    type Result = ();

    /// A key that is being asked for is not known: two gateways that ask each other must not wait for
    /// each other.
    fn handle(&mut self, mail: Mail<Recall>, _: &mut Self::Context) {
        let Recall { key, back } = mail.open();
        self.attempts.evict_expired(self.now());
        let known = self.attempts.contains(&key) && !self.asking.contains(&key);
        match known {
            true => back.reply(Bytes::from_static(b"\x01")),
            false => back.responder.reply(Bytes::new()),
        }
    }
}

impl Handler<Mail<Ended>> for Creations {
    type Result = ();

    fn handle(&mut self, mail: Mail<Ended>, context: &mut Self::Context) {
        let Ended { key, answer } = mail.open();
        self.asking.remove(&key);
        let waiters = self.attempts.finish(key, &answer, self.now());
        self.publish();
        self.set_timer(context);
        for waiter in waiters {
            waiter.tell(answer.clone());
        }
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
