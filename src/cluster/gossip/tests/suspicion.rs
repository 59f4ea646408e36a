//! When a member is suspected, who learns of it, and what a second failure does.

use super::*;

/// Lets time pass with all requests failing, until `is_wanted` selects some. Returns those.
fn next_requests(fixture: &mut Fixture, is_wanted: fn(&Request) -> bool) -> Vec<RequestToken> {
    let mut tokens = Vec::new();
    while tokens.is_empty() {
        fixture.now = fixture.swim.poll_timeout();
        assert!(fixture.now < START + Millis(60_000), "no such request");
        for output in fixture.input(Input::Tick) {
            if let Output::Send { token, request, .. } = output
                && is_wanted(&request)
            {
                tokens.push(token);
            }
        }
    }
    tokens
}

#[test]
fn one_helper_that_fails_is_not_enough() {
    for (second_reaches_it, suspicions) in [(true, 0), (false, 1)] {
        let mut fixture = Fixture::with_members(&["0", "1", "2"]);
        let tokens = next_requests(&mut fixture, |it| matches!(it, Request::ProbeFor(_)));
        for (token, reachable) in tokens.into_iter().zip([false, second_reaches_it]) {
            fixture.input(Input::Response { token, response: Response::Reachable(reachable) });
        }
        let counters = fixture.swim.counters();
        assert_eq!((counters.probes_failed, counters.suspicions), (1, suspicions));
    }
}

#[test]
fn a_response_of_another_member_at_its_address_is_no_sign_of_life() {
    let mut fixture = Fixture::with_members(&["0"]);
    fixture.input(gossip(vec![other("0", 2, 11)]));
    let token = next_requests(&mut fixture, |it| matches!(it, Request::Probe { .. }))[0];
    fixture.input(Input::Response { token, response: Response::Member(other("1", 2, 10).into()) });
    fixture.run_alone(Millis(300));
    assert_eq!(fixture.state("0"), Some(MemberState::Suspect));
}

#[test]
fn a_broker_is_told_of_each_suspicion_and_has_the_whole_timeout_to_refute_it() {
    let mut fixture = Fixture::new(vec![]);
    for incarnation in [10, 11] {
        fixture.input(gossip(vec![other("0", 2, incarnation)]));
        let suspect = in_state(&other("0", 2, incarnation), MemberState::Suspect);
        let outputs = fixture.run_alone(Millis(9_000));
        assert!(outputs.contains(&Output::Event(Event::ReachabilityChanged(suspect.clone()))));
        assert!(outputs.contains(&Output::Datagram { to: address(2), updates: vec![suspect] }));
        assert_eq!(fixture.state("0"), Some(MemberState::Suspect));
    }
}

#[test]
fn a_second_rumour_starts_the_timeout_again_although_the_refutation_was_lost() {
    let mut fixture = Fixture::with_members(&["0"]);
    for incarnation in [11, 12] {
        let rumour = in_state(&other("0", 2, incarnation), MemberState::Suspect);
        fixture.input(gossip(vec![rumour]));
        assert_eq!(fixture.state("0"), Some(MemberState::Suspect));
        fixture.run_alone(Millis(9_000));
    }
    assert_eq!(fixture.state("0"), Some(MemberState::Suspect));
}

#[test]
fn the_suspicion_and_the_death_of_a_gateway_are_passed_on() {
    let mut states = Vec::new();
    for output in Fixture::with_members(&["gw-0", "gw-1"]).run_alone(Millis(20_000)) {
        if let Output::Datagram { to, updates } = output {
            states.extend(updates.iter().filter(|it| it.address != to).filter_map(|it| it.state));
        }
    }
    assert!(states.contains(&MemberState::Suspect) && states.contains(&MemberState::Dead));
}

#[test]
fn the_settings_decide_who_is_notified_at_once_unless_the_suspect_is_a_broker() {
    for (id, broadcast_updates, notify_suspect, notified) in [
        ("gw-0", false, false, vec![]),
        ("gw-0", false, true, vec![2]),
        ("gw-0", true, false, vec![2, 3]),
        ("0", true, false, vec![2]),
    ] {
        let config = SwimConfig { broadcast_updates, notify_suspect, ..SwimConfig::default() };
        let mut fixture = Fixture::configured(config, &[id]);
        fixture.input(gossip(vec![other("gw-1", 3, 10)]));
        let suspect = in_state(&other(id, 2, 10), MemberState::Suspect);
        assert_eq!(recipients_of(&suspect, &fixture.run_alone(Millis(100))), notified, "{id}");
    }
}

#[test]
fn only_the_latest_deaths_are_remembered_and_not_for_ever() {
    let mut config = SwimConfig::default();
    config.limits.members_max = 2;
    let memory = config.tombstone_ttl;
    let mut fixture = Fixture::configured(config, &[]);
    let ids = ["gw-0", "gw-1", "gw-2"];
    let members = ids.map(|id| other(id, 2, 10));
    for member in &members {
        fixture.input(gossip(vec![member.clone(), in_state(member, MemberState::Dead)]));
        fixture.run_alone(Millis(1));
    }
    fixture.input(gossip(members.to_vec()));
    assert_eq!(ids.map(|id| fixture.state(id).is_some()), [true, false, false]);
    fixture.run_alone(memory + Millis(2_000));
    fixture.input(gossip(members[2..].to_vec()));
    assert!(fixture.state("gw-2").is_some());
}
