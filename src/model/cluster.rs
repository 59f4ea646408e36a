//! The cluster as the gateway sees it: an immutable snapshot, published anew on every change.

use std::sync::{Arc, OnceLock};

use serde::Serialize;

use super::ids::{BrokerId, MemberId, PartitionId};
use super::protocol::{PartitionHealth, PartitionRole};
use super::release::Release;
use super::time::Millis;

/// Everything known about the cluster at one moment (command-api §6.1).
#[derive(Clone, Debug, Serialize)]
pub struct ClusterView {
    /// Grows with every published change.
    pub version: u64,
    /// Number of brokers; -1 until a broker or a cluster configuration was seen.
    pub cluster_size: i32,
    /// Number of partitions; 0 until known.
    pub partitions_count: i32,
    /// Replicas per partition; 0 until known.
    pub replication_factor: i32,
    /// Partition count that the correlation-key hash uses, when the cluster configuration names one.
    pub correlation_partitions: Option<u32>,
    /// Sorted partitions that take commands without a key, when the cluster configuration names
    /// them; otherwise all do.
    pub active_partitions: Option<Vec<PartitionId>>,
    /// The id of the cluster, when the cluster configuration has one.
    pub cluster_id: Option<Arc<str>>,
    /// Whether the cluster configuration has yet to arrive. Until then, messages may be hashed over
    /// the wrong number of partitions, so the gateway is not ready.
    pub awaits_configuration: bool,
    /// Brokers of the cluster configuration, by the order of their ids as text; empty until known.
    pub configured_members: Vec<MemberId>,
    /// How far the cluster configuration is; none until one was seen.
    pub configuration: Option<ConfigurationView>,
    /// Partitions in the order they were discovered. They stay when their brokers leave.
    pub partitions: Vec<PartitionView>,
    /// Brokers in the order they were discovered.
    pub brokers: Vec<BrokerView>,
    /// All members of the gossip cluster, this gateway included.
    pub members: Vec<MemberView>,
    /// Made at the first look-up, so partitions and brokers must be complete by then.
    #[serde(skip)]
    pub index: ViewIndex,
}

/// What each call looks up in a view, so that its cost does not grow with the cluster.
#[derive(Debug, Default)]
pub struct ViewIndex {
    /// Of partitions in their list, by their numbers.
    places: OnceLock<Box<[Option<u32>]>>,
    /// A partition, and the place of its leader.
    oldest_leader: OnceLock<Option<(PartitionId, usize)>>,
}

/// A copy of a view is made to be changed, so it begins without one.
impl Clone for ViewIndex {
    fn clone(&self) -> Self {
        Self::default()
    }
}

impl Default for ClusterView {
    fn default() -> Self {
        Self {
            version: 0,
            cluster_size: -1,
            partitions_count: 0,
            replication_factor: 0,
            correlation_partitions: None,
            active_partitions: None,
            cluster_id: None,
            awaits_configuration: false,
            configured_members: Vec::new(),
            configuration: None,
            partitions: Vec::new(),
            brokers: Vec::new(),
            members: Vec::new(),
            index: ViewIndex::default(),
        }
    }
}

/// The cluster configuration in numbers, and the change that is under way.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct ConfigurationView {
    /// Grows with each finished change.
    pub version: i64,
    /// Number of the last change that ended; 0 before the first.
    pub last_change: i64,
    /// Number of the change under way; 0 without one.
    pub change: i64,
    /// Grows with each step of it; 0 without one.
    pub change_version: i32,
    /// How far it is.
    pub status: ChangeStatus,
    /// Its steps that are still to be done.
    pub pending: usize,
    /// Those that are done.
    pub completed: usize,
}

/// How a change of the cluster configuration stands.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum ChangeStatus {
    /// It is under way.
    InProgress,
    /// It is done, or there is none.
    Completed,
    /// It failed.
    Failed,
    /// It was given up.
    Cancelled,
}

/// One partition.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct PartitionView {
    /// Its id.
    pub id: PartitionId,
    /// The broker that leads it, if any.
    pub leader: Option<BrokerId>,
    /// Highest leader term seen.
    pub term: i64,
    /// Brokers that follow.
    pub followers: Vec<BrokerId>,
    /// Brokers that are members but take no part.
    pub inactive: Vec<BrokerId>,
    /// When the leader was last learnt or confirmed, and from where.
    pub leader_source: &'static str,
    /// Time of that.
    pub leader_seen: Millis,
}

