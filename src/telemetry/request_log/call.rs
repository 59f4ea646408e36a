//! A call in progress, which becomes an entry when it ends.
//!
//! Handlers need not pass the call around: while [`Call::during`] polls their future, [`note`]
//! writes to that call's entry. A call that is dropped before it ends was cancelled by its client.

use std::cell::RefCell;
use std::net::IpAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::task::{Context, Poll};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use rand::RngExt as _;

use super::entry::{About, Client, Entry, Note, Operation, Status};
use super::sinks::Sinks;
use super::text::Short;
use super::trace::{SpanId, Trace, TraceContext};
use super::usage::{Counts, Table};
use beegate_metrics::Local;
use beegate_model::{Frontend, Millis};
use beegate_runtime::clock::{instant, wall};
use beegate_runtime::random;

/// Maximum length of a `tracestate` header that is exported, in bytes.
const STATE_MAX: usize = 512;
/// The bytes of a response that may stay uncounted until its call ends. A job stream lasts for days.
const UNCOUNTED_MAX: u64 = 16 * 1024;

/// The raw request headers that the request log uses.
#[derive(Clone, Copy, Debug, Default)]
pub struct Headers<'a> {
    /// `user-agent`.
    pub user_agent: Option<&'a [u8]>,
    /// `traceparent`.
    pub traceparent: Option<&'a [u8]>,
    /// `tracestate`.
    pub tracestate: Option<&'a [u8]>,
    /// The client address that a trusted proxy reported.
    pub forwarded_for: Option<IpAddr>,
}

thread_local! {
    /// The entry of the call that this thread is currently serving.
    static CURRENT: RefCell<Option<Box<Entry>>> = const { RefCell::new(None) };
}

/// Annotates the current call. Has no effect outside a call.
pub fn note(write: impl FnOnce(&mut Note)) {
    CURRENT.with_borrow_mut(|current| {
        if let Some(entry) = current {
            write(&mut entry.note);
        }
    });
}

/// Reads the current call's entry; `None` outside a call.
pub fn current<T>(read: impl FnOnce(Option<&Entry>) -> T) -> T {
    CURRENT.with_borrow(|current| read(current.as_deref()))
}

/// The context for work that the current call causes. Its parent is the call's span if that is
/// exported, and otherwise the caller's.
pub fn trace_context() -> Option<TraceContext> {
    CURRENT.with_borrow_mut(|current| {
        let entry = current.as_mut()?;
        let trace = entry.trace?;
        let new = || SpanId(random::rng().random_range(1..=u64::MAX));
        let parent = match entry.note.traced_since {
            Some(_) => *entry.note.span.get_or_insert_with(new),
            None => trace.parent?,
        };
        let traceparent = format!("00-{}-{parent}-{:02x}", trace.id, u8::from(trace.sampled));
        Some(TraceContext { traceparent, tracestate: entry.trace_state.as_deref().map(Into::into) })
    })
}

/// Records the process, job type or other entity that the current call is about.
pub fn about(kind: fn(Short<63>) -> About, name: &str) {
    if !name.is_empty() {
        let about = kind(Short::new(name));
        note(|note| note.about = Some(about));
    }
}

/// Records the tenant of the current call.
pub fn tenant(name: &str) {
    note(|note| note.tenant = Some(Short::new(name)));
}

/// One thread's handle to the request log.
#[derive(Debug)]
pub(super) struct Writer {
    pub sinks: Arc<Sinks>,
    pub calls: AtomicU64,
    pub outages: AtomicU64,
    pub denials: AtomicU64,
    /// Only a scrape locks it from another thread.
    pub usage: Mutex<Table>,
}

impl Writer {
    fn count(&self, entry: &Entry, is_served: bool, add: impl FnOnce(&mut Counts)) {
        if let Some(counts) = self.usage.lock().counts(entry, is_served, &self.sinks.places) {
            add(counts);
        }
    }
}

/// Counts the bytes of a response that is still being sent after its call has ended.
#[derive(Debug)]
pub struct Meter {
    writer: Local<Writer>,
    entry: Entry,
}

impl Meter {
    /// Adds to the usage of the call's caller.
    pub fn add_response_bytes(&self, bytes: usize) {
        self.writer.count(&self.entry, false, |counts| counts.response_bytes += bytes as u64);
    }
}

/// A call in progress.
#[derive(Debug)]
pub struct Call {
    writer: Local<Writer>,
    /// Moved to the thread-local while the call's future is polled.
    entry: Option<Box<Entry>>,
    started_at: Instant,
    /// The bytes of the response that are not in its caller's usage yet.
    uncounted_bytes: u64,
    ended: bool,
}

