//! Job streams: where their jobs come from, and which client gets each.
//!
//! ```text
//! pushes ─┐                         ┌─▶ client ─▶ results ─┐
//!         ├─▶ stream ─▶ assignment ─┤                      ├─▶ its window ─▶ room for a poll
//! polls ──┘                         └─▶ client ─▶ results ─┘
//! ```
//!
//! This is a sans-IO state machine. Clients with the same type, worker, timeout, variables and
//! tenants share one stream and its id (cluster-protocol §8.3). Invariants:
//!
//! - A stream is registered with every broker while it has clients, and neither a rule nor a
//!   backlog. Registrations are refreshed periodically, because a broker can lose them silently.
//! - A stream whose clients have room has one poll, except in the pause after a burst.
//! - Each job that is offered leaves once: it is sent to one client, or it is refused.
//! - A client gets a job only if it has space in its buffer and in its window of jobs in progress.
//!   Otherwise the job waits briefly, and is refused before its broker would time out.

mod assignment;
mod brokers;
mod pace;
mod push_delay;
mod source;
mod state;
mod waiting_bytes;

use std::collections::{BTreeMap, BTreeSet, HashMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;

use uuid::Uuid;

pub use brokers::StreamInfo;
pub use push_delay::PushDelays;
pub use state::{Buffer, ClientId, Effect, JobStreams, Report};

use beegate_model::{Millis, StreamJobs};
use pace::Pace;
use state::{Client, Poll, Source, Stream};
use waiting_bytes::WaitingBytes;

/// A client that opens a stream.
#[derive(Debug)]
pub struct NewClient {
    /// Its parameters.
    pub params: StreamJobs,
    /// The id to use if they make a new stream.
    pub fresh_id: Uuid,
    /// How much may be buffered for it.
    pub buffer: Buffer,
    /// Whether a job rule covers it.
    pub is_covered: bool,
}

impl<J> JobStreams<J> {
    /// A registry with ids above `id`, so that they differ from those of its predecessor. Registries
    /// with the same `waiting_bytes` share the limit for queued jobs.
    #[must_use]
    pub fn new(id: u64, waiting_bytes: Arc<AtomicUsize>) -> Self {
        Self {
            streams: BTreeMap::new(),
            by_params: HashMap::new(),
            clients: BTreeMap::new(),
            brokers: BTreeMap::new(),
            retries: BTreeSet::new(),
            next_review: None,
            waiting_bytes: WaitingBytes { held: 0, total: waiting_bytes },
            next_id: id,
        }
    }

    /// Streams with clients.
    #[must_use]
    pub fn len(&self) -> usize {
        self.by_params.len()
    }

    /// Whether there is no stream with clients.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.by_params.is_empty()
    }

    /// The stream's parameters, for a registration or a poll.
    #[must_use]
    pub fn params(&self, stream: Uuid) -> Option<&StreamJobs> {
        self.streams.get(&stream).map(|stream| &stream.shape)
    }

    fn next(&mut self) -> u64 {
        self.next_id += 1;
        self.next_id
    }

    /// Adds a client to the stream with its parameters.
    pub fn open(&mut self, new: NewClient, now: Millis, out: &mut Vec<Effect<J>>) -> ClientId {
        let NewClient { params, fresh_id, buffer, is_covered } = new;
        let turn = self.next();
        let client_id = ClientId(turn);
        let id = *self.by_params.entry(params.clone()).or_insert(fresh_id);
        let mut client = Client {
            stream: id,
            capacity: buffer,
            buffered: Buffer::default(),
            pace: Pace::new(Millis(params.timeout_ms), now),
            rank: None,
            turn,
        };
        let stream = self.streams.entry(id).or_insert_with(|| Stream {
            shape: params,
            clients: 0,
            ready: BTreeMap::new(),
            waiting: VecDeque::new(),
            source: if is_covered { Source::Rule } else { Source::Pushes },
            poll: Poll::NotBefore(now),
            job_bytes: 0,
            brokers: BTreeMap::new(),
        });
        stream.clients += 1;
        stream.update_registrations(id, &self.brokers, out);
        client.rerank(client_id, &mut stream.ready);
        self.clients.insert(client_id, client);
        self.fill(id, now, out);
        client_id
    }

    /// Removes a client. The stream is removed with its last client.
    pub fn close(&mut self, client: ClientId, out: &mut Vec<Effect<J>>) {
        let Some(Client { stream: id, rank, .. }) = self.clients.remove(&client) else { return };
        let Some(stream) = self.streams.get_mut(&id) else { return };
        stream.clients -= 1;
        if let Some(rank) = rank {
            stream.ready.remove(&rank);
        }
        if stream.clients > 0 {
            return;
        }
        self.by_params.remove(&stream.shape);
        stream.update_registrations(id, &self.brokers, out);
        self.cancel_poll(id, out);
        self.refuse_waiting(id, out);
        self.drop_if_done(id);
    }

    fn drop_if_done(&mut self, id: Uuid) {
        let is_done = |stream: &Stream<J>| stream.clients == 0 && stream.brokers.is_empty();
        if self.streams.get(&id).is_some_and(is_done) {
            self.streams.remove(&id);
        }
    }

    /// When [`JobStreams::handle_timeout`] is due next.
    #[must_use]
    pub fn next_deadline(&self) -> Option<Millis> {
        let retry = self.retries.first().map(|(at, ..)| *at);
        self.next_review.into_iter().chain(retry).min()
    }

    /// Processes the timers that are due. `has_progress` is whether any worker of the fleet is
    /// completing jobs of a type.
    pub fn handle_timeout(
        &mut self,
        has_progress: impl Fn(&str) -> bool,
        now: Millis,
        out: &mut Vec<Effect<J>>,
    ) {
        if self.next_review.is_some_and(|at| at <= now) {
            self.review(has_progress, now, out);
        }
        self.retry_due(now, out);
    }
}

#[cfg(test)]
mod tests;
