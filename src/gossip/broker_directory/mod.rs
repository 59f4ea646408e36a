//! The broker directory: roles, health and addresses of brokers, built from gossip.
//!
//! The topology feeds it membership events, cluster configurations and hints from connections, and
//! publishes [`BrokerDirectory::view`] after each change. The rules are in cluster-protocol §4 and
//! §5 and command-api §6.1. It uses no IO and no clock.
//!
//! Invariants: a broker has at most one role per partition; a partition's term never decreases; a
//! broker that left the cluster leads nothing; partitions are never removed.

mod configuration;
mod partitions;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use super::io::Event;
use super::members::KnownMember;
use beegate_model::{
    BrokerId, BrokerView, ClusterView, MemberId, MemberState, MemberView, Millis, PartitionHealth,
    PartitionId, ReplicaView,
};
use beegate_wire::broker_info::{self, BrokerInfo, PropertyError};
use beegate_wire::configuration::ConfigurationError;
use beegate_wire::swim::{Address, Member};
pub use configuration::Configuration;
use partitions::Partitions;

/// A change caused by an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Change {
    /// A broker joined, and job streams must be registered with it.
    BrokerAdded(BrokerId),
    /// A broker left, which ends its job streams.
    BrokerRemoved(BrokerId),
    /// The roles, health or addresses of a known broker changed.
    BrokerChanged(BrokerId),
}

#[derive(Clone, Debug)]
struct Broker {
    id: BrokerId,
    member: MemberId,
    internal_address: Address,
    command_address: String,
    version: String,
    health: Vec<(PartitionId, PartitionHealth)>,
}

/// The brokers and partitions of one partition group.
#[derive(Debug, Default)]
pub struct BrokerDirectory {
    version: u64,
    /// The member property that holds the broker info; `None` for the default partition group.
    property: Option<String>,
    /// Cluster size, partitions and replicas; `None` until a broker or configuration was seen.
    dimensions: Option<Dimensions>,
    /// In order of discovery.
    brokers: Vec<Broker>,
    partitions: Partitions,
    configuration: Option<Arc<Configuration>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Dimensions {
    cluster_size: i32,
    partitions_count: i32,
    replication_factor: i32,
}

impl BrokerDirectory {
    /// Creates an empty directory for the default partition group.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Creates an empty directory for a non-default partition group.
    #[must_use]
    pub fn for_group(group: &str) -> Self {
        Self { property: Some(broker_info::property_of(group)), ..Self::default() }
    }

    /// Whether any broker has a replica of any partition.
    #[must_use]
    pub fn has_replicas(&self) -> bool {
        self.brokers.iter().any(|broker| !broker.health.is_empty())
    }

    /// Applies a membership event. Members without broker info are not brokers and are ignored. If
    /// the info cannot be decoded, this fails and changes nothing.
    pub fn apply(&mut self, now: Millis, event: &Event) -> Result<Vec<Change>, PropertyError> {
        let changes = match event {
            Event::MemberAdded(member) | Event::MetadataChanged(member) => {
                self.learn(now, member)?
            }
            Event::MemberRemoved(member) => self.remove_broker(member),
            // A suspect broker still gets commands.
            Event::ReachabilityChanged(_) | Event::IdentityConflict(_) => Vec::new(),
        };
        self.version += u64::from(!changes.is_empty());
        Ok(changes)
    }

    fn learn(&mut self, now: Millis, member: &Member) -> Result<Vec<Change>, PropertyError> {
        let name = self.property.as_deref().unwrap_or(broker_info::PROPERTY);
        let Some(property) = member.properties.get(name) else {
            return Ok(Vec::new());
        };
        let mut info = BrokerInfo::from_property(property)?;
        info.node_id = self.id_of(&member.id, info.node_id);
        self.dimensions.get_or_insert(Dimensions {
            cluster_size: info.cluster_size,
            partitions_count: info.partitions_count,
            replication_factor: info.replication_factor,
        });
        self.partitions.learn(now, &info);
        let broker = Broker {
            id: info.node_id,
            member: member.id.clone(),
            internal_address: member.address.clone(),
            command_address: info.command_address().unwrap_or_default().to_owned(),
            version: info.version.clone(),
            health: info.roles.iter().map(|(id, _)| (*id, info.health_of(*id))).collect(),
        };
        match self.brokers.iter_mut().find(|known| known.id == info.node_id) {
            Some(known) => {
                *known = broker;
                Ok(vec![Change::BrokerChanged(info.node_id)])
            }
            None => {
                self.brokers.push(broker);
                Ok(vec![Change::BrokerAdded(info.node_id)])
            }
        }
    }

