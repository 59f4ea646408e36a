//! Pushed jobs on their way to clients: whose turn it is, who has room, and what waits.

use uuid::Uuid;

use super::state::{ClientId, Effect, JobStreams, Push, PushId, Routed};
use beegate_model::Millis;

/// When a push must be answered: brokers wait 5 s (cluster-protocol §8.5).
pub(super) const PUSH_RESPONSE_TIMEOUT: Millis = Millis(4_000);
/// How many clients are looked at to find one that reads.
const LOOKED_AT: usize = 8;

impl JobStreams {
    /// A broker pushes a job of so many bytes: to the next client that reads and has room.
    pub fn push(&mut self, stream: Uuid, bytes: usize, now: Millis) -> Routed {
        let push = PushId(self.next());
        let Some(known) = self.streams.get(&stream).filter(|known| known.clients > 0) else {
            return Routed::Unknown;
        };
        let (clients, is_moving) = (known.clients, now < known.moved + PUSH_RESPONSE_TIMEOUT);
        let first = known.turns.values().next().copied();
        let reader = self.next_reader(stream, now);
        // One that does not read gets a job only when no other will take it soon.
        let client = reader.or(first.filter(|_| !is_moving));
        if client.is_none() && (!is_moving || !self.room.enter(bytes)) {
            return Routed::Blocked(clients);
        }
        self.pushes.insert(push, Push { stream, client: None, bytes, accepted: false });
        self.answers.push_back((now + PUSH_RESPONSE_TIMEOUT, push));
        if let Some(client) = client {
            self.assign(push, client, now);
            return Routed::To(client, push);
        }
        if let Some(known) = self.streams.get_mut(&stream) {
            known.waiting.push_back(push);
        }
        Routed::Waits(push)
    }

    /// The next client that reads, among the first; the others go to the end.
    fn next_reader(&mut self, stream: Uuid, now: Millis) -> Option<ClientId> {
        for _ in 0..LOOKED_AT {
            let id = *self.streams.get(&stream)?.turns.values().next()?;
            if self.clients.get(&id)?.reads(now) {
                return Some(id);
            }
            self.queue(id);
        }
        None
    }

    /// Gives the client the last turn if its window has room, else none.
    fn queue(&mut self, id: ClientId) {
        let turn = self.next();
        let Some(client) = self.clients.get_mut(&id) else { return };
        let Some(stream) = self.streams.get_mut(&client.stream) else { return };
        if let Some(old) = client.turn.take() {
            stream.turns.remove(&old);
        }
        if client.has_room() {
            client.turn = Some(turn);
            stream.turns.insert(turn, id);
        }
    }

    fn assign(&mut self, push: PushId, id: ClientId, now: Millis) {
        let Some(state) = self.pushes.get_mut(&push) else { return };
        state.client = Some(id);
        if let Some(client) = self.clients.get_mut(&id) {
            if client.jobs == 0 {
                client.moved = now;
                if let Some(stream) = self.streams.get_mut(&client.stream) {
                    stream.moved = now;
                }
            }
            client.jobs += 1;
            client.bytes += state.bytes;
        }
        self.queue(id);
    }

    /// Gives the client the jobs that waited longest, as many as it has room for.
    pub(super) fn fill(&mut self, id: ClientId, now: Millis, out: &mut Vec<Effect>) {
        while let Some(client) = self.clients.get(&id).filter(|client| client.has_room()) {
            let stream = self.streams.get_mut(&client.stream);
            let Some(push) = stream.and_then(|stream| stream.waiting.pop_front()) else { break };
            self.room.leave(self.pushes.get(&push).map_or(0, |state| state.bytes));
            self.assign(push, id, now);
            out.push(Effect::Send { push, client: id });
        }
        self.queue(id);
    }

    /// The client's transport took a job, or the client is gone. Says whether the broker still
    /// waits for an answer, which then is for the caller to give when the job was not taken.
    pub fn settled(
        &mut self,
        push: PushId,
        taken: bool,
        now: Millis,
        out: &mut Vec<Effect>,
    ) -> bool {
        let Some(known) = self.pushes.remove(&push) else { return false };
        while self.answers.front().is_some_and(|(_, push)| !self.pushes.contains_key(push)) {
            self.answers.pop_front();
        }
        if taken && !known.accepted {
            out.push(Effect::Accept { push });
        }
        if let Some(id) = known.client
            && let Some(client) = self.clients.get_mut(&id)
        {
            client.jobs -= 1;
            client.bytes -= known.bytes;
            if taken {
                client.moved = now;
                if let Some(stream) = self.streams.get_mut(&client.stream) {
                    stream.moved = now;
                }
                self.fill(id, now, out);
            } else {
                self.queue(id);
            }
        }
        !known.accepted
    }

    /// Whether the broker was already told that the job is taken.
    #[must_use]
    pub fn is_accepted(&self, push: PushId) -> bool {
        self.pushes.get(&push).is_some_and(|push| push.accepted)
    }

    pub(super) fn refuse_waiting(&mut self, stream: Uuid, out: &mut Vec<Effect>) {
        let Some(stream) = self.streams.get_mut(&stream) else { return };
        let clients = stream.clients;
        for push in std::mem::take(&mut stream.waiting) {
            self.room.leave(self.pushes.remove(&push).map_or(0, |state| state.bytes));
            out.push(Effect::Refuse { push, clients });
        }
    }

    /// Answers pushes before their brokers give up: jobs on their way are ours from then on. What still
    /// waits goes to a client that has room, though it may not read, or is refused.
    pub(super) fn answer_pushes(&mut self, now: Millis, out: &mut Vec<Effect>) {
        while let Some((_, push)) = self.answers.front().copied().filter(|(at, _)| *at <= now) {
            self.answers.pop_front();
            let Some(state) = self.pushes.get_mut(&push) else { continue };
            if state.client.is_some() {
                state.accepted = true;
                out.push(Effect::Accept { push });
                continue;
            }
            let (bytes, id) = (state.bytes, state.stream);
            let Some(stream) = self.streams.get_mut(&id) else { continue };
            // The oldest push is the first of those that wait for its stream.
            stream.waiting.pop_front();
            self.room.leave(bytes);
            if let Some(client) = stream.turns.values().next().copied() {
                self.assign(push, client, now);
                out.push(Effect::Send { push, client });
                self.answers.push_front((now, push));
            } else {
                out.push(Effect::Refuse { push, clients: stream.clients });
                self.pushes.remove(&push);
            }
        }
    }
}
