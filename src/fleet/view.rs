//! Who is in the fleet, from what gossip says of everybody.
//!
//! Invariant: the view follows from the members' properties as they are now, and from when they were
//! first seen so; values are read once, however often they are told.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde::Serialize;

use super::announcement::{Announcement, AnnouncementError, PROPERTY};
use super::pace::Pace;
use super::seal::{SealError, Secret};
use beegate_model::{MemberId, MemberState, Millis};

/// Gateways of one fleet; more are ignored.
const MEMBERS_MAX: usize = 256;

/// A member of the gossip cluster: a gateway of the fleet, of another, a broker, anything.
#[derive(Clone, Debug)]
pub struct Peer<'a> {
    /// Its id in gossip.
    pub id: &'a MemberId,
    /// What gossip thinks of it.
    pub state: Option<MemberState>,
    /// Its property [`PROPERTY`], if it has one.
    pub property: Option<&'a str>,
    /// Its id and address in gossip: what its seal is about, so that nobody else can use it.
    pub place: String,
}

impl<'a> Peer<'a> {
    /// A member with these properties.
    #[must_use]
    pub fn new(
        id: &'a MemberId,
        state: Option<MemberState>,
        properties: &'a BTreeMap<String, String>,
    ) -> Self {
        let property = properties.get(PROPERTY).map(String::as_str);
        Self { id, state, property, place: String::new() }
    }

    /// The same at this address.
    #[must_use]
    pub fn at(self, address: &impl std::fmt::Display) -> Self {
        Self { place: seal_context(self.id, address), ..self }
    }
}

/// What a gateway's seal is about, for itself and for all others.
#[must_use]
pub fn seal_context(id: &MemberId, address: &impl std::fmt::Display) -> String {
    format!("{}@{address}", id.as_str())
}

/// A gateway of the fleet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FleetMember {
    /// What it tells.
    pub announcement: Announcement,
    /// Its id in gossip.
    pub gossip_id: MemberId,
    /// Whether it is this gateway.
    pub own: bool,
    /// Whether it does not answer just now.
    pub suspect: bool,
    /// Whether it proved that it knows `fleet.secret`. Only who did is trusted with more than clients.
    pub authenticated: bool,
    /// When it last told something new.
    pub updated_at: Millis,
}

impl FleetMember {
    /// Whether clients should go there.
    #[must_use]
    pub fn is_usable(&self) -> bool {
        !self.suspect && !self.announcement.draining
    }

    /// Whether what it told of its load is too old to decide by.
    #[must_use]
    pub fn is_stale(&self, now: Millis) -> bool {
        !self.own && now - self.updated_at > Pace::STALE_AFTER
    }

    /// All but the load.
    fn shape(&self) -> (&str, &MemberId, [&str; 4], [bool; 4]) {
        let Announcement { member_id, rack, grpc, rest, version, draining, .. } =
            &self.announcement;
        let flags = [*draining, self.suspect, self.own, self.authenticated];
        (member_id, &self.gossip_id, [rack, grpc, rest, version], flags)
    }
}

/// Members whose announcement is not used now, by reason.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Ignored {
    /// Of another fleet.
    pub foreign: u64,
    /// In a form that is not known here.
    pub version: u64,
    /// Not readable.
    pub unreadable: u64,
    /// With the name of another gateway of the fleet.
    pub duplicate: u64,
    /// More than a fleet may have.
    pub surplus: u64,
    /// Without a proof that they know `fleet.secret`: see [`FleetView::unauthenticated`].
    pub unproven: u64,
}

/// Somebody who says to be of this fleet and does not prove it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct UnauthenticatedPeer {
    /// The name that it gives itself.
    pub member_id: String,
    /// Its id in gossip.
    pub gossip_id: MemberId,
    /// Where it wants clients to go.
    pub grpc: String,
    /// Why it is not believed.
    #[serde(rename = "because")]
    pub reason: String,
}

/// The fleet at one moment.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FleetView {
    /// Grows with every change.
    pub version: u64,
    /// Grows with every change of anything but loads.
    pub shape: u64,
    /// The fleet's id; empty where there is none and the gateway is alone.
    pub cluster_id: String,
    /// Its gateways by name, this one included as soon as it serves.
    pub members: Vec<FleetMember>,
    /// Who is left out.
    pub ignored: Ignored,
    /// Who must not be trusted; clients are never told of them.
    pub unauthenticated: Vec<UnauthenticatedPeer>,
}

impl FleetView {
    /// This gateway.
    #[must_use]
    pub fn own(&self) -> Option<&FleetMember> {
        self.members.iter().find(|member| member.own)
    }