    /// The broker id of a member: its node id, unless a broker in another zone already has that.
    fn id_of(&self, member: &MemberId, node: BrokerId) -> BrokerId {
        if let Some(known) = self.brokers.iter().find(|known| known.member == *member) {
            return known.id;
        }
        let is_free = |id: &BrokerId| self.brokers.iter().all(|known| known.id != *id);
        node.with_same_node().find(is_free).unwrap_or(node)
    }

    /// Removes a broker. Its partitions and the cluster's dimensions remain.
    fn remove_broker(&mut self, member: &Member) -> Vec<Change> {
        let Some(at) = self.brokers.iter().position(|broker| broker.member == member.id) else {
            return Vec::new();
        };
        let id = self.brokers.remove(at).id;
        self.partitions.remove_broker(id);
        vec![Change::BrokerRemoved(id)]
    }

    /// Records that a broker denied leading the partition or is unreachable, and returns whether
    /// the view changed.
    ///
    /// The partition briefly counts as leaderless, until the broker responds or leads in a higher
    /// term. A new leader announces itself within that time. The period grows up to 2 s if it keeps
    /// expiring without an update. Reports about any other leader or term are stale and ignored.
    pub fn leader_lost(
        &mut self,
        now: Millis,
        partition: PartitionId,
        broker: BrokerId,
        term: i64,
    ) -> bool {
        let changed = self.partitions.doubt(now, partition, broker, term);
        self.version += u64::from(changed);
        changed
    }

    /// Records that a broker responded as the partition's leader. Returns whether the view changed.
    pub fn leader_confirmed(
        &mut self,
        now: Millis,
        partition: PartitionId,
        broker: BrokerId,
        term: i64,
    ) -> bool {
        let changed = self.partitions.confirm(now, partition, broker, term);
        self.version += u64::from(changed);
        changed
    }

    /// When [`BrokerDirectory::handle_timeout`] is due.
    #[must_use]
    pub fn poll_timeout(&self) -> Option<Millis> {
        self.partitions.next_doubt_end()
    }

    /// Restores leaders whose doubt period has expired. Returns whether the view changed.
    pub fn handle_timeout(&mut self, now: Millis) -> bool {
        let changed = self.partitions.end_doubts(now);
        self.version += u64::from(changed);
        changed
    }

    /// The cluster configuration, once one was received.
    #[must_use]
    pub fn configuration(&self) -> Option<&Arc<Configuration>> {
        self.configuration.as_ref()
    }

    /// Merges a received configuration into ours, and returns whether ours changed. On an error,
    /// nothing changes.
    pub fn learn_configuration(&mut self, payload: &[u8]) -> Result<bool, ConfigurationError> {
        let Some(received) = Configuration::read(payload)? else { return Ok(false) };
        let merged = match &self.configuration {
            Some(ours) => ours.merge(&received)?,
            None => received,
        };
        let changed = self.configuration.as_deref() != Some(&merged);
        if changed {
            self.configure(Arc::new(merged));
        }
        Ok(changed)
    }

    /// Replaces the configuration without merging.
    pub fn configure(&mut self, configuration: Arc<Configuration>) {
        let topology = &configuration.topology;
        self.dimensions = Some(Dimensions {
            cluster_size: count(topology.cluster_size()),
            partitions_count: count(topology.partitions_count()),
            replication_factor: count(topology.replication_factor()),
        });
        self.configuration = Some(configuration);
        self.version += 1;
    }

