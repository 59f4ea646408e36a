//! Job streams: their registration with brokers, and the choice of a client for each pushed job.
//!
//! This is a sans-IO state machine. Clients with the same type, worker, timeout, variables and
//! tenants share one stream and its id. The stream is registered with every broker while it has
//! clients, and is removed when the last one leaves (cluster-protocol §8.3). Invariants:
//!
//! - At each broker, a stream is being added, is added, or is waiting for a retry. Registrations
//!   are refreshed periodically, because a broker can lose them silently.
//! - A pushed job goes to one client. It is accepted when the client's transport takes it, or just
//!   before the broker would time out. From then on the gateway must deliver or yield it.
//! - Each client has a window of jobs in flight, so one that does not read holds no more than that.
//!   While all windows are full, jobs are queued until the broker would time out. They are rejected
//!   at once if no client has taken a job for that long.

mod backlog;
mod brokers;
mod state;
mod windows;

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;

use uuid::Uuid;

pub use state::{ClientId, Effect, JobStreams, PushId, Routed, Window};

use beegate_model::{Millis, StreamJobs};
use state::{Client, Registration, Stream};

impl JobStreams {
    /// A registry with ids above `id`, so that they differ from those of its predecessor.
    #[must_use]
    pub fn with_ids_from(id: u64) -> Self {
        Self { next_id: id, ..Self::default() }
    }

    /// Shares the byte limit for queued jobs with other registries.
    #[must_use]
    pub fn sharing(mut self, waiting_bytes: Arc<AtomicUsize>) -> Self {
        self.backlog.total = waiting_bytes;
        self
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

    /// Clients of all streams.
    #[must_use]
    pub fn clients(&self) -> usize {
        self.clients.len()
    }

    /// The stream's parameters, for registering it with a broker.
    #[must_use]
    pub fn params(&self, stream: Uuid) -> Option<&StreamJobs> {
        self.streams.get(&stream).map(|stream| &stream.shape)
    }

    fn next(&mut self) -> u64 {
        self.next_id += 1;
        self.next_id
    }

    /// An id for a client that is not part of any stream.
    pub fn unregistered_client(&mut self) -> ClientId {
        ClientId(self.next())
    }

    /// Adds a client to the stream with these parameters. `fresh` is the id to use for a new
    /// stream.
    pub fn open(
        &mut self,
        shape: StreamJobs,
        fresh: Uuid,
        window: Window,
        now: Millis,
        out: &mut Vec<Effect>,
    ) -> ClientId {
        let client = ClientId(self.next());
        let id = *self.by_params.entry(shape.clone()).or_insert(fresh);
        let stream = self.streams.entry(id).or_insert_with(|| {
            let ready = self.brokers.iter().filter(|(_, ready)| **ready);
            let brokers: BTreeMap<_, _> =
                ready.map(|(broker, _)| (broker.clone(), Registration::Adding)).collect();
            let adds = brokers.keys().cloned();
            out.extend(adds.map(|broker| Effect::Add { stream: id, broker }));
            let (turns, waiting) = (BTreeMap::new(), VecDeque::new());
            Stream { shape, clients: 0, turns, waiting, last_progress: now, brokers }
        });
        stream.clients += 1;
        self.clients.insert(client, Client::new(id, window));
        self.fill(client, now, out);
        client
    }

    /// Removes a client. The stream is removed with its last client.
    pub fn close(&mut self, client: ClientId, out: &mut Vec<Effect>) {
        let Some(gone) = self.clients.remove(&client) else { return };
        let Some(stream) = self.streams.get_mut(&gone.stream) else { return };
        stream.clients -= 1;
        if let Some(turn) = gone.turn {
            stream.turns.remove(&turn);
        }
        if stream.clients > 0 {
            return;
        }
        self.by_params.remove(&stream.shape);
        for (broker, registration) in &mut stream.brokers {
            // A pending add must finish first, so that the remove cannot overtake it.
            if let Registration::AddAt(_) = registration {
                *registration = Registration::Removing;
                out.push(Effect::Remove { stream: gone.stream, broker: broker.clone() });
            }
        }
        self.refuse_waiting(gone.stream, out);
        self.drop_if_done(gone.stream);
    }

    fn drop_if_done(&mut self, id: Uuid) {
        let done = |s: &Stream| s.clients == 0 && s.brokers.is_empty();
        if self.streams.get(&id).is_some_and(done) {
            self.streams.remove(&id);
        }
    }

    /// When [`JobStreams::handle_timeout`] is due next.
    #[must_use]
    pub fn next_deadline(&self) -> Option<Millis> {
        let response = self.deadlines.front().map(|(at, _)| *at);
        let retry = self.retries.first().map(|(at, ..)| *at);
        response.into_iter().chain(retry).min()
    }

    /// Processes the timers that are due.
    pub fn handle_timeout(&mut self, now: Millis, out: &mut Vec<Effect>) {
        self.respond_to_pushes(now, out);
        self.retry_due(now, out);
    }
}

#[cfg(test)]
mod tests;
