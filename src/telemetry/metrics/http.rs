//! REST request counts, latencies and statuses.

use std::net::SocketAddr;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Instant;

use super::connections::LoggedCounter;
use super::histogram::{Distribution, Histogram};
use super::per_thread::PerThread;
use super::text::{Exposition, Kind, Source};
use beegate_model::event;

/// Statuses with their own series; all others share the last slot.
const STATUSES: [u16; 20] = [
    200, 201, 204, 207, 400, 401, 403, 404, 408, 409, 413, 415, 429, 500, 501, 502, 503, 504, 507,
    0,
];

/// The metrics of the REST frontend: one row per endpoint, with a series for each status that
/// occurred.
#[derive(Debug)]
pub struct HttpMetrics {
    rows: Vec<Row>,
    unrouted: [AtomicU64; UNROUTED.len()],
    panics: AtomicU64,
    unknown_fields: AtomicU64,
    grpc_calls: LoggedCounter,
    started_at: Instant,
}

/// Statuses of requests that match no endpoint.
const UNROUTED: [u16; 5] = [404, 405, 406, 415, 0];

#[derive(Debug)]
struct Row {
    method: &'static str,
    uri: &'static str,
    /// Exported only after its first request: there are many such routes, and most are never used.
    rare: bool,
    /// Allocated on the first request.
    counts: OnceLock<Box<PerThread<Counts>>>,
}

#[derive(Debug, Default)]
struct Counts {
    active: AtomicU64,
    /// Allocated when the status first occurs, so that a scrape has no empty series.
    by_status: [OnceLock<Box<Histogram>>; STATUSES.len()],
}

/// A request in progress. If it is dropped before it ends, the client disconnected.
#[derive(Debug)]
pub struct Running<'a> {
    counts: &'a Counts,
    started: Instant,
}

impl Running<'_> {
    /// Records the response status and the latency.
    pub fn end(self, status: u16) {
        let index = index_of(&STATUSES, status);
        if let Some(cell) = self.counts.by_status.get(index) {
            cell.get_or_init(Box::default).observe(self.started.elapsed());
        }
    }
}

impl Drop for Running<'_> {
    fn drop(&mut self) {
        self.counts.active.fetch_sub(1, Ordering::Relaxed);
    }
}

fn index_of(statuses: &[u16], status: u16) -> usize {
    let last = statuses.len().saturating_sub(1);
    statuses.iter().position(|known| *known == status).unwrap_or(last)
}

fn status_label(status: u16) -> String {
    if status == 0 { "other".to_owned() } else { status.to_string() }
}

fn outcome(status: u16) -> &'static str {
    match status {
        200..=299 => "SUCCESS",
        400..=499 => "CLIENT_ERROR",
        500..=599 => "SERVER_ERROR",
        _ => "UNKNOWN",
    }
}

impl HttpMetrics {
    /// Creates the metrics of these endpoints, each a method and a path template. The `rare` ones
    /// are exported only after their first request.
    pub fn new(
        endpoints: &[(&'static str, &'static str)],
        rare: &[(&'static str, &'static str)],
    ) -> Self {
        let row = |(method, uri): &(&'static str, &'static str), rare| Row {
            method,
            uri,
            rare,
            counts: OnceLock::new(),
        };
        Self {
            rows: endpoints
                .iter()
                .map(|one| row(one, false))
                .chain(rare.iter().map(|one| row(one, true)))
                .collect(),
            unrouted: Default::default(),
            panics: AtomicU64::new(0),
            unknown_fields: AtomicU64::new(0),
            grpc_calls: LoggedCounter::default(),
            started_at: Instant::now(),
        }
    }