impl Call {
    pub(super) fn new(
        writer: Local<Writer>,
        client: Arc<Client>,
        frontend: Frontend,
        operation: Operation,
        headers: Headers<'_>,
    ) -> Self {
        let sinks = &writer.sinks;
        let began = instant();
        let agent = client.other_agent(headers.user_agent);
        client.set_forwarded_for(headers.forwarded_for);
        let trace = headers.traceparent.and_then(Trace::parse);
        let trace = sinks.sample_trace(trace);
        let traced = trace.is_some_and(|trace| trace.sampled) && sinks.exports_spans();
        let note = Note {
            operation,
            traced_since: traced.then_some(began),
            wants_payload: sinks.taps.want_payloads(),
            keeps_message: sinks.keeps_messages,
            ..Note::default()
        };
        let has_parent = trace.is_some_and(|trace| trace.parent.is_some());
        let state = headers.tracestate.filter(|_| has_parent && (traced || sinks.stores_context));
        let state = state.filter(|state| state.len() <= STATE_MAX);
        let trace_state = state.and_then(|state| std::str::from_utf8(state).ok()).map(Box::from);
        let entry = Entry {
            time: Millis(0),
            frontend,
            client,
            agent,
            forwarded_for: headers.forwarded_for,
            note,
            trace,
            trace_state,
            status: Status::Cancelled,
            total: Duration::ZERO,
            response_bytes: 0,
        };
        Self {
            writer,
            entry: Some(Box::new(entry)),
            started_at: began,
            uncounted_bytes: 0,
            ended: false,
        }
    }

    /// Wraps a future so that it runs with this call as the current one.
    pub fn during<'a, F: Future>(&'a mut self, serving: Pin<&'a mut F>) -> During<'a, F> {
        During { entry: &mut self.entry, serving }
    }

    /// The call's annotations.
    pub fn note(&mut self) -> &mut Note {
        &mut self.entry().note
    }

    fn entry(&mut self) -> &mut Entry {
        self.entry.as_mut().expect("the entry is only lent out while the call is borrowed")
    }

    /// Adds to the size of the response.
    pub fn add_response_bytes(&mut self, bytes: usize) {
        self.entry().response_bytes += bytes as u64;
        self.uncounted_bytes += bytes as u64;
        if self.uncounted_bytes > UNCOUNTED_MAX
            && let Some(entry) = &self.entry
        {
            let bytes = std::mem::take(&mut self.uncounted_bytes);
            self.writer.count(entry, true, |counts| counts.response_bytes += bytes);
        }
    }

    /// A meter for what is sent after the call's end.
    pub fn meter(&mut self) -> Meter {
        Meter { writer: Arc::clone(&self.writer), entry: self.entry().clone() }
    }

    /// Finishes the call.
    pub fn end(mut self, status: Status) {
        self.finish(status);
    }

    fn finish(&mut self, status: Status) {
        self.ended = true;
        let total = instant().saturating_duration_since(self.started_at);
        let time = wall() - total.into();
        let Some(entry) = &mut self.entry else { return };
        (entry.status, entry.total, entry.time) = (status, total, time);
        self.writer.calls.fetch_add(1, Relaxed);
        let is_refused = entry.note.refused_by.is_some() && !entry.note.is_streaming;
        if status.is_outage() {
            self.writer.outages.fetch_add(1, Relaxed);
        } else if is_refused || status.is_denial() {
            self.writer.denials.fetch_add(1, Relaxed);
        }
        self.writer.count(entry, status.is_success(), |counts| {
            if !entry.note.has_parts {
                counts.add_request(status, is_refused);
            }
            counts.request_bytes += entry.note.request_bytes;
            counts.response_bytes += self.uncounted_bytes;
        });
        self.writer.sinks.ended(entry);
    }
}

impl Drop for Call {
    fn drop(&mut self) {
        if !self.ended {
            self.finish(Status::Cancelled);
        }
    }
}

/// The future returned by [`Call::during`].
#[derive(Debug)]
pub struct During<'a, F> {
    entry: &'a mut Option<Box<Entry>>,
    serving: Pin<&'a mut F>,
}

impl<F: Future> Future for During<'_, F> {
    type Output = F::Output;

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<F::Output> {
        let During { entry, serving } = self.get_mut();
        let _entered = Entered::new(entry);
        serving.as_mut().poll(cx)
    }
}

/// A copy of the current call, for work on another thread. The call keeps its own entry, because it
/// may be cancelled meanwhile.
#[derive(Debug)]
pub struct Detached(Option<Box<Entry>>);

impl Detached {
    /// Copies the current call.
    pub fn current() -> Self {
        Self(CURRENT.with_borrow(Clone::clone))
    }

    /// Runs `work` with the copy as the current call. Returns its result, and the annotations that
    /// the call should now have.
    pub fn run<T>(mut self, work: impl FnOnce() -> T) -> (T, Note) {
        let entered = Entered::new(&mut self.0);
        let result = work();
        drop(entered);
        (result, self.0.map(|entry| entry.note).unwrap_or_default())
    }
}

/// Lends the call's entry to the thread until dropped, including on a panic.
struct Entered<'a>(&'a mut Option<Box<Entry>>);

impl<'a> Entered<'a> {
    fn new(entry: &'a mut Option<Box<Entry>>) -> Self {
        CURRENT.with_borrow_mut(|current| std::mem::swap(current, entry));
        Self(entry)
    }
}

impl Drop for Entered<'_> {
    fn drop(&mut self) {
        CURRENT.with_borrow_mut(|current| std::mem::swap(current, self.0));
    }
}