    /// The gateway of this name.
    #[must_use]
    pub fn member(&self, member_id: &str) -> Option<&FleetMember> {
        self.members.iter().find(|member| member.announcement.member_id == member_id)
    }
}

#[derive(Debug)]
struct Known {
    text: String,
    /// With the bytes that the seal is over.
    read: Result<(Announcement, Vec<u8>), AnnouncementError>,
    since: Millis,
}

/// Keeps the view.
#[derive(Debug)]
pub struct Fleet {
    cluster_id: String,
    secret: Secret,
    known: BTreeMap<MemberId, Known>,
    refused: u64,
    view: Arc<FleetView>,
}

impl Fleet {
    /// A fleet of nobody. Without an id it will never have another member than ourselves.
    #[must_use]
    pub fn new(cluster_id: &str) -> Self {
        Self::guarded(cluster_id, Secret::none())
    }

    /// The same, of those only who know the secret.
    #[must_use]
    pub fn guarded(cluster_id: &str, secret: Secret) -> Self {
        let view = FleetView { cluster_id: cluster_id.to_owned(), ..FleetView::default() };
        let (known, view) = (BTreeMap::new(), Arc::new(view));
        Self { cluster_id: cluster_id.to_owned(), secret, known, refused: 0, view }
    }

    /// The view as of the last update.
    #[must_use]
    pub fn view(&self) -> &Arc<FleetView> {
        &self.view
    }

    /// Values that could not be used so far, each counted when it came.
    #[must_use]
    pub fn refused(&self) -> u64 {
        self.refused
    }

    /// Takes what we are and all other members as they are now. True when the view changed.
    pub fn update<'a>(
        &mut self,
        now: Millis,
        own: Option<(&MemberId, &Announcement)>,
        peers: impl IntoIterator<Item = Peer<'a>>,
    ) -> bool {
        let (mut ignored, mut strangers) = (Ignored::default(), Vec::new());
        let mut members: BTreeMap<String, FleetMember> = BTreeMap::new();
        if let Some((id, told)) = own {
            let (told, gossip_id) = (told.clone(), id.clone());
            let (own, suspect, proven) = (true, false, true);
            let we = FleetMember {
                announcement: told,
                gossip_id,
                own,
                suspect,
                authenticated: proven,
                updated_at: now,
            };
            members.insert(we.announcement.member_id.clone(), we);
        }
        let mut seen = BTreeSet::new();
        for peer in peers {
            let Some(text) = peer.property.filter(|_| !self.cluster_id.is_empty()) else {
                continue;
            };
            if own.is_some_and(|(id, _)| id == peer.id) {
                continue;
            }
            seen.insert(peer.id.clone());
            self.learn(now, peer.id, text);
            let Some(known) = self.known.get(peer.id) else { continue };
            match &known.read {
                Err(AnnouncementError::Version(_)) => ignored.version += 1,
                Err(_) => ignored.unreadable += 1,
                Ok((told, _)) if told.cluster_id != self.cluster_id => ignored.foreign += 1,
                Ok((told, sealed)) => {
                    let proof = self.secret.verify(peer.place.as_bytes(), sealed, now);
                    if let Err(why) = proof
                        && !self.secret.admits_unproven()
                    {
                        ignored.unproven += 1;
                        if strangers.len() < MEMBERS_MAX {
                            strangers.push(UnauthenticatedPeer::new(told, peer.id, why));
                        }
                        continue;
                    }
                    let suspect = peer.state != Some(MemberState::Alive);
                    let (told, gossip_id) = (told.clone(), peer.id.clone());
                    let heard = known.since;
                    let (own, proven) = (false, proof.is_ok());
                    let member = FleetMember {
                        announcement: told,
                        gossip_id,
                        own,
                        suspect,
                        authenticated: proven,
                        updated_at: heard,
                    };
                    enter(&mut members, member, &mut ignored);
                }
            }
        }
        self.known.retain(|id, _| seen.contains(id));
        self.replace(members.into_values().collect(), ignored, strangers)
    }

    fn learn(&mut self, now: Millis, id: &MemberId, text: &str) {
        let read_now = |refused: &mut u64| {
            let read = Announcement::read(text);
            *refused += u64::from(read.is_err());
            Known { text: text.to_owned(), read, since: now }
        };
        let refused = &mut self.refused;
        let known = self.known.entry(id.clone()).or_insert_with(|| read_now(refused));
        if known.text != text {
            *known = read_now(refused);
        }
    }

    fn replace(
        &mut self,
        members: Vec<FleetMember>,
        ignored: Ignored,
        strangers: Vec<UnauthenticatedPeer>,
    ) -> bool {
        let old = &self.view;
        // We are heard all the time; that is no news.
        let same = |(one, two): (&FleetMember, &FleetMember)| {
            one.shape() == two.shape()
                && one.announcement == two.announcement
                && (one.own || one.updated_at == two.updated_at)
        };
        let alike = |same: &dyn Fn((&FleetMember, &FleetMember)) -> bool| {
            old.members.len() == members.len() && old.members.iter().zip(&members).all(same)
        };
        if alike(&same) && old.ignored == ignored && old.unauthenticated == strangers {
            return false;
        }
        let reshaped = !alike(&|(one, two)| one.shape() == two.shape());
        self.view = Arc::new(FleetView {
            version: old.version + 1,
            shape: old.shape + u64::from(reshaped),
            cluster_id: self.cluster_id.clone(),
            members,
            ignored,
            unauthenticated: strangers,
        });
        true
    }
}

