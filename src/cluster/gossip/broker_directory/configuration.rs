//! The merged cluster configuration, and the routing that follows from it.
//!
//! Unknown fields are dropped when decoding, so this value is never sent to another member.

use beegate_model::{
    ChangeStatus, ConfigurationView, MemberId, PartitionHealth, PartitionId, PartitionRole,
    ReplicaTransition, ReplicaView,
};
use beegate_wire::configuration::{
    self, ChangeStatus as Status, ClusterTopology, ConfigurationError, GroupTopologies,
    RequestPartitions, RoutingState, State,
};

/// The cluster configuration of one physical tenant.
#[derive(Clone, Debug, PartialEq)]
pub struct Configuration {
    /// The decoded message.
    pub topology: ClusterTopology,
    /// The partitions that accept commands without a key.
    requests: Option<RequestPartitions>,
    /// In the default physical tenant's configuration, those of the other physical tenants.
    pub(crate) physical_tenants: GroupTopologies,
}

impl Configuration {
    fn new(
        topology: ClusterTopology,
        physical_tenants: GroupTopologies,
    ) -> Result<Self, ConfigurationError> {
        let routing = topology.routing_state.as_ref();
        let requests = routing.map(RoutingState::requests).transpose()?.flatten();
        Ok(Self { topology, requests, physical_tenants })
    }

    /// Decodes a payload. Returns `None` if the sender has no configuration yet.
    ///
    /// # Errors
    /// The payload is malformed.
    pub fn read(payload: &[u8]) -> Result<Option<Self>, ConfigurationError> {
        // An unknown format of the other physical tenants must not stop the default one.
        let physical_tenants = configuration::decode_groups(payload).unwrap_or_default();
        configuration::decode(payload)?
            .map(|topology| Self::new(topology, physical_tenants))
            .transpose()
    }

    /// The configuration of a non-default physical tenant, if it is valid and names partitions.
    pub(crate) fn of_physical_tenant(&self, name: &str) -> Option<Self> {
        let topology = &self.physical_tenants.get(name)?.topology;
        if topology.routing_state.is_none() && topology.partitions_count() == 0 {
            return None;
        }
        Self::new(topology.clone(), GroupTopologies::new()).ok()
    }

    /// The newer of two configurations, or their combination if both changed concurrently. The
    /// versions of two clusters are not comparable, so that of another cluster changes nothing.
    ///
    /// # Errors
    /// [`ConfigurationError::PartitionList`].
    pub fn merge(&self, received: &Self) -> Result<Self, ConfigurationError> {
        if self.is_of_other_cluster(received) {
            return Ok(self.clone());
        }
        let mut physical_tenants = self.physical_tenants.clone();
        for (name, theirs) in &received.physical_tenants {
            let ours = physical_tenants.entry(name.clone()).or_default();
            ours.topology = ours.topology.merge(&theirs.topology);
            if theirs.availability.version >= ours.availability.version {
                ours.availability = theirs.availability;
            }
        }
        Self::new(self.topology.merge(&received.topology), physical_tenants)
    }

    fn is_of_other_cluster(&self, other: &Self) -> bool {
        let ours = &self.topology.cluster_id;
        let theirs = &other.topology.cluster_id;
        !ours.is_empty() && !theirs.is_empty() && ours != theirs
    }

    /// Whether the cluster was purged, restored or reinstalled since it had `earlier`.
    pub(super) fn starts_over(&self, earlier: &Self) -> bool {
        self.is_of_other_cluster(earlier)
            || self.topology.incarnation > earlier.topology.incarnation
            || self.topology.version < earlier.topology.version
    }

    /// Whether the partition exists. During a purge, only the routing state names it.
    pub(super) fn has_partition(&self, id: PartitionId) -> bool {
        let mut members = self.topology.members.values();
        members.any(|member| member.partitions.contains_key(&id.0.into()))
            || self.requests.as_ref().is_some_and(|requests| requests.accepts(id))
    }

    /// The value of [`ReplicaView::transition`] for a replica that this member announces.
    pub(super) fn transition(
        &self,
        member: &MemberId,
        replica: ReplicaView,
    ) -> Option<ReplicaTransition> {
        let member = self.topology.members.get(member.as_str())?;
        // A replica that has failed to enter the recovery mode is reported as dead.
        let has_stopped =
            replica.role == PartitionRole::Inactive && replica.health != PartitionHealth::Dead;
        if member.state() == State::Recovering && has_stopped {
            return Some(ReplicaTransition::Recovering);
        }
        match member.partitions.get(&replica.partition.0.into())?.state() {
            State::Joining | State::Bootstrapping => Some(ReplicaTransition::Joining),
            State::Learner => Some(ReplicaTransition::Learner),
            State::Leaving => Some(ReplicaTransition::Leaving),
            State::Recovering => Some(ReplicaTransition::Recovering),
            State::Active | State::Left | State::Unknown => None,
        }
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
