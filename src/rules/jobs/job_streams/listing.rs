//! The streams as operators see them.

use uuid::Uuid;

use super::state::{JobStreams, Poll, Registration};
use crate::job_rules::Coverage;
use beegate_model::{MemberId, Millis, StreamJobs};

/// A stream, as it is listed.
#[derive(Clone, Debug)]
pub struct StreamInfo<'a> {
    /// Its id.
    pub id: Uuid,
    /// Its parameters.
    pub params: &'a StreamJobs,
    /// Its number of clients.
    pub clients: usize,
    /// The brokers that confirmed its registration.
    pub confirmed_by: Vec<&'a MemberId>,
    /// Whether it gets its jobs only from polls, because of a rule.
    pub polled: bool,
    /// Whether its worker was seen to poll for itself.
    pub worker_polls: bool,
    /// Since when `limit` has prevented a poll, although jobs may be waiting.
    pub blocked_since: Option<Millis>,
    /// The setting that limits the polls for it.
    pub limit: &'static str,
}

impl<J> JobStreams<J> {
    /// The streams that have clients.
    pub fn list(&self) -> impl Iterator<Item = StreamInfo<'_>> {
        self.streams.iter().filter(|(_, stream)| stream.has_clients()).map(|(id, stream)| {
            let brokers = stream.brokers.iter();
            let confirmed =
                brokers.filter(|(_, state)| matches!(state, Registration::Confirmed(_)));
            let worker_polls = stream.own_polls.is_some();
            let is_full = stream.clients.values().all(|client| {
                (1..=client.in_progress).contains(&stream.poll_limit(client, self.polled_jobs))
            });
            let is_blocked = is_full && !worker_polls && stream.may_have_backlog;
            let has_library_limit = stream.coverage == Coverage::None
                && self.polled_jobs.library < self.polled_jobs.any
                && stream.clients.values().all(|client| client.library_polls);
            let limit =
                if has_library_limit { "limits.library_polled_jobs" } else { "limits.polled_jobs" };
            StreamInfo {
                id: *id,
                params: &stream.params,
                clients: stream.clients.len(),
                confirmed_by: confirmed.map(|(broker, _)| broker).collect(),
                polled: stream.coverage != Coverage::None,
                worker_polls,
                blocked_since: match stream.poll {
                    Poll::NotBefore(since) if is_blocked => Some(since),
                    _ => None,
                },
                limit,
            }
        })
    }
}
