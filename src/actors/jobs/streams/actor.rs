//! The job stream actor: opens and closes streams, and routes pushed jobs to clients.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering::Relaxed};

use actix::{Actor, Context, Handler, Supervised};
use arc_swap::ArcSwap;
use bytes::Bytes;
use rand::RngExt as _;
use uuid::Uuid;

use super::delivery::{Pushed, delivery};
use super::ids::fresh_id;
use super::messages::{REMOVE, REMOVE_ALL, blocked, encoded, failure, gone};
use crate::jobs::give_back::{GiveBack, NOT_SENT, Owed, Why};
use crate::jobs::queue::{CallerLeft, JobCaller};
use crate::runtime::alarm::Alarm;
use crate::runtime::counter::Counted;
use crate::runtime::mailbox::{Mail, Mailbox};
use crate::shared::{BrokerEvent, Retire, Shared};
use beegate_error::GatewayError;
use beegate_model::{BrokerId, MemberId, Millis, Release, StreamErrorCode, StreamJobs};
use beegate_net::{Messenger, Responder};
use beegate_routing::job_streams::{ClientId, Effect, JobStreams, PushId, Routed, Window};
use beegate_runtime::random;
use beegate_wire::Address;
use beegate_wire::record::JobPush;
use beegate_wire::sbe::stream::{PushStreamResponse, RemoveStreamRequest};

/// Kind of this actor.
pub const KIND: &str = "job-streams";
/// Name under which brokers push jobs, whatever the partition group.
pub const PUSH: &str = "stream-push";

/// How often at most clients that went away are cleared out.
const SWEEP: Millis = Millis(1_000);
/// When the gateway stops, streams end in about this many batches over about this long, so that
/// their clients do not all open them elsewhere at the same moment.
const LAST_BATCHES: usize = 20;
const LAST_PAUSE: Millis = Millis(100);
/// So few streams end at once.
const SMALL_BATCH: usize = 8;
/// Ids of one life of the actor.
const IDS_PER_LIFE: u32 = 48;

/// A client wants jobs pushed.
#[derive(Debug)]
pub struct Open {
    /// Which jobs.
    pub stream: StreamJobs,
    /// Who gets them. The stream is over when the client went away.
    pub caller: JobCaller,
}

/// A broker forgot our streams and asks for them.
#[derive(Debug)]
pub struct Recreate {
    /// Its internal address.
    pub sender: Address,
}

/// A broker, where streams are registered.
#[derive(Clone, Debug)]
pub(super) struct Peer {
    pub(super) address: Address,
    pub(super) release: Release,
}

/// The first actor tells the others that a broker is ready for their streams, or no longer.
pub(super) struct Readiness(pub MemberId, pub Option<Peer>);

/// How a request to a broker ended.
pub(super) enum Ended {
    Cleaned(MemberId),
    Added(Uuid, MemberId, bool),
    Removed(Uuid, MemberId, bool),
}

/// What became of a pushed job.
struct Settled {
    push: PushId,
    client: ClientId,
    taken: bool,
    owed: Owed,
}

/// What an actor last showed.
pub(super) type Published = Arc<ArcSwap<serde_json::Value>>;

#[derive(Clone)]
pub(super) struct JobStreamParts {
    pub(super) shard: usize,
    /// All other actors, for the first one.
    pub(super) followers: Vec<Mailbox<JobStreamActor>>,
    pub(super) mailbox: Mailbox<JobStreamActor>,
    pub(super) shared: Shared,
    pub(super) messenger: Messenger,
    pub(super) give_back: GiveBack,
    pub(super) observed: Published,
    pub(super) lives: Arc<AtomicU64>,
    /// Clients of all actors.
    pub(super) open: Arc<AtomicU64>,
    /// Of the jobs that wait for them.
    pub(super) waiting_bytes: Arc<AtomicUsize>,
}

/// The end of all streams.
#[derive(Clone, Copy, Debug)]
pub(super) struct Ending {
    batch: usize,
    next: Millis,
}

