//! Whether commands can reach a leader. Gossip cannot tell, because it uses another port.

use beegate_actors::gateway::{Gateway, LeaderStatus};
use beegate_model::{ClusterView, MemberView, Millis};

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

/// Tells a gateway that has lost the whole network from an outage of the brokers, which leaves it
/// the other gateways of its fleet. One that shuts down says so, and is never suspect.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct FleetLoss {
    /// When another gateway was last suspect, if no member has been heard from since.
    suspected_at: Option<Millis>,
    /// Whether no member is left either.
    pub(crate) is_total: bool,
}

impl FleetLoss {
    pub(crate) fn next(self, now: Millis, view: &ClusterView, has_suspect: bool) -> Self {
        let heard = other_members(view).map(|member| member.last_seen).max();
        let earlier = self.suspected_at.filter(|at| heard <= Some(*at));
        let suspected_at = has_suspect.then_some(now).or(earlier);
        Self { suspected_at, is_total: suspected_at.is_some() && heard.is_none() }
    }
}

/// The members except this gateway, which is the first.
pub(crate) fn other_members(view: &ClusterView) -> impl Iterator<Item = &MemberView> {
    view.members.iter().skip(1)
}

#[cfg(test)]
mod tests {
    use super::*;
    use beegate_model::{MemberId, MemberState};

    /// Whether a gateway is cut off after these steps, which begin at time 1. Each says when the
    /// other members were last heard from, and whether a gateway among them is suspect.
    fn is_cut_off(steps: &[(&[i64], bool)]) -> bool {
        let member = |heard: &i64| MemberView {
            id: MemberId::new("member"),
            address: String::new(),
            state: MemberState::Alive,
            incarnation: 1,
            version: None,
            is_broker: false,
            last_seen: Millis(*heard),
        };
        let mut loss = FleetLoss::default();
        for (now, (heard, has_suspect)) in (1..).zip(steps) {
            let members = [now].iter().chain(*heard).map(member).collect();
            let view = ClusterView { members, ..ClusterView::default() };
            loss = loss.next(Millis(now), &view, *has_suspect);
        }
        loss.is_total
    }

    #[test]
    fn a_gateway_whose_brokers_and_peers_all_fall_silent_is_cut_off_until_one_returns() {
        assert!(is_cut_off(&[(&[0, 0], true), (&[0], false), (&[], false), (&[], false)]));
        assert!(is_cut_off(&[(&[0, 0], false), (&[0], true), (&[], false)]));
        assert!(!is_cut_off(&[(&[0, 0], true), (&[], false), (&[3], false)]));
    }

    #[test]
    fn an_outage_of_the_brokers_cuts_no_gateway_off() {
        assert!(!is_cut_off(&[(&[0], false), (&[], false)]), "it never had a peer");
        assert!(!is_cut_off(&[(&[0, 0, 0], true), (&[0], false)]), "one peer is left");
        assert!(!is_cut_off(&[(&[0, 1], false), (&[2], false), (&[], false)]), "its peer stopped");
        assert!(
            !is_cut_off(&[(&[1, 0], true), (&[2], false), (&[], false)]),
            "its peer died before"
        );
    }
}
