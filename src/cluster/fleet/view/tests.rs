//! Tests of a gateway's view of its fleet.

use super::super::announcement::Load;
use super::*;

fn announcement(member_id: &str, connections: u32) -> Announcement {
    Announcement {
        cluster_id: "blue".to_owned(),
        member_id: member_id.to_owned(),
        grpc: format!("{member_id}:26500"),
        version: "1".to_owned(),
        load: Load { connections, ..Load::default() },
        ..Announcement::default()
    }
}

/// Gossip state and property by member id.
#[derive(Default)]
struct Gossip(BTreeMap<MemberId, (MemberState, Option<String>)>);

impl Gossip {
    fn set(&mut self, id: &str, state: MemberState, announcement: &Announcement) {
        let value = announcement.to_property().expect("plain");
        self.0.insert(MemberId::new(id), (state, Some(value)));
    }

    fn peers(&self) -> impl Iterator<Item = Peer<'_>> {
        self.0.iter().map(|(id, (state, value))| Peer {
            id,
            state: Some(*state),
            property: value.as_deref(),
            address: Some(Address::new("host", 1)),
        })
    }
}

fn names(fleet: &Fleet) -> Vec<&str> {
    fleet.view().members.iter().map(|m| m.announcement.member_id.as_str()).collect()
}

#[test]
fn only_gateways_of_this_fleet_are_members() {
    use MemberState::{Alive, Suspect};
    let own_id = MemberId::new("g-0");
    let own = announcement("a", 0);
    let mut gossip = Gossip::default();
    gossip.0.insert(MemberId::new("0"), (Alive, None));
    gossip.set("g-1", Alive, &announcement("b", 1));
    gossip.set("g-2", Suspect, &announcement("c", 2));
    gossip.set(
        "g-3",
        Alive,
        &Announcement { cluster_id: "red".to_owned(), ..announcement("d", 3) },
    );
    gossip.0.insert(MemberId::new("g-4"), (Alive, Some("Ag==".to_owned())));
    gossip.0.insert(MemberId::new("g-5"), (Alive, Some("?".to_owned())));
    gossip.set("g-6", Alive, &announcement("a", 6));
    let mut fleet = Fleet::new("blue", Secret::none());
    assert!(fleet.update(Millis(1), Some((&own_id, &own)), gossip.peers()));
    assert_eq!(names(&fleet), ["a", "b", "c"]);
    let view = Arc::clone(fleet.view());
    assert_eq!(view.own().map(|own| &own.announcement), Some(&own));
    let usable: Vec<bool> = view.members.iter().map(FleetMember::is_usable).collect();
    assert_eq!(usable, [true, true, false]);
    let expected =
        Ignored { foreign: 1, version: 1, unreadable: 1, duplicate: 1, ..Ignored::default() };
    assert_eq!(view.ignored, expected);
    assert!(!fleet.update(Millis(2), Some((&own_id, &own)), gossip.peers()), "nothing new");
    assert_eq!(fleet.refused(), 2, "counted once each");
    assert!(fleet.update(Millis(3), Some((&own_id, &own)), []));
    assert_eq!(names(&fleet), ["a"]);
}

#[test]
fn loads_change_the_version_and_the_rest_the_shape() {
    let mut gossip = Gossip::default();
    let mut fleet = Fleet::new("blue", Secret::none());
    let step = |fleet: &mut Fleet, gossip: &Gossip, at| {
        let changed = fleet.update(Millis(at), None, gossip.peers());
        (changed, fleet.view().version, fleet.view().shape)
    };
    gossip.set("g-1", MemberState::Alive, &announcement("b", 1));
    assert_eq!(step(&mut fleet, &gossip, 1), (true, 1, 1));
    gossip.set("g-1", MemberState::Alive, &announcement("b", 2));
    assert_eq!(step(&mut fleet, &gossip, 2), (true, 2, 1));
    gossip.set("g-1", MemberState::Suspect, &announcement("b", 2));
    assert_eq!(step(&mut fleet, &gossip, 3), (true, 3, 2));
    let member = fleet.view().member("b").expect("there").clone();
    assert_eq!(member.updated_at, Millis(2), "suspicion is not an announcement");
    assert!(!member.is_stale(Millis(90_002)) && member.is_stale(Millis(90_003)));
}

#[test]
fn a_restarted_gateway_replaces_its_old_entry() {
    let mut gossip = Gossip::default();
    let at = |started| Announcement { started, ..announcement("b", 0) };
    gossip.set("g-1", MemberState::Suspect, &at(9));
    gossip.set("g-2", MemberState::Alive, &at(5));
    gossip.set("g-3", MemberState::Alive, &at(7));
    let mut fleet = Fleet::new("blue", Secret::none());
    fleet.update(Millis(1), None, gossip.peers());
    assert_eq!(fleet.view().member("b").map(|b| b.gossip_id.as_str()), Some("g-3"));
    assert_eq!(fleet.view().ignored.duplicate, 2);
}

