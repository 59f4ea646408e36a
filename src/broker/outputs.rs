//! Connects partitions to the cluster, to job delivery, to exporters and to search.

use std::sync::Arc;

use crate::cluster::{Node, siblings};
use crate::export::{Exporters, Subscribers};
use crate::jobs::Jobs;
use crate::partition::{PartitionOutput, RecordSink};
use crate::search::Search;
use beegate_engine::{PartitionMessage, Record, StreamId};
use beegate_model::{BrokerId, Key, PartitionId};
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
    /// The search index, if enabled.
    pub search: Option<Arc<Search>>,
}

impl RecordSink for Sinks {
    fn publish(&self, partition: PartitionId, records: Vec<Record>) {
        self.exporters.publish(partition, &records);
        self.subscribers.publish(partition, &records);
        if let Some(search) = &self.search {
            search.publish(partition, records);
        }
    }

    fn replay(
        &self,
        partition: PartitionId,
        replayed: Vec<Record>,
        full_state: &mut dyn FnMut() -> Vec<Record>,
    ) {
        self.exporters.publish(partition, &replayed);
        match &self.search {
            Some(search) if search.contains(partition) => search.replay(partition, replayed),
            Some(search) => search.publish(partition, full_state()),
            None => {}
        }
    }

    fn is_behind(&self) -> bool {
        self.exporters.is_behind() || self.search.as_ref().is_some_and(|search| search.is_behind())
    }

    fn is_exported(&self) -> bool {
        self.exporters.is_done()
    }

    fn flush(&self) {
        if let Some(search) = &self.search {
            search.flush();
        }
    }
}
