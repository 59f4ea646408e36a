//! The cluster configuration that brokers share, and requests to change it (cluster-protocol §5).
//!
//! The messages are generated from `proto/cluster.proto`. This module adds the two rules that all
//! receivers must apply identically: which payloads are rejected, and how configurations merge.

use std::collections::BTreeMap;

use prost::Message as _;

use beegate_model::{DEFAULT_PHYSICAL_TENANT, MemberId, PartitionId};

use super::varint::read_u64;

#[allow(missing_docs, clippy::large_enum_variant, reason = "generated from proto/cluster.proto")]
mod generated {
    include!("proto/generated/cluster_configuration.rs");
}

pub use generated::*;

/// Subject on which a broker sends its configuration and requests the receiver's.
pub const SYNC_SUBJECT: &str = "cluster-topology-sync";
/// Subject of the one-way message with which a member publishes a changed configuration.
pub const GOSSIP_SUBJECT: &str = "cluster-topology-gossip";

/// The [`GroupMember::mode`] of a broker in the recovery mode.
const MODE_RECOVERING: i32 = 2;
/// Maximum number of decoded groups, each of which gets a copy of the members.
const GROUPS_MAX: usize = 256;

/// Subjects of management requests (cluster-protocol §5.4).
pub mod subject {
    /// Requests the configuration; no payload.
    pub const QUERY: &str = "topology-query";
    /// [`super::MembersRequest`].
    pub const MEMBER_ADD: &str = "topology-member-add";
    /// [`super::MembersRequest`].
    pub const MEMBER_REMOVE: &str = "topology-member-remove";
    /// [`super::MemberScaleRequest`].
    pub const MEMBER_SCALE: &str = "topology-member-scale";
    /// [`super::MemberScaleRequest`].
    pub const FORCE_SCALE_DOWN: &str = "topology-force-scale-down";
    /// [`super::JoinPartitionRequest`].
    pub const PARTITION_JOIN: &str = "topology-partition-join";
    /// [`super::LeavePartitionRequest`].
    pub const PARTITION_LEAVE: &str = "topology-partition-leave";
    /// [`super::MembersRequest`].
    pub const PARTITION_REASSIGN: &str = "topology-partition-reassign";
    /// [`super::CancelChangeRequest`].
    pub const CHANGE_CANCEL: &str = "topology-change-cancel";
    /// [`super::ClusterScaleRequest`].
    pub const CLUSTER_SCALE: &str = "topology-cluster-scale";
    /// [`super::ClusterPatchRequest`].
    pub const CLUSTER_PATCH: &str = "topology-cluster-patch";
    /// [`super::ForceRemoveRequest`].
    pub const BROKER_FORCE_REMOVE: &str = "topology-broker-force-remove";
    /// [`super::DisableExporterRequest`].
    pub const EXPORTER_DISABLE: &str = "topology-exporter-disable";
    /// [`super::EnableExporterRequest`].
    pub const EXPORTER_ENABLE: &str = "topology-exporter-enable";
    /// [`super::ExportingRequest`].
    pub const EXPORTING: &str = "topology-exporting-state-change";
}

/// The reason a received configuration is rejected. The current one stays in effect.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
pub enum ConfigurationError {
    /// Not protobuf of the expected shape.
    #[error("cluster configuration cannot be read: {0}")]
    Malformed(#[from] prost::DecodeError),
    /// The list of partitions ends within a number.
    #[error("cluster configuration has a broken list of partitions")]
    PartitionList,
}

/// The partitions that accept commands without a key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RequestPartitions {
    /// An explicit list, as brokers up to 8.7 send it.
    Listed(Vec<i32>),
    /// All partitions up to a count, or a subset while the count changes.
    Described(request_handling::Strategy),
}

impl RequestPartitions {
    /// Whether the partition accepts such commands.
    pub fn accepts(&self, partition: PartitionId) -> bool {
        use request_handling::Strategy;

        let id = i32::from(partition.0);
        match self {
            Self::Listed(partitions) => partitions.contains(&id),
            Self::Described(Strategy::AllPartitions(all)) => id <= all.partition_count,
            Self::Described(Strategy::ActivePartitions(some)) => {
                let active = id <= some.base_partition_count
                    || some.additional_active_partitions.contains(&id);
                active && !some.inactive_partitions.contains(&id)
            }
        }
    }
}

impl RoutingState {
    /// The partitions that accept commands without a key, or `None` if the state names none.
    ///
    /// # Errors
    /// [`ConfigurationError::PartitionList`].
    pub fn requests(&self) -> Result<Option<RequestPartitions>, ConfigurationError> {
        let bytes = &*self.active_partitions;
        let pre_release =
            || RequestHandling::decode(bytes).ok().filter(|h| h.encode_to_vec() == bytes);
        let handling = self.request_handling.clone().or_else(pre_release);
        if let Some(strategy) = handling.and_then(|handling| handling.strategy) {
            return Ok(Some(RequestPartitions::Described(strategy)));
        }
        let listed = partition_list(bytes)?;
        Ok((!listed.is_empty()).then_some(RequestPartitions::Listed(listed)))
    }
}

/// Reads a packed list of `sint32`.
fn partition_list(mut bytes: &[u8]) -> Result<Vec<i32>, ConfigurationError> {
    let mut list = Vec::new();
    while !bytes.is_empty() {
        let (value, size) = read_u64(bytes).ok_or(ConfigurationError::PartitionList)?;
        let value = value as u32; // as protobuf reads a 32-bit number
        list.push((value >> 1) as i32 ^ -((value & 1) as i32));
        bytes = &bytes[size..];
    }
    Ok(list)
}

