//! The journal of calls: each call, on either frontend and however it ends, becomes one entry, and
//! whoever wants to know of it is told: the list of slow calls, the logs, those who tap.
//!
//! Frontend → **journal** → lists, logs, admin. An entry is filled on the way, from what those who
//! serve the call know anyway; while nobody looks, an ended call costs a few comparisons and no
//! allocation. Invariant: one entry per call, whatever happens to it.

mod call;
mod entry;
mod lines;
mod payload;
mod render;
mod sample;
mod slow;
mod tap;
mod text;
mod trace;

use std::fmt;
use std::io;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;

pub use call::{Call, During, Headers, about, note, principal, tenant};
pub use entry::{About, Client, Entry, Note, Operation, Status};
pub use payload::Payload;
pub use render::{Value, iso_time, json_text, plain_text};
pub use slow::SlowCalls;
pub use tap::{Ended, Event, Filter, Tapped};
pub use text::Short;
pub use trace::{SpanId, Trace, TraceId};

use lines::Lines;
use rand::RngExt as _;
use sample::Sample;
use tap::Taps;

use beegate_config::{Config, LogFormat, Tracing};
use beegate_metrics::{Exposition, Kind, Source};
use beegate_model::Frontend;
use beegate_runtime::chance;
use beegate_runtime::clock::Clock;

/// See the module.
pub struct Journal {
    clock: Clock,
    calls: AtomicU64,
    /// From when on a call is slow; `Duration::MAX` where the slow log is off.
    slow_from: Duration,
    slow_is_logged: bool,
    slow: Mutex<SlowCalls>,
    /// Whether there may be any of `logs`.
    logs_on: AtomicBool,
    logs: OnceLock<Logs>,
    taps: Arc<Taps>,
    /// Whether there is `spans`.
    spans_on: AtomicBool,
    spans: OnceLock<Spans>,
}

/// Who gets calls whose spans are recorded, and which those are.
struct Spans {
    share: f64,
    parent_based: bool,
    sink: Box<dyn Fn(&Entry) + Send + Sync>,
}

/// The logs of calls that are on.
#[derive(Debug)]
struct Logs {
    access: Option<(Lines, LogFormat, Sample)>,
    audit: Option<(Lines, LogFormat)>,
}

impl fmt::Debug for Journal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Journal").finish_non_exhaustive()
    }
}

impl Journal {
    /// The journal of a gateway with this clock.
    #[must_use]
    pub fn new(config: &Config, clock: Clock) -> Arc<Self> {
        let slow = &config.slow_log;
        Arc::new(Self {
            clock,
            calls: AtomicU64::new(0),
            slow_from: if slow.enabled { slow.threshold } else { Duration::MAX },
            slow_is_logged: slow.log,
            slow: Mutex::new(SlowCalls::new(slow.threshold, slow.keep)),
            logs_on: AtomicBool::new(false),
            logs: OnceLock::new(),
            taps: Arc::default(),
            spans_on: AtomicBool::new(false),
            spans: OnceLock::new(),
        })
    }

    /// Opens the logs that are configured. Only the first call has an effect.
    ///
    /// # Errors
    /// When a file cannot be opened; which one is in the text.
    pub fn open_logs(&self, config: &Config) -> io::Result<()> {
        let open = |name, file: &str| {
            Lines::open(name, file).map_err(|error| {
                io::Error::new(error.kind(), format!("`{name}_log.file` = `{file}`: {error}"))
            })
        };
        let (access, audit) = (&config.access_log, &config.audit_log);
        let logs = Logs {
            access: match access.enabled {
                true => {
                    let sample = Sample::new(access.sample);
                    Some((open("access", &access.file)?, access.format, sample))
                }
                false => None,
            },
            audit: match audit.enabled {
                true => Some((open("audit", &audit.file)?, audit.format)),
                false => None,
            },
        };
        let any = logs.access.is_some() || logs.audit.is_some();
        if self.logs.set(logs).is_err() {
            log::error!("event=journal_opened_twice");
        }
        self.logs_on.store(any, Relaxed);
        Ok(())
    }

    /// A call begins.
    #[must_use]
    pub fn begin(
        self: &Arc<Self>,
        client: &Arc<Client>,
        frontend: Frontend,
        operation: Operation,
        headers: Headers<'_>,
    ) -> Call {
        Call::new(Arc::clone(self), Arc::clone(client), frontend, operation, headers)
    }

    /// Waits, within seconds, until the logs are written as far as they are queued.
    pub fn flush(&self) {
        let Some(Logs { access, audit }) = self.logs.get() else { return };
        let (access, audit) = (access.as_ref().map(|(lines, ..)| lines), audit.as_ref());
        access.into_iter().chain(audit.map(|(lines, _)| lines)).for_each(Lines::flush);
    }

