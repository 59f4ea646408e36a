//! How a gateway finds what it has lost.

use std::collections::BTreeSet;

use super::*;

/// The ports that get a request.
fn recipients(outputs: Vec<Output>) -> BTreeSet<u16> {
    let port = |output| match output {
        Output::Send { to, .. } => Some(to.port),
        _ => None,
    };
    outputs.into_iter().filter_map(port).collect()
}

#[test]
fn the_address_of_a_removed_member_is_never_called_again() {
    let mut fixture = Fixture::new(vec![address(9)]);
    probed_in(&mut fixture, 1, &[]);
    fixture.input(gossip(vec![other("2", 2, 10), other("3", 3, 10), other("gw-4", 4, 10)]));
    assert_eq!(fixture.swim.members().count(), 3);
    fixture.run_alone(Millis(30_000));
    assert_eq!(fixture.swim.members().count(), 0);
    assert_eq!(recipients(fixture.run_alone(Millis(60_000))), [9].into());
}

/// The contact points among the targets of these probes.
fn contacts_probed(outputs: &[Output]) -> Vec<u16> {
    let port = |output: &Output| match output {
        Output::Send { to, request: Request::Probe { target, .. }, .. } => {
            target.state.is_none().then_some(to.port)
        }
        _ => None,
    };
    outputs.iter().filter_map(port).collect()
}

#[test]
fn in_an_outage_each_contact_point_is_probed_often_however_many_members_are_gone() {
    let mut fixture = Fixture::new([2, 3, 4].map(address).into());
    probed_in(&mut fixture, 1, &[]);
    fixture.input(gossip((2..10).map(|port| other(&port.to_string(), port, 10)).collect()));
    let gateways = (10..40).map(|port| other(&format!("gw-{port}"), port, 10));
    fixture.input(gossip(gateways.clone().collect()));
    for member in (2..10).map(|port| other(&port.to_string(), port, 10)).chain(gateways) {
        fixture.receive(probe_of(member, fixture.swim.own().clone()));
    }
    fixture.run_alone(Millis(200));
    assert_eq!(contacts_probed(&fixture.run_alone(Millis(2_799))), [0; 0]);
    for period in 0..100 {
        let probed = contacts_probed(&fixture.run_alone(Millis(400)));
        assert!(probed.len() <= 5, "period {period}: {probed:?}");
        assert_eq!(BTreeSet::from_iter(probed), [2, 3, 4].into(), "period {period}");
    }
}

#[test]
fn a_quiet_broker_that_responds_is_probed_once_in_three_seconds() {
    let mut fixture = Fixture::new(vec![address(2)]);
    probed_in(&mut fixture, 2, &[2, 3, 4]);
    assert_eq!(probed_in(&mut fixture, 6, &[]), [2, 2]);
}

/// A broker copies the target from the invitation, whether or not it knows that member.
#[test]
fn invited_probes_do_not_replace_our_own() {
    let mut fixture = Fixture::new(vec![address(2)]);
    probed_in(&mut fixture, 2, &[2, 3, 4]);
    let mut probed = Vec::new();
    for _ in 0..6 {
        let Request::ProbeFor(target) = fixture.swim.invitation() else { panic!("no invitation") };
        assert!(fixture.receive(probe_of(other("2", 2, 10), *target)).0.is_some());
        probed.extend(probed_in(&mut fixture, 1, &[]));
    }
    assert_eq!((probed, fixture.swim.counters().refutations), (vec![2, 2], 0));
}

#[test]
fn extra_syncs_take_turns_at_a_bounded_rate_and_wait_for_no_response() {
    let mut fixture = Fixture::new(vec![]);
    let mut asked = Vec::new();
    assert_eq!(fixture.input(Input::SyncWith(vec![])), []);
    for millis in 0..1_000 {
        fixture.now = START + Millis(millis);
        asked.extend(recipients(fixture.input(Input::SyncWith([2, 3, 4].map(address).into()))));
    }
    assert_eq!(asked, [2, 3, 4, 2, 3, 4, 2, 3]);
}

/// A broker with a leased node id replies in this way.
#[test]
fn a_reply_at_the_same_incarnation_ends_only_the_suspicion_of_a_broker() {
    use MemberState::{Alive, Suspect};
    for (id, incarnation, expected) in
        [("0", 10, Alive), ("east_1", 10, Alive), ("0", 9, Suspect), ("gw-2", 10, Suspect)]
    {
        let mut fixture = Fixture::with_members(&[id]);
        fixture.run_alone(Millis(3_000));
        assert_eq!(fixture.state(id), Some(Suspect));
        fixture.now = fixture.now + Millis(1_000);
        let member = other(id, 2, incarnation);
        let probe = fixture.input(Input::Tick).into_iter().find_map(|output| match output {
            Output::Send { token, request: Request::Probe { .. }, .. } => Some(token),
            _ => None,
        });
        let response = Response::Member(Box::new(member.clone()));
        let events = fixture.events(Input::Response { token: probe.expect("a probe"), response });
        assert_eq!(fixture.state(id), Some(expected), "{id} at {incarnation}");
        assert_eq!(events.contains(&Event::ReachabilityChanged(member)), expected == Alive);
    }
}

#[test]
fn relays_may_add_extra_fields_only_until_the_member_itself_is_heard() {
    let plain = other("0", 2, 10);
    let extended = Member { original: Some(Default::default()), ..plain.clone() };
    let predecessor = Member { timestamp: START - Millis(1), incarnation: 9, ..extended.clone() };
    let mut fixture = Fixture::with_members(&["0"]);
    for (update, is_relayed, kept) in [
        (&predecessor, true, &plain),
        (&extended, true, &extended),
        (&plain, true, &extended),
        (&plain, false, &plain),
        (&extended, true, &plain),
    ] {
        if is_relayed {
            fixture.input(gossip(vec![update.clone()]));
        } else {
            fixture.receive(Request::Sync(update.clone().into()));
        }
        assert_eq!(&fixture.swim.member(&plain.id).unwrap().member, kept);
    }
}

#[test]
fn the_members_from_a_requested_sync_are_learned_even_if_it_is_slow() {
    let mut fixture = Fixture::new(vec![]);
    let outputs = fixture.input(Input::SyncWith(vec![address(2)]));
    let Some(&Output::Send { token, .. }) = outputs.last() else { panic!("{outputs:?}") };
    fixture.run_alone(Millis(900));
    fixture.input(Input::Response { token, response: Response::Members(vec![other("0", 2, 10)]) });
    assert_eq!((fixture.state("0"), fixture.swim.counters().syncs), (Some(MemberState::Alive), 1));
}
