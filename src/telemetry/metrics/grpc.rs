//! gRPC call counts, latencies and status codes, in the JVM gateway's families (monitoring §4).

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Instant;

use super::histogram::{Distribution, Histogram};
use super::per_thread::{Local, PerThread};
use super::text::{Exposition, Kind, Source};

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
const CANCELLED: u8 = 1;
const UNKNOWN: usize = 2;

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

#[derive(Debug, Default)]
struct Counts {
    started: AtomicU64,
    sent: AtomicU64,
    /// By status code.
    durations: [Histogram; CODES.len()],
}

/// A call in progress. If it is dropped before it ends, the client has cancelled it.
#[derive(Debug)]
pub struct RunningCall {
    counts: Local<Counts>,
    started_at: Instant,
    code: u8,
}

impl RunningCall {
    /// Ends the call with this status code.
    pub fn end(mut self, code: u8) {
        self.code = code;
    }

    /// Counts sent messages.
    pub fn sent(&self, messages: u64) {
        self.counts.sent.fetch_add(messages, Relaxed);
    }
}

impl Drop for RunningCall {
    fn drop(&mut self) {
        let durations = &self.counts.durations;
        let of_code = durations.get(usize::from(self.code)).unwrap_or(&durations[UNKNOWN]);
        of_code.observe(self.started_at.elapsed());
    }
}

impl GrpcMetrics {
    /// Creates the metrics of these rpcs.
    pub fn new(rpcs: Vec<Rpc>) -> Self {
        let paths = rpcs.iter().map(|rpc| format!("/{}/{}", rpc.service, rpc.method)).collect();
        let row = |rpc| Row { rpc, counts: PerThread::default() };
        Self { rows: rpcs.into_iter().map(row).collect(), paths, unknown: AtomicU64::new(0) }
    }

    /// Starts a call. Returns `None` for an unknown path, so that clients cannot create series.
    pub fn begin(&self, path: &str) -> Option<RunningCall> {
        let Some((_, row)) = self.paths.iter().zip(&self.rows).find(|(known, _)| *known == path)
        else {
            self.unknown.fetch_add(1, Relaxed);
            return None;
        };
        let counts = row.counts.local_or(Counts::default);
        counts.started.fetch_add(1, Relaxed);
        Some(RunningCall {
            counts: Arc::clone(counts),
            started_at: Instant::now(),
            code: CANCELLED,
        })
    }

    fn each(&self, out: &mut Exposition, write: impl Fn(&Row, &[(&str, &str)], &mut Exposition)) {
        for row in self.rows.iter().filter(|row| row.counts.iter().next().is_some()) {
            let labels = [
                ("method", row.rpc.method.as_str()),
                ("methodType", row.rpc.streams.label()),
                ("service", row.rpc.service.as_str()),
            ];
            write(row, &labels, out);
        }
    }
}

impl Source for GrpcMetrics {
    fn expose(&self, out: &mut Exposition) {
        let help = "gRPC calls that have begun.";
        out.family("grpc_server_requests_received_messages_total", Kind::Counter, help);
        self.each(out, |row, labels, out| {
            out.sample(labels, row.counts.sum(|counts| &counts.started));
        });
        let help = "Messages that were sent in response to gRPC calls.";
        out.family("grpc_server_responses_sent_messages_total", Kind::Counter, help);
        self.each(out, |row, labels, out| {
            out.sample(labels, row.counts.sum(|counts| &counts.sent));
        });
        let help = "Duration of gRPC calls that have ended.";
        out.family("grpc_server_processing_duration_seconds", Kind::Histogram, help);
        self.each(out, |row, labels, out| {
            for (index, code) in CODES.iter().enumerate() {
                let durations = row.counts.iter().map(|counts| &counts.durations[index]);
                if let Some(all) = Distribution::of(durations)
                    && (all.count() > 0 || WATCHED.contains(code))
                {
                    all.expose(out, &[labels, &[("statusCode", *code)]].concat());
                }
            }
        });
        let help = "gRPC calls of an unknown method.";
        out.counter("beegate_grpc_unknown_calls_total", help, self.unknown.load(Relaxed));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::per_thread::on_two_threads;

    #[test]
    fn names_and_labels_are_those_of_micrometer_in_the_jvm_gateway() {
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
        let a = r#"method="A",methodType="UNARY",service="s.S""#;
        let b = r#"method="B",methodType="SERVER_STREAMING",service="s.S""#;
        let duration = "grpc_server_processing_duration_seconds";
        for line in [
            format!("grpc_server_requests_received_messages_total{{{a}}} 3"),
            format!(r#"{duration}_bucket{{{a},statusCode="RESOURCE_EXHAUSTED",le="7.5"}} 2"#),
            format!(r#"{duration}_count{{{a},statusCode="CANCELLED"}} 1"#),
            format!(r#"{duration}_count{{{a},statusCode="INTERNAL"}} 0"#),
            format!(r#"{duration}_count{{{b},statusCode="UNKNOWN"}} 1"#),
            format!("grpc_server_responses_sent_messages_total{{{b}}} 3"),
            "beegate_grpc_unknown_calls_total 2".to_owned(),
        ] {
            assert!(text.lines().any(|found| found == line), "{line}\nnot in\n{text}");
        }
        assert!(!text.contains("\"C\""), "an rpc that was never called has no series");
    }
}
