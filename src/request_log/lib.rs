//! The request log of calls: each call, on either frontend and however it ends, becomes one entry, and
//! whoever wants to know of it is told: the list of slow calls, the logs, those who tap.
//!
//! Frontend → **request log** → lists, logs, admin. An entry is filled on the way, from what those who
//! serve the call know anyway; while nobody looks, an ended call costs a few comparisons and no
//! allocation. Invariant: one entry per call, whatever happens to it.

mod call;
mod entry;
mod lines;
mod payload;
mod render;
mod sample;
mod sinks;
mod slow;
mod tap;
mod text;
mod trace;

use std::io;
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, MutexGuard};

pub use call::{Call, During, Headers, about, note, principal, tenant};
pub use entry::{About, Client, Entry, Note, Operation, Status};
pub use payload::Payload;
pub use render::{Value, iso_time, json_text, plain_text};
pub use slow::SlowCalls;
pub use tap::{Ended, Event, Filter, Tapped};
pub use text::Short;
pub use trace::{SpanId, Trace, TraceId};

use call::Writer;
use sinks::Sinks;

use beegate_config::{Config, Tracing};
use beegate_metrics::{Exposition, Kind, PerThread, Source};
use beegate_model::Frontend;
use beegate_runtime::clock::Clock;

/// See the module.
#[derive(Debug)]
pub struct RequestLog {
    sinks: Arc<Sinks>,
    writers: PerThread<Writer>,
}

impl RequestLog {
    /// The request log of a gateway with this clock.
    #[must_use]
    pub fn new(config: &Config, clock: Clock) -> Arc<Self> {
        Arc::new(Self { sinks: Arc::new(Sinks::new(config, clock)), writers: PerThread::default() })
    }

    /// Opens the logs that are configured. Only the first call has an effect.
    ///
    /// # Errors
    /// When a file cannot be opened; which one is in the text.
    pub fn open_logs(&self, config: &Config) -> io::Result<()> {
        self.sinks.open_logs(config)
    }

    /// A call begins.
    #[must_use]
    pub fn begin(
        &self,
        client: &Arc<Client>,
        frontend: Frontend,
        operation: Operation,
        headers: Headers<'_>,
    ) -> Call {
        let new = || Writer { sinks: Arc::clone(&self.sinks), calls: AtomicU64::new(0) };
        let writer = Arc::clone(self.writers.local_or(new));
        Call::new(writer, Arc::clone(client), frontend, operation, headers)
    }

    /// Waits, within seconds, until the logs are written as far as they are queued.
    pub fn flush(&self) {
        self.sinks.logs().for_each(|(_, lines)| lines.flush());
    }

    /// Has the files of the logs opened anew, after they were moved away.
    pub fn reopen(&self) {
        self.sinks.logs().for_each(|(_, lines)| lines.reopen());
    }

    /// Watches calls from now on; `None` if too many do.
    #[must_use]
    pub fn tap(&self, filter: Filter) -> Option<Tapped> {
        self.sinks.taps.open(filter)
    }

    /// Gives `sink` every call from now on whose spans are to be recorded. It must not block. Only
    /// the first call has an effect.
    pub fn trace(&self, settings: &Tracing, sink: impl Fn(&Entry) + Send + Sync + 'static) {
        self.sinks.trace(settings, Box::new(sink));
    }

    /// Looks at the slow calls. Nothing that takes long may be done meanwhile.
    pub fn slow(&self) -> MutexGuard<'_, SlowCalls> {
        self.sinks.slow()
    }

    /// The clock that entries are timed by.
    #[must_use]
    pub fn clock(&self) -> Clock {
        self.sinks.clock
    }
}

impl Source for RequestLog {
    fn expose(&self, out: &mut Exposition) {
        const SLOW: &str = "beegate_slow_requests_total";
        out.family(SLOW, Kind::Counter, "Requests that took slow_log.threshold or longer.");
        out.sample(SLOW, &[], self.slow().count());
        const CALLS: &str = "beegate_requests_total";
        out.family(CALLS, Kind::Counter, "Requests of clients that ended, of either frontend.");
        out.sample(CALLS, &[], self.writers.sum(|writer| &writer.calls));
        const LOST: &str = "beegate_log_lines_lost_total";
        out.family(LOST, Kind::Counter, "Lines of the access or audit log that found no room.");
        for (name, lines) in self.sinks.logs() {
            out.sample(LOST, &[("log", name)], lines.lost());
        }
    }
}

#[cfg(test)]
mod tests;
