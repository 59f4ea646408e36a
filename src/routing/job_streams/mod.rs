//! Streams of pushed jobs: which brokers know them, and which client gets a job.
//!
//! A plain state machine. Clients that ask for the same (type, worker, timeout, variables, tenants)
//! share one stream with one id; it is added at every broker while it has clients, and removed when
//! the last one left (cluster-protocol §8.3). Invariants:
//!
//! * A stream wanted at a broker is being added, added, or waits for its next try; also what was
//!   added is added again from time to time, because a broker may forget without a word.
//! * A pushed job has one client. It counts as accepted when the client's transport took it, or when
//!   the broker would give up waiting: from then on it is ours to deliver or to give back.
//! * A client has a window of jobs on their way, so one that does not read holds no more than that.
//!   While all windows are full jobs wait, as long as brokers do; they are refused when no client has
//!   taken any for so long.

mod brokers;
mod room;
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
    /// A registry with ids above `id`, so that they differ from those of an earlier one.
    #[must_use]
    pub fn with_ids_from(id: u64) -> Self {
        Self { next_id: id, ..Self::default() }
    }

    /// The same as one of several, which count the bytes of their waiting jobs together.
    #[must_use]
    pub fn sharing(mut self, waiting_bytes: Arc<AtomicUsize>) -> Self {
        self.room.total = waiting_bytes;
        self
    }

    /// Streams with clients.
    #[must_use]
    pub fn len(&self) -> usize {
        self.by_shape.len()
    }

    /// Whether there is no stream with clients.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.by_shape.is_empty()
    }

    /// Clients of all streams.
    #[must_use]
    pub fn clients(&self) -> usize {
        self.clients.len()
    }

    /// What the stream delivers, for adding it at a broker.
    #[must_use]
    pub fn shape(&self, stream: Uuid) -> Option<&StreamJobs> {
        self.streams.get(&stream).map(|stream| &stream.shape)
    }

    fn next(&mut self) -> u64 {
        self.next_id += 1;
        self.next_id
    }

    /// A client joins the stream of this shape; `fresh` names the stream if it is new.
    pub fn open(
        &mut self,
        shape: StreamJobs,
        fresh: Uuid,
        window: Window,
        now: Millis,
        out: &mut Vec<Effect>,
    ) -> ClientId {
        let client = ClientId(self.next());
        let id = *self.by_shape.entry(shape.clone()).or_insert(fresh);
        let stream = self.streams.entry(id).or_insert_with(|| {
            let ready = self.brokers.iter().filter(|(_, ready)| **ready);
            let brokers: BTreeMap<_, _> =
                ready.map(|(broker, _)| (broker.clone(), Registration::Adding)).collect();
            let adds = brokers.keys().cloned();
            out.extend(adds.map(|broker| Effect::Add { stream: id, broker }));
            let (turns, waiting) = (BTreeMap::new(), VecDeque::new());
            Stream { shape, clients: 0, turns, waiting, moved: now, brokers }
        });
        stream.clients += 1;
        self.clients.insert(client, Client::new(id, window));
        self.fill(client, now, out);
        client
    }

    /// A client left. The last one takes the stream with it.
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
        self.by_shape.remove(&stream.shape);
        for (broker, registration) in &mut stream.brokers {
            // A pending add is waited for: its remove must not overtake it.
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
        let answer = self.answers.front().map(|(at, _)| *at);
        let retry = self.tries.first().map(|(at, ..)| *at);
        answer.into_iter().chain(retry).min()
    }

    /// Time passed.
    pub fn handle_timeout(&mut self, now: Millis, out: &mut Vec<Effect>) {
        self.answer_pushes(now, out);
        self.try_again(now, out);
    }
}

#[cfg(test)]
mod tests;
