//! gRPC call counts, latencies and status codes, in the JVM gateway's families (monitoring §4).

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Instant;

use super::histogram::{Bounds, Distribution, Histogram};
use super::per_thread::{Local, PerThread};
use super::text::{Exposition, Kind, Source};

/// Latency bucket bounds, as labels and in microseconds.
const BOUNDS: Bounds = &[
    ("0.001", 1_000),
    ("0.005", 5_000),
    ("0.01", 10_000),
    ("0.05", 50_000),
    ("0.075", 75_000),
    ("0.1", 100_000),
    ("0.25", 250_000),
    ("0.5", 500_000),
    ("1.0", 1_000_000),
    ("2.0", 2_000_000),
    ("5.0", 5_000_000),
    ("10.0", 10_000_000),
];

/// Status code names, indexed by code.
pub const CODES: [&str; 17] = [
    "OK",
    "CANCELLED",
    "UNKNOWN",
    "INVALID_ARGUMENT",
    "DEADLINE_EXCEEDED",
    "NOT_FOUND",
    "ALREADY_EXISTS",
    "PERMISSION_DENIED",
    "RESOURCE_EXHAUSTED",
    "FAILED_PRECONDITION",
    "ABORTED",
    "OUT_OF_RANGE",
    "UNIMPLEMENTED",
    "INTERNAL",
    "UNAVAILABLE",
    "DATA_LOSS",
    "UNAUTHENTICATED",
];

/// Their series begin at 0, with the first call of an rpc. Prometheus takes the first value of a
/// series for no increase, so it would miss the first failures after every restart.
const WATCHED: [&str; 5] =
    ["UNKNOWN", "DEADLINE_EXCEEDED", "RESOURCE_EXHAUSTED", "INTERNAL", "UNAVAILABLE"];

/// Which side of an rpc streams.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Streams {
    /// Neither.
    None,
    /// The server.
    Server,
    /// Client and server.
    Both,
}

impl Streams {
    fn label(self) -> &'static str {
        match self {
            Self::None => "UNARY",
            Self::Server => "SERVER_STREAMING",
            Self::Both => "BIDI_STREAMING",
        }
    }
}

/// An rpc.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Rpc {
    /// Full name of its service.
    pub service: String,
    /// Its name.
    pub method: String,
    /// Which side streams.
    pub streams: Streams,
}

/// The metrics of all rpcs: one row each, with a series for each status that occurred, or is in
/// `WATCHED`.
#[derive(Debug)]
pub struct GrpcMetrics {
    rows: Vec<Row>,
    /// The path of each row. Few have the same length, so a linear search is faster than hashing.
    paths: Vec<String>,
    unknown: AtomicU64,
}

#[derive(Debug)]
struct Row {
    rpc: Rpc,
    counts: PerThread<Counts>,
}

#[derive(Debug)]
struct Counts {
    streams: bool,
    started: AtomicU64,
    sent: AtomicU64,
    handled: [AtomicU64; CODES.len()],
    latency: Histogram,
}

impl Counts {
    fn new(rpc: &Rpc) -> Self {
        Self {
            streams: rpc.streams != Streams::None,
            started: AtomicU64::new(0),
            sent: AtomicU64::new(0),
            handled: Default::default(),
            latency: Histogram::new(BOUNDS),
        }
    }
}

/// A call in progress. If it is dropped before it ends, the client cancelled it; like the JVM
/// gateway, we do not count that as handled.
#[derive(Debug)]
pub struct RunningCall {
    counts: Local<Counts>,
    started_at: Instant,
}

impl RunningCall {
    /// Records the call's status code and latency.
    pub fn end(self, code: u8) {
        let index = if usize::from(code) < CODES.len() { usize::from(code) } else { 2 };
        if let Some(count) = self.counts.handled.get(index) {
            count.fetch_add(1, Relaxed);
        }
        self.counts.latency.observe(self.started_at.elapsed());
    }

    /// Whether the rpc streams, so that its messages are counted.
    #[must_use]
    pub fn streams(&self) -> bool {
        self.counts.streams
    }

    /// Counts sent messages.
    pub fn sent(&self, messages: u64) {
        self.counts.sent.fetch_add(messages, Relaxed);
    }
}

impl GrpcMetrics {
    /// Creates the metrics of these rpcs.
    #[must_use]
    pub fn new(rpcs: Vec<Rpc>) -> Self {
        let paths = rpcs.iter().map(|rpc| format!("/{}/{}", rpc.service, rpc.method)).collect();
        let row = |rpc| Row { rpc, counts: PerThread::default() };
        Self { rows: rpcs.into_iter().map(row).collect(), paths, unknown: AtomicU64::new(0) }
    }