impl UnauthenticatedPeer {
    fn new(told: &Announcement, id: &MemberId, why: SealError) -> Self {
        // How long ago it was changes all the time, and is no news.
        let because = match why {
            SealError::Code => why.to_string(),
            SealError::Time(_) => "its proof is old, or its clock differs from ours".to_owned(),
        };
        let (member_id, grpc) = (told.member_id.clone(), told.grpc.clone());
        Self { member_id, gossip_id: id.clone(), grpc, reason: because }
    }
}

/// Of two with one name the living one is meant, then the proven one, then the one that started last: the
/// other is what is left of its earlier life. Nobody takes our name.
fn enter(members: &mut BTreeMap<String, FleetMember>, new: FleetMember, ignored: &mut Ignored) {
    let full = members.len() >= MEMBERS_MAX;
    match members.get_mut(&new.announcement.member_id) {
        None if full => ignored.surplus += 1,
        None => drop(members.insert(new.announcement.member_id.clone(), new)),
        Some(old) => {
            ignored.duplicate += 1;
            let rank = |one: &FleetMember| {
                (one.own, !one.suspect, one.authenticated, one.announcement.started)
            };
            if rank(&new) > rank(old) {
                *old = new;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::announcement::Load;
    use super::*;

    fn told(member_id: &str, connections: u32) -> Announcement {
        Announcement {
            cluster_id: "blue".to_owned(),
            member_id: member_id.to_owned(),
            grpc: format!("{member_id}:26500"),
            version: "1".to_owned(),
            load: Load { connections, ..Load::default() },
            ..Announcement::default()
        }
    }

    /// What gossip has of members: id, state, property.
    #[derive(Default)]
    struct Gossip(BTreeMap<MemberId, (MemberState, Option<String>)>);

    impl Gossip {
        fn set(&mut self, id: &str, state: MemberState, told: &Announcement) {
            let text = told.to_property().expect("plain");
            self.0.insert(MemberId::new(id), (state, Some(text)));
        }

        fn peers(&self) -> impl Iterator<Item = Peer<'_>> {
            self.0.iter().map(|(id, (state, text))| Peer {
                id,
                state: Some(*state),
                property: text.as_deref(),
                place: seal_context(id, &"host:1"),
            })
        }
    }

    fn names(fleet: &Fleet) -> Vec<&str> {
        fleet.view().members.iter().map(|m| m.announcement.member_id.as_str()).collect()
    }

    #[test]
    fn only_those_of_the_fleet_are_in_it() {
        use MemberState::{Alive, Suspect};
        let (own_id, own) = (MemberId::new("g-0"), told("a", 0));
        let mut gossip = Gossip::default();
        gossip.0.insert(MemberId::new("0"), (Alive, None));
        gossip.set("g-1", Alive, &told("b", 1));
        gossip.set("g-2", Suspect, &told("c", 2));
        gossip.set("g-3", Alive, &Announcement { cluster_id: "red".to_owned(), ..told("d", 3) });
        gossip.0.insert(MemberId::new("g-4"), (Alive, Some("Ag==".to_owned())));
        gossip.0.insert(MemberId::new("g-5"), (Alive, Some("?".to_owned())));
        gossip.set("g-6", Alive, &told("a", 6));
        let mut fleet = Fleet::new("blue");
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
        let mut fleet = Fleet::new("blue");
        let step = |fleet: &mut Fleet, gossip: &Gossip, at| {
            let changed = fleet.update(Millis(at), None, gossip.peers());
            (changed, fleet.view().version, fleet.view().shape)
        };
        gossip.set("g-1", MemberState::Alive, &told("b", 1));
        assert_eq!(step(&mut fleet, &gossip, 1), (true, 1, 1));
        gossip.set("g-1", MemberState::Alive, &told("b", 2));
        assert_eq!(step(&mut fleet, &gossip, 2), (true, 2, 1));
        gossip.set("g-1", MemberState::Suspect, &told("b", 2));
        assert_eq!(step(&mut fleet, &gossip, 3), (true, 3, 2));
        let member = fleet.view().member("b").expect("there").clone();
        assert_eq!(member.updated_at, Millis(2), "suspicion is no word of its own");
        assert!(!member.is_stale(Millis(90_002)) && member.is_stale(Millis(90_003)));
    }

    #[test]
    fn a_gateway_that_came_back_replaces_its_ghost() {
        let mut gossip = Gossip::default();
        let at = |started| Announcement { started, ..told("b", 0) };
        gossip.set("g-1", MemberState::Suspect, &at(9));
        gossip.set("g-2", MemberState::Alive, &at(5));
        gossip.set("g-3", MemberState::Alive, &at(7));
        let mut fleet = Fleet::new("blue");
        fleet.update(Millis(1), None, gossip.peers());
        assert_eq!(fleet.view().member("b").map(|b| b.gossip_id.as_str()), Some("g-3"));
        assert_eq!(fleet.view().ignored.duplicate, 2);
    }

    #[test]
    fn who_does_not_know_the_secret_is_a_stranger() {
        let secret = Secret::new("0123456789abcdef", false);
        let (id, ghost) = (MemberId::new("g-1"), MemberId::new("g-2"));
        let proven =
            told("b", 1).to_sealed_property(&secret, &seal_context(&id, &"host:1"), Millis(0));
        let mut gossip = Gossip::default();
        gossip.0.insert(id, (MemberState::Alive, proven.clone().ok()));
        // Somebody repeats what another one said.
        gossip.0.insert(ghost, (MemberState::Alive, proven.ok()));
        gossip.set("g-3", MemberState::Alive, &told("c", 1));
        let mut fleet = Fleet::guarded("blue", secret);
        fleet.update(Millis(1), None, gossip.peers());
        assert_eq!(names(&fleet), ["b"]);
        let strangers = |fleet: &Fleet| -> Vec<String> {
            fleet
                .view()
                .unauthenticated
                .iter()
                .map(|one| one.gossip_id.as_str().to_owned())
                .collect()
        };
        assert_eq!(
            (strangers(&fleet), fleet.view().ignored.unproven),
            (vec!["g-2".to_owned(), "g-3".to_owned()], 2)
        );
        assert!(!fleet.update(Millis(2), None, gossip.peers()), "no news");
        fleet.update(Secret::AGE_MAX + Millis(1), None, gossip.peers());
        assert_eq!(names(&fleet), Vec::<&str>::new(), "nothing was heard of it for long");
    }

    #[test]
    fn who_is_let_in_without_a_proof_takes_nobodys_place() {
        let secret = Secret::new("0123456789abcdef", true);
        let id = MemberId::new("g-1");
        let proven =
            told("b", 1).to_sealed_property(&secret, &seal_context(&id, &"host:1"), Millis(0));
        let mut gossip = Gossip::default();
        gossip.0.insert(id, (MemberState::Alive, proven.ok()));
        gossip.set("g-2", MemberState::Alive, &Announcement { started: 9, ..told("b", 1) });
        gossip.set("g-3", MemberState::Alive, &told("c", 1));
        let mut fleet = Fleet::guarded("blue", secret);
        fleet.update(Millis(1), None, gossip.peers());
        let members = fleet.view().members.iter().map(|m| (m.gossip_id.as_str(), m.authenticated));
        assert_eq!(members.collect::<Vec<_>>(), [("g-1", true), ("g-3", false)]);
        assert!(fleet.view().unauthenticated.is_empty());
    }

    #[test]
    fn without_an_id_a_gateway_stays_alone() {
        let mut gossip = Gossip::default();
        gossip.set("g-1", MemberState::Alive, &told("b", 1));
        let (own_id, own) = (MemberId::new("g-0"), told("a", 0));
        let own = Announcement { cluster_id: String::new(), ..own };
        let mut fleet = Fleet::new("");
        fleet.update(Millis(1), Some((&own_id, &own)), gossip.peers());
        assert_eq!(names(&fleet), ["a"]);
        assert_eq!(fleet.view().ignored, Ignored::default());
    }

    #[test]
    fn a_fleet_has_an_end() {
        let mut gossip = Gossip::default();
        for number in 0..300 {
            gossip.set(
                &format!("g-{number:03}"),
                MemberState::Alive,
                &told(&format!("m{number}"), 0),
            );
        }
        let (own_id, own) = (MemberId::new("own"), told("z", 0));
        let mut fleet = Fleet::new("blue");
        fleet.update(Millis(1), Some((&own_id, &own)), gossip.peers());
        assert_eq!((fleet.view().members.len(), fleet.view().ignored.surplus), (256, 45));
        assert!(fleet.view().own().is_some());
    }
}
