//! What leader connections need to connect, and what they find out by it.

use std::fmt;
use std::sync::Arc;

use super::target::Target;
use beegate_net::Endpoint;

/// What all leader connections need to connect.
#[derive(Clone)]
pub struct Connector {
    /// Our identity on the transport.
    pub endpoint: Endpoint,
    /// Told what connections find out about leaders before gossip does.
    pub leader_hint: Arc<dyn Fn(LeaderHint) + Send + Sync>,
}

impl fmt::Debug for Connector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Connector").field("endpoint", &self.endpoint).finish_non_exhaustive()
    }
}

/// Something was found out about a leadership.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LeaderHint {
    /// In which partition group.
    pub group: Arc<str>,
    /// Which.
    pub target: Target,
    /// What.
    pub evidence: Evidence,
}

/// What speaks for or against a leadership.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Evidence {
    /// The broker executed or rejected a command.
    Responded,
    /// The broker said that it does not lead, or cannot be reached: why.
    Lost(String),
}
