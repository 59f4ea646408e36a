//! Who leads a partition, as a leader connection sees it.

use beegate_model::{BrokerId, ClusterView, MemberState, PartitionId, Release};
use beegate_wire::Address;

/// A leadership as the view has it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Target {
    /// Of this partition,
    pub partition: PartitionId,
    /// by this broker,
    pub broker: BrokerId,
    /// which listens here for commands,
    pub address: Address,
    /// in this term;
    pub term: i64,
    /// and is of this release.
    pub release: Release,
}

impl Target {
    /// The partition's leader in the view.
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
                log::warn!(
                    "event=leader_address_unreadable partition={partition} cause=\"{error}\""
                );
                None
            }
        }
    }
}

/// Whether gossip suspects the member that this broker is.
pub(super) fn is_suspected(view: &ClusterView, broker: BrokerId) -> bool {
    view.broker(broker).is_some_and(|broker| {
        let is_it = |address: &str| address == broker.internal_address;
        view.members.iter().any(|m| m.state == MemberState::Suspect && is_it(&m.address))
    })
}
