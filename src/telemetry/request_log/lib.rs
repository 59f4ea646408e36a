//! The request log. Every gRPC or REST call produces exactly one entry, however it ends, and the
//! entry is passed to the sinks: the slow log, the access and audit logs, taps and the span
//! exporter. It is also counted for its caller (`usage`).
//!
//! The code that serves a call fills in the entry as it goes. When no sink wants the entry,
//! finishing a call costs a few comparisons, one lookup and no allocation.

mod call;
mod entry;
mod jobs;
mod lines;
mod payload;
mod render;
mod sample;
mod sinks;
mod slow;
mod tap;
mod text;
mod trace;
mod usage;

use std::io;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;

pub use call::{
    Call, Detached, During, Headers, Meter, about, current, note, tenant, trace_context,
};
pub use entry::{About, Blame, Client, Entry, Note, Operation, Status};
pub use jobs::JobSpan;
pub use lines::Lines;
pub use payload::Payload;
pub use render::{Value, iso_time, json_string, log_event, plain_text};
pub use slow::SlowCalls;
pub use tap::{Event, Filter, Outcome, TapReceiver};
pub use text::Short;
pub use trace::{SpanId, Trace, TraceContext, TraceId};

use call::Writer;
use parking_lot::{Mutex, MutexGuard};
use sinks::Sinks;

use beegate_config::{Config, Tracing};
use beegate_metrics::{Exposition, Kind, PerThread, Source};
use beegate_model::Frontend;
use beegate_rest_model::callers::Usage;
use beegate_runtime::clock::{Clock, wall};

/// Creates an entry for each call and passes it to the sinks.
#[derive(Debug)]
pub struct RequestLog {
    sinks: Arc<Sinks>,
    writers: PerThread<Writer>,
}

impl RequestLog {
    /// Creates a request log for spans of jobs whose times are on `clock`. Entries have wall-clock times.
    pub fn new(config: &Config, clock: Clock) -> Arc<Self> {
        Arc::new(Self { sinks: Arc::new(Sinks::new(config, clock)), writers: PerThread::default() })
    }

    /// Opens the configured log files. Only the first call has an effect.
    ///
    /// # Errors
    /// When a file cannot be opened; the message names it.
    pub fn open_logs(&self, config: &Config) -> io::Result<()> {
        self.sinks.open_logs(config)
    }

    /// Starts the entry of a call.
    pub fn begin(
        &self,
        client: &Arc<Client>,
        frontend: Frontend,
        operation: Operation,
        headers: Headers<'_>,
    ) -> Call {
        let new = || Writer {
            sinks: Arc::clone(&self.sinks),
            calls: AtomicU64::new(0),
            outages: AtomicU64::new(0),
            denials: AtomicU64::new(0),
            usage: Mutex::default(),
        };
        let writer = Arc::clone(self.writers.local_or(new));
        Call::new(writer, Arc::clone(client), frontend, operation, headers)
    }

    /// The number of finished calls, and of those that [failed](Status::is_outage).
    pub fn totals(&self) -> (u64, u64) {
        (self.writers.sum(|writer| &writer.calls), self.writers.sum(|writer| &writer.outages))
    }

    /// The number of calls that authentication, a permission or an access rule has refused.
    pub fn denials(&self) -> u64 {
        self.writers.sum(|writer| &writer.denials)
    }

    /// What each caller has used since the start, ordered by caller, tenant and operation.
    pub fn usage(&self) -> Vec<Usage> {
        usage::sum(self.writers.iter().map(|writer| &writer.usage))
    }

    /// If the usage has no room for another name, drops the callers that have been idle since the
    /// last call of this.
    pub fn drop_idle_callers(&self) {
        usage::drop_idle(|| self.writers.iter().map(|writer| &writer.usage), &self.sinks.places);
    }

    /// Waits a few seconds at most for queued lines to be written.
    pub fn flush(&self) {
        self.sinks.logs().for_each(|(_, lines)| lines.flush());
    }

    /// Reopens the log files after rotation.
    pub fn reopen(&self) {
        self.sinks.logs().for_each(|(_, lines)| lines.reopen());
    }

    /// Subscribes to calls as they finish; `None` if there are too many subscribers.
    pub fn tap(&self, filter: Filter) -> Option<TapReceiver> {
        self.sinks.taps.open(filter)
    }

    /// Passes every sampled call to `sink`, which must not block. Only the first call has an
    /// effect.
    pub fn trace(&self, settings: &Tracing, sink: impl Fn(&Entry) + Send + Sync + 'static) {
        self.sinks.trace(settings, Box::new(sink));
    }

    /// Passes every finished call to `sink`, which must not block. Only the first call has an effect.
    pub fn observe(&self, sink: impl Fn(&Entry) + Send + Sync + 'static) {
        self.sinks.observer.get_or_init(|| Box::new(sink));
    }

    /// Passes the spans of jobs to `sink`, which must not block. Only the first call has an effect.
    pub fn trace_jobs(&self, sink: impl Fn(JobSpan) + Send + Sync + 'static) {
        self.sinks.jobs.get_or_init(|| Box::new(sink));
    }

    /// The trace, if its spans are exported.
    pub fn sampled(&self, trace: Trace) -> Option<Trace> {
        let trace = self.sinks.sample_trace(Some(trace));
        trace.filter(|trace| trace.sampled && self.sinks.exports_spans())
    }

    /// Exports the span of a job whose trace is [sampled](Self::sampled).
    pub fn export_job(&self, span: JobSpan) {
        if let Some(sink) = self.sinks.jobs.get() {
            sink(JobSpan { time: span.time + (wall() - self.sinks.clock.now()), ..span });
        }
    }

    /// Writes a change that no call made to the audit log, with `event` as its method.
    pub fn audit(&self, event: &str, fields: Vec<(&'static str, String)>) {
        self.sinks.audit(event, fields);
    }

    /// Locks the slow log. Hold the guard only briefly.
    pub fn slow(&self) -> MutexGuard<'_, SlowCalls> {
        self.sinks.slow()
    }
}

impl Source for RequestLog {
    fn expose(&self, out: &mut Exposition) {
        let help = "Requests that took slow_log.threshold or longer.";
        out.counter("beegate_slow_requests_total", help, self.slow().count());
        let help = "Finished client requests, over gRPC and REST.";
        out.counter("beegate_requests_total", help, self.writers.sum(|writer| &writer.calls));
        let help = "Log lines dropped because the queue was full.";
        out.family("beegate_log_lines_lost_total", Kind::Counter, help);
        let process = lines::STANDARD_ERROR.get().and_then(Option::as_ref);
        for (name, lines) in self.sinks.logs().chain(process.map(|log| (lines::PROCESS, log))) {
            out.sample(&[("log", name)], lines.lost());
        }
    }
}

#[cfg(test)]
mod tests;