/// See the module.
pub struct JobStreamActor {
    pub(super) parts: JobStreamParts,
    pub(super) streams: JobStreams,
    pub(super) clients: BTreeMap<ClientId, JobCaller>,
    /// One for each client, among those of all actors.
    pub(super) counted: Vec<Counted>,
    /// Jobs that wait for a client. Their brokers are told when they waited in vain.
    pub(super) waiting: BTreeMap<PushId, JobPush>,
    /// Pushes that the broker still waits for.
    pub(super) responders: BTreeMap<PushId, Responder>,
    pub(super) brokers: BTreeMap<MemberId, Peer>,
    pub(super) pushed: u64,
    pub(super) accepted: u64,
    pub(super) refused: u64,
    /// Of the refused: those for streams that nobody has here.
    pub(super) unknown: u64,
    /// Whether there is a reason for a sweep.
    pub(super) callers_left: bool,
    pub(super) next_sweep: Millis,
    /// Brokers that may not know us yet, and until when we wait for it.
    pub(super) strangers: BTreeMap<BrokerId, Millis>,
    pub(super) next_look: Millis,
    pub(super) shown: Millis,
    /// Whether something changed since then.
    pub(super) stale: bool,
    pub(super) ending: Option<Ending>,
    /// Streams that no broker knows, and when the next warning of them is due.
    pub(super) lonely: BTreeMap<Uuid, Millis>,
    pub(super) alarm: Alarm,
}

impl JobStreamActor {
    pub(super) fn new(parts: JobStreamParts) -> Self {
        let life = parts.lives.fetch_add(1, Relaxed);
        let waiting_bytes = Arc::clone(&parts.waiting_bytes);
        let mut actor = Self {
            parts,
            streams: JobStreams::with_ids_from(life << IDS_PER_LIFE).sharing(waiting_bytes),
            clients: BTreeMap::new(),
            counted: Vec::new(),
            waiting: BTreeMap::new(),
            responders: BTreeMap::new(),
            brokers: BTreeMap::new(),
            pushed: 0,
            accepted: 0,
            refused: 0,
            unknown: 0,
            callers_left: false,
            next_sweep: Millis(0),
            strangers: BTreeMap::new(),
            next_look: Millis(0),
            shown: Millis(0),
            stale: false,
            ending: None,
            lonely: BTreeMap::new(),
            alarm: Alarm::default(),
        };
        if actor.parts.shard > 0 {
            return actor;
        }
        // Brokers that were known before; nothing is sent while there are no streams.
        let brokers: Vec<BrokerId> =
            actor.parts.shared.view().brokers.iter().map(|broker| broker.id).collect();
        for broker in brokers {
            let effects = actor.meet(broker);
            actor.perform(effects);
        }
        actor
    }

    pub(super) fn now(&self) -> Millis {
        self.parts.shared.clock().now()
    }

    fn open(&mut self, open: Open) -> Vec<Effect> {
        let limits = self.parts.shared.config().limits.clone();
        let limit = limits.job_streams;
        let Some(counted) = Counted::count_up_to(&self.parts.open, limit as u64) else {
            open.caller.fail(GatewayError::Overloaded {
                limit: "limits.job_streams",
                detail: format!("{limit} job streams are open"),
            });
            return Vec::new();
        };
        self.counted.push(counted);
        let mut out = Vec::new();
        let client = self.streams.open(
            open.stream,
            fresh_id(self.parts.shared.group(), self.parts.shard),
            Window { jobs: open.caller.capacity(), bytes: limits.pushed_bytes },
            self.now(),
            &mut out,
        );
        self.clients.insert(client, open.caller);
        out
    }

    fn perform(&mut self, effects: Vec<Effect>) {
        for effect in effects {
            match effect {
                Effect::RemoveAll { broker } => self.clean(broker),
                // A gateway that stops wants no more jobs.
                Effect::Add { .. } if self.ending.is_some() => {}
                Effect::Add { stream, broker } => self.add(stream, broker),
                Effect::Remove { stream, broker } => self.remove(stream, broker),
                Effect::Accept { push } => {
                    self.accepted += 1;
                    self.stale = true;
                    if let Some(responder) = self.responders.remove(&push) {
                        responder.reply(encoded(&PushStreamResponse));
                    }
                }
                Effect::Send { push, client } => {
                    if let Some(job) = self.waiting.remove(&push) {
                        self.deliver(client, push, job);
                    }
                }
                Effect::Refuse { push, clients } => {
                    self.waiting.remove(&push);
                    self.refused += 1;
                    if let Some(responder) = self.responders.remove(&push) {
                        responder.reply(blocked(clients));
                    }
                }
            }
        }
    }

    fn ended(&mut self, ended: Ended) -> Vec<Effect> {
        let now = self.now();
        let mut out = Vec::new();
        match ended {
            Ended::Cleaned(broker) => {
                self.streams.cleaned(&broker, &mut out);
                self.tell_followers(&broker, self.brokers.get(&broker));
            }
            Ended::Added(stream, broker, success) => {
                self.streams.added(stream, &broker, success, now, &mut out);
            }
            Ended::Removed(stream, broker, done) => {
                self.streams.removed(stream, &broker, done, now);
            }
        }
        out
    }

