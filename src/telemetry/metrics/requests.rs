//! Counts, latencies and failures of commands, by partition.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use parking_lot::Mutex;

use super::histogram::{Distribution, Histogram};
use super::per_thread::{Local, PerThread};
use super::text::{Exposition, Kind, Source};
use beegate_error::GatewayError;
use beegate_model::{CommandKind, ErrorCode, PartitionId};

/// Requests of all partitions, in the families of the JVM gateway (monitoring §4).
#[derive(Debug, Default)]
pub struct RequestMetrics {
    partitions: Mutex<BTreeMap<PartitionId, Arc<Partition>>>,
}

#[derive(Debug, Default)]
struct Partition {
    rows: PerThread<Rows>,
}

/// One row for each kind of command that occurred.
#[derive(Debug)]
struct Rows([OnceLock<Box<Row>>; CommandKind::ALL.len()]);

#[derive(Debug, Default)]
struct Row {
    latency: Histogram,
    requests: AtomicU64,
    failures: Mutex<BTreeMap<&'static str, u64>>,
}

/// The counters of one partition, held by its leader connection.
#[derive(Clone, Debug)]
pub struct PartitionRequests {
    rows: Local<Rows>,
}

/// A snapshot of the requests of one type to one partition.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RequestCounts {
    /// The value of the `requestType` label.
    pub request_type: String,
    /// The number of finished requests.
    pub requests: u64,
    /// The number of failed requests, by error label.
    pub failures: BTreeMap<&'static str, u64>,
    /// Latencies of the requests that got a response.
    pub latency: Distribution,
}

impl RequestCounts {
    /// Adds other counts, regardless of their type.
    pub fn add(&mut self, other: &Self) {
        self.requests += other.requests;
        for (error, count) in &other.failures {
            *self.failures.entry(error).or_default() += count;
        }
        self.latency.add(&other.latency);
    }
}

impl RequestMetrics {
    /// This thread's counters for a partition. They are never removed.
    pub fn partition(&self, id: PartitionId) -> PartitionRequests {
        let partition = Arc::clone(self.partitions.lock().entry(id).or_default());
        let rows = Arc::clone(
            partition.rows.local_or(|| Rows([const { OnceLock::new() }; CommandKind::ALL.len()])),
        );
        PartitionRequests { rows }
    }

    /// A snapshot by partition and request type.
    pub fn counts(&self) -> Vec<(PartitionId, Vec<RequestCounts>)> {
        let partitions = self.partitions.lock().clone();
        partitions.into_iter().map(|(id, partition)| (id, partition.counts())).collect()
    }
}

impl Partition {
    /// The sums over all threads, under the names of the JVM gateway.
    fn counts(&self) -> Vec<RequestCounts> {
        let summed = |(index, kind): (usize, &CommandKind)| {
            let rows = self.rows.iter().filter_map(|rows| rows.0[index].get());
            let mut all = None;
            for row in rows {
                all.get_or_insert_with(RequestCounts::default).add(&row.counts());
            }
            let request_type = || format!("{}#{}", kind.value_type().name(), kind.intent_name());
            all.map(|all| RequestCounts { request_type: request_type(), ..all })
        };
        CommandKind::ALL.iter().enumerate().filter_map(summed).collect()
    }
}

impl Row {
    fn counts(&self) -> RequestCounts {
        RequestCounts {
            request_type: String::new(),
            requests: self.requests.load(Relaxed),
            failures: self.failures.lock().clone(),
            latency: self.latency.distribution(),
        }
    }
}

impl PartitionRequests {
    /// Records one attempt to execute a command. A rejection counts as a response. As in the JVM
    /// gateway, an attempt that was refused because of overload is not counted at all.
    pub fn ended(&self, kind: CommandKind, latency: Duration, error: Option<&GatewayError>) {
        // Kinds with the same value type and intent share the series of the first of them.
        let label = |kind: &CommandKind| (kind.value_type(), kind.intent());
        let same = |other: &CommandKind| label(other) == label(&kind);
        let index = CommandKind::ALL.iter().position(same).unwrap_or(0);
        let Some(row) = self.rows.0.get(index) else { return };
        let row = row.get_or_init(Box::default);
        match error {
            None | Some(GatewayError::Rejected { .. }) => row.latency.observe(latency),
            Some(error) => {
                let Some(label) = failure_label(error) else { return };
                let mut failures = row.failures.lock();
                *failures.entry(label).or_default() += 1;
            }
        }
        row.requests.fetch_add(1, Relaxed);
    }
}

