//! A model of a Zeebe cluster: what its brokers announce, and the configuration that they report.

use std::collections::{BTreeMap, BTreeSet};

use beegate_model::{BrokerId, PartitionHealth, PartitionId, PartitionRole};
use beegate_wire::broker_info::{BrokerInfo, COMMAND_API};
use beegate_wire::configuration::{
    AllPartitions, ClusterTopology, GlobalConfiguration, GossipState, GroupConfiguration,
    GroupMember, GroupedConfiguration, HashMod, MemberState, MessageCorrelation, PartitionState,
    RequestHandling, RoutingState, State, message_correlation, request_handling,
};
use beegate_wire::swim::Address;
use prost::Message as _;

/// A physical tenant with the same brokers and partitions as the default one.
pub const TENANT: &str = "billing";

/// The true state. Every member replicates every partition.
#[derive(Clone, Debug, Default)]
pub struct Cluster {
    /// Empty before 8.8.
    pub id: String,
    pub version: i64,
    pub incarnation: i64,
    pub patch: u32,
    pub members: BTreeSet<usize>,
    pub partitions: u16,
    /// The partitions that messages are hashed over. Scaling does not change them.
    pub hashed: u16,
    pub term: i64,
    pub leaders: BTreeMap<PartitionId, usize>,
    /// Whether its partitions are inactive.
    pub is_recovering: bool,
}

impl Cluster {
    pub fn partition_ids(&self) -> impl Iterator<Item = PartitionId> + use<> {
        (1..=self.partitions).map(PartitionId)
    }

    pub fn announcement(&self, node: usize, address: &Address) -> String {
        let replicas = || self.partition_ids().filter(|_| self.members.contains(&node));
        let leads = |id: &PartitionId| !self.is_recovering && self.leaders.get(id) == Some(&node);
        let role = |id| match leads(&id) {
            true => (id, PartitionRole::Leader),
            false if self.is_recovering => (id, PartitionRole::Inactive),
            false => (id, PartitionRole::Follower),
        };
        let info = BrokerInfo {
            node_id: BrokerId(node as i32),
            partitions_count: self.partitions.into(),
            cluster_size: self.members.len() as i32,
            replication_factor: self.members.len() as i32,
            addresses: vec![(COMMAND_API.to_owned(), address.to_string())],
            roles: replicas().map(role).collect(),
            leader_terms: replicas().filter(leads).map(|id| (id, self.term)).collect(),
            version: format!("8.9.{}", self.patch),
            health: replicas().map(|id| (id, PartitionHealth::Healthy)).collect(),
        };
        info.to_property().unwrap()
    }

    /// The configuration of both physical tenants, as a broker sends it.
    pub fn payload(&self) -> Vec<u8> {
        let default = self.configuration();
        let ClusterTopology {
            version, mut members, routing_state, cluster_id, incarnation, ..
        } = default.clone();
        let mut group =
            GroupConfiguration { version, incarnation, routing_state, ..Default::default() };
        for (id, member) in &mut members {
            let partitions = std::mem::take(&mut member.partitions);
            group.members.insert(id.clone(), GroupMember { partitions, ..Default::default() });
        }
        let global = Some(GlobalConfiguration { version: 0, cluster_id, members });
        let grouped = GroupedConfiguration { global, groups: [(TENANT.to_owned(), group)].into() };
        GossipState { cluster_topology: Some(default), grouped: grouped.encode_to_vec() }
            .encode_to_vec()
    }

    fn configuration(&self) -> ClusterTopology {
        let replicas = self.partition_ids().map(|id| (id.0.into(), PartitionState::default()));
        let member = MemberState {
            state: State::Active.into(),
            partitions: replicas.collect(),
            ..MemberState::default()
        };
        let all = AllPartitions { partition_count: self.partitions.max(self.hashed).into() };
        let strategy = Some(request_handling::Strategy::AllPartitions(all));
        let hash = HashMod { partition_count: self.hashed.into() };
        let correlation = Some(message_correlation::Correlation::HashMod(hash));
        ClusterTopology {
            version: self.version,
            members: self.members.iter().map(|node| (node.to_string(), member.clone())).collect(),
            routing_state: Some(RoutingState {
                version: self.version,
                request_handling: Some(RequestHandling { strategy }),
                message_correlation: Some(MessageCorrelation { correlation }),
                ..RoutingState::default()
            }),
            cluster_id: self.id.clone(),
            incarnation: self.incarnation,
            ..ClusterTopology::default()
        }
    }
}
