//! Assignment of pushed and polled jobs to the clients of their stream.

use uuid::Uuid;

use super::state::{Client, ClientId, Effect, JobStreams, Report, Source, Waiting};
use beegate_model::{Millis, StreamJobs};

/// How long a job waits for a client. With the delay of its push and the interval between reviews,
/// this stays below the 5 s that a broker waits for the response (cluster-protocol §8.5).
pub(super) const WAIT_MAX: Millis = Millis(1_500);

impl<J> JobStreams<J> {
    /// The parameters of a stream that takes pushes. Brokers should not have any other.
    #[must_use]
    pub fn push_target(&self, stream: Uuid) -> Option<&StreamJobs> {
        let stream = self.streams.get(&stream)?;
        (stream.clients > 0 && stream.source != Source::Rule).then_some(&stream.shape)
    }

    /// Sends a job of `bytes` bytes to the least busy client, or queues it until there is one.
    pub fn offer(&mut self, id: Uuid, job: J, bytes: usize, now: Millis, out: &mut Vec<Effect<J>>) {
        let Some(stream) = self.streams.get_mut(&id).filter(|stream| stream.clients > 0) else {
            return out.push(Effect::Refuse { job, clients: 0 });
        };
        stream.job_bytes = bytes;
        if let Some(&client) = stream.ready.values().next() {
            self.assign(job, bytes, client, now, out);
        } else if self.waiting_bytes.enter(bytes) {
            let until = now + WAIT_MAX.min(Millis(stream.shape.timeout_ms / 4));
            stream.waiting.push_back(Waiting { job, bytes, until });
        } else {
            out.push(Effect::Refuse { job, clients: stream.clients });
            self.overflowed(id, now, out);
        }
        self.schedule_review(now);
    }

    fn assign(
        &mut self,
        job: J,
        bytes: usize,
        id: ClientId,
        now: Millis,
        out: &mut Vec<Effect<J>>,
    ) {
        let turn = self.next();
        self.update(id, |client| {
            client.turn = turn;
            client.buffered.jobs += 1;
            client.buffered.bytes += bytes;
            out.push(Effect::Send { job, client: id, assignment: client.pace.assigned(now) });
        });
    }

    /// Changes a client, and returns its stream.
    pub(super) fn update(
        &mut self,
        id: ClientId,
        change: impl FnOnce(&mut Client),
    ) -> Option<Uuid> {
        let client = self.clients.get_mut(&id)?;
        change(client);
        client.rerank(id, &mut self.streams.get_mut(&client.stream)?.ready);
        Some(client.stream)
    }

    /// Uses the room that the stream's clients have: first for its queued jobs, then for a poll.
    pub(super) fn fill(&mut self, id: Uuid, now: Millis, out: &mut Vec<Effect<J>>) {
        while let Some(stream) = self.streams.get_mut(&id) {
            let Some(&client) = stream.ready.values().next() else { return };
            let Some(Waiting { job, bytes, .. }) = stream.waiting.pop_front() else {
                return self.poll(id, now, out);
            };
            self.waiting_bytes.leave(bytes);
            self.assign(job, bytes, client, now, out);
        }
    }

    /// Records what became of a client's jobs. One poll asks for all the room that they leave.
    pub fn reported(
        &mut self,
        id: ClientId,
        reports: &[Report],
        now: Millis,
        out: &mut Vec<Effect<J>>,
    ) {
        let record = |client: &mut Client| {
            for report in reports {
                match *report {
                    Report::Settled(bytes) => {
                        client.buffered.jobs -= 1;
                        client.buffered.bytes -= bytes;
                    }
                    Report::Ended(end, assignment) => client.pace.ended(end, assignment, now),
                }
            }
        };
        if let Some(stream) = self.update(id, record) {
            self.fill(stream, now, out);
        }
    }

    pub(super) fn refuse_waiting(&mut self, id: Uuid, out: &mut Vec<Effect<J>>) {
        let Some(stream) = self.streams.get_mut(&id) else { return };
        for Waiting { job, bytes, .. } in std::mem::take(&mut stream.waiting) {
            self.waiting_bytes.leave(bytes);
            out.push(Effect::Refuse { job, clients: stream.clients });
        }
    }
}
