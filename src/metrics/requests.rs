//! Commands to partitions: how many, how long, how they failed.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;

use super::histogram::Distribution;
use super::{Exposition, Histogram, Kind, Local, PerThread, Source};
use beegate_error::GatewayError;
use beegate_model::{CommandKind, ErrorCode, PartitionId};

const LATENCY: &str = "zeebe_gateway_request_latency";
const REQUESTS: &str = "zeebe_gateway_total_requests_total";
const FAILURES: &str = "zeebe_gateway_failed_requests_total";
const EJECTED: &str = "beegate_partition_ejected";
const EJECTIONS: &str = "beegate_partition_ejections_total";

/// Requests of all partitions, in the families of the JVM gateway (monitoring §4).
#[derive(Debug, Default)]
pub struct RequestMetrics {
    partitions: Mutex<BTreeMap<PartitionId, Arc<Partition>>>,
}

#[derive(Debug, Default)]
struct Partition {
    rows: PerThread<Rows>,
    /// Connections that find that the leader does not answer.
    ejected: AtomicU64,
    ejections: AtomicU64,
}

/// One for each kind of command that occurred.
#[derive(Debug)]
struct Rows([OnceLock<Box<Row>>; CommandKind::ALL.len()]);

#[derive(Debug, Default)]
struct Row {
    latency: Histogram,
    requests: AtomicU64,
    failures: Mutex<BTreeMap<&'static str, u64>>,
}

/// Requests of one partition, held by its connection.
#[derive(Clone, Debug)]
pub struct PartitionRequests {
    partition: Arc<Partition>,
    rows: Local<Rows>,
}

/// Requests of one type to one partition so far.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RequestCounts {
    /// What is asked for, as the label says it.
    pub request_type: String,
    /// How many ended.
    pub requests: u64,
    /// How many failed, by the label of the error.
    pub failures: BTreeMap<&'static str, u64>,
    /// Times of those that were answered.
    pub latency: Distribution,
}

impl RequestCounts {
    /// Adds others, whatever their type.
    pub fn add(&mut self, other: &Self) {
        self.requests += other.requests;
        for (error, count) in &other.failures {
            *self.failures.entry(error).or_default() += count;
        }
        self.latency.add(&other.latency);
    }
}

impl RequestMetrics {
    /// Where this thread counts for a partition. The numbers are kept for good.
    #[must_use]
    pub fn partition(&self, id: PartitionId) -> PartitionRequests {
        let partition = Arc::clone(self.partitions().entry(id).or_default());
        let rows = Arc::clone(
            partition.rows.local_or(|| Rows([const { OnceLock::new() }; CommandKind::ALL.len()])),
        );
        PartitionRequests { partition, rows }
    }

    /// What was counted so far, by partition and type.
    #[must_use]
    pub fn counts(&self) -> Vec<(PartitionId, Vec<RequestCounts>)> {
        let partitions = self.partitions().clone();
        partitions.into_iter().map(|(id, partition)| (id, partition.counts())).collect()
    }

    fn partitions(&self) -> MutexGuard<'_, BTreeMap<PartitionId, Arc<Partition>>> {
        self.partitions.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Partition {
    /// The sums over all threads, under the names of the JVM gateway.
    fn counts(&self) -> Vec<RequestCounts> {
        let summed = |(place, kind): (usize, &CommandKind)| {
            let rows = self.rows.iter().filter_map(|rows| rows.0[place].get());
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
            failures: self.failures.lock().unwrap_or_else(PoisonError::into_inner).clone(),
            latency: self.latency.distribution(),
        }
    }
}

impl PartitionRequests {
    /// Counts the end of an attempt to have a command executed. A rejection is an answer; what was
    /// refused as overloaded does not count at all, as with the JVM gateway.
    pub fn ended(&self, kind: CommandKind, took: Duration, error: Option<&GatewayError>) {
        // Kinds with one value type and intent share a series, at the place of the first of them.
        let label = |kind: &CommandKind| (kind.value_type(), kind.intent());
        let same = |other: &CommandKind| label(other) == label(&kind);
        let place = CommandKind::ALL.iter().position(same).unwrap_or(0);
        let Some(row) = self.rows.0.get(place) else { return };
        let row = row.get_or_init(Box::default);
        match error {
            None | Some(GatewayError::Rejected { .. }) => row.latency.observe(took),
            Some(error) => {
                let Some(label) = failure_label(error) else { return };
                let mut failures = row.failures.lock().unwrap_or_else(PoisonError::into_inner);
                *failures.entry(label).or_default() += 1;
            }
        }
        row.requests.fetch_add(1, Relaxed);
    }

