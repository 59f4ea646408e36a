//! The job stream actors, one on each cluster thread.
//!
//! All streams of a job type meet in one actor, because their clients take turns. For the exception see
//! [`bypass`](super::bypass). The first actor also follows the brokers, and tells the others when one is ready for
//! their streams.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use bytes::Bytes;

use super::bypass::Bypass;
use super::delivery::Pushed;
use super::messages::failure;
use super::names::shard_of;
use super::shown::Totals;
use super::{JobStreamActor, JobStreamParts, KIND, Published};
use crate::activation::GiveBack;
use crate::cell::Observe;
use crate::mailbox::Mailbox;
use crate::shared::Shared;
use crate::spawner::{by_name, of_thread};
use crate::{JOB_ACTIVATION, supervise};
use beegate_model::StreamErrorCode;
use beegate_net::{Messenger, Responder};
use beegate_wire::record::{JobPush, Record as _};
use beegate_wire::sbe::Message as _;
use beegate_wire::sbe::stream::PushStreamRequest;

/// See the module. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Shards {
    actors: Arc<[Mailbox<JobStreamActor>]>,
    /// One for each actor.
    bypasses: Arc<[Arc<Bypass>]>,
    open: Arc<AtomicU64>,
}

impl Shards {
    /// Starts them.
    #[must_use]
    pub fn start(shared: &Shared, messenger: &Messenger, give_back: &GiveBack) -> Self {
        let places = shared.spawner().cluster();
        let published: Vec<Published> = places.iter().map(|_| Arc::default()).collect();
        let bypasses: Vec<Arc<Bypass>> = places.iter().map(|_| Arc::default()).collect();
        let (open, waiting_bytes) = (Arc::default(), Arc::default());
        let start = |shard: usize, followers, shown: Arc<dyn Observe>| {
            let cell = shared.register(KIND, &of_thread(shard), shown);
            let supervision = shared.supervision(JOB_ACTIVATION);
            let (shared, messenger, give_back) =
                (shared.clone(), messenger.clone(), give_back.apart());
            let (observed, open) = (Arc::clone(&published[shard]), Arc::clone(&open));
            let (waiting_bytes, bypass) =
                (Arc::clone(&waiting_bytes), Arc::clone(&bypasses[shard]));
            supervise::start(&places[shard], cell, supervision, move |mailbox| {
                let lives = Arc::default();
                JobStreamActor::new(JobStreamParts {
                    shard,
                    followers,
                    mailbox,
                    shared,
                    messenger,
                    give_back,
                    observed,
                    bypass,
                    lives,
                    open,
                    waiting_bytes,
                })
            })
        };
        let mut actors: Vec<_> =
            (1..places.len()).map(|shard| start(shard, Vec::new(), Arc::new(()))).collect();
        let first = start(0, actors.clone(), Arc::new(Totals(published.clone(), bypasses.clone())));
        actors.insert(0, first.clone());
        shared.on_broker(move |event| first.send(event.clone()));
        Self { actors: actors.into(), bypasses: bypasses.into(), open }
    }

    /// The actor that has the streams of this job type.
    #[must_use]
    pub fn of(&self, job_type: &str) -> &Mailbox<JobStreamActor> {
        by_name(&self.actors, job_type)
    }

    /// Reads a push, on the thread of its connection, and brings it to a client or to the actor that has its stream.
    pub fn push(&self, payload: &Bytes, responder: Responder) {
        let PushStreamRequest { id: stream, payload } = match PushStreamRequest::decode(payload) {
            Ok(request) => request,
            Err(error) => return responder.error(format!("unreadable push: {error}")),
        };
        match JobPush::from_bytes(&payload) {
            Ok(job) => {
                let shard = shard_of(stream) % self.actors.len();
                let pushed = Pushed { stream, job, bytes: payload.len(), responder };
                if let Some(pushed) = self.bypasses[shard].offer(pushed) {
                    self.actors[shard].send(pushed);
                }
            }
            Err(error) => {
                let text = format!("unreadable job: {error}");
                responder.reply(failure(StreamErrorCode::Malformed, text, 0));
            }
        }
    }

    /// Each of them.
    pub fn all(&self) -> impl Iterator<Item = &Mailbox<JobStreamActor>> {
        self.actors.iter()
    }

    /// Clients with a job stream.
    #[must_use]
    pub fn open(&self) -> usize {
        self.open.load(Relaxed) as usize
    }
}