    /// Has the files of the logs opened anew, after they were moved away.
    pub fn reopen(&self) {
        let Some(Logs { access, audit }) = self.logs.get() else { return };
        let (access, audit) = (access.as_ref().map(|(lines, ..)| lines), audit.as_ref());
        access.into_iter().chain(audit.map(|(lines, _)| lines)).for_each(Lines::reopen);
    }

    /// Watches calls from now on; `None` if too many do.
    #[must_use]
    pub fn tap(&self, filter: Filter) -> Option<Tapped> {
        self.taps.open(filter)
    }

    /// Gives `sink` every call from now on whose spans are to be recorded. It must not block. Only
    /// the first call has an effect.
    pub fn trace(&self, settings: &Tracing, sink: impl Fn(&Entry) + Send + Sync + 'static) {
        let (share, parent_based) = (settings.sampling, settings.parent_based);
        if self.spans.set(Spans { share, parent_based, sink: Box::new(sink) }).is_err() {
            log::error!("event=journal_traced_twice");
        }
        self.spans_on.store(true, Relaxed);
    }

    fn records(&self) -> bool {
        self.spans_on.load(Relaxed)
    }

    fn wants_payloads(&self) -> bool {
        self.taps.want_payloads()
    }

    /// The trace of a call that came with this one, and whether it is recorded here.
    fn recorded(&self, given: Option<Trace>) -> Option<Trace> {
        if !self.records() {
            return given;
        }
        let Some(Spans { share, parent_based, .. }) = self.spans.get() else { return given };
        match given {
            Some(given) if *parent_based => Some(given),
            Some(given) => Some(Trace { sampled: Trace::is_in_share(given.id, *share), ..given }),
            None => {
                let id = TraceId(chance::rng().random_range(1..=u128::MAX));
                let sampled = Trace::is_in_share(id, *share);
                sampled.then_some(Trace { id, parent: None, sampled })
            }
        }
    }

    /// Looks at the slow calls. Nothing that takes long may be done meanwhile.
    pub fn slow(&self) -> MutexGuard<'_, SlowCalls> {
        // The lists are whole at every moment, also after a panic elsewhere.
        self.slow.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The clock that entries are timed by.
    #[must_use]
    pub fn clock(&self) -> Clock {
        self.clock
    }

    fn ended(&self, entry: &Entry) {
        self.calls.fetch_add(1, Relaxed);
        if entry.total >= self.slow_from && !entry.waits() {
            self.was_slow(entry);
        }
        if self.logs_on.load(Relaxed) {
            self.log(entry);
        }
        if self.taps.any() {
            self.taps.show(entry);
        }
        if entry.note.traced_since.is_some()
            && let Some(spans) = self.spans.get()
        {
            (spans.sink)(entry);
        }
    }

    fn log(&self, entry: &Entry) {
        let Some(Logs { access, audit }) = self.logs.get() else { return };
        if let Some((lines, format, sample)) = access
            && (sample.takes() || (entry.total >= self.slow_from && !entry.waits()))
        {
            lines.push(entry.line("access", *format == LogFormat::Json));
        }
        if let Some((lines, format)) = audit
            && entry.note.operation.changes
        {
            lines.push(entry.line("audit", *format == LogFormat::Json));
        }
    }

    fn was_slow(&self, entry: &Entry) {
        self.slow().add(entry.clone(), self.clock.now());
        if self.slow_is_logged {
            let mut line = String::with_capacity(256);
            entry.text(&mut line);
            log::warn!(target: "beegate::slow", "event=slow_request {line}");
        }
    }
}

impl Source for Journal {
    fn expose(&self, out: &mut Exposition) {
        const SLOW: &str = "beegate_slow_requests_total";
        out.family(SLOW, Kind::Counter, "Requests that took slow_log.threshold or longer.");
        out.sample(SLOW, &[], self.slow().count());
        const CALLS: &str = "beegate_requests_total";
        out.family(CALLS, Kind::Counter, "Requests of clients that ended, of either frontend.");
        out.sample(CALLS, &[], self.calls.load(Relaxed));
        const LOST: &str = "beegate_log_lines_lost_total";
        out.family(LOST, Kind::Counter, "Lines of the access or audit log that found no room.");
        let logs = self.logs.get();
        let access = logs.and_then(|logs| logs.access.as_ref()).map(|(lines, ..)| lines);
        let audit = logs.and_then(|logs| logs.audit.as_ref()).map(|(lines, _)| lines);
        for (name, lines) in [("access", access), ("audit", audit)] {
            if let Some(lines) = lines {
                out.sample(LOST, &[("log", name)], lines.lost());
            }
        }
    }
}

#[cfg(test)]
mod tests;
