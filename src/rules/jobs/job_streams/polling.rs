//! Polling on behalf of streams.
//!
//! A broker pushes a job only at the moment it becomes activatable. The jobs that are older, timed
//! out or rejected need a poll, and so do all jobs under a rule.
//!
//! A poll that is already waiting keeps its maximum when jobs are pushed, so a worker can exceed
//! its limit: after 20 pushes, a poll for 32 brings it to 52. While a limit prevents polling,
//! `/actors/job-streams` names it in `backlog_blocked_by`. If a worker stops polling, the gateway
//! takes over with one job at a time, because the worker may now be polling outside the fleet.

use uuid::Uuid;

use super::state::{Client, Effect, JobStreams, Poll, PollLimits, Stream};
use crate::job_rules::Coverage;
use crate::job_timing::{POLLER_SILENCE, STREAM_POLL_PAUSE};
use crate::workers::PollSize;
use beegate_model::{Millis, StreamJobs};

/// Maximum number of jobs in one poll: for each client, and in all.
const CLIENT_BATCH: usize = 32;
const POLL_JOBS: usize = 256;
/// Maximum total size of the jobs in one poll.
const POLL_BYTES: usize = 1 << 20;

impl<J> Stream<J> {
    /// The gateway polls for the client while it has fewer jobs in progress than this.
    pub(super) fn poll_limit(&self, client: &Client, limits: PollLimits) -> usize {
        let configured =
            if client.library_polls { limits.library.min(limits.any) } else { limits.any };
        match (self.coverage, self.own_polls) {
            (Coverage::None, Some(_)) if self.polls_until.is_some() => 0,
            (Coverage::None, Some(_)) => configured.min(1),
            // It may still be working on the jobs that a poll would fetch again.
            (Coverage::None, None) if let Some(proven) = client.proven => {
                configured.min(proven.most.max(1))
            }
            (Coverage::None, None) => configured,
            // These polls replace the pushes: beside a stream, a worker's own are up to a minute apart.
            (_, Some(PollSize::FreeCapacity(jobs))) => jobs,
            (Coverage::SomeTenants, _) => limits.any.max(CLIENT_BATCH),
            (Coverage::AllTenants, _) => usize::MAX,
        }
    }

    /// Whether a burst of pushes has taken all the room that a large, waiting poll was opened for.
    /// That poll would fetch the burst again when it times out.
    pub(super) fn has_outdated_poll(&self, limits: PollLimits) -> bool {
        matches!(self.poll, Poll::Open { asked: CLIENT_BATCH.., received: 0, .. })
            && self.clients.values().all(|client| self.demand(client, limits) == 0)
    }

    /// How many jobs may be polled for the client.
    pub(super) fn demand(&self, client: &Client, limits: PollLimits) -> usize {
        self.poll_limit(client, limits).saturating_sub(client.in_progress).min(CLIENT_BATCH)
    }
}

impl<J> JobStreams<J> {
    /// Starts a poll for what the stream's clients may still get, unless one is open.
    pub(super) fn poll(&mut self, id: Uuid, now: Millis, out: &mut Vec<Effect<J>>) {
        let Some(stream) = self.streams.get_mut(&id) else { return };
        if !matches!(stream.poll, Poll::NotBefore(at) if at <= now) {
            return;
        }
        let latest = self.pollers.latest(stream.poller, stream.polls_count_since);
        stream.own_polls = latest.map(|(size, _)| size).or(stream.own_polls);
        if stream.polls_until.is_none_or(|until| until <= now) {
            let until = latest.map(|(_, seen)| seen + POLLER_SILENCE);
            stream.polls_until = until.filter(|until| now < *until);
            self.timers.extend(stream.polls_until.map(|until| (until, id)));
        }
        if stream.coverage == Coverage::None && stream.polls_until.is_some() {
            return;
        }
        let most = (POLL_BYTES / stream.job_bytes.max(1)).clamp(1, POLL_JOBS);
        let readers = stream.clients.values().filter(|client| client.has_room());
        let demands =
            readers.map(|client| stream.demand(client, self.polled_jobs)).filter(|jobs| *jobs > 0);
        let asked = demands.take(most).sum::<usize>().min(most);
        if asked > 0 {
            stream.poll = Poll::Open { since: now, asked, received: 0 };
            out.push(Effect::Poll { stream: id, max_jobs: asked });
        }
    }

    /// The stream's poll has ended.
    pub fn poll_ended(&mut self, id: Uuid, now: Millis, out: &mut Vec<Effect<J>>) {
        let Some(stream) = self.streams.get_mut(&id) else { return };
        let ended = std::mem::replace(&mut stream.poll, Poll::NotBefore(now));
        if let Poll::Open { since, asked, received } = ended {
            stream.may_have_backlog = received >= asked;
            if received == 0 && now < since + STREAM_POLL_PAUSE {
                stream.poll = Poll::NotBefore(since + STREAM_POLL_PAUSE);
                self.timers.insert((since + STREAM_POLL_PAUSE, id));
            }
        }
        self.fill(id, now, out);
    }

    /// Applies `limits.polled_jobs` and the job rules.
    pub fn configure(
        &mut self,
        polled_jobs: PollLimits,
        coverage: impl Fn(&StreamJobs) -> Coverage,
        now: Millis,
        out: &mut Vec<Effect<J>>,
    ) {
        self.polled_jobs = polled_jobs;
        for (id, stream) in &mut self.streams {
            stream.coverage = coverage(&stream.params);
            stream.update_registrations(*id, &self.brokers, out);
            self.timers.insert((now, *id));
        }
    }

    /// Ends the stream's poll, which would otherwise fetch jobs that its clients cannot take.
    pub(super) fn cancel_poll(&mut self, id: Uuid, out: &mut Vec<Effect<J>>) {
        let Some(stream) = self.streams.get_mut(&id) else { return };
        stream.may_have_backlog = true;
        if let Poll::Open { .. } = stream.poll {
            stream.poll = Poll::Cancelled;
            out.push(Effect::CancelPoll { stream: id });
        }
    }
}
