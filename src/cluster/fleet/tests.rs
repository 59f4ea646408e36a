//! How the view remembers gateways that have vanished.

use crate::{Announcement, Fleet, PROPERTY, Peer, Secret};
use beegate_model::MemberState::{self, Alive, Suspect};
use beegate_model::{MemberId, Millis};

/// Makes this gateway the only peer.
fn see(fleet: &mut Fleet, name: &str, state: MemberState, draining: bool) {
    let announcement = Announcement {
        cluster_id: "blue".into(),
        member_id: name.into(),
        grpc: "host:26500".into(),
        version: "1".into(),
        draining,
        ..Announcement::default()
    };
    let properties = [(PROPERTY.to_owned(), announcement.to_property().unwrap())].into();
    fleet.update(Millis(0), None, [Peer::new(&MemberId::new(name), Some(state), &properties)]);
    assert_eq!(fleet.view().members.len(), 1);
}

#[test]
fn a_failed_gateway_is_remembered_for_five_minutes() {
    let mut fleet = Fleet::new("blue", Secret::none());
    see(&mut fleet, "b", Suspect, false);
    for (now, count) in [(1_000, 1), (300_999, 1), (301_000, 0)] {
        fleet.update(Millis(now), None, []);
        assert_eq!(fleet.view().vanished.len(), count, "at {now}");
    }
}

#[test]
fn a_gateway_that_shut_down_is_forgotten_if_either_of_its_messages_arrived() {
    for (state, draining) in [(Alive, true), (Alive, false), (Suspect, true)] {
        let mut fleet = Fleet::new("blue", Secret::none());
        see(&mut fleet, "b", state, draining);
        fleet.update(Millis(1), None, []);
        assert_eq!(fleet.view().vanished, []);
    }
}

#[test]
fn the_latest_are_kept_until_they_return() {
    let mut fleet = Fleet::new("blue", Secret::none());
    for number in 0..300 {
        see(&mut fleet, &format!("g{number}"), Suspect, false);
    }
    see(&mut fleet, "g298", Alive, false);
    let vanished = &fleet.view().vanished;
    assert_eq!(vanished.len(), 256);
    assert_eq!([&vanished[0].member_id, &vanished[1].member_id], ["g299", "g297"]);
}