    /// Notes that over one more connection round robin passes the partition over, because its leader does
    /// not answer, or over one less.
    pub fn set_ejected(&self, ejected: bool) {
        let Partition { ejected: connections, ejections, .. } = &*self.partition;
        if !ejected {
            connections.fetch_sub(1, Relaxed);
        } else if connections.fetch_add(1, Relaxed) == 0 {
            ejections.fetch_add(1, Relaxed);
        }
    }
}

/// Sees each series with its labels.
type Visit<'a> = dyn FnMut(&[(&str, &str)], &RequestCounts) + 'a;

impl Source for RequestMetrics {
    fn expose(&self, out: &mut Exposition) {
        let (counts, partitions) = (self.counts(), self.partitions().clone());
        let each = |visit: &mut Visit<'_>| {
            for (id, rows) in &counts {
                let id = id.to_string();
                for row in rows {
                    visit(&[("partition", &id), ("requestType", &row.request_type)], row);
                }
            }
        };
        out.family(LATENCY, Kind::Histogram, "Latency of round-trip from gateway to broker");
        each(&mut |labels, row| row.latency.expose(out, LATENCY, labels));
        out.family(REQUESTS, Kind::Counter, "Number of requests");
        each(&mut |labels, row| out.sample(REQUESTS, labels, row.requests));
        out.family(FAILURES, Kind::Counter, "Number of failed requests");
        each(&mut |labels, row| {
            for (error, count) in &row.failures {
                out.sample(FAILURES, &[labels, &[("error", *error)]].concat(), count);
            }
        });
        out.family(EJECTED, Kind::Gauge, "Whether round robin passes over a partition.");
        for (id, requests) in &partitions {
            let ejected = u8::from(requests.ejected.load(Relaxed) > 0);
            out.sample(EJECTED, &[("partition", &id.to_string())], ejected);
        }
        out.family(EJECTIONS, Kind::Counter, "How often a partition's leader ceased to answer.");
        for (id, requests) in &partitions {
            let ejections = requests.ejections.load(Relaxed);
            out.sample(EJECTIONS, &[("partition", &id.to_string())], ejections);
        }
    }
}

/// Value of the label `error`; nothing for what the JVM gateway does not count.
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
    fn what_threads_count_is_one_series() {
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
        let took = Duration::from_millis(7);
        partition.ended(CommandKind::CompleteJob, took, None);
        let timeout = GatewayError::Timeout { cause: String::new() };
        partition.ended(CommandKind::FailJob, took, Some(&timeout));
        let code = ErrorCode::ResourceExhausted;
        let exhausted = GatewayError::Broker { code, message: String::new() };
        partition.ended(CommandKind::FailJob, took, Some(&exhausted));
        // Two connections lose it, one after the other, both find it again, and one loses it once more.
        let changes = [true, true, false, false, true];
        changes.into_iter().for_each(|ejected| partition.set_ejected(ejected));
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
            "beegate_partition_ejected{partition=\"2\"} 1",
            "beegate_partition_ejections_total{partition=\"2\"} 2",
            "zeebe_gateway_total_requests_total{partition=\"2\",requestType=\"JOB#COMPLETE\"} 1",
            "zeebe_gateway_failed_requests_total\
             {partition=\"2\",requestType=\"JOB#FAIL\",error=\"TIMEOUT\"} 1",
            "zeebe_gateway_request_latency_count{partition=\"2\",requestType=\"JOB#COMPLETE\"} 1",
        ] {
            assert!(text.lines().any(|found| found == line), "{line}\nnot in\n{text}");
        }
    }
}
