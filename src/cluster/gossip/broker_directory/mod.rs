//! The broker directory: roles, health and addresses of brokers, built from gossip.
//!
//! The topology feeds it membership events, cluster configurations and hints from connections, and
//! publishes [`BrokerDirectory::view`] after each change. The rules are in cluster-protocol §4 and
//! §5 and command-api §6.1. It uses no IO and no clock.
//!
//! Invariants: a broker has at most one role per partition; roles depend only on what the present
//! members announce; a broker that left the cluster leads nothing.

mod configuration;
mod configuring;
mod partitions;
mod sync;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::Arc;

use super::io::Event;
use super::members::KnownMember;
use beegate_model::{
    BrokerId, BrokerView, ClusterView, MemberId, MemberState, MemberView, Millis, PartitionHealth,
    PartitionId, PartitionRole, ReplicaView,
};
use beegate_wire::broker_info::{self, BrokerInfo, PropertyError};
use beegate_wire::swim::{Address, Member};
pub use configuration::Configuration;
use partitions::Partitions;
pub use sync::SyncReply;
use sync::SyncSchedule;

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
    /// The partitions that it leads or follows.
    running: Vec<PartitionId>,
    dimensions: Dimensions,
}

/// The brokers and partitions of one physical tenant.
#[derive(Debug, Default)]
pub struct BrokerDirectory {
    version: u64,
    /// The member property that holds the broker info; `None` for the default physical tenant.
    property: Option<String>,
    /// Cluster size, partitions and replicas; `None` until a broker or configuration was seen.
    dimensions: Option<Dimensions>,
    brokers: BTreeMap<BrokerId, Broker>,
    /// See [`ClusterView::last_version`].
    last_version: Option<String>,
    partitions: Partitions,
    configuration: Option<Arc<Configuration>>,
    /// Whether a leader has turned out to be too old to have a configuration.
    lacks_configuration: bool,
    /// Only the default physical tenant requests the configuration, which includes the other
    /// physical tenants.
    sync: SyncSchedule,
    replaced_at: Option<Millis>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Dimensions {
    cluster_size: i32,
    partitions_count: i32,
    replication_factor: i32,
}

impl BrokerDirectory {
    /// Creates an empty directory for the default physical tenant.
    pub fn new() -> Self {
        Self::default()
    }

    /// Creates an empty directory for a non-default physical tenant.
    pub fn for_physical_tenant(physical_tenant: &str) -> Self {
        Self { property: Some(broker_info::property_of(physical_tenant)), ..Self::default() }
    }

    /// Whether any broker has a replica of any partition.
    pub fn has_replicas(&self) -> bool {
        self.brokers.values().any(|broker| !broker.health.is_empty())
    }

    /// Applies a membership event. Members without broker info are not brokers and are ignored. If
    /// the info cannot be decoded, this fails and changes nothing.
    pub fn apply(&mut self, now: Millis, event: &Event) -> Result<Vec<Change>, PropertyError> {
        let changes = match event {
            Event::MemberAdded(member) | Event::MetadataChanged(member) => {
                self.learn(now, member)?
            }
            Event::MemberRemoved(member) => self.remove_broker(now, member),
            // A suspect broker still gets commands.
            Event::ReachabilityChanged(_) | Event::IdentityConflict(_) => Vec::new(),
        };
        if !changes.is_empty() {
            self.changed();
        }
        Ok(changes)
    }

    fn learn(&mut self, now: Millis, member: &Member) -> Result<Vec<Change>, PropertyError> {
        let name = self.property.as_deref().unwrap_or(broker_info::PROPERTY);
        let Some(property) = member.properties.get(name) else {
            return Ok(Vec::new());
        };
        let mut info = BrokerInfo::from_property(property)?;
        info.node_id = self.id_of(&member.id, info.node_id);
        let running = info.roles.iter().filter(|(_, role)| *role != PartitionRole::Inactive);
        let running: Vec<_> = running.map(|(id, _)| *id).collect();
        // After a restore or purge, brokers start their partitions again.
        let known = self.brokers.get(&info.node_id);
        if known.is_none_or(|known| running.iter().any(|id| !known.running.contains(id))) {
            self.sync.doubt(info.node_id);
        }
        if self.partitions.term_falls(&info) {
            self.replaced_at = Some(now);
            self.sync.doubt(info.node_id);
        }
        self.partitions.learn(now, &info);
        let broker = Broker {
            id: info.node_id,
            member: member.id.clone(),
            internal_address: member.address.clone(),
            command_address: info.command_address().unwrap_or_default().to_owned(),
            version: info.version.clone(),
            health: info.roles.iter().map(|(id, _)| (*id, info.health_of(*id))).collect(),
            running,
            dimensions: Dimensions {
                cluster_size: info.cluster_size,
                partitions_count: info.partitions_count,
                replication_factor: info.replication_factor,
            },
        };
        Ok(vec![match self.brokers.insert(info.node_id, broker) {
            Some(_) => Change::BrokerChanged(info.node_id),
            None => Change::BrokerAdded(info.node_id),
        }])
    }