/// One broker.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct BrokerView {
    /// Node id.
    pub id: BrokerId,
    /// Command API address, `host:port`.
    pub command_address: String,
    /// Internal (gossip, job streams) address, `host:port`.
    pub internal_address: String,
    /// Version text.
    pub version: String,
    /// What it does for each of its partitions.
    pub replicas: Vec<ReplicaView>,
}

/// A broker's part in a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct ReplicaView {
    /// The partition.
    pub partition: PartitionId,
    /// Its role.
    pub role: PartitionRole,
    /// Its health; unknown counts as unhealthy.
    pub health: PartitionHealth,
}

/// Opinion about a member's liveness.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
pub enum MemberState {
    /// Answers probes.
    Alive,
    /// Failed probes; declared dead unless it refutes in time.
    Suspect,
    /// Gone.
    Dead,
}

/// One member of the gossip cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct MemberView {
    /// Its id.
    pub id: MemberId,
    /// Advertised address, `host:port`.
    pub address: String,
    /// Our opinion of it.
    pub state: MemberState,
    /// Its incarnation number.
    pub incarnation: i64,
    /// Program version, if it told one.
    pub version: Option<String>,
    /// Whether it carries broker info.
    pub is_broker: bool,
    /// When we last heard of it.
    pub last_seen: Millis,
}

impl BrokerView {
    /// The release it is of.
    #[must_use]
    pub fn release(&self) -> Release {
        Release::of(&self.version)
    }
}

impl ClusterView {
    /// The leader of the lowest release, and a partition that it leads: what it does not know some
    /// partition cannot do.
    #[must_use]
    pub fn oldest_leader(&self) -> Option<(PartitionId, &BrokerView)> {
        let find = || {
            let leaders = self.brokers.iter().enumerate().filter_map(|(place, broker)| {
                let led = self.partitions.iter().find(|one| one.leader == Some(broker.id))?;
                Some((broker.release(), led.id, place))
            });
            leaders.min().map(|(_, partition, place)| (partition, place))
        };
        let (partition, place) = (*self.index.oldest_leader.get_or_init(find))?;
        Some((partition, self.brokers.get(place)?))
    }

    /// The partition with this number, if it was ever seen.
    #[must_use]
    pub fn partition(&self, number: i64) -> Option<&PartitionView> {
        let places = self.index.places.get_or_init(|| {
            let numbers = self.partitions.iter().map(|partition| usize::from(partition.id.0));
            let mut places = vec![None; numbers.clone().max().map_or(0, |last| last + 1)];
            numbers.zip(0..).for_each(|(number, place)| places[number] = Some(place));
            places.into()
        });
        self.partitions.get((*places.get(usize::try_from(number).ok()?)?)? as usize)
    }

    /// Number of partitions that take commands without a key.
    #[must_use]
    pub fn active_partition_count(&self) -> u64 {
        let named = self.active_partitions.as_ref().map(|active| active.len() as u64);
        named.unwrap_or_else(|| self.partitions_count.try_into().unwrap_or(0))
    }

    /// Which of them has this turn; they take turns for ever.
    #[must_use]
    pub fn nth_active_partition(&self, turn: u64) -> Option<PartitionId> {
        let place = turn.checked_rem(self.active_partition_count())?;
        match &self.active_partitions {
            Some(active) => active.get(usize::try_from(place).ok()?).copied(),
            None => u16::try_from(place + 1).ok().map(PartitionId),
        }
    }

    /// The broker with this id.
    #[must_use]
    pub fn broker(&self, id: BrokerId) -> Option<&BrokerView> {
        self.brokers.iter().find(|b| b.id == id)
    }

    /// Whether any broker leads the partition right now.
    #[must_use]
    pub fn has_leader(&self, partition: PartitionId) -> bool {
        self.partition(i64::from(partition.0)).is_some_and(|p| p.leader.is_some())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn partitions_are_found_in_any_order_and_anew_in_a_copy() {
        let partition = |id| PartitionView {
            id: PartitionId(id),
            leader: None,
            term: 1,
            followers: Vec::new(),
            inactive: Vec::new(),
            leader_source: "gossip",
            leader_seen: Millis(0),
        };
        let found = |view: &ClusterView| -> Vec<_> {
            (-1..9).filter_map(|number| view.partition(number)).map(|one| one.id.0).collect()
        };
        let view =
            ClusterView { partitions: [5, 1, 3].map(partition).into(), ..Default::default() };
        assert_eq!(found(&view), [1, 3, 5]);
        let mut copy = view.clone();
        copy.partitions[0] = partition(7);
        assert_eq!(found(&copy), [1, 3, 7]);
    }
}