    fn pushed(&mut self, pushed: Pushed) {
        let Pushed { stream, job, bytes, mut responder } = pushed;
        self.pushed += 1;
        self.stale = true;
        match self.streams.push(stream, bytes, self.now()) {
            // Those that are on their way or wait are bounded by the windows and in bytes.
            Routed::To(client, id) => {
                responder.hold();
                self.responders.insert(id, responder);
                self.deliver(client, id, job);
            }
            Routed::Waits(id) => {
                responder.hold();
                self.responders.insert(id, responder);
                self.waiting.insert(id, job);
            }
            Routed::Unknown => {
                self.refused += 1;
                self.unknown += 1;
                let text = format!("no stream with id {stream}");
                responder.reply(failure(StreamErrorCode::NotFound, text, 0));
                self.tell_all(REMOVE, &encoded(&RemoveStreamRequest { id: stream }));
            }
            Routed::Blocked(clients) => {
                self.refused += 1;
                responder.reply(blocked(clients));
            }
        }
    }

    fn deliver(&self, client: ClientId, push: PushId, job: JobPush) {
        let mailbox = self.parts.mailbox.clone();
        let settle = move |taken, owed| mailbox.send(Settled { push, client, taken, owed });
        let delivery = delivery(job, &self.parts.give_back, settle);
        match self.clients.get(&client) {
            Some(caller) => caller.send(delivery),
            None => drop(delivery),
        }
    }

    fn settled(&mut self, settled: Settled) -> Vec<Effect> {
        let Settled { push, client, taken, owed } = settled;
        let mut out = Vec::new();
        let broker_waits = self.streams.settled(push, taken, self.now(), &mut out);
        if !taken {
            match self.responders.remove(&push).filter(|_| broker_waits) {
                Some(responder) => responder.reply(gone()),
                None => self.parts.give_back.jobs(Why::NotSent, [owed], NOT_SENT),
            }
            if self.clients.get(&client).is_some_and(JobCaller::is_gone) {
                self.close(client, &mut out);
            }
        }
        out
    }

    fn close(&mut self, client: ClientId, out: &mut Vec<Effect>) {
        self.clients.remove(&client);
        self.counted.truncate(self.clients.len());
        self.streams.close(client, out);
    }

    /// Performs what follows an input that may have changed registrations.
    fn finish(&mut self, effects: Vec<Effect>, context: &mut Context<Self>) {
        self.perform(effects);
        self.counted.truncate(self.clients.len());
        self.stale = true;
        self.show();
        self.set_timer(context);
    }

    fn set_timer(&mut self, context: &mut Context<Self>) {
        let sweep = Some(self.next_sweep).filter(|_| self.callers_left);
        let lonely = self.lonely.values().min().copied();
        let end = self.ending.filter(|_| !self.clients.is_empty()).map(|ending| ending.next);
        let look = Some(self.next_look).filter(|_| !self.strangers.is_empty());
        let others = [sweep, lonely, end, look, self.next_show()].into_iter().flatten();
        if let Some(due) = others.chain(self.streams.next_deadline()).min() {
            self.alarm.set_by(due, self.parts.shared.clock(), context, Self::due);
        }
    }

    fn due(&mut self, context: &mut Context<Self>) {
        self.alarm.fired();
        let now = self.now();
        let mut out = self.join_introduced(now);
        if now >= self.next_sweep && std::mem::take(&mut self.callers_left) {
            self.next_sweep = now + SWEEP;
            let gone = self.clients.iter().filter(|(_, caller)| caller.is_gone());
            let gone: Vec<ClientId> = gone.map(|(client, _)| *client).collect();
            for client in gone {
                self.close(client, &mut out);
            }
        }
        self.warn_of_lonely(now);
        self.streams.handle_timeout(now, &mut out);
        self.end_some(now, &mut out);
        self.finish(out, context);
    }

    /// Ends the next streams, when the gateway stops and it is time.
    fn end_some(&mut self, now: Millis, out: &mut Vec<Effect>) {
        let Some(ending) = self.ending.as_mut().filter(|ending| ending.next <= now) else { return };
        let pause = LAST_PAUSE.0;
        ending.next = now + Millis(random::rng().random_range(pause / 2..pause * 3 / 2));
        let last: Vec<ClientId> = self.clients.keys().take(ending.batch).copied().collect();
        for client in last {
            if let Some(caller) = self.clients.remove(&client) {
                caller.complete();
            }
            self.close(client, out);
        }
    }
}

