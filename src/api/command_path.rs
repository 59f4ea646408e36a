//! Whether commands can reach a leader. Gossip cannot tell, because it uses another port.

use beegate_actors::gateway::{Gateway, LeaderStatus};
use beegate_model::{ClusterView, Millis};

/// A connection that is silent for longer is taken for lost, and not for a broker's pause.
const SILENCE_MAX: Millis = Millis(5_000);
/// How long a leader must gossip while no command port can be reached, before the gateway takes
/// the fault for its own. It reconnects to a restarted broker in less.
const CUT_OFF_AFTER: Millis = Millis(5_000);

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
    #[must_use]
    pub fn of(gateway: &Gateway) -> Self {
        let (actors, now) = (gateway.statuses::<LeaderStatus>(), gateway.now());
        let leaders = || actors.iter().map(|actor| &actor.observed);
        let is_silent =
            |leader: &LeaderStatus| leader.silent_since().is_some_and(|at| now - at > SILENCE_MAX);
        Self {
            is_open: leaders().any(|leader| leader.is_connected() && !is_silent(leader)),
            was_open: leaders().any(|leader| leader.connects > 0),
            error: leaders().find_map(LeaderStatus::connection_error).map(str::to_owned),
        }
    }
}

/// Tells a gateway that has lost the command port from an outage of the brokers, which also ends
/// their gossip or their leadership.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Isolation {
    /// A leader is reachable, or there is none.
    None,
    /// No leader has been reachable since this time.
    Unreachable(Millis),
    /// And yet one of them gossiped, at this time.
    Gossiping(Millis),
    /// It kept gossiping. Only a connection ends this state.
    CutOff,
}

impl Isolation {
    pub(crate) fn next(self, now: Millis, view: &ClusterView, path: &CommandPath) -> Self {
        let leaders =
            view.partitions.iter().filter_map(|it| view.broker(view.announced_leader(it.id)?));
        let members = leaders.filter_map(|leader| {
            view.members.iter().find(|member| member.address == leader.internal_address)
        });
        match (self, members.map(|member| member.last_seen).max()) {
            _ if path.is_open => Self::None,
            (Self::CutOff, _) => self,
            (_, None) => Self::None,
            (Self::None, _) => Self::Unreachable(now),
            (Self::Unreachable(since), Some(seen)) if seen > since => Self::Gossiping(seen),
            (Self::Gossiping(since), Some(seen)) if seen >= since + CUT_OFF_AFTER => Self::CutOff,
            _ => self,
        }
    }
}
