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

fn restarted(shares: bool, downtime: i64) -> JobRules {
    let mut rules = JobRules::new(shares, Millis(0));
    rules.set_wall_clock(Millis(WALL + downtime), Millis(0));
    rules.restore(stored());
    rules.refresh(Millis(0));
    rules
}

#[test]
fn a_restored_rule_ends_when_it_would_have() {
    for (downtime, ends) in [(20_000, vec![Some(Millis(40_000))]), (60_000, Vec::new())] {
        let rules = restarted(false, downtime);
        assert_eq!(Vec::from_iter(rules.active().map(|rule| rule.expires_at)), ends);
    }
}

#[test]
fn a_peer_that_kept_running_outranks_the_file_but_not_one_that_restarted_too() {
    for (has_restarted, restored) in [(false, 0), (true, 1)] {
        let mut own = restarted(true, 0);
        let mut peer = JobRules::new(has_restarted, Millis(0));
        own.set_peers(&[("peer", false)], true, Millis(0));
        peer.set_peers(&[("own", false)], true, Millis(0));
        assert!(!own.to_store().is_empty(), "another restart would lose nothing");
        exchange(("own", &mut own), ("peer", &mut peer), 0);
        peer.refresh(Millis(10_000));
        for _ in 0..2 {
            exchange(("own", &mut own), ("peer", &mut peer), 10_000);
        }
        assert_eq!([own.active().count(), peer.active().count()], [restored; 2]);
    }
}
