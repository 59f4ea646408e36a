//! The topology's state on the admin port.

use serde::Serialize;

use crate::runtime::cell::Observe;
use crate::shared::Shared;
use beegate_model::{BrokerId, MemberId, MemberState, MemberView, PartitionId, PartitionView};
use beegate_net::membership::Membership;

/// Reads the published view and the members' snapshot, without a message to the actor.
pub(super) struct TopologyState {
    shared: Shared,
    membership: Membership,
}

impl TopologyState {
    pub fn new(shared: Shared, membership: Membership) -> Self {
        Self { shared, membership }
    }
}

/// What the topology actor publishes.
#[derive(Debug, Serialize)]
pub struct TopologyStatus {
    /// This gateway's id as a member of the cluster.
    pub own_id: Option<String>,
    own_address: Option<String>,
    incarnation: Option<i64>,
    view_version: u64,
    brokers: usize,
    partitions: Vec<PartitionStatus>,
    members: Vec<MemberStatus>,
    /// The counters of the membership protocol.
    pub gossip: GossipCounts,
}

#[derive(Debug, Serialize)]
struct PartitionStatus {
    id: PartitionId,
    leader: Option<BrokerId>,
    term: i64,
    source: &'static str,
    age_ms: i64,
}

#[derive(Debug, Serialize)]
struct MemberStatus {
    id: MemberId,
    address: String,
    state: MemberState,
    incarnation: i64,
    broker: bool,
    age_ms: i64,
}

/// Events of the membership protocol since the start.
#[derive(Clone, Copy, Debug, Default, Serialize)]
pub struct GossipCounts {
    /// Updates refused because of a limit.
    pub members_refused: u64,
    /// Ignored updates about dead members.
    pub stale_updates: u64,
    /// Times that this member refuted a suspicion.
    pub own_refutations: u64,
    /// Probes that failed.
    pub probes_failed: u64,
    /// Times that a member became suspect.
    pub suspicions: u64,
    /// Members that were declared dead.
    pub deaths: u64,
}

impl Observe for TopologyState {
    type Status = TopologyStatus;

    fn observe(&self) -> TopologyStatus {
        let view = self.shared.view();
        let now = self.shared.clock().now();
        let members = self.membership.members();
        let counters = members.counters;
        let partition = |partition: &PartitionView| PartitionStatus {
            id: partition.id,
            leader: partition.leader,
            term: partition.term,
            source: partition.leader_source,
            age_ms: (now - partition.leader_seen).0,
        };
        let member = |member: &MemberView| MemberStatus {
            id: member.id.clone(),
            address: member.address.clone(),
            state: member.state,
            incarnation: member.incarnation,
            broker: member.is_broker,
            age_ms: (now - member.last_seen).0,
        };
        TopologyStatus {
            own_id: members.own.as_ref().map(|own| own.id.to_string()),
            own_address: members.own.as_ref().map(|own| own.address.to_string()),
            incarnation: members.own.as_ref().map(|own| own.incarnation),
            view_version: view.version,
            brokers: view.brokers.len(),
            partitions: view.partitions.iter().map(partition).collect(),
            members: view.members.iter().map(member).collect(),
            gossip: GossipCounts {
                members_refused: counters.refused,
                stale_updates: counters.stale,
                own_refutations: counters.refutations,
                probes_failed: counters.probes_failed,
                suspicions: counters.suspicions,
                deaths: counters.deaths,
            },
        }
    }
}