/// A visitor of each series and its labels.
type Visit<'a> = dyn FnMut(&[(&str, &str)], &RequestCounts) + 'a;

impl Source for RequestMetrics {
    fn expose(&self, out: &mut Exposition) {
        let counts = self.counts();
        let each = |visit: &mut Visit<'_>| {
            for (id, rows) in &counts {
                let id = id.to_string();
                for row in rows {
                    visit(&[("partition", &id), ("requestType", &row.request_type)], row);
                }
            }
        };
        let help = "Latency of round-trip from gateway to broker";
        out.family("zeebe_gateway_request_latency_seconds", Kind::Histogram, help);
        each(&mut |labels, row| row.latency.expose(out, labels));
        out.family("zeebe_gateway_total_requests_total", Kind::Counter, "Number of requests");
        each(&mut |labels, row| out.sample(labels, row.requests));
        let help = "Number of failed requests";
        out.family("zeebe_gateway_failed_requests_total", Kind::Counter, help);
        each(&mut |labels, row| {
            for (error, count) in &row.failures {
                out.sample(&[labels, &[("error", *error)]].concat(), count);
            }
        });
    }
}

/// The value of the label `error`; `None` for errors that the JVM gateway does not count.
fn failure_label(error: &GatewayError) -> Option<&'static str> {
    match error {
        GatewayError::Broker { code: ErrorCode::ResourceExhausted, .. }
        | GatewayError::Overloaded { .. } => None,
        GatewayError::Broker { code, .. } => Some(code.name()),
        GatewayError::Timeout { .. } => Some("TIMEOUT"),
        GatewayError::PartitionNotFound(_) => Some("PARTITION_NOT_FOUND"),
        GatewayError::PartitionInactive(_) => Some("PARTITION_INACTIVE"),
        GatewayError::NoTopology | GatewayError::NoPartitionForMessage { .. } => {
            Some("NO_TOPOLOGY")
        }
        _ => Some("UNKNOWN"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::per_thread::on_two_threads;

    #[test]
    fn counts_of_all_threads_form_one_series() {
        let metrics = RequestMetrics::default();
        on_two_threads(|| {
            let partition = metrics.partition(PartitionId(1));
            partition.ended(CommandKind::CompleteJob, Duration::ZERO, None);
            partition.ended(
                CommandKind::CompleteJob,
                Duration::ZERO,
                Some(&GatewayError::NoTopology),
            );
        });
        let [all] = &metrics.counts()[0].1[..] else { panic!("not one series") };
        assert_eq!((all.requests, all.latency.count(), all.failures["NO_TOPOLOGY"]), (4, 2, 2));
    }

    #[test]
    fn names_and_labels_are_those_of_the_jvm_gateway() {
        let metrics = RequestMetrics::default();
        let partition = metrics.partition(PartitionId(2));
        let latency = Duration::from_millis(7);
        partition.ended(CommandKind::CompleteJob, latency, None);
        let timeout = GatewayError::Timeout { cause: String::new() };
        partition.ended(CommandKind::FailJob, latency, Some(&timeout));
        let code = ErrorCode::ResourceExhausted;
        let exhausted = GatewayError::Broker { code, message: String::new() };
        partition.ended(CommandKind::FailJob, latency, Some(&exhausted));
        let counts = metrics.counts();
        assert_eq!((counts.len(), counts[0].0, counts[0].1.len()), (1, PartitionId(2), 2));
        let mut all = RequestCounts::default();
        for row in &counts[0].1 {
            assert!(row.request_type.starts_with("JOB#"), "{}", row.request_type);
            all.add(row);
        }
        assert_eq!((all.requests, all.latency.count()), (2, 1));
        assert_eq!(all.failures, BTreeMap::from([("TIMEOUT", 1)]));
        let mut out = Exposition::default();
        metrics.expose(&mut out);
        let text = out.finish();
        for line in [
            "zeebe_gateway_total_requests_total{partition=\"2\",requestType=\"JOB#COMPLETE\"} 1",
            "zeebe_gateway_failed_requests_total\
             {partition=\"2\",requestType=\"JOB#FAIL\",error=\"TIMEOUT\"} 1",
            "zeebe_gateway_request_latency_seconds_count\
             {partition=\"2\",requestType=\"JOB#COMPLETE\"} 1",
        ] {
            assert!(text.lines().any(|found| found == line), "{line}\nnot in\n{text}");
        }
    }
}
