//! Whether this gateway alone has lost the leaders.

use beegate_model::{ClusterView, Millis};

/// How long a leader must gossip, or serve another gateway, while no command port can be reached,
/// before the gateway takes the fault for its own. It reconnects to a restarted broker in less.
const CUT_OFF_AFTER: Millis = Millis(5_000);
/// How long the word of the other gateways counts. It outlasts one request that times out.
const WORD_TTL: Millis = Millis(5_000);

/// Whether a gateway that reaches no leader is alone in that. Its peers know best. Only without
/// their word does it judge by gossip, which cannot show a fault that all gateways share.
#[derive(Debug, Default)]
pub struct Isolation {
    by_gossip: ByGossip,
    peers: Option<PeersWord>,
}

/// What the other gateways have said since this one lost the leaders.
#[derive(Clone, Copy, Debug)]
struct PeersWord {
    at: Millis,
    /// Since when one of them has reached a leader, if one does.
    reach_since: Option<Millis>,
}

impl PeersWord {
    fn shows_own_fault(self) -> bool {
        self.reach_since.is_some_and(|since| self.at >= since + CUT_OFF_AFTER)
    }
}

impl Isolation {
    /// Records whether any connection to a leader works.
    pub fn observe(&mut self, now: Millis, view: &ClusterView, is_open: bool) {
        self.by_gossip = self.by_gossip.next(now, view, is_open);
        self.peers = self.peers.filter(|word| !is_open && now - word.at <= WORD_TTL);
    }

    /// Records whether a peer reaches a leader, and returns whether clients should move there.
    pub fn hear(&mut self, now: Millis, reaches_leader: bool) -> bool {
        let since = self.peers.and_then(|word| word.reach_since).unwrap_or(now);
        let word = PeersWord { at: now, reach_since: reaches_leader.then_some(since) };
        self.peers.insert(word).shows_own_fault()
    }

    /// Whether the fault is this gateway's own.
    pub fn is_cut_off(&self) -> bool {
        self.peers.map_or(self.by_gossip == ByGossip::CutOff, PeersWord::shows_own_fault)
    }
}

/// Distinguishes a gateway that has lost the command port from an outage of the brokers, which also
/// ends their gossip or their leadership.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum ByGossip {
    /// A leader is reachable, or there is none.
    #[default]
    None,
    /// No leader has been reachable since this time.
    Unreachable(Millis),
    /// And yet one of them gossiped, at this time.
    Gossiping(Millis),
    /// It kept gossiping. Only a connection ends this state.
    CutOff,
}

impl ByGossip {
    fn next(self, now: Millis, view: &ClusterView, is_open: bool) -> Self {
        let leaders =
            view.partitions.iter().filter_map(|it| view.broker(view.announced_leader(it.id)?));
        let members = leaders.filter_map(|leader| {
            view.members.iter().find(|member| member.address == leader.internal_address)
        });
        match (self, members.map(|member| member.last_seen).max()) {
            _ if is_open => Self::None,
            (Self::CutOff, _) => self,
            (_, None) => Self::None,
            (Self::None, _) => Self::Unreachable(now),
            (Self::Unreachable(since), Some(seen)) if seen > since => Self::Gossiping(seen),
            (Self::Gossiping(since), Some(seen)) if seen >= since + CUT_OFF_AFTER => Self::CutOff,
            _ => self,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use beegate_model::{BrokerId, MemberId, MemberState, MemberView, PartitionId};

    /// Whether a gateway that has lost the leaders is cut off, and whether it moves its clients,
    /// after each second. A letter stands for the peers' word in it: yes, no, or none.
    fn verdicts(by_gossip: ByGossip, words: &str) -> (String, String) {
        let mut isolation = Isolation { by_gossip, peers: None };
        let view = ClusterView::default();
        let mark = |holds| if holds { 'x' } else { '.' };
        let second = |(second, word): (i64, char)| {
            let now = Millis(second * 1_000);
            let moves = word != '-' && isolation.hear(now, word == 'y');
            isolation.observe(now, &view, false);
            (mark(isolation.is_cut_off()), mark(moves))
        };
        (0..).zip(words.chars()).map(second).unzip()
    }

    /// Whether it is cut off at the second `now`, if the leader last gossiped at `seen`. In every
    /// other second, a leader that cannot be reached is missing from its partition.
    fn by_gossip(isolation: &mut Isolation, now: i64, seen: i64, is_open: bool) -> bool {
        let mut view = harness::views::one_broker(1, "a:1");
        if !is_open && now % 2 == 0 {
            view.partitions[0].leader = None;
        }
        view.doubted_leaders.insert(PartitionId(1), BrokerId(0));
        view.members.push(MemberView {
            id: MemberId::new("0"),
            address: view.brokers[0].internal_address.clone(),
            state: MemberState::Alive,
            incarnation: 1,
            version: None,
            is_broker: true,
            last_seen: Millis(seen * 1000),
        });
        isolation.observe(Millis(now * 1000), &view, is_open);
        isolation.is_cut_off()
    }

    #[test]
    fn a_gateway_without_the_command_port_is_cut_off_until_it_connects() {
        let mut isolation = Isolation::default();
        assert!(!by_gossip(&mut isolation, 1, 1, true));
        for now in 2..60 {
            assert_eq!(by_gossip(&mut isolation, now, now, false), now >= 8, "{now}");
        }
        assert!(!by_gossip(&mut isolation, 60, 60, true));
    }

    #[test]
    fn it_is_not_cut_off_while_the_leader_is_down_and_while_it_reconnects() {
        let mut isolation = Isolation::default();
        for now in 1..24 {
            let seen = if now < 20 { 0 } else { now };
            assert!(!by_gossip(&mut isolation, now, seen, false), "{now}");
        }
    }

    #[test]
    fn clients_move_only_while_a_peer_keeps_reaching_a_leader() {
        let (is_cut_off, moves) = verdicts(ByGossip::None, "yyyyyyynyyyyyy-y------");
        assert_eq!(is_cut_off, ".....xx......xxxxxxxx.");
        assert_eq!(moves, ".....xx......x.x......");
    }

    #[test]
    fn a_fault_that_the_peers_share_cuts_no_gateway_off() {
        let (is_cut_off, moves) = verdicts(ByGossip::CutOff, "nnnn---nnnyyyn");
        assert!(!is_cut_off.contains('x') && !moves.contains('x'), "{is_cut_off} {moves}");
    }

    #[test]
    fn without_a_word_from_a_peer_gossip_decides_and_no_client_moves() {
        assert_eq!(verdicts(ByGossip::CutOff, "n-------"), ("......xx".into(), "........".into()));
        assert_eq!(verdicts(ByGossip::None, "--------"), ("........".into(), "........".into()));
    }

    #[test]
    fn a_connection_ends_it_at_once() {
        let mut isolation = Isolation { by_gossip: ByGossip::CutOff, peers: None };
        assert!(!isolation.hear(Millis(0), true) && isolation.hear(Millis(5_000), true));
        isolation.observe(Millis(5_000), &ClusterView::default(), true);
        assert!(!isolation.is_cut_off() && !isolation.hear(Millis(6_000), true));
    }
}
