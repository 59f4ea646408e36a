//! The consumers of finished calls: the slow log, the access and audit logs, taps and the span
//! exporter.

use std::fmt;
use std::io;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use rand::RngExt as _;

use super::entry::Entry;
use super::jobs::JobSpan;
use super::lines::Lines;
use super::render::{Value, event_line, iso_time, log_event};
use super::sample::Sample;
use super::slow::SlowCalls;
use super::tap::Taps;
use super::trace::{Trace, TraceId};
use super::usage::CallerIndex;
use beegate_config::{Config, LogFormat, Tracing};
use beegate_model::{Millis, event};
use beegate_runtime::clock::{Clock, wall};
use beegate_runtime::random;

/// In an outage every call is slow, so those that fail are logged only this often.
const SLOW_FAILURE_INTERVAL: Millis = Millis(10_000);

type Sink = Box<dyn Fn(&Entry) + Send + Sync>;

/// Distributes entries to their consumers.
pub(super) struct Sinks {
    pub clock: Clock,
    pub taps: Arc<Taps>,
    pub places: CallerIndex,
    /// The slow log's threshold; `Duration::MAX` if it is disabled.
    slow_threshold: Duration,
    slow_is_logged: bool,
    slow: Mutex<SlowCalls>,
    slow_failure_logged_at: Mutex<Option<Millis>>,
    pub observer: OnceLock<Sink>,
    logs: OnceLock<Logs>,
    /// The audit log's format if it is enabled, and its lines from before it was opened.
    early_audit: Option<(LogFormat, Mutex<Vec<String>>)>,
    spans: OnceLock<Spans>,
    pub jobs: OnceLock<Box<dyn Fn(JobSpan) + Send + Sync>>,
    /// Whether trace contexts are stored in a process variable.
    pub stores_context: bool,
    /// Whether entries keep their error message for the admin port.
    pub keeps_messages: bool,
}

/// The span exporter and its sampling settings.
struct Spans {
    share: f64,
    parent_based: bool,
    sink: Sink,
}

/// The enabled request logs.
#[derive(Debug)]
struct Logs {
    access: Option<(Lines, LogFormat, Sample)>,
    audit: Option<(Lines, LogFormat)>,
}

impl fmt::Debug for Sinks {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Sinks").finish_non_exhaustive()
    }
}

impl Sinks {
    pub fn new(config: &Config, clock: Clock) -> Self {
        let slow = &config.slow_log;
        let audit = &config.audit_log;
        Self {
            keeps_messages: config.admin.tap_payloads,
            clock,
            taps: Arc::default(),
            places: CallerIndex::default(),
            slow_threshold: if slow.enabled { slow.threshold } else { Duration::MAX },
            slow_is_logged: slow.log,
            slow: Mutex::new(SlowCalls::new(slow.threshold, slow.keep)),
            slow_failure_logged_at: Mutex::default(),
            observer: OnceLock::new(),
            logs: OnceLock::new(),
            early_audit: audit.enabled.then(|| (audit.format, Mutex::default())),
            spans: OnceLock::new(),
            jobs: OnceLock::new(),
            stores_context: !config.tracing.context_variable.is_empty(),
        }
    }

    pub fn open_logs(&self, config: &Config) -> io::Result<()> {
        let open = |name, file: &str| {
            Lines::open(name, file).map_err(|error| {
                io::Error::new(error.kind(), format!("`{name}_log.file` = `{file}`: {error}"))
            })
        };
        let access = &config.access_log;
        let audit = &config.audit_log;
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
        if self.logs.set(logs).is_err() {
            event!(Error, "journal_opened_twice");
        }
        self.write_audit(None);
        Ok(())
    }

