//! Whether commands can reach a leader. Gossip cannot tell, because it uses another port.

use super::status::LeaderStatus;
use crate::shared::Shared;

/// The state of the connections to the leaders.
#[derive(Clone, Debug, Default)]
pub struct CommandPath {
    /// Whether any of them works.
    pub is_open: bool,
    /// Whether any was ever established.
    pub was_open: bool,
    /// Why one of them cannot be established.
    pub error: Option<String>,
}

impl CommandPath {
    /// Reads what the leader connections have published.
    pub(crate) fn of(shared: &Shared) -> Self {
        let actors = shared.registry().statuses::<LeaderStatus>();
        let now = shared.clock().now();
        let leaders = || actors.iter().map(|actor| &actor.observed);
        Self {
            is_open: leaders().any(|leader| leader.is_reachable(now)),
            was_open: leaders().any(|leader| leader.connects > 0),
            error: leaders().find_map(LeaderStatus::connection_error).map(str::to_owned),
        }
    }
}