#[test]
fn peers_without_a_valid_mac_are_listed_as_unauthenticated() {
    let secret = Secret::new("0123456789abcdef", false);
    let id = MemberId::new("g-1");
    let replayer = MemberId::new("g-2");
    let sealed =
        announcement("b", 1).to_sealed_property(&secret, &seal_context(&id, &"host:1"), Millis(0));
    let mut gossip = Gossip::default();
    gossip.0.insert(id, (MemberState::Alive, sealed.clone().ok()));
    // Another member replays the announcement.
    gossip.0.insert(replayer, (MemberState::Alive, sealed.ok()));
    gossip.set("g-3", MemberState::Alive, &announcement("c", 1));
    let foreign = Announcement { cluster_id: "red".to_owned(), ..announcement("d", 1) };
    gossip.set("g-4", MemberState::Alive, &foreign);
    let mut fleet = Fleet::new("blue", secret);
    fleet.update(Millis(1), None, gossip.peers());
    assert_eq!((names(&fleet), fleet.view().ignored.foreign), (vec!["b"], 1));
    let listed = &fleet.view().unauthenticated[1];
    assert_eq!((listed.member_id.as_str(), listed.grpc.as_str()), ("c", "c:26500"));
    let unauthenticated = |fleet: &Fleet| -> Vec<String> {
        fleet.view().unauthenticated.iter().map(|one| one.gossip_id.as_str().to_owned()).collect()
    };
    assert_eq!(
        (unauthenticated(&fleet), fleet.view().ignored.unauthenticated),
        (vec!["g-2".to_owned(), "g-3".to_owned()], 2)
    );
    assert!(!fleet.update(Millis(2), None, gossip.peers()), "unchanged");
    fleet.update(Secret::AGE_MAX + Millis(1), None, gossip.peers());
    assert_eq!(names(&fleet), Vec::<&str>::new(), "its MAC has expired");
}

#[test]
fn an_admitted_unauthenticated_peer_does_not_displace_a_member() {
    let secret = Secret::new("0123456789abcdef", true);
    let id = MemberId::new("g-1");
    let sealed =
        announcement("b", 1).to_sealed_property(&secret, &seal_context(&id, &"host:1"), Millis(0));
    let mut gossip = Gossip::default();
    gossip.0.insert(id, (MemberState::Alive, sealed.ok()));
    gossip.set("g-2", MemberState::Alive, &Announcement { started: 9, ..announcement("b", 1) });
    gossip.set("g-3", MemberState::Alive, &announcement("c", 1));
    let mut fleet = Fleet::new("blue", secret);
    fleet.update(Millis(1), None, gossip.peers());
    let members = fleet.view().members.iter().map(|m| (m.gossip_id.as_str(), m.authenticated));
    assert_eq!(members.collect::<Vec<_>>(), [("g-1", true), ("g-3", false)]);
    assert!(fleet.view().unauthenticated.is_empty());
}

#[test]
fn without_an_id_a_gateway_stays_alone() {
    let mut gossip = Gossip::default();
    gossip.set("g-1", MemberState::Alive, &announcement("b", 1));
    let own_id = MemberId::new("g-0");
    let own = announcement("a", 0);
    let own = Announcement { cluster_id: String::new(), ..own };
    let mut fleet = Fleet::new("", Secret::none());
    fleet.update(Millis(1), Some((&own_id, &own)), gossip.peers());
    assert_eq!(names(&fleet), ["a"]);
    assert_eq!(fleet.view().ignored, Ignored::default());
}

#[test]
fn the_fleet_size_is_bounded() {
    let mut gossip = Gossip::default();
    for number in 0..300 {
        gossip.set(
            &format!("g-{number:03}"),
            MemberState::Alive,
            &announcement(&format!("m{number}"), 0),
        );
    }
    let own_id = MemberId::new("own");
    let own = announcement("z", 0);
    let mut fleet = Fleet::new("blue", Secret::none());
    fleet.update(Millis(1), Some((&own_id, &own)), gossip.peers());
    assert_eq!((fleet.view().members.len(), fleet.view().ignored.surplus), (256, 45));
    assert!(fleet.view().own().is_some());
}

#[test]
fn only_the_end_of_a_process_is_a_departure() {
    use MemberState::{Alive, Suspect};
    let mut fleet = Fleet::new("blue", Secret::none());
    let mut gossip = Gossip::default();
    let mut departure = |gossip: &Gossip, now| {
        fleet.update(Millis(now), None, gossip.peers());
        fleet.view().last_departure
    };
    gossip.set("g-1", Alive, &announcement("b", 1));
    assert_eq!(departure(&gossip, 1), None);
    gossip.set("g-1", Suspect, &announcement("b", 2));
    assert_eq!(departure(&gossip, 2), None);
    gossip.set("g-1", Alive, &Announcement { started: 3, ..announcement("b", 2) });
    assert_eq!(departure(&gossip, 3), Some(Millis(3)));
    gossip.set("g-2", Alive, &announcement("c", 1));
    assert_eq!(departure(&gossip, 4), Some(Millis(3)));
    assert_eq!(departure(&Gossip::default(), 5), Some(Millis(5)));
}