    /// The version of the next view. It increases with each change.
    #[must_use]
    pub fn version(&self) -> u64 {
        self.version
    }

    /// Builds the view that commands are routed by. The members come from the gossip core; `own` is
    /// the local member.
    #[must_use]
    pub fn view<'a>(
        &self,
        now: Millis,
        own: Option<&Member>,
        others: impl IntoIterator<Item = &'a KnownMember>,
    ) -> ClusterView {
        let unknown = Dimensions { cluster_size: -1, partitions_count: 0, replication_factor: 0 };
        let dimensions = match self.property {
            None => self.dimensions.unwrap_or(unknown),
            Some(_) => self.derived_dimensions(),
        };
        let configuration = self.configuration.as_deref();
        let topology = configuration.map(|configuration| &configuration.topology);
        let cluster_id = topology.map(|topology| topology.cluster_id.as_str());
        let partitions = self.partitions.views();
        let announced = partitions.iter().map(|partition| partition.id);
        let own = own.map(|own| member_view(own, now));
        let others = others.into_iter().map(|KnownMember { member, last_heard, .. }| {
            member_view(member, last_heard.unwrap_or_default())
        });
        ClusterView {
            version: self.version,
            cluster_size: dimensions.cluster_size,
            partitions_count: dimensions.partitions_count,
            replication_factor: dimensions.replication_factor,
            correlation_partitions: topology.and_then(|topology| topology.correlation_partitions()),
            active_partitions: configuration.and_then(|known| known.active(announced)),
            cluster_id: cluster_id.filter(|id| !id.is_empty()).map(Arc::from),
            awaits_configuration: false,
            configured_members: topology.map(|topology| topology.member_ids()).unwrap_or_default(),
            // Configuration changes are reported only for the default group.
            configuration: configuration
                .filter(|_| self.property.is_none())
                .map(Configuration::view),
            partitions,
            brokers: self.brokers.iter().map(|broker| self.broker_view(broker)).collect(),
            members: own.into_iter().chain(others).collect(),
            index: Default::default(),
        }
    }

    /// The dimensions of a non-default group, derived from the announced replicas because newer
    /// brokers do not report them.
    fn derived_dimensions(&self) -> Dimensions {
        let partitions = self.partitions.views();
        let highest = partitions.iter().map(|partition| i32::from(partition.id.0)).max();
        let reported = self.dimensions.map_or(0, |reported| reported.partitions_count);
        let replicas = partitions.iter().map(|partition| {
            let leaders = usize::from(partition.leader.is_some());
            leaders + partition.followers.len() + partition.inactive.len()
        });
        Dimensions {
            cluster_size: count(self.brokers.len()),
            partitions_count: highest.unwrap_or(0).max(reported),
            replication_factor: count(replicas.max().unwrap_or(0)),
        }
    }

    fn broker_view(&self, broker: &Broker) -> BrokerView {
        let replicas = self.partitions.roles(broker.id).map(|(partition, role)| {
            let health = broker.health.iter().find(|(id, _)| *id == partition);
            let health = health.map_or(PartitionHealth::Unhealthy, |(_, health)| *health);
            ReplicaView { partition, role, health }
        });
        BrokerView {
            id: broker.id,
            command_address: broker.command_address.clone(),
            internal_address: broker.internal_address.to_string(),
            version: broker.version.clone(),
            replicas: replicas.collect(),
        }
    }
}

fn count(number: usize) -> i32 {
    i32::try_from(number).unwrap_or(i32::MAX)
}

fn member_view(member: &Member, last_seen: Millis) -> MemberView {
    MemberView {
        id: member.id.clone(),
        address: member.address.to_string(),
        state: member.state.unwrap_or(MemberState::Suspect),
        incarnation: member.incarnation,
        version: member.version.as_ref().map(ToString::to_string),
        is_broker: member.properties.contains_key(broker_info::PROPERTY),
        last_seen,
    }
}
