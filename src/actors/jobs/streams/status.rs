//! What is told of job streams: on the admin endpoint, and of those that no broker knows in the log.

use std::sync::Arc;

use serde_json::{Value, json};

use super::actor::{JobStreamActor, Published};
use crate::runtime::cell::Observe;
use beegate_model::{MemberId, Millis};

/// Streams shown on the admin endpoint.
const SHOWN: usize = 100;
/// A stream that no broker knows for this long gets a warning, and another after each
/// [`REMINDER`].
const LONELY: Millis = Millis(10_000);
const REMINDER: Millis = Millis(60_000);
/// What the admin endpoint shows is at most this old.
const SHOW_INTERVAL: Millis = Millis(100);

/// The sums over all actors. The first one shows them.
pub(super) struct Totals(pub Vec<Published>);

impl Observe for Totals {
    fn observe(&self) -> Value {
        let all: Vec<_> = self.0.iter().map(|one| one.load_full()).collect();
        let counts = |name| all.iter().filter_map(move |one| one[name].as_u64());
        let streams = all.iter().filter_map(|one| one["shown"].as_array()).flatten();
        let mut totals = json!({
            "brokers": counts("brokers").max().unwrap_or(0),
            "shown": streams.take(SHOWN).collect::<Vec<_>>(),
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
    /// Publishes what the admin endpoint shows, unless that was done a moment ago.
    pub(super) fn show(&mut self) {
        let now = self.now();
        if !self.stale || now < self.shown + SHOW_INTERVAL {
            return;
        }
        (self.shown, self.stale) = (now, false);
        self.warn_of_lonely(now);
        let streams = self.streams.registrations().take(SHOWN).map(|(id, shape, clients, told)| {
            json!({
                "id": id.to_string(), "type": shape.job_type, "worker": shape.worker,
                "clients": clients, "brokers": told,
                "timeout_ms": shape.timeout_ms, "fetch_variables": shape.fetch_variables,
                "tenants": shape.tenant_ids,
                "confirmed_by": self.streams.confirmed_by(id).map(MemberId::to_string).collect::<Vec<_>>(),
            })
        });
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

    /// When [`JobStreamActor::show`] has something to publish.
    pub(super) fn next_show(&self) -> Option<Millis> {
        self.stale.then(|| self.shown + SHOW_INTERVAL)
    }

    /// Warns of streams that get no jobs because no broker knows them.
    pub(super) fn warn_of_lonely(&mut self, now: Millis) {
        let known = std::mem::take(&mut self.lonely);
        for (stream, shape, clients, brokers) in self.streams.registrations() {
            if brokers > 0 || self.ending.is_some() {
                continue;
            }
            let mut due = known.get(&stream).copied().unwrap_or(now + LONELY);
            if due <= now {
                due = now + REMINDER;
                log::warn!(
                    "event=job_stream_without_brokers stream={stream} type={} clients={clients}",
                    shape.job_type,
                );
            }
            self.lonely.insert(stream, due);
        }
    }
}
