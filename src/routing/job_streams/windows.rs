//! Assignment of pushed jobs to clients: round robin, flow control windows and queueing.

use uuid::Uuid;

use super::state::{ClientId, Effect, JobStreams, Push, PushId, Routed};
use beegate_model::Millis;

/// Deadline for responding to a push. Brokers wait 5 s (cluster-protocol §8.5).
pub(super) const PUSH_RESPONSE_TIMEOUT: Millis = Millis(4_000);
/// Maximum number of clients examined to find one that is reading.
const MAX_CANDIDATES: usize = 8;

impl JobStreams {
    /// Routes a pushed job of `bytes` bytes to the next client that is reading and has capacity.
    pub fn push(&mut self, stream: Uuid, bytes: usize, now: Millis) -> Routed {
        let push = PushId(self.next());
        let Some(entry) = self.streams.get(&stream).filter(|entry| entry.clients > 0) else {
            return Routed::Unknown;
        };
        let (clients, is_moving) =
            (entry.clients, now < entry.last_progress + PUSH_RESPONSE_TIMEOUT);
        let first = entry.turns.values().next().copied();
        let reader = self.next_reader(stream, now);
        // A client that is not reading gets a job only if no other will take it soon.
        let client = reader.or(first.filter(|_| !is_moving));
        if client.is_none() && (!is_moving || !self.backlog.enter(bytes)) {
            return Routed::Blocked(clients);
        }
        self.pushes.insert(push, Push { stream, client: None, bytes, accepted: false });
        self.deadlines.push_back((now + PUSH_RESPONSE_TIMEOUT, push));
        if let Some(client) = client {
            self.assign(push, client, now);
            return Routed::To(client, push);
        }
        if let Some(entry) = self.streams.get_mut(&stream) {
            entry.waiting.push_back(push);
        }
        Routed::Waits(push)
    }

    /// Finds the next client that is reading. Skipped clients move to the end of the rotation.
    fn next_reader(&mut self, stream: Uuid, now: Millis) -> Option<ClientId> {
        for _ in 0..MAX_CANDIDATES {
            let id = *self.streams.get(&stream)?.turns.values().next()?;
            if self.clients.get(&id)?.reads(now) {
                return Some(id);
            }
            self.queue(id);
        }
        None
    }

    /// Moves the client to the end of the rotation, or removes it if its window is full.
    fn queue(&mut self, id: ClientId) {
        let turn = self.next();
        let Some(client) = self.clients.get_mut(&id) else { return };
        let Some(stream) = self.streams.get_mut(&client.stream) else { return };
        if let Some(old) = client.turn.take() {
            stream.turns.remove(&old);
        }
        if client.has_capacity() {
            client.turn = Some(turn);
            stream.turns.insert(turn, id);
        }
    }

    fn assign(&mut self, push: PushId, id: ClientId, now: Millis) {
        let Some(state) = self.pushes.get_mut(&push) else { return };
        state.client = Some(id);
        if let Some(client) = self.clients.get_mut(&id) {
            if client.jobs == 0 {
                client.last_progress = now;
                if let Some(stream) = self.streams.get_mut(&client.stream) {
                    stream.last_progress = now;
                }
            }
            client.jobs += 1;
            client.bytes += state.bytes;
        }
        self.queue(id);
    }

    /// Fills the client's window with the oldest queued jobs.
    pub(super) fn fill(&mut self, id: ClientId, now: Millis, out: &mut Vec<Effect>) {
        while let Some(client) = self.clients.get(&id).filter(|client| client.has_capacity()) {
            let stream = self.streams.get_mut(&client.stream);
            let Some(push) = stream.and_then(|stream| stream.waiting.pop_front()) else { break };
            self.backlog.leave(self.pushes.get(&push).map_or(0, |state| state.bytes));
            self.assign(push, id, now);
            out.push(Effect::Send { push, client: id });
        }
        self.queue(id);
    }

    /// Records that the client's transport took a job, or that the client is gone. Returns whether
    /// the broker still awaited a response. If so and the job was not taken, the caller must
    /// respond.
    pub fn settled(
        &mut self,
        push: PushId,
        taken: bool,
        now: Millis,
        out: &mut Vec<Effect>,
    ) -> bool {
        let Some(entry) = self.pushes.remove(&push) else { return false };
        while self.deadlines.front().is_some_and(|(_, push)| !self.pushes.contains_key(push)) {
            self.deadlines.pop_front();
        }
        if taken && !entry.accepted {
            out.push(Effect::Accept { push });
        }
        if let Some(id) = entry.client
            && let Some(client) = self.clients.get_mut(&id)
        {
            client.jobs -= 1;
            client.bytes -= entry.bytes;
            if taken {
                client.last_progress = now;
                if let Some(stream) = self.streams.get_mut(&client.stream) {
                    stream.last_progress = now;
                }
                self.fill(id, now, out);
            } else {
                self.queue(id);
            }
        }
        !entry.accepted
    }

    /// Whether the push was already acknowledged.
    #[must_use]
    pub fn is_accepted(&self, push: PushId) -> bool {
        self.pushes.get(&push).is_some_and(|push| push.accepted)
    }

    pub(super) fn refuse_waiting(&mut self, stream: Uuid, out: &mut Vec<Effect>) {
        let Some(stream) = self.streams.get_mut(&stream) else { return };
        let clients = stream.clients;
        for push in std::mem::take(&mut stream.waiting) {
            self.backlog.leave(self.pushes.remove(&push).map_or(0, |state| state.bytes));
            out.push(Effect::Refuse { push, clients });
        }
    }

    /// Responds to pushes before their brokers time out. Jobs in flight are accepted. A queued job
    /// goes to any client with capacity, even one that is not reading, or is rejected.
    pub(super) fn respond_to_pushes(&mut self, now: Millis, out: &mut Vec<Effect>) {
        while let Some((_, push)) = self.deadlines.front().copied().filter(|(at, _)| *at <= now) {
            self.deadlines.pop_front();
            let Some(state) = self.pushes.get_mut(&push) else { continue };
            if state.client.is_some() {
                state.accepted = true;
                out.push(Effect::Accept { push });
                continue;
            }
            let (bytes, id) = (state.bytes, state.stream);
            let Some(stream) = self.streams.get_mut(&id) else { continue };
            // The oldest push is at the front of its stream's queue.
            stream.waiting.pop_front();
            self.backlog.leave(bytes);
            if let Some(client) = stream.turns.values().next().copied() {
                self.assign(push, client, now);
                out.push(Effect::Send { push, client });
                self.deadlines.push_front((now, push));
            } else {
                out.push(Effect::Refuse { push, clients: stream.clients });
                self.pushes.remove(&push);
            }
        }
    }
}