    /// Starts a call. Returns `None` for an unknown path, so that clients cannot create series.
    #[must_use]
    pub fn begin(&self, path: &str) -> Option<RunningCall> {
        let Some((_, row)) = self.paths.iter().zip(&self.rows).find(|(known, _)| *known == path)
        else {
            self.unknown.fetch_add(1, Relaxed);
            return None;
        };
        let counts = row.counts.local_or(|| Counts::new(&row.rpc));
        counts.started.fetch_add(1, Relaxed);
        Some(RunningCall { counts: Arc::clone(counts), started_at: Instant::now() })
    }

    fn each(&self, out: &mut Exposition, write: impl Fn(&Row, &[(&str, &str)], &mut Exposition)) {
        for row in self.rows.iter().filter(|row| row.counts.iter().next().is_some()) {
            let labels = [
                ("grpc_type", row.rpc.streams.label()),
                ("grpc_service", row.rpc.service.as_str()),
                ("grpc_method", row.rpc.method.as_str()),
            ];
            write(row, &labels, out);
        }
    }
}

impl Source for GrpcMetrics {
    fn expose(&self, out: &mut Exposition) {
        const STARTED: &str = "grpc_server_started_total";
        out.family(STARTED, Kind::Counter, "Total number of RPCs started on the server.");
        self.each(out, |row, labels, out| {
            out.sample(STARTED, labels, row.counts.sum(|counts| &counts.started));
        });
        const HANDLED: &str = "grpc_server_handled_total";
        let help =
            "Total number of RPCs completed on the server, regardless of success or failure.";
        out.family(HANDLED, Kind::Counter, help);
        self.each(out, |row, labels, out| {
            for (index, code) in CODES.iter().enumerate() {
                let count = row.counts.sum(|counts| &counts.handled[index]);
                if count > 0 || WATCHED.contains(code) {
                    let code = [("code", *code), ("grpc_code", *code)];
                    out.sample(HANDLED, &[labels, &code].concat(), count);
                }
            }
        });
        const LATENCY: &str = "grpc_server_handled_latency_seconds";
        let help = "Response latency (seconds) of gRPC that had been application-level handled.";
        out.family(LATENCY, Kind::Histogram, help);
        self.each(out, |row, labels, out| {
            let latency = Distribution::of(row.counts.iter().map(|counts| &counts.latency));
            if let Some(latency) = latency.filter(|latency| latency.count() > 0) {
                latency.expose(out, LATENCY, labels);
            }
        });
        const SENT: &str = "grpc_server_msg_sent_total";
        out.family(SENT, Kind::Counter, "Total number of stream messages sent by the server.");
        self.each(out, |row, labels, out| {
            if row.rpc.streams != Streams::None {
                out.sample(SENT, labels, row.counts.sum(|counts| &counts.sent));
            }
        });
        const UNKNOWN: &str = "beegate_grpc_unknown_calls_total";
        out.family(UNKNOWN, Kind::Counter, "gRPC calls of an unknown method.");
        out.sample(UNKNOWN, &[], self.unknown.load(Relaxed));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::per_thread::on_two_threads;

    #[test]
    fn calls_count_when_they_start_and_when_the_server_ends_them() {
        let rpc = |method: &str, streams| Rpc {
            service: "s.S".to_owned(),
            method: method.to_owned(),
            streams,
        };
        let metrics = GrpcMetrics::new(vec![
            rpc("A", Streams::None),
            rpc("B", Streams::Server),
            rpc("C", Streams::Both),
        ]);
        on_two_threads(|| metrics.begin("/s.S/A").expect("known").end(8));
        drop(metrics.begin("/s.S/A"));
        let call = metrics.begin("/s.S/B").expect("known");
        call.sent(3);
        call.end(99);
        assert!(metrics.begin("/s.S/X").is_none() && metrics.begin("").is_none());
        let mut out = Exposition::default();
        metrics.expose(&mut out);
        let text = out.finish();
        let a = "grpc_type=\"UNARY\",grpc_service=\"s.S\",grpc_method=\"A\"";
        let b = "grpc_type=\"SERVER_STREAMING\",grpc_service=\"s.S\",grpc_method=\"B\"";
        let exhausted = "code=\"RESOURCE_EXHAUSTED\",grpc_code=\"RESOURCE_EXHAUSTED\"";
        for line in [
            format!("grpc_server_started_total{{{a}}} 3"),
            format!("grpc_server_handled_total{{{a},{exhausted}}} 2"),
            format!("grpc_server_handled_total{{{a},code=\"INTERNAL\",grpc_code=\"INTERNAL\"}} 0"),
            format!("grpc_server_handled_latency_seconds_count{{{a}}} 2"),
            format!("grpc_server_handled_total{{{b},code=\"UNKNOWN\",grpc_code=\"UNKNOWN\"}} 1"),
            format!("grpc_server_msg_sent_total{{{b}}} 3"),
            "beegate_grpc_unknown_calls_total 2".to_owned(),
        ] {
            assert!(text.lines().any(|found| found == line), "{line}\nnot in\n{text}");
        }
        assert!(!text.contains("\"C\""), "an rpc that was never called has no series");
    }
}
