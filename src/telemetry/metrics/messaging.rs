//! Messages to other cluster members and DNS lookups, in the JVM gateway's families (monitoring
//! §4).
//!
//! A sender holds the row of its address and topic, so a message costs a few relaxed additions.
//! Addresses come from other members, so the number of rows is bounded; the excess shares one row.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Instant;

use parking_lot::Mutex;

use super::histogram::{Bounds, Distribution, Histogram};
use super::per_thread::{Local, PerThread};
use super::text::{Exposition, Kind, Source};

const REQUESTS: &str = "zeebe_messaging_request_count_total";
const RESPONSES: &str = "zeebe_messaging_response_count_total";
const IN_FLIGHT: &str = "zeebe_messaging_inflight_requests";
const SIZES: &str = "zeebe_messaging_request_size_kb";
const LATENCY: &str = "zeebe_messaging_request_response_latency_seconds";

/// Maximum number of address and topic pairs with their own row.
const ROWS_MAX: usize = 1000;
/// Maximum number of topics with their own latency histogram.
const TOPICS_MAX: usize = 200;
/// The address and topic label of everything over these limits.
const OTHER: &str = "other";

/// Size bucket bounds in kilobytes, as labels and in millionths.
const SIZE_BOUNDS: Bounds = &[
    ("0.01", 10_000),
    ("0.1", 100_000),
    ("0.25", 250_000),
    ("1.0", 1_000_000),
    ("10.0", 10_000_000),
    ("100.0", 100_000_000),
    ("500.0", 500_000_000),
    ("1000.0", 1_000_000_000),
    ("2000.0", 2_000_000_000),
    ("4000.0", 4_000_000_000),
];

/// How a request ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// A response arrived.
    Success,
    /// It timed out.
    Timeout,
    /// The connection closed.
    Closed,
    /// The peer has no handler for the topic.
    NoHandler,
    /// The peer's handler failed.
    HandlerFailure,
    /// The peer reported a protocol error.
    Protocol,
}

/// Values of the label `outcome`: failures use the name of the JVM gateway's exception.
const OUTCOMES: [(Outcome, &str); 6] = [
    (Outcome::Success, "SUCCESS"),
    (Outcome::Timeout, "java.util.concurrent.TimeoutException"),
    (Outcome::Closed, "io.atomix.cluster.messaging.MessagingException$ConnectionClosed"),
    (Outcome::NoHandler, "io.atomix.cluster.messaging.MessagingException$NoRemoteHandler"),
    (
        Outcome::HandlerFailure,
        "io.atomix.cluster.messaging.MessagingException$RemoteHandlerFailure",
    ),
    (Outcome::Protocol, "io.atomix.cluster.messaging.MessagingException$ProtocolException"),
];

/// The outgoing traffic of this member.
#[derive(Debug, Default)]
pub struct Traffic {
    /// By address and topic.
    rows: Mutex<BTreeMap<(String, String), Arc<Series>>>,
    /// Topics with their own latency histogram, and the latencies of their dropped rows.
    topics: Mutex<BTreeMap<String, Distribution>>,
    lookups: Arc<Lookups>,
}

/// All threads' messages to one address and topic.
#[derive(Debug)]
struct Series {
    /// The topic label in the latency family.
    latency_topic: String,
    counts: PerThread<Counts>,
}

impl Series {
    fn add_latencies_to(&self, topics: &mut BTreeMap<String, Distribution>) {
        let total = topics.entry(self.latency_topic.clone()).or_default();
        self.counts.iter().for_each(|one| total.add(&one.latency.distribution()));
    }
}

/// One thread's counters for one address and topic.
#[derive(Clone, Debug)]
pub struct Row(Local<Counts>);

#[derive(Debug)]
struct Counts {
    messages: AtomicU64,
    requests: AtomicU64,
    in_flight: AtomicU64,
    outcomes: [AtomicU64; OUTCOMES.len()],
    sizes: Histogram,
    latency: Histogram,
}

impl Default for Counts {
    fn default() -> Self {
        Self {
            messages: AtomicU64::new(0),
            requests: AtomicU64::new(0),
            in_flight: AtomicU64::new(0),
            outcomes: Default::default(),
            sizes: Histogram::new(SIZE_BOUNDS),
            latency: Histogram::default(),
        }
    }
}

/// A request that awaits its response. Dropping it abandons the request.
#[derive(Debug)]
pub struct PendingRequest {
    row: Local<Counts>,
    started_at: Instant,
}

/// DNS lookup counters.
#[derive(Debug, Default)]
pub struct Lookups {
    total: AtomicU64,
    succeeded: AtomicU64,
    failed: AtomicU64,
}

impl Lookups {
    /// Records a lookup and whether it succeeded.
    pub fn ended(&self, succeeded: bool) {
        self.total.fetch_add(1, Relaxed);
        let count = if succeeded { &self.succeeded } else { &self.failed };
        count.fetch_add(1, Relaxed);
    }
}

