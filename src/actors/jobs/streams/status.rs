//! The status of job streams for the admin port, and warnings about streams that lack jobs.

use std::sync::Arc;

use super::actor::JobStreamActor;
use super::published::{LISTED_MAX, ListedStream, StreamsStatus};
use beegate_model::{Millis, event};
use beegate_routing::job_streams::StreamInfo;

/// A [`Warning`] is logged when its cause has lasted this long, and again after each [`REMINDER`].
const WARN_AFTER: Millis = Millis(10_000);
const REMINDER: Millis = Millis(60_000);
/// The minimum interval between two publications of the status.
const PUBLISH_INTERVAL: Millis = Millis(100);

/// Why a stream may not get the jobs that it could.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Warning {
    WithoutBrokers,
    /// It has had no poll since this time.
    BacklogBlocked(Millis),
}

impl Warning {
    fn log(self, stream: &StreamInfo<'_>) {
        let StreamInfo { id, params, clients, .. } = stream;
        match self {
            Self::WithoutBrokers => event!(
                Warn,
                "job_stream_without_brokers",
                stream = id,
                type = params.job_type,
                clients
            ),
            Self::BacklogBlocked(_) => event!(
                Warn,
                "job_stream_backlog_blocked",
                type = escaped(&params.job_type),
                worker = escaped(&params.worker),
                limit = "limits.polled_jobs"
            ),
        }
    }
}

impl JobStreamActor {
    /// Publishes the status if it has changed and the interval has passed.
    pub(super) fn publish_status(&mut self) {
        let now = self.now();
        if !self.stale || now < self.published_at + PUBLISH_INTERVAL {
            return;
        }
        (self.published_at, self.stale) = (now, false);
        self.warn(now);
        let listed = self.streams.list().take(LISTED_MAX).map(ListedStream::new);
        self.parts.observed.store(Arc::new(StreamsStatus {
            streams: self.streams.len(),
            clients: self.clients.len(),
            brokers: self.brokers.len(),
            pushed: self.pushed,
            accepted: self.accepted,
            refused: self.refused,
            refused_unknown: self.unknown,
            bypassed: 0,
            listed: listed.collect(),
        }));
    }

    /// When [`JobStreamActor::publish_status`] is next due.
    pub(super) fn next_publication(&self) -> Option<Millis> {
        self.stale.then(|| self.published_at + PUBLISH_INTERVAL)
    }

    /// Logs the warnings that are due, and schedules the others.
    pub(super) fn warn(&mut self, now: Millis) {
        let known = std::mem::take(&mut self.warnings);
        for stream in self.streams.list().filter(|_| self.ending.is_none()) {
            let is_unregistered = stream.confirmed_by.is_empty() && !stream.polled;
            let unregistered = is_unregistered.then_some(Warning::WithoutBrokers);
            let blocked = stream.blocked_since.map(Warning::BacklogBlocked);
            for warning in unregistered.into_iter().chain(blocked) {
                let mut due = known.get(&(stream.id, warning)).copied().unwrap_or(now + WARN_AFTER);
                if due <= now {
                    due = now + REMINDER;
                    warning.log(&stream);
                }
                self.warnings.insert((stream.id, warning), due);
            }
        }
    }
}
