//! The status of job streams for the admin port, and warnings about streams that lack jobs.

use std::sync::Arc;

use super::actor::JobStreamActor;
use super::published::{LISTED_MAX, ListedStream, StreamsStatus};
use super::warning::Warning;
use beegate_model::Millis;

/// A [`Warning`] is logged when its cause has lasted this long, and again after each [`REMINDER`].
const WARN_AFTER: Millis = Millis(10_000);
const REMINDER: Millis = Millis(60_000);
/// The minimum interval between two publications of the status.
const PUBLISH_INTERVAL: Millis = Millis(100);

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
            registrations: listed.collect(),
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
