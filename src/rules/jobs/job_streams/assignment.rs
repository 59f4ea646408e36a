//! Assignment of jobs to the clients of their stream.

use uuid::Uuid;

use super::state::{
    Client, ClientId, Effect, JobStreams, Origin, Poll, PollLimits, Proven, Report, Stream, Waiting,
};
use crate::job_timing::CLIENT_WAIT_MAX;
use beegate_model::{Millis, StreamJobs};

impl<J> Stream<J> {
    /// The next client in turn that has room. A polled job is for those below their limit, unless
    /// pushes have filled them all since the poll began.
    fn next_client(&mut self, origin: Origin, limits: PollLimits) -> Option<ClientId> {
        let has_demand = |client: &Client| self.demand(client, limits) > 0;
        let is_for_any = origin == Origin::Push || !self.clients.values().any(has_demand);
        let last = if is_for_any { self.last_pushed_to } else { self.last_polled_for };
        let mut circle = self.clients.range(ClientId(last.0 + 1)..).chain(&self.clients);
        let (next, _) =
            circle.find(|(_, client)| client.has_room() && (is_for_any || has_demand(client)))?;
        let turn = if is_for_any { &mut self.last_pushed_to } else { &mut self.last_polled_for };
        *turn = *next;
        Some(*next)
    }

    fn send(&mut self, job: J, bytes: usize, id: ClientId) -> Effect<J> {
        if let Some(client) = self.clients.get_mut(&id) {
            client.in_progress += 1;
            client.buffered.jobs += 1;
            client.buffered.bytes += bytes;
        }
        self.job_bytes = bytes;
        self.is_stalled = false;
        Effect::Send { job, client: id }
    }
}

impl<J> JobStreams<J> {
    /// The parameters of a stream that takes pushes. Brokers should not have any other.
    pub fn push_target(&self, stream: Uuid) -> Option<&StreamJobs> {
        let stream = self.streams.get(&stream)?;
        stream.wants_pushes().then_some(&stream.params)
    }

    /// Sends a job of `bytes` bytes to the next client with room, or queues it until there is one.
    pub fn offer(
        &mut self,
        id: Uuid,
        job: J,
        bytes: usize,
        origin: Origin,
        now: Millis,
        out: &mut Vec<Effect<J>>,
    ) {
        let Some(stream) = self.streams.get_mut(&id).filter(|stream| stream.has_clients()) else {
            return out.push(Effect::Refuse { job, clients: 0 });
        };
        if let (Origin::Poll, Poll::Open { received, .. }) = (origin, &mut stream.poll) {
            *received += 1;
        }
        if let Some(client) = stream.next_client(origin, self.polled_jobs) {
            out.push(stream.send(job, bytes, client));
            if stream.has_outdated_poll(self.polled_jobs) {
                self.cancel_poll(id, out);
            }
        } else if !stream.is_stalled
            && let Ok(_permit) = self.waiting_bytes.admit(bytes)
        {
            let until = now + CLIENT_WAIT_MAX.min(Millis(stream.params.timeout_ms / 4));
            stream.waiting.push_back(Waiting { job, bytes, origin, until, _permit });
            self.timers.insert((until, id));
        } else {
            out.push(Effect::Refuse { job, clients: stream.clients.len() });
            self.cancel_poll(id, out);
        }
    }

    /// Uses the room that the stream's clients have: first for its queued jobs, then for a poll.
    pub(super) fn fill(&mut self, id: Uuid, now: Millis, out: &mut Vec<Effect<J>>) {
        let Some(stream) = self.streams.get_mut(&id) else { return };
        while let Some(origin) = stream.waiting.front().map(|oldest| oldest.origin)
            && let Some(client) = stream.next_client(origin, self.polled_jobs)
            && let Some(Waiting { job, bytes, .. }) = stream.waiting.pop_front()
        {
            out.push(stream.send(job, bytes, client));
        }
        match stream.waiting.front() {
            Some(oldest) if oldest.until <= now => self.stall(id, out),
            Some(_) => {}
            None => self.poll(id, now, out),
        }
    }

    /// Records what became of a client's jobs.
    pub fn reported(
        &mut self,
        id: ClientId,
        report: Report,
        now: Millis,
        out: &mut Vec<Effect<J>>,
    ) {
        let Some(&stream_id) = self.stream_of.get(&id) else { return };
        let Some(stream) = self.streams.get_mut(&stream_id) else { return };
        let Some(client) = stream.clients.get_mut(&id) else { return };
        client.buffered.jobs -= report.freed.jobs;
        client.buffered.bytes -= report.freed.bytes;
        client.in_progress -= report.ended;
        if let Some(proven) = client.proven.as_mut().filter(|_| !report.timed_out) {
            proven.record(report.ended, Millis(stream.params.timeout_ms), now);
        }
        if report.timed_out && client.proven.replace(Proven::default()).is_none_or(|it| it.most > 1)
        {
            self.cancel_poll(stream_id, out);
        }
        self.fill(stream_id, now, out);
    }

    /// Leaves the stream's jobs to other workers, until one of its clients reads again.
    pub(super) fn stall(&mut self, id: Uuid, out: &mut Vec<Effect<J>>) {
        self.cancel_poll(id, out);
        let Some(stream) = self.streams.get_mut(&id) else { return };
        stream.is_stalled = true;
        for Waiting { job, .. } in std::mem::take(&mut stream.waiting) {
            out.push(Effect::Refuse { job, clients: stream.clients.len() });
        }
    }
}
