//! The leader of a partition, as a leader connection sees it.

use beegate_model::{BrokerId, ClusterView, MemberState, PartitionId, Release, event};
use beegate_wire::Address;

/// A partition's leader according to the cluster view.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Target {
    /// The partition.
    pub partition: PartitionId,
    /// The leading broker.
    pub broker: BrokerId,
    /// The broker's command API address.
    pub address: Address,
    /// The leadership term.
    pub term: i64,
    /// The broker's release.
    pub release: Release,
}

impl Target {
    /// Looks up the partition's leader in the view.
    pub(super) fn find(view: &ClusterView, partition: PartitionId) -> Option<Self> {
        let seen = view.partition(partition.0.into())?;
        let broker = view.broker(seen.leader?)?;
        match broker.command_address.parse() {
            Ok(address) => Some(Self {
                partition,
                broker: broker.id,
                address,
                term: seen.term,
                release: broker.release(),
            }),
            Err(error) => {
                event!(Warn, "leader_address_unreadable", partition, cause = quoted(error));
                None
            }
        }
    }
}

/// Whether gossip suspects this broker.
pub(super) fn is_suspected(view: &ClusterView, broker: BrokerId) -> bool {
    view.broker(broker).is_some_and(|broker| {
        let is_it = |address: &str| address == broker.internal_address;
        view.members.iter().any(|m| m.state == MemberState::Suspect && is_it(&m.address))
    })
}