    /// Starts a request for the endpoint with this index; `None` if there is no such endpoint.
    pub fn begin(&self, index: usize) -> Option<Running<'_>> {
        let counts = self.rows.get(index)?.counts.get_or_init(Box::default).local();
        counts.active.fetch_add(1, Ordering::Relaxed);
        Some(Running { counts, started: Instant::now() })
    }

    /// Counts a request that matched no endpoint.
    pub fn unrouted(&self, status: u16) {
        if let Some(count) = self.unrouted.get(index_of(&UNROUTED, status)) {
            count.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Logs a gRPC call that was sent to the REST port, at most once a second.
    pub fn grpc_call(&self, peer: Option<SocketAddr>, grpc_port: u16) {
        if let Some(suppressed) = self.grpc_calls.count_and_log(self.started_at.elapsed()) {
            let peer = peer.map_or_else(|| "unknown".to_owned(), |peer| peer.to_string());
            event!(Warn, "grpc_on_rest_port", peer, grpc_port, suppressed);
        }
    }

    /// Counts the unknown fields of a request.
    pub fn unknown_fields(&self, count: usize) {
        self.unknown_fields.fetch_add(count as u64, Ordering::Relaxed);
    }

    /// Counts a handler panic.
    pub fn panicked(&self) {
        self.panics.fetch_add(1, Ordering::Relaxed);
    }
}

impl Source for HttpMetrics {
    fn expose(&self, out: &mut Exposition) {
        out.family("http_server_requests_seconds", Kind::Histogram, "Duration of REST requests.");
        for row in &self.rows {
            let Some(counts) = row.counts.get() else { continue };
            for (index, status) in STATUSES.iter().enumerate() {
                let all = counts.iter().filter_map(|one| one.by_status[index].get());
                let Some(times) = Distribution::of(all.map(Box::as_ref)) else { continue };
                let labels = [
                    ("method", row.method),
                    ("outcome", outcome(*status)),
                    ("status", &status_label(*status)),
                    ("uri", row.uri),
                ];
                times.expose(out, &labels);
            }
        }
        out.family("http_server_requests_active", Kind::Gauge, "REST requests in progress.");
        for row in &self.rows {
            let active = match row.counts.get() {
                Some(counts) => counts.sum(|one| &one.active),
                None if row.rare => continue,
                None => 0,
            };
            out.sample(&[("method", row.method), ("uri", row.uri)], active);
        }
        let help = "REST requests that matched no endpoint.";
        out.family("beegate_rest_unrouted_requests_total", Kind::Counter, help);
        for (status, count) in UNROUTED.iter().zip(&self.unrouted) {
            let labels = [("status", status_label(*status))];
            let labels = labels.each_ref().map(|(name, text)| (*name, text.as_str()));
            out.sample(&labels, count.load(Ordering::Relaxed));
        }
        let help = "Fields of REST commands that beegate does not know.";
        let count = self.unknown_fields.load(Ordering::Relaxed);
        out.counter("beegate_rest_unknown_fields_total", help, count);
        let help = "REST requests whose handler panicked.";
        out.counter("beegate_rest_handler_panics_total", help, self.panics.load(Ordering::Relaxed));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::per_thread::on_two_threads;

    #[test]
    fn a_request_is_active_until_it_ends_or_is_cancelled() {
        let metrics = HttpMetrics::new(&[("POST", "/a")], &[("GET", "/b")]);
        let first = metrics.begin(0).expect("a row");
        let second = metrics.begin(0).expect("a row");
        let text = |metrics: &HttpMetrics| {
            let mut out = Exposition::default();
            metrics.expose(&mut out);
            out.finish()
        };
        let before = text(&metrics);
        assert!(before.contains(r#"_active{method="POST",uri="/a"} 2"#));
        assert!(!before.contains("/b"), "{before}");
        first.end(204);
        drop(second);
        let after = text(&metrics);
        assert!(after.contains(r#"_active{method="POST",uri="/a"} 0"#));
        let count = r#"_count{method="POST",outcome="SUCCESS",status="204",uri="/a"} 1"#;
        assert!(after.contains(count), "{after}");
        on_two_threads(|| metrics.begin(1).expect("a row").end(200));
        assert!(
            text(&metrics)
                .contains(r#"_count{method="GET",outcome="SUCCESS",status="200",uri="/b"} 2"#)
        );
        assert!(text(&metrics).contains(r#"_active{method="GET",uri="/b"} 0"#));
        assert!(metrics.begin(2).is_none());
    }
}
