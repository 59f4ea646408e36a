//! The job stream actors, one on each cluster thread.
//!
//! All streams of a job type meet in one actor, because their clients take turns. The first actor also follows
//! the brokers, and tells the others when one is ready for their streams.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use bytes::Bytes;

use super::names::shard_of;
use super::shown::Totals;
use super::{JobStreamActor, JobStreamParts, KIND, Published};
use crate::activation::GiveBack;
use crate::cell::Observe;
use crate::mailbox::Mailbox;
use crate::shared::Shared;
use crate::spawner::{by_name, of_thread};
use crate::{JOB_ACTIVATION, supervise};
use beegate_net::Messenger;
use beegate_wire::sbe::Message as _;
use beegate_wire::sbe::stream::PushStreamRequest;

/// See the module. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Shards {
    actors: Arc<[Mailbox<JobStreamActor>]>,
    open: Arc<AtomicU64>,
}

impl Shards {
    /// Starts them.
    #[must_use]
    pub fn start(shared: &Shared, messenger: &Messenger, give_back: &GiveBack) -> Self {
        let places = shared.spawner().cluster();
        let published: Vec<Published> = places.iter().map(|_| Arc::default()).collect();
        let (open, waiting_bytes) = (Arc::default(), Arc::default());
        let start = |shard: usize, followers, shown: Arc<dyn Observe>| {
            let cell = shared.register(KIND, &of_thread(shard), shown);
            let supervision = shared.supervision(JOB_ACTIVATION);
            let (shared, messenger, give_back) =
                (shared.clone(), messenger.clone(), give_back.clone());
            let (observed, open) = (Arc::clone(&published[shard]), Arc::clone(&open));
            let waiting_bytes = Arc::clone(&waiting_bytes);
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
                    lives,
                    open,
                    waiting_bytes,
                })
            })
        };
        let mut actors: Vec<_> =
            (1..places.len()).map(|shard| start(shard, Vec::new(), Arc::new(()))).collect();
        let first = start(0, actors.clone(), Arc::new(Totals(published.clone())));
        actors.insert(0, first.clone());
        shared.on_broker(move |event| first.send(event.clone()));
        Self { actors: actors.into(), open }
    }

    /// The actor that has the streams of this job type.
    #[must_use]
    pub fn of(&self, job_type: &str) -> &Mailbox<JobStreamActor> {
        by_name(&self.actors, job_type)
    }

    /// The actor that a push is for. The first one refuses what cannot be read.
    #[must_use]
    pub fn of_push(&self, payload: &Bytes) -> &Mailbox<JobStreamActor> {
        let shard = PushStreamRequest::decode(payload).map_or(0, |push| shard_of(push.id));
        &self.actors[shard % self.actors.len()]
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
