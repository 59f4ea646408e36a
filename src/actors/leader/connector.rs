//! The settings of leader connections, and the hints that they report to the topology.

use std::fmt;
use std::sync::Arc;

use super::target::Target;
use beegate_model::ClusterView;
use beegate_net::{Endpoint, Membership};

/// Shared by all leader connections.
#[derive(Clone)]
pub struct Connector {
    /// Our identity on the transport.
    pub endpoint: Endpoint,
    /// Receives what connections learn about leaders before gossip does.
    pub leader_hint: Arc<dyn Fn(LeaderHint) + Send + Sync>,
    /// `None` if the view is fixed.
    pub membership: Option<Membership>,
}

impl Connector {
    /// Asks a broker who leads now. The followers of leaderless partitions know that first, because
    /// one of them takes over.
    pub fn ask_for_leaders(&self, view: &ClusterView) {
        let Some(membership) = &self.membership else { return };
        let leaderless = view.partitions.iter().filter(|partition| partition.leader.is_none());
        let followers: Vec<_> = leaderless.flat_map(|partition| &partition.followers).collect();
        let brokers = view.brokers.iter();
        let asked = brokers.filter(|one| followers.is_empty() || followers.contains(&&one.id));
        membership.sync_with(asked.filter_map(|one| one.internal_address.parse().ok()).collect());
    }
}

impl fmt::Debug for Connector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Connector").field("endpoint", &self.endpoint).finish_non_exhaustive()
    }
}

/// An observation about a partition's leader.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LeaderHint {
    /// The physical tenant.
    pub physical_tenant: Arc<str>,
    /// The presumed leader.
    pub target: Target,
    /// The observation.
    pub evidence: Evidence,
}

/// Evidence for or against a leadership.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Evidence {
    /// The broker executed or rejected a command.
    Responded,
    /// The broker denied being the leader or is unreachable, with the cause.
    Lost(String),
}
