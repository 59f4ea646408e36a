//! A call while it runs: it becomes an entry when it ends, however that is.
//!
//! Those who serve it need not hand it around: while [`Call::during`] runs their future, [`note`]
//! writes into the call they work for. A call that is dropped without an end was given up by its
//! client.

use std::cell::RefCell;
use std::net::IpAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::task::{Context, Poll};
use std::time::{Duration, Instant};

use super::entry::{About, Client, Entry, Note, Operation, Status};
use super::sinks::Sinks;
use super::text::Short;
use super::trace::Trace;
use beegate_metrics::Local;
use beegate_model::{Frontend, Millis};
use beegate_runtime::clock::instant;

/// Longest `tracestate` that is passed on, in bytes.
const STATE_MAX: usize = 512;

/// What the request log reads of a call's headers, as it came.
#[derive(Clone, Copy, Debug, Default)]
pub struct Headers<'a> {
    /// `user-agent`.
    pub user_agent: Option<&'a [u8]>,
    /// `traceparent`.
    pub traceparent: Option<&'a [u8]>,
    /// `tracestate`.
    pub tracestate: Option<&'a [u8]>,
    /// The client that it is for, where a trusted proxy named it.
    pub forwarded_for: Option<IpAddr>,
}

thread_local! {
    /// The call that this thread serves right now.
    static SERVED: RefCell<Option<Box<Entry>>> = const { RefCell::new(None) };
}

/// Notes something of the call that is being served. Outside of any, it has no effect.
pub fn note(write: impl FnOnce(&mut Note)) {
    SERVED.with_borrow_mut(|served| {
        if let Some(entry) = served {
            write(&mut entry.note);
        }
    });
}

/// Who makes the call that is being served, as far as that was noted.
#[must_use]
pub fn principal() -> Option<Arc<str>> {
    SERVED.with_borrow(|served| served.as_ref()?.note.principal.clone())
}

/// Notes what the call that is being served is about.
pub fn about(kind: fn(Short<63>) -> About, text: &str) {
    if !text.is_empty() {
        let about = kind(Short::new(text));
        note(|note| note.about = Some(about));
    }
}

/// Notes a tenant that the call that is being served is for.
pub fn tenant(name: &str) {
    let name = Short::new(name);
    note(|note| match note.tenant {
        None => note.tenant = Some(name),
        Some(first) if first == name => {}
        Some(_) => note.more_tenants = note.more_tenants.saturating_add(1),
    });
}

/// What the calls of one thread hold of the request log.
#[derive(Debug)]
pub(super) struct Writer {
    pub sinks: Arc<Sinks>,
    pub calls: AtomicU64,
}

/// See the module.
#[derive(Debug)]
pub struct Call {
    writer: Local<Writer>,
    /// With the thread while a future of the call is polled.
    entry: Option<Box<Entry>>,
    began: Instant,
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
        let (sinks, began) = (&writer.sinks, instant());
        let agent = client.other_agent(headers.user_agent);
        client.forwards(headers.forwarded_for);
        let trace = headers.traceparent.and_then(Trace::parse);
        let trace = sinks.recorded(trace);
        let traced = trace.is_some_and(|trace| trace.sampled) && sinks.records();
        let note = Note {
            operation,
            traced_since: traced.then_some(began),
            wants_payload: sinks.taps.want_payloads(),
            ..Note::default()
        };
        let state = headers.tracestate.filter(|_| traced && headers.traceparent.is_some());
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
        Self { writer, entry: Some(Box::new(entry)), began, ended: false }
    }

    /// Runs a future that serves this call.
    pub fn during<'a, F: Future>(&'a mut self, serving: Pin<&'a mut F>) -> During<'a, F> {
        During { entry: &mut self.entry, serving }
    }

    /// Notes something of it.
    pub fn note(&mut self) -> &mut Note {
        &mut self.entry().note
    }

    fn entry(&mut self) -> &mut Entry {
        self.entry.as_mut().expect("whoever polls its future has borrowed the call")
    }

    /// Counts bytes of its answer.
    pub fn add_response_bytes(&mut self, bytes: usize) {
        self.entry().response_bytes += bytes as u64;
    }

    /// The call ended.
    pub fn end(mut self, status: Status) {
        self.finish(status);
    }

    fn finish(&mut self, status: Status) {
        self.ended = true;
        let total = instant().saturating_duration_since(self.began);
        let time = self.writer.sinks.clock.at(self.began);
        let Some(entry) = &mut self.entry else { return };
        (entry.status, entry.total, entry.time) = (status, total, time);
        self.writer.calls.fetch_add(1, Relaxed);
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

/// A future that serves a call.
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

/// While it is there, the thread has the call's entry; afterwards, also after a panic, the call has it again.
struct Entered<'a>(&'a mut Option<Box<Entry>>);

impl<'a> Entered<'a> {
    fn new(entry: &'a mut Option<Box<Entry>>) -> Self {
        SERVED.with_borrow_mut(|served| std::mem::swap(served, entry));
        Self(entry)
    }
}

impl Drop for Entered<'_> {
    fn drop(&mut self) {
        SERVED.with_borrow_mut(|served| std::mem::swap(served, self.0));
    }
}
