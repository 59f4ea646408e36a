//! The job stream actors, one per cluster thread.
//!
//! All streams of a job type go to the same actor, because their clients take turns. The first
//! actor also tracks the brokers, and notifies the others when one is ready for their streams.

use std::sync::Arc;

use bytes::Bytes;

use super::actor::{JobStreamActor, JobStreamParts, KIND};
use super::ids::shard_of;
use super::job::Pushed;
use super::messages::failure;
use super::published::{Published, Totals};
use crate::jobs::job_return::JobReturner;
use crate::jobs::polling;
use crate::runtime::cell::AnyObserve;
use crate::runtime::mailbox::Mailbox;
use crate::runtime::policy::JOB_ACTIVATION;
use crate::runtime::spawner::{by_name, of_thread};
use crate::runtime::supervise;
use crate::shared::Shared;
use beegate_error::Limit;
use beegate_limits::budget::Budget;
use beegate_model::StreamErrorCode;
use beegate_net::{Messenger, Responder};
use beegate_runtime::clock::instant;
use beegate_wire::record::{JobPush, Record as _};
use beegate_wire::sbe::Message as _;
use beegate_wire::sbe::stream::PushStreamRequest;

/// The mailboxes of the job stream actors. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Shards {
    actors: Arc<[Mailbox<JobStreamActor>]>,
    pub(in crate::jobs) open: Budget,
    /// Streams that an access rule withholds count apart, so that they keep no permitted worker out.
    pub(in crate::jobs) withheld: Budget,
}

impl Shards {
    /// Starts the actors.
    pub fn start(
        shared: &Shared,
        messenger: &Messenger,
        returner: &JobReturner,
        polls: &polling::Shards,
    ) -> Self {
        let executors = shared.spawner().cluster();
        let published: Vec<Published> = executors.iter().map(|_| Arc::default()).collect();
        let open = shared.admission().budget(Limit::JobStreams).another();
        let start = |shard: usize, followers, observed_state: Arc<dyn AnyObserve>| {
            let cell = shared.register(KIND, &of_thread(shard), observed_state);
            let supervision = shared.supervision(JOB_ACTIVATION);
            let shared = shared.clone();
            let messenger = messenger.clone();
            let returner = returner.unshared();
            let observed = Arc::clone(&published[shard]);
            let open = open.clone();
            let polls = polls.clone();
            supervise::start(&executors[shard], cell, supervision, move |mailbox| {
                let incarnations = Arc::default();
                JobStreamActor::new(JobStreamParts {
                    shard,
                    followers,
                    mailbox,
                    shared,
                    messenger,
                    returner,
                    polls,
                    observed,
                    incarnations,
                    open,
                })
            })
        };
        let mut actors: Vec<_> =
            (1..executors.len()).map(|shard| start(shard, Vec::new(), Arc::new(()))).collect();
        let first = start(0, actors.clone(), Arc::new(Totals(published.clone())));
        actors.insert(0, first.clone());
        shared.on_broker(move |event| first.send(event.clone()));
        let all = actors.clone();
        shared.on_config(move |_| all.iter().for_each(|actor| actor.send(polling::Reconfigured)));
        let followers = actors.clone();
        shared.job_rules().subscribe(shared.physical_tenant(), move |changed| {
            followers.iter().for_each(|one| one.send(changed.clone()));
        });
        Self { actors: actors.into(), withheld: open.another(), open }
    }

    /// The actor that owns this job type.
    pub fn of(&self, job_type: &str) -> &Mailbox<JobStreamActor> {
        by_name(&self.actors, job_type)
    }

    /// Decodes a push on its connection's thread and sends it to the actor that owns its stream.
    pub fn push(&self, payload: &Bytes, responder: Responder) {
        let PushStreamRequest { id: stream, payload } = match PushStreamRequest::decode(payload) {
            Ok(request) => request,
            Err(error) => return responder.error(format!("unreadable push: {error}")),
        };
        match JobPush::from_bytes(&payload) {
            Ok(job) => {
                let shard = shard_of(stream) % self.actors.len();
                let bytes = payload.len();
                let arrived = instant();
                self.actors[shard].send(Pushed { stream, job, bytes, arrived, responder });
            }
            Err(error) => {
                let text = format!("unreadable job: {error}");
                responder.reply(failure(StreamErrorCode::Malformed, text, 0));
            }
        }
    }

    /// All actors.
    pub fn all(&self) -> impl Iterator<Item = &Mailbox<JobStreamActor>> {
        self.actors.iter()
    }

    /// The number of open client streams.
    pub fn open(&self) -> usize {
        self.open.used()
    }
}
