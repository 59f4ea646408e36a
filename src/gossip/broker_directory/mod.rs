//! Which broker leads, follows, is healthy and where it listens: the cluster view, from gossip.
//!
//! The topology feeds it membership events, cluster configurations and hints of connections, and
//! publishes [`BrokerDirectory::view`] whenever something changed. Rules: cluster-protocol §4 and
//! §5, command-api §6.1. Pure state; no IO, no clock.
//!
//! Invariants: a broker is in at most one role per partition; a partition's term never falls; what
//! left the cluster leads nothing; partitions are never forgotten.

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

/// What an event changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Change {
    /// A broker is new: job streams must be added to it.
    BrokerAdded(BrokerId),
    /// A broker is gone, and its job streams with it.
    BrokerRemoved(BrokerId),
    /// Roles, health or addresses of a known broker differ.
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

/// State kept from gossip.
#[derive(Debug, Default)]
pub struct BrokerDirectory {
    version: u64,
    /// The property with what brokers tell; none for that of the default partition group.
    property: Option<String>,
    /// Cluster size, partitions and replicas; `None` until a broker or configuration was seen.
    numbers: Option<Numbers>,
    /// In order of discovery.
    brokers: Vec<Broker>,
    partitions: Partitions,
    configuration: Option<Arc<Configuration>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Numbers {
    cluster_size: i32,
    partitions_count: i32,
    replication_factor: i32,
}

impl BrokerDirectory {
    /// A directory that knows nothing.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// The same for another partition group than the default one.
    #[must_use]
    pub fn of_group(group: &str) -> Self {
        Self { property: Some(broker_info::property_of(group)), ..Self::default() }
    }

    /// Whether any broker takes part in a partition.
    #[must_use]
    pub fn has_replicas(&self) -> bool {
        self.brokers.iter().any(|broker| !broker.health.is_empty())
    }

    /// Takes a membership event. Members without broker info are not brokers and change nothing.
    /// Fails, changing nothing, when the info cannot be read.
    pub fn apply(&mut self, now: Millis, event: &Event) -> Result<Vec<Change>, PropertyError> {
        let changes = match event {
            Event::MemberAdded(member) | Event::MetadataChanged(member) => {
                self.learn(now, member)?
            }
            Event::MemberRemoved(member) => self.forget(member),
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
        self.numbers.get_or_insert(Numbers {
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

    /// The id of the broker that this member is: its node id, unless a broker of another zone has it.
    fn id_of(&self, member: &MemberId, node: BrokerId) -> BrokerId {
        if let Some(known) = self.brokers.iter().find(|known| known.member == *member) {
            return known.id;
        }
        let is_free = |id: &BrokerId| self.brokers.iter().all(|known| known.id != *id);
        node.namesakes().find(is_free).unwrap_or(node)
    }

    /// Partitions and the cluster's numbers stay.
    fn forget(&mut self, member: &Member) -> Vec<Change> {
        let Some(at) = self.brokers.iter().position(|broker| broker.member == member.id) else {
            return Vec::new();
        };
        let id = self.brokers.remove(at).id;
        self.partitions.forget(id);
        vec![Change::BrokerRemoved(id)]
    }

    /// A broker said that it does not lead the partition, or it cannot be reached. For a moment it
    /// counts as not leading, unless it answers or leads in a higher term; a leader that really
    /// changed announces itself in that time. Moments that end without news grow to 2 s. News about
    /// another leadership than the known one is stale and changes nothing. True when this changed
    /// the view.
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

    /// A broker answered a command as leader of the partition. True when this changed the view.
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

    /// Ends doubts that are old enough. True when this changed the view.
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

    /// Takes a configuration as it is.
    pub fn configure(&mut self, configuration: Arc<Configuration>) {
        let topology = &configuration.topology;
        self.numbers = Some(Numbers {
            cluster_size: count(topology.cluster_size()),
            partitions_count: count(topology.partitions_count()),
            replication_factor: count(topology.replication_factor()),
        });
        self.configuration = Some(configuration);
        self.version += 1;
    }

    /// Grows with each change; the version of the next view.
    #[must_use]
    pub fn version(&self) -> u64 {
        self.version
    }

    /// The cluster as commands are routed by it. Members come from the gossip core; `own` is
    /// ourselves.
    #[must_use]
    pub fn view<'a>(
        &self,
        now: Millis,
        own: Option<&Member>,
        others: impl IntoIterator<Item = &'a KnownMember>,
    ) -> ClusterView {
        let unknown = Numbers { cluster_size: -1, partitions_count: 0, replication_factor: 0 };
        let numbers = match self.property {
            None => self.numbers.unwrap_or(unknown),
            Some(_) => self.counted(),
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
            cluster_size: numbers.cluster_size,
            partitions_count: numbers.partitions_count,
            replication_factor: numbers.replication_factor,
            correlation_partitions: topology.and_then(|topology| topology.correlation_partitions()),
            active_partitions: configuration.and_then(|known| known.active(announced)),
            cluster_id: cluster_id.filter(|id| !id.is_empty()).map(Arc::from),
            awaits_configuration: false,
            configured_members: topology.map(|topology| topology.member_ids()).unwrap_or_default(),
            // Of other groups no change is told.
            configuration: configuration
                .filter(|_| self.property.is_none())
                .map(Configuration::view),
            partitions,
            brokers: self.brokers.iter().map(|broker| self.broker_view(broker)).collect(),
            members: own.into_iter().chain(others).collect(),
            index: Default::default(),
        }
    }

    /// The numbers of another group than the default one, by what is announced: newer brokers tell none.
    fn counted(&self) -> Numbers {
        let partitions = self.partitions.views();
        let highest = partitions.iter().map(|partition| i32::from(partition.id.0)).max();
        let told = self.numbers.map_or(0, |told| told.partitions_count);
        let replicas = partitions.iter().map(|partition| {
            let leaders = usize::from(partition.leader.is_some());
            leaders + partition.followers.len() + partition.inactive.len()
        });
        Numbers {
            cluster_size: count(self.brokers.len()),
            partitions_count: highest.unwrap_or(0).max(told),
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