impl Traffic {
    /// The row of an address and a topic.
    pub fn row(&self, address: &str, topic: &str) -> Row {
        let mut rows = self.rows.lock();
        let mut key = (address.to_owned(), topic.to_owned());
        if rows.len() >= ROWS_MAX && !rows.contains_key(&key) {
            key = (OTHER.to_owned(), OTHER.to_owned());
        }
        let series = || {
            Arc::new(Series {
                latency_topic: self.latency_topic(topic),
                counts: PerThread::default(),
            })
        };
        Row(Arc::clone(rows.entry(key).or_insert_with(series).counts.local()))
    }

    /// Drops the rows of all other addresses, except those that a sender still holds.
    pub fn retain(&self, is_current: impl Fn(&str) -> bool) {
        self.rows.lock().retain(|(address, _), series| {
            let stays = address == OTHER || is_current(address) || series.counts.is_in_use();
            if !stays {
                series.add_latencies_to(&mut self.topics.lock());
            }
            stays
        });
    }

    fn latency_topic(&self, topic: &str) -> String {
        let mut topics = self.topics.lock();
        if topics.len() < TOPICS_MAX {
            topics.entry(topic.to_owned()).or_default();
        }
        if topics.contains_key(topic) { topic } else { OTHER }.to_owned()
    }

    /// The DNS lookup counters.
    pub fn lookups(&self) -> Arc<Lookups> {
        Arc::clone(&self.lookups)
    }
}

impl Row {
    /// Records a one-way message of this size.
    pub fn message_sent(&self, bytes: usize) {
        self.0.messages.fetch_add(1, Relaxed);
        self.0.sizes.observe_thousandths(bytes as u64);
    }

    /// Records a request of this size, sent at `now`.
    pub fn request_sent(&self, bytes: usize, now: Instant) -> PendingRequest {
        self.0.requests.fetch_add(1, Relaxed);
        self.0.in_flight.fetch_add(1, Relaxed);
        self.0.sizes.observe_thousandths(bytes as u64);
        PendingRequest { row: Arc::clone(&self.0), started_at: now }
    }
}

impl PendingRequest {
    /// Records the request's outcome and latency.
    pub fn ended(self, outcome: Outcome, now: Instant) {
        let index = OUTCOMES.iter().position(|(known, _)| *known == outcome);
        if let Some(count) = index.and_then(|index| self.row.outcomes.get(index)) {
            count.fetch_add(1, Relaxed);
        }
        self.row.latency.observe(now.saturating_duration_since(self.started_at));
    }
}

impl Drop for PendingRequest {
    fn drop(&mut self) {
        self.row.in_flight.fetch_sub(1, Relaxed);
    }
}

