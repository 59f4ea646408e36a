//! Job streams: where their jobs come from, and which client gets each.
//!
//! This is a sans-IO state machine. Clients with the same type, worker, timeout, variables and
//! tenants share one stream and its id (cluster-protocol §8.3). Invariants:
//!
//! - A stream is registered with every broker while it has clients and no rule. Registrations are
//!   repeated if a broker restarts or announces jobs that it should push, and otherwise rarely.
//! - A pushed job goes to the next client in turn that has room in its buffer. Otherwise it waits
//!   briefly, and is refused before its broker would time out. Results play no part.
//! - Without a rule, the gateway polls only for a worker that does not, and only while a client has
//!   fewer than `limits.polled_jobs` in progress (ADR 0017).
//! - Each job that is offered leaves once: it is sent to one client, or it is refused.
//!
//! So each further worker name costs a stream at every broker, and an entry in the list of workers.

mod assignment;
mod brokers;
mod listing;
mod polling;
mod state;

use std::collections::{BTreeMap, BTreeSet, HashMap, VecDeque};
use std::sync::Arc;

use uuid::Uuid;

pub use listing::StreamInfo;
pub use state::{Buffer, ClientId, Effect, JobStreams, Origin, PollLimits, Report};

use crate::job_rules::Coverage;
use crate::job_timing::{FIRST_POLL_WAIT, POLLER_MEMORY};
use crate::workers::{PollerId, Pollers};
use beegate_limits::budget::Budget;
use beegate_model::{Millis, StreamJobs};
use state::{Client, Poll, Stream};

/// A client that opens a stream.
#[derive(Debug)]
pub struct NewClient {
    /// Its parameters.
    pub params: StreamJobs,
    /// The id to use if they make a new stream.
    pub fresh_id: Uuid,
    /// How much may be buffered for it.
    pub buffer: Buffer,
    /// How far job rules apply to it.
    pub coverage: Coverage,
    /// Identifies the polls of its worker.
    pub poller: PollerId,
    /// Whether the workers of its library poll beside their streams.
    pub library_polls: bool,
}

impl<J> JobStreams<J> {
    /// A registry with ids above `id`, so that they differ from those of its predecessor. Registries
    /// with the same `waiting_bytes` share the limit for queued jobs.
    pub fn new(id: u64, waiting_bytes: Budget, pollers: Arc<Pollers>) -> Self {
        Self {
            streams: BTreeMap::new(),
            by_params: HashMap::new(),
            stream_of: BTreeMap::new(),
            brokers: BTreeMap::new(),
            retries: BTreeSet::new(),
            timers: BTreeSet::new(),
            announced: BTreeMap::new(),
            review_at: None,
            polled_jobs: PollLimits::default(),
            pollers,
            waiting_bytes,
            next_id: id,
        }
    }

    /// Streams with clients.
    pub fn len(&self) -> usize {
        self.by_params.len()
    }

    /// Whether there is no stream with clients.
    pub fn is_empty(&self) -> bool {
        self.by_params.is_empty()
    }

    /// The stream's parameters, for a registration or a poll.
    pub fn params(&self, stream: Uuid) -> Option<&StreamJobs> {
        self.streams.get(&stream).map(|stream| &stream.params)
    }

    /// The clients of a stream.
    pub fn clients_of(&self, stream: Uuid) -> Vec<ClientId> {
        self.streams.get(&stream).map(|it| it.clients.keys().copied().collect()).unwrap_or_default()
    }

    /// Adds a client to the stream with its parameters.
    pub fn open(&mut self, new: NewClient, now: Millis, out: &mut Vec<Effect<J>>) -> ClientId {
        let NewClient { params, fresh_id, buffer, coverage, poller, library_polls } = new;
        let id = *self.by_params.entry(params.clone()).or_insert(fresh_id);
        let stream = self.streams.entry(id).or_insert_with(|| {
            self.timers.insert((now + FIRST_POLL_WAIT, id));
            Stream {
                clients: BTreeMap::new(),
                last_pushed_to: ClientId(0),
                last_polled_for: ClientId(0),
                waiting: VecDeque::new(),
                is_stalled: false,
                coverage,
                poller,
                polls_count_since: now - POLLER_MEMORY.max(Millis(params.timeout_ms)),
                own_polls: None,
                polls_until: None,
                poll: Poll::NotBefore(now + FIRST_POLL_WAIT),
                may_have_backlog: true,
                job_bytes: 0,
                brokers: BTreeMap::new(),
                params,
            }
        });
        self.next_id += 1;
        let client_id = ClientId(self.next_id);
        let client = Client {
            capacity: buffer,
            buffered: Buffer::default(),
            in_progress: 0,
            library_polls,
            proven: None,
        };
        stream.clients.insert(client_id, client);
        stream.update_registrations(id, &self.brokers, out);
        self.stream_of.insert(client_id, id);
        self.fill(id, now, out);
        client_id
    }

    /// Removes a client. The stream is removed with its last client.
    pub fn close(&mut self, client: ClientId, out: &mut Vec<Effect<J>>) {
        let Some(id) = self.stream_of.remove(&client) else { return };
        let Some(stream) = self.streams.get_mut(&id) else { return };
        stream.clients.remove(&client);
        if stream.has_clients() {
            return;
        }
        self.by_params.remove(&stream.params);
        stream.update_registrations(id, &self.brokers, out);
        self.stall(id, out);
        self.drop_if_done(id);
    }

    fn drop_if_done(&mut self, id: Uuid) {
        let is_done = |stream: &Stream<J>| !stream.has_clients() && stream.brokers.is_empty();
        if self.streams.get(&id).is_some_and(is_done) {
            self.streams.remove(&id);
        }
    }

    /// When [`JobStreams::handle_timeout`] is due next.
    pub fn next_deadline(&self) -> Option<Millis> {
        let retry = self.retries.first().map(|(at, ..)| *at);
        self.timers.first().map(|(at, _)| *at).into_iter().chain(retry).chain(self.review_at).min()
    }

    /// Processes the timers that are due.
    pub fn handle_timeout(&mut self, now: Millis, out: &mut Vec<Effect<J>>) {
        while let Some(&(_, id)) = self.timers.first().filter(|(at, _)| *at <= now) {
            self.timers.pop_first();
            self.fill(id, now, out);
        }
        self.retry_due(now, out);
        if self.review_at.is_some_and(|at| at <= now) {
            self.review_registrations(now, out);
        }
    }
}

#[cfg(test)]
mod tests;
