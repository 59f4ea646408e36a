//! Polling for streams, and the switch between pushes and polls.
//!
//! A broker pushes a job only at the moment it becomes activatable. So each stream whose clients
//! have room also has a long poll, which finds the jobs that are older, timed out or rejected.
//! While those form a backlog, the stream is not registered: new jobs then wait their turn at the
//! broker, and the gateway activates no more than the clients can take.

use uuid::Uuid;

use super::pace::INITIAL_WINDOW;
use super::state::{Effect, JobStreams, Poll, Source};
use beegate_model::{Millis, StreamJobs};

/// Maximum number and total size of the jobs in one poll.
const POLL_JOBS: usize = 256;
const POLL_BYTES: usize = 1 << 20;
/// The minimum time between two polls if the first ends without jobs, which may be a rejection.
pub(super) const POLL_PAUSE: Millis = Millis(5_000);
/// Pushes resume when the clients have had more room than there were jobs for this long.
pub(super) const CALM: Millis = Millis(1_000);
/// How often windows and sources are reviewed while there are jobs.
pub(super) const REVIEW: Millis = Millis(250);

impl<J> JobStreams<J> {
    /// Starts a poll for the room that the stream's clients have, unless one is open.
    pub(super) fn poll(&mut self, id: Uuid, now: Millis, out: &mut Vec<Effect<J>>) {
        let Some(stream) = self.streams.get_mut(&id) else { return };
        if !matches!(stream.poll, Poll::NotBefore(at) if at <= now) {
            return;
        }
        // Pushes may use the room while the poll waits, so beside them it asks for little.
        let most = if stream.source == Source::Pushes { INITIAL_WINDOW } else { POLL_JOBS };
        let most = most.min(POLL_BYTES / stream.job_bytes.max(1)).max(1);
        let clients = stream.ready.values().take(most).filter_map(|id| self.clients.get(id));
        let asked = clients.map(|client| client.pace.demand()).sum::<usize>().min(most);
        if asked > 0 {
            stream.poll = Poll::Open { since: now, asked, received: 0 };
            out.push(Effect::Poll { stream: id, max_jobs: asked });
        }
    }

    /// Like [`Self::offer`], for a job from the stream's poll.
    pub fn polled(
        &mut self,
        id: Uuid,
        job: J,
        bytes: usize,
        now: Millis,
        out: &mut Vec<Effect<J>>,
    ) {
        if let Some(Poll::Open { asked, received, .. }) =
            self.streams.get_mut(&id).map(|stream| &mut stream.poll)
        {
            *received += 1;
            if received >= asked {
                self.note_backlog(id, now, out);
            }
        }
        self.offer(id, job, bytes, now, out);
    }

    /// The stream's poll has ended.
    pub fn poll_ended(&mut self, id: Uuid, now: Millis, out: &mut Vec<Effect<J>>) {
        let Some(stream) = self.streams.get_mut(&id) else { return };
        stream.poll = match stream.poll {
            Poll::Open { since, received: 0, .. } => Poll::NotBefore(since + POLL_PAUSE),
            _ => Poll::NotBefore(now),
        };
        self.fill(id, now, out);
        self.schedule_review(now);
    }

    /// Applies new job rules. `is_covered` is whether one applies to a stream.
    pub fn apply_rules(
        &mut self,
        is_covered: impl Fn(&StreamJobs) -> bool,
        now: Millis,
        out: &mut Vec<Effect<J>>,
    ) {
        for (id, stream) in &mut self.streams {
            if is_covered(&stream.shape) {
                stream.source = Source::Rule;
            } else if stream.source == Source::Rule {
                stream.source = Source::Backlog(now);
            }
            stream.update_registrations(*id, &self.brokers, out);
        }
        self.schedule_review(now);
    }

    fn note_backlog(&mut self, id: Uuid, now: Millis, out: &mut Vec<Effect<J>>) {
        let Some(stream) = self.streams.get_mut(&id) else { return };
        if stream.source != Source::Rule {
            stream.source = Source::Backlog(now);
            stream.update_registrations(id, &self.brokers, out);
        }
    }

    /// Stops the flow of jobs to a stream whose clients take none, so that other workers get them.
    pub(super) fn overflowed(&mut self, id: Uuid, now: Millis, out: &mut Vec<Effect<J>>) {
        self.note_backlog(id, now, out);
        self.cancel_poll(id, out);
    }

    pub(super) fn cancel_poll(&mut self, id: Uuid, out: &mut Vec<Effect<J>>) {
        let Some(stream) = self.streams.get_mut(&id) else { return };
        if let Poll::Open { .. } = stream.poll {
            stream.poll = Poll::Cancelled;
            out.push(Effect::CancelPoll { stream: id });
        }
    }

    pub(super) fn schedule_review(&mut self, now: Millis) {
        self.next_review.get_or_insert(now + REVIEW);
    }

    /// Makes the decisions that depend on the passing of time.
    pub(super) fn review(
        &mut self,
        has_progress: impl Fn(&str) -> bool,
        now: Millis,
        out: &mut Vec<Effect<J>>,
    ) {
        let mut is_at_rest = true;
        for (id, client) in self.clients.iter_mut().filter(|(_, client)| !client.pace.is_at_rest())
        {
            let Some(stream) = self.streams.get_mut(&client.stream) else { continue };
            client.pace.review(|| has_progress(&stream.shape.job_type), now);
            client.rerank(*id, &mut stream.ready);
            is_at_rest = false;
        }
        let unsettled = self.streams.iter().filter(|(_, stream)| {
            let is_idle = matches!(stream.poll, Poll::Open { .. }) && stream.waiting.is_empty();
            stream.clients > 0 && (!is_idle || matches!(stream.source, Source::Backlog(_)))
        });
        let unsettled: Vec<Uuid> = unsettled.map(|(id, _)| *id).collect();
        self.next_review = (!is_at_rest || !unsettled.is_empty()).then_some(now + REVIEW);
        for id in unsettled {
            self.review_stream(id, now, out);
        }
    }

    fn review_stream(&mut self, id: Uuid, now: Millis, out: &mut Vec<Effect<J>>) {
        let Some(stream) = self.streams.get_mut(&id) else { return };
        if let Source::Backlog(since) = stream.source {
            if stream.ready.is_empty() || !matches!(stream.poll, Poll::Open { .. }) {
                stream.source = Source::Backlog(now);
            } else if now >= since + CALM {
                stream.source = Source::Pushes;
                stream.update_registrations(id, &self.brokers, out);
            }
        }
        self.fill(id, now, out);
        let oldest = self.streams.get(&id).and_then(|stream| stream.waiting.front());
        if oldest.is_some_and(|oldest| oldest.until <= now) {
            self.overflowed(id, now, out);
            self.refuse_waiting(id, out);
        }
    }
}
