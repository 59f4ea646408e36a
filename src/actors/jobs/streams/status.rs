//! The status of job streams for the admin port, and warnings about unregistered streams.

use std::sync::Arc;

use super::actor::JobStreamActor;
use super::published::{LISTED_MAX, ListedStream, StreamsStatus};
use beegate_model::Millis;
use beegate_routing::job_streams::StreamInfo;

/// A stream that is registered at no broker for this long is logged, and again after each
/// [`REMINDER`].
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
        self.warn_about_unregistered(now);
        let listed = self.streams.list().take(LISTED_MAX).map(|stream| {
            ListedStream::new(stream, self.streams.confirmed_by(stream.id).cloned().collect())
        });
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

    /// Warns about streams that get no pushes because they are registered at no broker.
    pub(super) fn warn_about_unregistered(&mut self, now: Millis) {
        let known = std::mem::take(&mut self.unregistered);
        for StreamInfo { id: stream, params, clients, brokers, polled } in self.streams.list() {
            if brokers > 0 || polled || self.ending.is_some() {
                continue;
            }
            let mut due = known.get(&stream).copied().unwrap_or(now + WARN_AFTER);
            if due <= now {
                due = now + REMINDER;
                log::warn!(
                    "event=job_stream_without_brokers stream={stream} type={} clients={clients}",
                    params.job_type,
                );
            }
            self.unregistered.insert(stream, due);
        }
    }
}
