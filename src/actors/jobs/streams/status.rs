//! The status of job streams for the admin port, and warnings about unregistered streams.

use std::sync::Arc;

use serde_json::{Value, json};

use super::actor::{JobStreamActor, Published};
use crate::runtime::cell::Observe;
use beegate_model::{MemberId, Millis};

/// How many streams the admin port lists.
const LISTED_MAX: usize = 100;
/// A stream that is registered at no broker for this long is logged, and again after each
/// [`REMINDER`].
const WARN_AFTER: Millis = Millis(10_000);
const REMINDER: Millis = Millis(60_000);
/// The minimum interval between two publications of the status.
const PUBLISH_INTERVAL: Millis = Millis(100);

/// The sums over all actors, published by the first.
pub(super) struct Totals(pub Vec<Published>);

impl Observe for Totals {
    fn observe(&self) -> Value {
        let all: Vec<_> = self.0.iter().map(|one| one.load_full()).collect();
        let counts = |name| all.iter().filter_map(move |one| one[name].as_u64());
        let streams = all.iter().filter_map(|one| one["shown"].as_array()).flatten();
        let mut totals = json!({
            "brokers": counts("brokers").max().unwrap_or(0),
            "shown": streams.take(LISTED_MAX).collect::<Vec<_>>(),
            // A released field. Every push passes through the actor.
            "bypassed": 0,
        });
        for name in ["streams", "clients", "pushed", "accepted", "refused", "refused_unknown"] {
            totals[name] = counts(name).sum::<u64>().into();
        }
        totals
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
        self.warn_about_unregistered(now);
        let streams = self.streams.registrations().take(LISTED_MAX).map(|(id, shape, clients, brokers)| {
            json!({
                "id": id.to_string(), "type": shape.job_type, "worker": shape.worker,
                "clients": clients, "brokers": brokers,
                "timeout_ms": shape.timeout_ms, "fetch_variables": shape.fetch_variables,
                "tenants": shape.tenant_ids,
                "confirmed_by": self.streams.confirmed_by(id).map(MemberId::to_string).collect::<Vec<_>>(),
            })
        });
        let polled =
            self.clients.iter().filter(|(_, client)| !client.pushed).map(|(id, client)| {
                let shape = &client.stream;
                json!({
                    "id": uuid::Uuid::from_u64_pair(self.parts.shard as u64, id.0).to_string(),
                    "type": shape.job_type, "worker": shape.worker, "clients": 1, "brokers": 0,
                    "timeout_ms": shape.timeout_ms, "fetch_variables": shape.fetch_variables,
                    "tenants": shape.tenant_ids, "confirmed_by": [], "polled": true,
                })
            });
        let streams = streams.chain(polled).take(LISTED_MAX);
        self.parts.observed.store(Arc::new(json!({
            "streams": self.streams.len(),
            "clients": self.clients.len(),
            "brokers": self.brokers.len(),
            "pushed": self.pushed,
            "accepted": self.accepted,
            "refused": self.refused,
            "refused_unknown": self.unknown,
            "shown": streams.collect::<Vec<Value>>(),
        })));
    }

    /// When [`JobStreamActor::publish_status`] is next due.
    pub(super) fn next_publication(&self) -> Option<Millis> {
        self.stale.then(|| self.published_at + PUBLISH_INTERVAL)
    }

    /// Warns about streams that get no jobs because they are registered at no broker.
    pub(super) fn warn_about_unregistered(&mut self, now: Millis) {
        let known = std::mem::take(&mut self.unregistered);
        for (stream, shape, clients, brokers) in self.streams.registrations() {
            if brokers > 0 || self.ending.is_some() {
                continue;
            }
            let mut due = known.get(&stream).copied().unwrap_or(now + WARN_AFTER);
            if due <= now {
                due = now + REMINDER;
                log::warn!(
                    "event=job_stream_without_brokers stream={stream} type={} clients={clients}",
                    shape.job_type,
                );
            }
            self.unregistered.insert(stream, due);
        }
    }
}
