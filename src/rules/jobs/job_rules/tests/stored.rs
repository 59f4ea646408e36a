//! Rules that an earlier process has stored.

use super::*;

const WALL: i64 = 1_800_000_000_000;

/// What a gateway stores that has paused the type for a minute.
fn stored() -> StoredRules {
    let mut rules = JobRules::new(false, Millis(0));
    rules.set_wall_clock(Millis(WALL), Millis(0));
    rules.set(Rule { expires_at: Some(Millis(60_000)), ..rule(None, None) }, Millis(0)).unwrap();
    serde_json::from_value(serde_json::json!(rules.to_store())).unwrap()
}

fn restarted(shares: bool, downtime: i64, file: StoredRules) -> JobRules {
    let mut rules = JobRules::new(shares, Millis(0));
    rules.set_wall_clock(Millis(WALL + downtime), Millis(0));
    rules.restore(file);
    rules.refresh(Millis(0));
    rules
}

#[test]
fn a_restored_rule_ends_when_it_would_have() {
    for (downtime, ends) in [(20_000, vec![Some(Millis(40_000))]), (60_000, Vec::new())] {
        let rules = restarted(false, downtime, stored());
        assert_eq!(Vec::from_iter(rules.active().map(|rule| rule.expires_at)), ends);
    }
}

/// What a gateway stores that has paused the type without an end, and perhaps resumed it.
fn paused(is_resumed: bool) -> StoredRules {
    let mut rules = JobRules::new(false, Millis(0));
    rules.set_wall_clock(Millis(WALL), Millis(0));
    rules.set(rule(None, None), Millis(0)).unwrap();
    if is_resumed {
        rules.remove(rule(None, None), Millis(1));
    }
    rules.to_store()
}

#[test]
fn the_last_change_wins_in_a_fleet_unless_it_may_have_been_dropped() {
    const DAY: i64 = 24 * 3_600_000;
    let none = StoredRules::default;
    for (what, file, peers_file, is_peer_older, downtime, active) in [
        ("the peer lifted it", paused(false), paused(true), true, 1_000, 0),
        ("the peer lifted it long ago", paused(false), paused(true), true, 2 * DAY, 0),
        ("the peer missed the pause", paused(false), none(), true, 1_000, 1),
        ("the peer missed the resumption", paused(true), paused(false), true, 1_000, 0),
        ("both start after a long time", paused(false), none(), false, 2 * DAY, 1),
    ] {
        let mut own = restarted(true, downtime, file);
        let mut peer = restarted(!is_peer_older, downtime, peers_file);
        own.set_peers(&[("peer", false)], true, Millis(0));
        peer.set_peers(&[("own", false)], true, Millis(0));
        assert!(!own.to_store().is_empty(), "another restart would lose nothing");
        exchange(("own", &mut own), ("peer", &mut peer), 0);
        peer.refresh(Millis(10_000));
        for _ in 0..2 {
            exchange(("own", &mut own), ("peer", &mut peer), 10_000);
        }
        assert_eq!([own.active().count(), peer.active().count()], [active; 2], "{what}");
    }
}
