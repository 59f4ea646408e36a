//! The cluster configuration as brokers told it, and what commands need of it.
//!
//! What of it is new to this gateway is not kept, so a gateway tells nobody: brokers would merge the
//! loss. They tell it to each other.

use beegate_model::{ChangeStatus, ConfigurationView, PartitionId, Release};
use beegate_wire::configuration::{
    self, ChangeStatus as Told, ClusterTopology, ConfigurationError, Requests, RoutingState,
};

/// A configuration.
#[derive(Clone, Debug, PartialEq)]
pub struct Configuration {
    /// Its content.
    pub topology: ClusterTopology,
    /// What its routing state means for commands without a key.
    requests: Option<Requests>,
}

impl Configuration {
    /// Reads what a member of `release` tells; `None` when it has no configuration yet.
    ///
    /// # Errors
    /// The payload cannot be read.
    pub fn read(payload: &[u8], release: Release) -> Result<Option<Self>, ConfigurationError> {
        let Some(topology) = configuration::decode(payload)? else { return Ok(None) };
        let routing = topology.routing_state.as_ref();
        let requests = routing.map(|routing| routing.requests(release)).transpose()?.flatten();
        Ok(Some(Self { topology, requests }))
    }

    /// That of another partition group than the default one, as far as it is told: how commands find their
    /// partition.
    ///
    /// # Errors
    /// The payload cannot be read.
    pub fn of_group(routing: &RoutingState) -> Result<Self, ConfigurationError> {
        let requests = routing.requests(Release::V8_10)?;
        let routing_state = Some(routing.clone());
        let topology = ClusterTopology { routing_state, ..Default::default() };
        Ok(Self { topology, requests })
    }

    /// The newer of both, or a mixture of two that changed at the same time.
    ///
    /// # Errors
    /// [`ConfigurationError::Conflict`].
    pub fn merge(&self, told: Self) -> Result<Self, ConfigurationError> {
        let topology = self.topology.merge(&told.topology)?;
        let theirs = topology.routing_state == told.topology.routing_state;
        let requests = if theirs { told.requests } else { self.requests.clone() };
        Ok(Self { topology, requests })
    }

    /// Those of the announced partitions that take commands without a key; `None` where the
    /// configuration names none of them.
    pub fn active(&self, announced: impl Iterator<Item = PartitionId>) -> Option<Vec<PartitionId>> {
        let requests = self.requests.as_ref()?;
        let mut active: Vec<_> = announced.filter(|id| requests.reach(*id)).collect();
        active.sort_unstable();
        (!active.is_empty()).then_some(active)
    }

    /// Its numbers, and the change under way.
    pub fn view(&self) -> ConfigurationView {
        let change = self.topology.current_change.as_ref();
        let status = match change.map(|change| change.status()) {
            Some(Told::ChangeInProgress | Told::ChangeUnknown) => ChangeStatus::InProgress,
            Some(Told::ChangeFailed) => ChangeStatus::Failed,
            Some(Told::ChangeCancelled) => ChangeStatus::Cancelled,
            Some(Told::ChangeCompleted) | None => ChangeStatus::Completed,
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