impl Source for Traffic {
    fn expose(&self, out: &mut Exposition) {
        // Both locks are held together, so that a row that is being dropped counts once.
        let rows = self.rows.lock().clone();
        let mut topics = self.topics.lock().clone();
        let rows = rows.iter().map(|((address, topic), series)| {
            ([("address", address.as_str()), ("topic", topic.as_str())], series)
        });
        out.family(REQUESTS, Kind::Counter, "Number of requests sent to an address.");
        for ([address, topic], series) in rows.clone() {
            let requests = series.counts.sum(|one| &one.requests);
            let messages = series.counts.sum(|one| &one.messages);
            for (kind, count) in [("REQ_RESP", requests), ("MESSAGE", messages)] {
                if count > 0 {
                    out.sample(&[("type", kind), address, topic], count);
                }
            }
        }
        out.family(RESPONSES, Kind::Counter, "Number of responses received, by outcome.");
        for ([address, topic], series) in rows.clone() {
            for (index, (_, outcome)) in OUTCOMES.iter().enumerate() {
                let count = series.counts.sum(|one| &one.outcomes[index]);
                if count > 0 {
                    out.sample(&[address, topic, ("outcome", outcome)], count);
                }
            }
        }
        out.family(IN_FLIGHT, Kind::Gauge, "Requests that have no response yet.");
        for (labels, series) in rows.clone() {
            if series.counts.sum(|one| &one.requests) > 0 {
                out.sample(&labels, series.counts.sum(|one| &one.in_flight));
            }
        }
        out.family(SIZES, Kind::Histogram, "Size of the requests sent, in thousands of bytes.");
        for (labels, series) in rows.clone() {
            let sizes = Distribution::of(series.counts.iter().map(|one| &one.sizes));
            if let Some(sizes) = sizes.filter(|sizes| sizes.count() > 0) {
                sizes.expose(out, &labels);
            }
        }
        rows.for_each(|(_, series)| series.add_latencies_to(&mut topics));
        out.family(LATENCY, Kind::Histogram, "Time from request to response.");
        for (topic, latency) in topics.iter().filter(|(_, latency)| latency.count() > 0) {
            latency.expose(out, &[("topic", topic)]);
        }
        let lookups = &self.lookups;
        for (name, help, count) in [
            ("zeebe_dns_written_total", "DNS lookups.", &lookups.total),
            ("zeebe_dns_success_total", "Successful DNS lookups.", &lookups.succeeded),
            ("zeebe_dns_error_total", "Failed DNS lookups.", &lookups.failed),
        ] {
            out.counter(name, help, count.load(Relaxed));
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    fn text(traffic: &Traffic) -> String {
        let mut out = Exposition::default();
        traffic.expose(&mut out);
        out.finish()
    }

    #[test]
    fn counts_sum_over_threads_and_latencies_over_addresses() {
        let traffic = Traffic::default();
        let now = Instant::now();
        crate::per_thread::on_two_threads(|| {
            for address in ["a:1", "b:1"] {
                traffic.row(address, "t").request_sent(10, now).ended(Outcome::Success, now);
            }
        });
        for line in [
            format!(r#"{REQUESTS}{{type="REQ_RESP",address="a:1",topic="t"}} 2"#),
            format!(r#"{RESPONSES}{{address="b:1",topic="t",outcome="SUCCESS"}} 2"#),
            format!(r#"{SIZES}_count{{address="a:1",topic="t"}} 2"#),
            format!(r#"{LATENCY}_count{{topic="t"}} 4"#),
        ] {
            assert!(text(&traffic).lines().any(|found| found == line), "{line}");
        }
    }

    #[test]
    fn requests_are_in_flight_until_they_end_or_are_abandoned() {
        let traffic = Traffic::default();
        let row = traffic.row("b:26501", "command-api-1");
        let now = Instant::now();
        let requests: Vec<PendingRequest> = (0..4).map(|_| row.request_sent(250, now)).collect();
        row.message_sent(20);
        let at = r#"address="b:26501",topic="command-api-1""#;
        assert!(text(&traffic).contains(&format!("{IN_FLIGHT}{{{at}}} 4\n")));
        let outcomes =
            [Some(Outcome::Success), Some(Outcome::Closed), Some(Outcome::Success), None];
        for (request, outcome) in requests.into_iter().zip(outcomes) {
            match outcome {
                Some(outcome) => request.ended(outcome, now + Duration::from_millis(80)),
                None => drop(request),
            }
        }
        let closed = "io.atomix.cluster.messaging.MessagingException$ConnectionClosed";
        let text = text(&traffic);
        for line in [
            format!(r#"{REQUESTS}{{type="REQ_RESP",{at}}} 4"#),
            format!(r#"{REQUESTS}{{type="MESSAGE",{at}}} 1"#),
            format!(r#"{RESPONSES}{{{at},outcome="SUCCESS"}} 2"#),
            format!(r#"{RESPONSES}{{{at},outcome="{closed}"}} 1"#),
            format!("{IN_FLIGHT}{{{at}}} 0"),
            format!(r#"{SIZES}_bucket{{{at},le="0.1"}} 1"#),
            format!(r#"{SIZES}_bucket{{{at},le="0.25"}} 5"#),
            format!("{SIZES}_sum{{{at}}} 1.02"),
            format!(r#"{LATENCY}_bucket{{topic="command-api-1",le="0.075"}} 0"#),
            format!(r#"{LATENCY}_bucket{{topic="command-api-1",le="0.1"}} 3"#),
        ] {
            assert!(text.lines().any(|found| found == line), "{line}\nnot in\n{text}");
        }
    }

    #[test]
    fn lookups_are_counted_by_result() {
        let traffic = Traffic::default();
        [true, true, false].into_iter().for_each(|found| traffic.lookups().ended(found));
        let text = text(&traffic);
        for (name, count) in [("written", 3), ("success", 2), ("error", 1)] {
            assert!(text.contains(&format!("zeebe_dns_{name}_total {count}\n")), "{text}");
        }
    }

    #[test]
    fn the_number_of_series_is_bounded() {
        let traffic = Traffic::default();
        for number in 0..3 * ROWS_MAX {
            traffic.row(&format!("b{number}:1"), &format!("t{}", number % 500)).message_sent(1);
        }
        let series = text(&traffic).lines().filter(|line| line.starts_with(REQUESTS)).count();
        assert_eq!(series, ROWS_MAX + 1);
        let other = format!(r#"{REQUESTS}{{type="MESSAGE",address="other",topic="other"}} 2000"#);
        assert!(text(&traffic).contains(&other));
        assert!(traffic.topics.lock().len() <= TOPICS_MAX + 1);
    }

    #[test]
    fn unused_rows_of_former_addresses_are_dropped_but_their_latencies_stay() {
        let traffic = Traffic::default();
        let now = Instant::now();
        let addresses = ["current:1", "held:1", "former:1"];
        for address in addresses {
            traffic.row(address, "t").request_sent(10, now).ended(Outcome::Success, now);
        }
        let _held = traffic.row("held:1", "t");
        traffic.retain(|address| address == "current:1");
        let text = text(&traffic);
        assert_eq!(addresses.map(|address| text.contains(address)), [true, true, false]);
        assert!(text.contains(&format!(r#"{LATENCY}_count{{topic="t"}} 3"#)), "{text}");
    }
}
