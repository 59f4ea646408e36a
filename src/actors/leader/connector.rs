//! The settings of leader connections, and the hints that they report to the topology.

use std::fmt;
use std::sync::Arc;

use super::target::Target;
use beegate_net::Endpoint;

/// Shared by all leader connections.
#[derive(Clone)]
pub struct Connector {
    /// Our identity on the transport.
    pub endpoint: Endpoint,
    /// Receives what connections learn about leaders before gossip does.
    pub leader_hint: Arc<dyn Fn(LeaderHint) + Send + Sync>,
}

impl fmt::Debug for Connector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Connector").field("endpoint", &self.endpoint).finish_non_exhaustive()
    }
}

/// An observation about a partition's leader.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LeaderHint {
    /// The partition group.
    pub group: Arc<str>,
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
