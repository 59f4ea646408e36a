//! The Topology rpc, served from the gateway's own view (command-api §6.2).

use std::collections::BTreeMap;

use crate::call::topology::{broker_id, gateway_version, zone};
use beegate_config::Compatibility;
use beegate_model::{
    BrokerView, ClusterView, PartitionHealth, PartitionId, PartitionRole, ReplicaView,
};
use beegate_proto::gateway as pb;
use pb::partition::{PartitionBrokerHealth, PartitionBrokerRole};

/// The cluster as clients see it. Never fails; it is nearly empty until a broker is known.
pub fn topology(
    view: &ClusterView,
    Compatibility { exact: is_exact }: Compatibility,
) -> pb::TopologyResponse {
    let ranks = view.partitions.iter().map(|partition| partition.id).zip(0..).collect();
    let brokers = view.brokers.iter().map(|broker| {
        let id = if is_exact { String::new() } else { broker_id(view, broker) };
        describe(&ranks, broker, id)
    });
    pb::TopologyResponse {
        brokers: brokers.collect(),
        cluster_size: view.cluster_size,
        partitions_count: view.partitions_count,
        replication_factor: view.replication_factor,
        gateway_version: gateway_version(view, is_exact).to_owned(),
        cluster_id: view.cluster_id.as_deref().filter(|_| !is_exact).unwrap_or_default().to_owned(),
    }
}

fn describe(
    ranks: &BTreeMap<PartitionId, usize>,
    broker: &BrokerView,
    id: String,
) -> pb::BrokerInfo {
    let (host, port) = split(&broker.command_address);
    // In the order in which the cluster's partitions were discovered, not in the broker's order.
    let rank = |replica: &ReplicaView| ranks.get(&replica.partition);
    let mut replicas: Vec<_> = broker.replicas.iter().filter(|one| rank(one).is_some()).collect();
    replicas.sort_unstable_by_key(|replica| rank(replica));
    pb::BrokerInfo {
        node_id: broker.id.node(),
        host,
        port,
        partitions: replicas.into_iter().filter_map(partition).collect(),
        version: broker.version.clone(),
        zone: zone(&id).to_owned(),
        broker_id: id,
    }
}

fn partition(replica: &ReplicaView) -> Option<pb::Partition> {
    let role = match replica.role {
        PartitionRole::Leader => PartitionBrokerRole::Leader,
        PartitionRole::Follower => PartitionBrokerRole::Follower,
        PartitionRole::Inactive => PartitionBrokerRole::Inactive,
        PartitionRole::Unknown(_) => return None,
    };
    let health = match replica.health {
        PartitionHealth::Healthy => PartitionBrokerHealth::Healthy,
        PartitionHealth::Dead => PartitionBrokerHealth::Dead,
        PartitionHealth::Unhealthy | PartitionHealth::Unknown(_) => {
            PartitionBrokerHealth::Unhealthy
        }
    };
    Some(pb::Partition {
        partition_id: i32::from(replica.partition.0),
        role: role as i32,
        health: health as i32,
    })
}

/// Splits at the last colon, because IPv6 addresses contain more of them.
fn split(address: &str) -> (String, i32) {
    match address.rsplit_once(':') {
        Some((host, port)) => (host.to_owned(), port.parse().unwrap_or(0)),
        None => (address.to_owned(), 0),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_topology_before_any_broker_is_known() {
        let response = topology(&ClusterView::default(), Compatibility { exact: false });
        assert_eq!(response.cluster_size, -1);
        assert_eq!((response.partitions_count, response.replication_factor), (0, 0));
        assert_eq!(response.gateway_version, "8.6.0");
    }

    #[test]
    fn partitions_come_in_cluster_order_with_the_numbers_of_the_rpc() {
        let replica = |id, role, health| ReplicaView {
            partition: PartitionId(id),
            role,
            health,
            transition: None,
        };
        let mut view = harness::views::one_broker(2, "::1:26501");
        view.partitions.reverse();
        view.brokers[0].replicas = vec![
            replica(1, PartitionRole::Follower, PartitionHealth::Dead),
            replica(2, PartitionRole::Leader, PartitionHealth::Healthy),
        ];
        let broker = &topology(&view, Compatibility { exact: false }).brokers[0];
        assert_eq!((broker.host.as_str(), broker.port), ("::1", 26501));
        let seen: Vec<_> =
            broker.partitions.iter().map(|p| (p.partition_id, p.role, p.health)).collect();
        assert_eq!(seen, [(2, 0, 0), (1, 1, 2)]);
    }
}
