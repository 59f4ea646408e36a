//! Cluster views, as gossip would build them. A test sets the fields that it is about.

use std::collections::BTreeSet;

use beegate_model::{
    BrokerId, BrokerView, ClusterView, Millis, PartitionHealth, PartitionId, PartitionRole,
    PartitionView, ReplicaView,
};

/// A cluster whose partition n is led by broker `leaders[n - 1]`. Each broker runs 8.6.0 on the
/// host `broker-ID`.
pub fn led_by(leaders: &[Option<i32>]) -> ClusterView {
    let partitions: Vec<_> = (1..).zip(leaders).map(|(id, by)| partition(id, *by)).collect();
    let ids: BTreeSet<BrokerId> = partitions.iter().filter_map(|one| one.leader).collect();
    ClusterView {
        version: 1,
        cluster_size: ids.len().max(1) as i32,
        partitions_count: partitions.len() as i32,
        replication_factor: 1,
        brokers: ids.into_iter().map(|id| broker(id, &partitions)).collect(),
        partitions,
        ..ClusterView::default()
    }
}

/// A cluster of one broker that leads all partitions, and whose internal port refuses connections.
pub fn one_broker(partitions: u16, command_address: &str) -> ClusterView {
    let mut view = led_by(&vec![Some(0); partitions.into()]);
    view.brokers[0].command_address = command_address.to_owned();
    view.brokers[0].internal_address = "127.0.0.1:1".to_owned();
    view
}

/// A partition in its first term, without followers.
pub fn partition(id: u16, leader: Option<i32>) -> PartitionView {
    PartitionView {
        id: PartitionId(id),
        leader: leader.map(BrokerId),
        term: 1,
        followers: Vec::new(),
        inactive: Vec::new(),
        leader_source: "test",
        leader_seen: Millis(1),
    }
}

fn broker(id: BrokerId, partitions: &[PartitionView]) -> BrokerView {
    let replica = |partition: &PartitionView| ReplicaView {
        partition: partition.id,
        role: PartitionRole::Leader,
        health: PartitionHealth::Healthy,
        transition: None,
    };
    BrokerView {
        id,
        command_address: format!("broker-{}:26501", id.0),
        internal_address: format!("broker-{}:26502", id.0),
        version: "8.6.0".to_owned(),
        replicas: partitions.iter().filter(|one| one.leader == Some(id)).map(replica).collect(),
    }
}