    /// Derives the dimensions and the set of partitions, after brokers or the configuration changed.
    fn changed(&mut self) {
        self.version += 1;
        let configured = self.configuration.as_ref().map(|configuration| Dimensions {
            cluster_size: count(configuration.topology.cluster_size()),
            partitions_count: count(configuration.topology.partitions_count()),
            replication_factor: count(configuration.topology.replication_factor()),
        });
        let announced = self.brokers.values().next().map(|broker| broker.dimensions);
        self.dimensions = configured.or(announced).or(self.dimensions);
        // Brokers of 8.10 announce no count.
        let last = self.dimensions.map(|known| known.partitions_count).filter(|count| *count > 0);
        self.partitions.retain(|id| {
            let exists = match &self.configuration {
                Some(configuration) => configuration.has_partition(id),
                None => last.is_none_or(|last| i32::from(id.0) <= last),
            };
            let mut replicas = self.brokers.values().flat_map(|broker| &broker.health);
            exists || replicas.any(|(announced, _)| *announced == id)
        });
    }

    /// The broker id of a member: its node id, unless a broker in another zone already has that.
    fn id_of(&self, member: &MemberId, node: BrokerId) -> BrokerId {
        if let Some(known) = self.brokers.values().find(|known| known.member == *member) {
            return known.id;
        }
        let is_free = |id: &BrokerId| !self.brokers.contains_key(id);
        node.with_same_node().find(is_free).unwrap_or(node)
    }

    fn remove_broker(&mut self, now: Millis, member: &Member) -> Vec<Change> {
        let known = self.brokers.values().find(|broker| broker.member == member.id);
        let Some(id) = known.map(|broker| broker.id) else { return Vec::new() };
        self.last_version = self.brokers.remove(&id).map(|broker| broker.version);
        self.sync.remove(id);
        self.partitions.remove_broker(now, id);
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
        if changed {
            // Another installation can take over its address before gossip notices.
            self.sync.doubt(broker);
        }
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
    pub fn poll_timeout(&self) -> Option<Millis> {
        self.partitions.next_doubt_end()
    }

    /// Restores leaders whose doubt period has expired. Returns whether the view changed.
    pub fn handle_timeout(&mut self, now: Millis) -> bool {
        let changed = self.partitions.end_doubts(now);
        self.version += u64::from(changed);
        changed
    }

    /// The version of the next view. It increases with each change.
    pub fn version(&self) -> u64 {
        self.version
    }

    /// Builds the view that commands are routed by. The members come from the gossip core; `own` is
    /// the local member.
    pub fn view<'a>(
        &self,
        now: Millis,
        own: Option<&Member>,
        others: impl IntoIterator<Item = &'a KnownMember>,
    ) -> ClusterView {
        let unknown = Dimensions { cluster_size: -1, partitions_count: 0, replication_factor: 0 };
        let configuration = self.configuration.as_deref();
        let topology = configuration.map(|configuration| &configuration.topology);
        let has_members = topology.is_some_and(|topology| !topology.members.is_empty());
        let dimensions = if self.property.is_none() || has_members {
            self.dimensions.unwrap_or(unknown)
        } else {
            self.derived_dimensions()
        };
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
            awaits_configuration: self.property.is_none()
                && configuration.is_none()
                && !self.lacks_configuration,
            unconfirmed_brokers: self.unconfirmed_brokers(),
            replaced_at: self.replaced_at,
            configured_members: topology.map(|topology| topology.member_ids()).unwrap_or_default(),
            // Configuration changes are reported only for the default physical tenant.
            configuration: configuration
                .filter(|_| self.property.is_none())
                .map(Configuration::view),
            partitions,
            doubted_leaders: self.partitions.doubted_leaders().collect(),
            brokers: self.brokers.values().map(|broker| self.broker_view(broker)).collect(),
            last_version: self.last_version.clone(),
            members: own.into_iter().chain(others).collect(),
            index: Default::default(),
        }
    }

    /// The value of [`ClusterView::unconfirmed_brokers`]. That of the default physical tenant
    /// applies to all.
    pub fn unconfirmed_brokers(&self) -> Vec<String> {
        let brokers = self.sync.unconfirmed().into_iter().filter_map(|id| self.brokers.get(&id));
        brokers.map(|broker| broker.internal_address.to_string()).collect()
    }

    /// The dimensions of a non-default physical tenant that the configuration lacks. They are
    /// derived from the announced replicas, because newer brokers do not report them.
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
            let mut replica = ReplicaView { partition, role, health, transition: None };
            if let Some(configuration) = &self.configuration {
                replica.transition = configuration.transition(&broker.member, replica);
            }
            replica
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