    pub fn audit(&self, event: &str, mut fields: Vec<(&'static str, String)>) {
        let Some((format, _)) = &self.early_audit else { return };
        fields.splice(..0, [("time", iso_time(wall())), ("method", event.to_owned())]);
        self.write_audit(Some(event_line("audit", &fields, *format == LogFormat::Json)));
    }

    fn write_audit(&self, line: Option<String>) {
        let Some((_, early)) = &self.early_audit else { return };
        let mut early = early.lock();
        early.extend(line);
        if let Some((lines, _)) = self.logs.get().and_then(|logs| logs.audit.as_ref()) {
            early.drain(..).for_each(|line| lines.push(line));
        }
    }

    /// The enabled logs with their names.
    pub fn logs(&self) -> impl Iterator<Item = (&'static str, &Lines)> {
        let logs = self.logs.get();
        let access =
            logs.and_then(|logs| logs.access.as_ref()).map(|(lines, ..)| ("access", lines));
        let audit = logs.and_then(|logs| logs.audit.as_ref()).map(|(lines, _)| ("audit", lines));
        access.into_iter().chain(audit)
    }

    pub fn trace(&self, settings: &Tracing, sink: Sink) {
        let share = settings.sampling;
        let parent_based = settings.parent_based;
        if self.spans.set(Spans { share, parent_based, sink }).is_err() {
            event!(Error, "journal_traced_twice");
        }
    }

    /// Whether a span exporter is attached.
    pub fn exports_spans(&self) -> bool {
        self.spans.get().is_some()
    }

    /// Decides whether a call is sampled, and starts a trace for a sampled call that has none.
    pub fn sample_trace(&self, incoming: Option<Trace>) -> Option<Trace> {
        let Some(Spans { share, parent_based, .. }) = self.spans.get() else { return incoming };
        match incoming {
            Some(incoming) if *parent_based => Some(incoming),
            Some(incoming) => {
                Some(Trace { sampled: Trace::is_sampled(incoming.id, *share), ..incoming })
            }
            None => {
                let id = TraceId(random::rng().random_range(1..=u128::MAX));
                let sampled = Trace::is_sampled(id, *share);
                sampled.then_some(Trace { id, parent: None, sampled })
            }
        }
    }

    pub fn slow(&self) -> MutexGuard<'_, SlowCalls> {
        self.slow.lock()
    }

    pub fn ended(&self, entry: &Entry) {
        if entry.total >= self.slow_threshold && !entry.waits() {
            self.record_slow(entry);
        }
        if let Some(logs) = self.logs.get() {
            self.log(logs, entry);
        }
        if let Some(observer) = self.observer.get() {
            observer(entry);
        }
        if self.taps.any() {
            self.taps.publish(entry);
        }
        if entry.note.traced_since.is_some()
            && let Some(spans) = self.spans.get()
        {
            (spans.sink)(entry);
        }
    }

    fn log(&self, Logs { access, audit }: &Logs, entry: &Entry) {
        if let Some((lines, format, sample)) = access
            && (sample.selects() || (entry.total >= self.slow_threshold && !entry.waits()))
        {
            lines.push(entry.line("access", *format == LogFormat::Json));
        }
        if let Some((lines, format)) = audit
            && (entry.note.operation.changes || entry.note.refused_by.is_some())
        {
            lines.push(entry.line("audit", *format == LogFormat::Json));
        }
    }

    fn record_slow(&self, entry: &Entry) {
        self.slow().add(entry.clone(), wall());
        if !entry.status.is_success() {
            let now = self.clock.now();
            let mut logged_at = self.slow_failure_logged_at.lock();
            if logged_at.is_some_and(|at| now - at < SLOW_FAILURE_INTERVAL) {
                return;
            }
            *logged_at = Some(now);
        }
        if self.slow_is_logged {
            let mut fields = Vec::new();
            entry.for_each_field(|name, value| {
                let text = match value {
                    Value::String(text) => text.to_owned(),
                    Value::Number(number) => number.to_string(),
                    Value::Key(key) => key.to_string(),
                };
                fields.push((name, text));
            });
            log_event(log::Level::Warn, "beegate::slow", "slow_request", &fields);
        }
    }
}
