//! The merged cluster configuration, and the routing that follows from it.
//!
//! Unknown fields are dropped when decoding, so this value is never sent to another member.

use beegate_model::{ChangeStatus, ConfigurationView, PartitionId};
use beegate_wire::configuration::{
    self, ChangeStatus as Status, ClusterTopology, ConfigurationError, RequestPartitions,
    RoutingState,
};

/// The cluster configuration of one partition group.
#[derive(Clone, Debug, PartialEq)]
pub struct Configuration {
    /// The decoded message.
    pub topology: ClusterTopology,
    /// The partitions that accept commands without a key.
    requests: Option<RequestPartitions>,
}

impl Configuration {
    fn new(topology: ClusterTopology) -> Result<Self, ConfigurationError> {
        let routing = topology.routing_state.as_ref();
        let requests = routing.map(RoutingState::requests).transpose()?.flatten();
        Ok(Self { topology, requests })
    }

    /// Decodes a payload. Returns `None` if the sender has no configuration yet.
    ///
    /// # Errors
    /// The payload is malformed.
    pub fn read(payload: &[u8]) -> Result<Option<Self>, ConfigurationError> {
        configuration::decode(payload)?.map(Self::new).transpose()
    }

    /// The configuration of a non-default partition group, of which only the routing is used.
    ///
    /// # Errors
    /// The routing state is malformed.
    pub fn for_group(routing: &RoutingState) -> Result<Self, ConfigurationError> {
        Self::new(ClusterTopology { routing_state: Some(routing.clone()), ..Default::default() })
    }

    /// The newer of two configurations, or their combination if both changed concurrently.
    ///
    /// # Errors
    /// [`ConfigurationError::Conflict`].
    pub fn merge(&self, received: &Self) -> Result<Self, ConfigurationError> {
        Self::new(self.topology.merge(&received.topology)?)
    }

    /// The announced partitions that accept commands without a key, or `None` if the configuration
    /// lists none of them.
    pub fn active(&self, announced: impl Iterator<Item = PartitionId>) -> Option<Vec<PartitionId>> {
        let requests = self.requests.as_ref()?;
        let mut active: Vec<_> = announced.filter(|id| requests.accepts(*id)).collect();
        active.sort_unstable();
        (!active.is_empty()).then_some(active)
    }

    /// The configuration's versions and the change in progress.
    pub fn view(&self) -> ConfigurationView {
        let change = self.topology.current_change.as_ref();
        let status = match change.map(|change| change.status()) {
            Some(Status::ChangeInProgress | Status::ChangeUnknown) => ChangeStatus::InProgress,
            Some(Status::ChangeFailed) => ChangeStatus::Failed,
            Some(Status::ChangeCancelled) => ChangeStatus::Cancelled,
            Some(Status::ChangeCompleted) | None => ChangeStatus::Completed,
        };
        ConfigurationView {
            version: self.topology.version,
            last_change: self.topology.last_change.as_ref().map_or(0, |change| change.id),
            change: change.map_or(0, |change| change.id),
            change_version: change.map_or(0, |change| change.version),
            status,
            pending: change.map_or(0, |change| change.pending_operations.len()),
            completed: change.map_or(0, |change| change.completed_operations.len()),
        }
    }
}