impl Actor for JobStreamActor {
    type Context = Context<Self>;

    fn started(&mut self, context: &mut Self::Context) {
        self.finish(Vec::new(), context);
    }
}

impl Supervised for JobStreamActor {
    /// Ends every stream; clients open them again. Brokers learn of the old ones by their pushes.
    /// A job that is on its way to a client is accepted: its delivery gives it back if need be.
    fn restarting(&mut self, _: &mut Self::Context) {
        for push in self.waiting.keys() {
            if let Some(responder) = self.responders.remove(push) {
                responder.reply(blocked(0));
            }
        }
        for responder in std::mem::take(&mut self.responders).into_values() {
            responder.reply(encoded(&PushStreamResponse));
        }
        let brokers = std::mem::take(&mut self.brokers);
        *self = Self::new(self.parts.clone());
        if self.parts.shard > 0 {
            for (member, peer) in brokers {
                let effects = self.follow(Readiness(member, Some(peer)));
                self.perform(effects);
            }
        }
    }
}

impl Handler<Mail<Open>> for JobStreamActor {
    type Result = ();

    fn handle(&mut self, mail: Mail<Open>, context: &mut Self::Context) {
        let effects = self.open(mail.open());
        self.finish(effects, context);
    }
}

impl Handler<Mail<Pushed>> for JobStreamActor {
    type Result = ();

    fn handle(&mut self, mail: Mail<Pushed>, context: &mut Self::Context) {
        self.pushed(mail.open());
        self.set_timer(context);
    }
}

impl Handler<Mail<Settled>> for JobStreamActor {
    type Result = ();

    fn handle(&mut self, mail: Mail<Settled>, context: &mut Self::Context) {
        let effects = self.settled(mail.open());
        self.perform(effects);
        self.set_timer(context);
    }
}

impl Handler<Mail<Ended>> for JobStreamActor {
    type Result = ();

    fn handle(&mut self, mail: Mail<Ended>, context: &mut Self::Context) {
        let effects = self.ended(mail.open());
        self.finish(effects, context);
    }
}

impl Handler<Mail<Recreate>> for JobStreamActor {
    type Result = ();

    fn handle(&mut self, mail: Mail<Recreate>, context: &mut Self::Context) {
        let Recreate { sender } = mail.open();
        let broker = self.brokers.iter().find(|(_, peer)| peer.address == sender);
        let mut out = Vec::new();
        if let Some((broker, _)) = broker {
            self.streams.recreate(broker, &mut out);
        }
        self.finish(out, context);
    }
}

impl Handler<Mail<BrokerEvent>> for JobStreamActor {
    type Result = ();

    fn handle(&mut self, mail: Mail<BrokerEvent>, context: &mut Self::Context) {
        let effects = match mail.open() {
            BrokerEvent::Added(broker) => self.meet(broker),
            BrokerEvent::Removed(broker) => {
                self.leave(broker);
                Vec::new()
            }
        };
        self.finish(effects, context);
    }
}

impl Handler<Mail<Readiness>> for JobStreamActor {
    type Result = ();

    fn handle(&mut self, mail: Mail<Readiness>, context: &mut Self::Context) {
        let effects = self.follow(mail.open());
        self.finish(effects, context);
    }
}

impl Handler<Mail<CallerLeft>> for JobStreamActor {
    type Result = ();

    fn handle(&mut self, mail: Mail<CallerLeft>, context: &mut Self::Context) {
        let CallerLeft = mail.open();
        self.callers_left = true;
        self.set_timer(context);
    }
}

impl Handler<Mail<Retire>> for JobStreamActor {
    type Result = ();

    fn handle(&mut self, mail: Mail<Retire>, context: &mut Self::Context) {
        let Retire { for_good } = mail.open();
        if self.parts.shard == 0 {
            self.tell_all(REMOVE_ALL, &Bytes::new());
        }
        let all = self.clients.len();
        let small = SMALL_BATCH.div_ceil(self.parts.shared.spawner().cluster().len());
        let batch = if for_good { all.div_ceil(LAST_BATCHES).max(small) } else { all };
        let (now, before) = (self.now(), self.ending);
        self.ending = Some(Ending { batch, next: now });
        let mut out = Vec::new();
        self.end_some(now, &mut out);
        if !for_good {
            self.ending = before;
        }
        self.finish(out, context);
    }
}
