//! Connects partitions to the cluster, to job delivery, to exporters and to search.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, PoisonError};

use futures::future::{BoxFuture, try_join_all};

use crate::cluster::{Node, siblings};
use crate::export::{Exporters, Subscribers};
use crate::jobs::Jobs;
use crate::limits::Limits;
use crate::partition::{Partition, PartitionOutput, RecordSink};
use crate::search::Search;
use beegate_engine::{Change, PartitionMessage, Record, StreamId};
use beegate_model::{BrokerId, Key, PartitionId, event};
use beegate_runtime::task;
use beegate_wire::record::JobRecord;

/// Sends the output of partitions to other partitions, brokers and gateways.
pub struct ClusterOutput {
    /// This broker.
    pub node: Arc<Node>,
    /// Delivers jobs to gateways.
    pub jobs: Arc<Jobs>,
}

impl PartitionOutput for ClusterOutput {
    fn send_message(&self, from: PartitionId, to: PartitionId, message: PartitionMessage) {
        siblings::deliver(&self.node, from, to, message);
    }

    fn jobs_available(&self, job_type: &str) {
        self.jobs.available(job_type);
    }

    fn push_job(&self, from: PartitionId, stream: StreamId, key: Key, job: Box<JobRecord>) {
        self.jobs.push(from, stream, key, job);
    }

    fn status_changed(&self) {
        self.node.announce();
        // Idle partitions share the cause, such as an exporter that is behind.
        self.node.partitions.iter().for_each(Partition::wake);
    }

    fn handed_over(&self, partition: PartitionId, to: BrokerId) {
        task::spawn(siblings::notify_leader(Arc::clone(&self.node), partition, to));
    }
}

/// All consumers of records.
#[derive(Debug)]
pub struct Sinks {
    /// The exporters of `broker.export_to`.
    pub exporters: Exporters,
    /// Readers of the live event stream.
    pub subscribers: Subscribers,
    /// Readers of the incidents in that stream.
    pub incident_subscribers: Subscribers,
    /// The search index, if enabled.
    pub search: Option<Arc<Search>>,
    /// Whether the logs must keep all events for a search database that this broker does not open.
    pub has_closed_search: bool,
    /// The limits on what waits for one consumer.
    pub limits: Limits,
    /// The definitions and expressions whose missed object is in the log.
    pub warned: Mutex<BTreeSet<(Key, String)>>,
}

impl Sinks {
    /// Logs once for each expression of a definition that a list has missed an equal object.
    fn warn_of_missed_object(&self, record: &Record) {
        let Change::NullEvaluated { element_ref, expression, trace, .. } = &record.change else {
            return;
        };
        let Some(cause) = trace.warnings.iter().find(|it| it.starts_with("[OBJECT_NOT_FOUND]"))
        else {
            return;
        };
        let definition = &element_ref.definition;
        let place = (definition.key, expression.text().to_owned());
        if self.warned.lock().unwrap_or_else(PoisonError::into_inner).insert(place) {
            event!(
                Warn,
                "object_not_found",
                process = escaped(definition.process_id()),
                expression = escaped(expression.text()),
                cause = quoted(cause)
            );
        }
    }
}

impl RecordSink for Sinks {
    fn publish(&self, partition: PartitionId, records: Vec<Record>) {
        self.exporters.publish(partition, &records);
        self.subscribers.publish(partition, &records);
        records.iter().for_each(|record| self.warn_of_missed_object(record));
        let is_incident = |record: &&Record| matches!(record.change, Change::Incident { .. });
        self.incident_subscribers.publish(partition, records.iter().filter(is_incident));
        if let Some(search) = &self.search {
            search.publish(partition, records);
        }
    }

    /// The live streams got these records from the previous leader.
    fn catch_up(&self, partition: PartitionId, records: &[Record]) {
        self.exporters.publish(partition, records);
    }

    fn needs_details(&self) -> bool {
        !self.exporters.is_empty() || !self.subscribers.is_empty()
    }

    fn checkpoint(&self, partition: PartitionId, position: u64) -> BoxFuture<'static, bool> {
        if self.has_closed_search {
            return Box::pin(std::future::pending());
        }
        let mut consumers = self.exporters.checkpoint(partition, position);
        consumers.extend(self.search.iter().map(|search| search.checkpoint(partition, position)));
        Box::pin(async { try_join_all(consumers).await.is_ok() })
    }

    /// Search catches up within moments, unless it cannot write. Held records do not count.
    fn is_behind(&self) -> bool {
        self.search.as_ref().is_some_and(|search| {
            let backlog = search.backlog();
            let is_long = backlog.records() > self.limits.unindexed;
            (is_long || backlog.exceeded(&self.limits).is_some()) && search.failure().is_none()
        })
    }

    fn refusal(&self) -> Option<String> {
        let of_feed = || self.search.as_ref()?.feed.refusal();
        self.exporters.refusal(&self.limits).or_else(of_feed).or_else(|| {
            let search = self.search.as_ref()?;
            let limit = search.backlog().exceeded(&self.limits)?;
            let cause = search.failure()?;
            Some(format!("more than {limit} wait for the search database: {cause}"))
        })
    }
}