/// Encodes a configuration. The payload is empty for `None`.
pub fn encode(topology: Option<&ClusterTopology>) -> Vec<u8> {
    GossipState { cluster_topology: topology.cloned(), ..Default::default() }.encode_to_vec()
}

/// Decodes the configuration of the default partition group, or `None` if the sender has none.
/// Unknown fields are skipped.
pub fn decode(payload: &[u8]) -> Result<Option<ClusterTopology>, ConfigurationError> {
    let state = GossipState::decode(payload)?;
    match state.cluster_topology {
        Some(topology) => Ok(Some(topology)),
        None => Ok(default_group(GroupedConfiguration::decode(&*state.grouped)?)),
    }
}

/// The configuration of a non-default partition group.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct GroupTopology {
    /// Its brokers, partitions and routing.
    pub topology: ClusterTopology,
    /// Whether it is in service.
    pub availability: Availability,
}

/// The non-default partition groups by name.
pub type GroupTopologies = BTreeMap<String, GroupTopology>;

/// Decodes the non-default partition groups. Brokers before 8.10 have none.
pub fn decode_groups(payload: &[u8]) -> Result<GroupTopologies, ConfigurationError> {
    let grouped = GroupedConfiguration::decode(&*GossipState::decode(payload)?.grouped)?;
    let global = grouped.global.unwrap_or_default();
    let topology = |group: GroupConfiguration| GroupTopology {
        availability: group.availability.unwrap_or_default(),
        // A sum increases when either part changes.
        topology: topology_of(global.clone(), group, i64::saturating_add),
    };
    let others = grouped.groups.into_iter().filter(|(name, _)| name != DEFAULT_PHYSICAL_TENANT);
    Ok(others.take(GROUPS_MAX).map(|(name, group)| (name, topology(group))).collect())
}

/// The default group, for brokers that no longer write the format of 8.9. Brokers of 8.10 write the
/// greater of its two versions there, and a sum would make their configuration look older.
fn default_group(mut grouped: GroupedConfiguration) -> Option<ClusterTopology> {
    Some(topology_of(grouped.global?, grouped.groups.remove(DEFAULT_PHYSICAL_TENANT)?, i64::max))
}

/// A group in the format of 8.9, in which `combine` makes one version of the global one and its own.
fn topology_of(
    global: GlobalConfiguration,
    group: GroupConfiguration,
    combine: fn(i64, i64) -> i64,
) -> ClusterTopology {
    let mut members = global.members;
    for (id, replicas) in group.members {
        if let Some(member) = members.get_mut(&id) {
            member.version = combine(member.version, replicas.version);
            member.partitions = replicas.partitions;
            if replicas.mode == MODE_RECOVERING && member.state() == State::Active {
                member.set_state(State::Recovering);
            }
        }
    }
    ClusterTopology {
        version: combine(global.version, group.version),
        members,
        routing_state: group.routing_state,
        cluster_id: global.cluster_id,
        incarnation: group.incarnation,
        ..ClusterTopology::default()
    }
}

impl ClusterTopology {
    /// The newer of two configurations, or their combination if both derive from the same version
    /// (cluster-protocol §5.2). In 8.10 a member or a plan can change without a new version, so
    /// `other`, which arrived later, wins a tie.
    pub fn merge(&self, other: &Self) -> Self {
        if self.version != other.version {
            let newer = if other.version > self.version { other } else { self };
            return newer.clone();
        }
        let mut merged = self.clone();
        for (id, theirs) in &other.members {
            if self.members.get(id).is_none_or(|ours| ours.version <= theirs.version) {
                merged.members.insert(id.clone(), theirs.clone());
            }
        }
        let plan_version = |plan: &Option<ClusterChangePlan>| plan.as_ref().map(|p| p.version);
        if plan_version(&other.current_change) >= plan_version(&self.current_change) {
            merged.current_change.clone_from(&other.current_change);
        }
        let routing_version = |routing: &Option<RoutingState>| routing.as_ref().map(|r| r.version);
        if routing_version(&other.routing_state) > routing_version(&self.routing_state) {
            merged.routing_state.clone_from(&other.routing_state);
        }
        if merged.cluster_id.is_empty() {
            merged.cluster_id.clone_from(&other.cluster_id);
        }
        merged.incarnation = self.incarnation.max(other.incarnation);
        merged
    }

    /// Number of brokers that belong to the cluster (cluster-protocol §5.1).
    pub fn cluster_size(&self) -> usize {
        let gone = [State::Left as i32, State::Unknown as i32];
        self.members.values().filter(|member| !gone.contains(&member.state)).count()
    }

    /// Number of replicas of each partition, by partition id.
    fn replicas(&self) -> BTreeMap<i32, usize> {
        let mut replicas = BTreeMap::new();
        for id in self.members.values().flat_map(|member| member.partitions.keys()) {
            *replicas.entry(*id).or_insert(0) += 1;
        }
        replicas
    }

    /// Number of distinct partitions.
    pub fn partitions_count(&self) -> usize {
        self.replicas().len()
    }

    /// The smallest replica count of any partition; 0 without partitions.
    pub fn replication_factor(&self) -> usize {
        self.replicas().into_values().min().unwrap_or(0)
    }

    /// Partition count of the correlation-key hash, when the configuration names one.
    pub fn correlation_partitions(&self) -> Option<u32> {
        let correlation = self.routing_state.as_ref()?.message_correlation.as_ref()?;
        match correlation.correlation.as_ref()? {
            message_correlation::Correlation::HashMod(hash_mod) => {
                u32::try_from(hash_mod.partition_count).ok().filter(|count| *count > 0)
            }
        }
    }

    /// The member ids in lexicographic order.
    pub fn member_ids(&self) -> Vec<MemberId> {
        self.members.keys().map(|id| MemberId::new(id.as_str())).collect()
    }
}
