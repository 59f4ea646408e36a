//! The fleet's membership, derived from gossip.
//!
//! Invariant: apart from the vanished gateways, the view depends only on the members' current
//! properties and on when each value was first seen.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Serialize, Serializer};

use super::announcement::{Announcement, AnnouncementError, Envelope, PROPERTY, Rejection};
use super::pace::Pace;
use super::seal::{SealError, Secret};
use beegate_model::{MemberId, MemberState, Millis};

/// Maximum number of gateways in a fleet; further ones are ignored.
const MEMBERS_MAX: usize = 256;
/// Gossip forgets a failed gateway within seconds, and the fleet would then look healthy.
const REMEMBERED_FOR: Millis = Millis(300_000);

/// Any member of the gossip cluster, whether a gateway or a broker.
#[derive(Clone, Debug)]
pub struct Peer<'a> {
    /// Its id in gossip.
    pub id: &'a MemberId,
    /// Its gossip state.
    pub state: Option<MemberState>,
    /// Its property [`PROPERTY`], if it has one.
    pub property: Option<&'a str>,
    /// Its gossip id and address. The MAC covers them, so another member cannot replay the
    /// announcement.
    pub context: String,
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
        Self { id, state, property, context: String::new() }
    }

    /// Sets its gossip address.
    #[must_use]
    pub fn at(self, address: &impl std::fmt::Display) -> Self {
        Self { context: seal_context(self.id, address), ..self }
    }
}

/// The context that the MAC of a gateway's announcement covers.
#[must_use]
pub fn seal_context(id: &MemberId, address: &impl std::fmt::Display) -> String {
    format!("{}@{address}", id.as_str())
}

/// A gateway of the fleet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FleetMember {
    /// Its latest announcement.
    pub announcement: Announcement,
    /// Its id in gossip.
    pub gossip_id: MemberId,
    /// Whether it is this gateway.
    pub own: bool,
    /// Whether gossip suspects that it has failed.
    pub suspect: bool,
    /// Whether its announcement has a valid MAC. Only such members share idempotency keys.
    pub authenticated: bool,
    /// When its announcement last changed.
    pub updated_at: Millis,
}

impl FleetMember {
    /// Whether clients should be sent to it.
    #[must_use]
    pub fn is_usable(&self) -> bool {
        !self.suspect && !self.announcement.draining
    }

    /// Whether its load is too old to base decisions on.
    #[must_use]
    pub fn is_stale(&self, now: Millis) -> bool {
        !self.own && now - self.updated_at > Pace::STALE_AFTER
    }

    /// Everything except the load.
    fn shape(&self) -> (&str, &MemberId, [&str; 4], [bool; 4]) {
        let Announcement { member_id, rack, grpc, rest, version, draining, .. } =
            &self.announcement;
        let flags = [*draining, self.suspect, self.own, self.authenticated];
        (member_id, &self.gossip_id, [rack, grpc, rest, version], flags)
    }
}

/// Numbers of members whose announcement is currently ignored, by reason.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Ignored {
    /// It belongs to another fleet.
    pub foreign: u64,
    /// Its format version is unsupported.
    pub version: u64,
    /// It is malformed.
    pub unreadable: u64,
    /// Another gateway of the fleet has the same member id.
    pub duplicate: u64,
    /// The fleet is full.
    pub surplus: u64,
    /// It has no valid MAC: see [`FleetView::unauthenticated`].
    #[serde(rename = "unproven")]
    pub unauthenticated: u64,
}

/// A peer that claims to belong to this fleet but has no valid MAC.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct UnauthenticatedPeer {
    /// The member id that it claims.
    pub member_id: String,
    /// Its id in gossip.
    pub gossip_id: MemberId,
    /// The gRPC address that it advertises.
    pub grpc: String,
    /// Why authentication failed.
    #[serde(rename = "because")]
    pub reason: AuthenticationFailure,
}

/// Why a peer is not authenticated. It has no age, which would change the view on every update.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AuthenticationFailure {
    /// Its MAC is missing or wrong.
    #[error("{}", SealError::Mac)]
    Secret,
    /// Its timestamp is too far from the local time.
    #[error("its announcement is old, or its clock differs from ours")]
    Time,
}

impl Serialize for AuthenticationFailure {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

/// A gateway that stopped responding without having announced its shutdown.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VanishedGateway {
    /// Its name in the fleet.
    pub member_id: String,
    /// The gRPC address that it advertised.
    pub grpc: String,
    /// When gossip gave it up.
    pub since: Millis,
}

/// A snapshot of the fleet.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FleetView {
    /// Incremented on every change.
    pub version: u64,
    /// Incremented on every change other than of loads.
    pub shape: u64,
    /// The fleet's id; empty if the gateway is in no fleet.
    pub cluster_id: String,
    /// The gateways ordered by member id, including this one once it serves.
    pub members: Vec<FleetMember>,
    /// Counts of ignored members.
    pub ignored: Ignored,
    /// Peers that failed authentication. They are never recommended to clients.
    pub unauthenticated: Vec<UnauthenticatedPeer>,
    /// The gateways that failed in the last five minutes, and have not returned.
    pub vanished: Vec<VanishedGateway>,
}

impl FleetView {
    /// This gateway.
    #[must_use]
    pub fn own(&self) -> Option<&FleetMember> {
        self.members.iter().find(|member| member.own)
    }

    /// The gateway with this member id.
    #[must_use]
    pub fn member(&self, member_id: &str) -> Option<&FleetMember> {
        self.members.iter().find(|member| member.announcement.member_id == member_id)
    }
}

/// The last property value received from a peer.
#[derive(Debug)]
struct Known {
    value: String,
    since: Millis,
    /// Whether it has been counted as invalid.
    refused: bool,
}

/// Why a peer is not a member.
enum Excluded {
    Foreign,
    Invalid(AnnouncementError),
    Unauthenticated(UnauthenticatedPeer),
}

/// Maintains the view.
#[derive(Debug)]
pub struct Fleet {
    cluster_id: String,
    secret: Secret,
    /// How far the wall clock, by which seals are checked, is ahead of the time of updates.
    pub wall_offset: Millis,
    known: BTreeMap<MemberId, Known>,
    refused: u64,
    view: Arc<FleetView>,
}

impl Fleet {
    /// An empty fleet without a secret. With an empty id it never admits another gateway.
    #[must_use]
    pub fn new(cluster_id: &str) -> Self {
        Self::with_secret(cluster_id, Secret::none())
    }

    /// An empty fleet that authenticates its members with `secret`.
    #[must_use]
    pub fn with_secret(cluster_id: &str, secret: Secret) -> Self {
        let view = FleetView { cluster_id: cluster_id.to_owned(), ..FleetView::default() };
        let (known, view) = (BTreeMap::new(), Arc::new(view));
        Self {
            cluster_id: cluster_id.to_owned(),
            secret,
            wall_offset: Millis(0),
            known,
            refused: 0,
            view,
        }
    }

    /// The view as of the last update.
    #[must_use]
    pub fn view(&self) -> &Arc<FleetView> {
        &self.view
    }

    /// The number of distinct invalid values received so far.
    #[must_use]
    pub fn refused(&self) -> u64 {
        self.refused
    }

    /// Rebuilds the view from the local announcement and all gossip members. Returns whether it
    /// changed.
    pub fn update<'a>(
        &mut self,
        now: Millis,
        own: Option<(&MemberId, &Announcement)>,
        peers: impl IntoIterator<Item = Peer<'a>>,
    ) -> bool {
        let (mut ignored, mut unauthenticated) = (Ignored::default(), Vec::new());
        let mut members: BTreeMap<String, FleetMember> = BTreeMap::new();
        if let Some((id, announcement)) = own {
            let local = FleetMember {
                announcement: announcement.clone(),
                gossip_id: id.clone(),
                own: true,
                suspect: false,
                authenticated: true,
                updated_at: now,
            };
            members.insert(announcement.member_id.clone(), local);
        }
        let mut previous = std::mem::take(&mut self.known);
        for peer in peers {
            let Some(value) = peer.property else { continue };
            if self.cluster_id.is_empty() || own.is_some_and(|(id, _)| id == peer.id) {
                continue;
            }
            let mut known = (previous.remove(peer.id).filter(|known| known.value == value))
                .unwrap_or_else(|| Known { value: value.to_owned(), since: now, refused: false });
            match self.admit(&peer, &known, now) {
                Ok(member) => insert(&mut members, member, &mut ignored),
                Err(Excluded::Foreign) => ignored.foreign += 1,
                Err(Excluded::Invalid(error)) => {
                    match error {
                        AnnouncementError::Version(_) => ignored.version += 1,
                        _ => ignored.unreadable += 1,
                    }
                    self.refused += u64::from(!std::mem::replace(&mut known.refused, true));
                }
                Err(Excluded::Unauthenticated(peer)) => {
                    ignored.unauthenticated += 1;
                    if unauthenticated.len() < MEMBERS_MAX {
                        unauthenticated.push(peer);
                    }
                }
            }
            self.known.insert(peer.id.clone(), known);
        }
        self.replace(now, members.into_values().collect(), ignored, unauthenticated)
    }

    fn admit(&self, peer: &Peer<'_>, known: &Known, now: Millis) -> Result<FleetMember, Excluded> {
        let envelope = Envelope::open(&known.value).map_err(Excluded::Invalid)?;
        if envelope.cluster_id != self.cluster_id {
            return Err(Excluded::Foreign);
        }
        match envelope.decode(&self.secret, &peer.context, now + self.wall_offset) {
            Ok((announcement, authenticated)) => Ok(FleetMember {
                announcement,
                gossip_id: peer.id.clone(),
                own: false,
                suspect: peer.state != Some(MemberState::Alive),
                authenticated,
                updated_at: known.since,
            }),
            Err(Rejection::Invalid(error)) => Err(Excluded::Invalid(error)),
            Err(Rejection::Unauthenticated(error)) => {
                Err(Excluded::Unauthenticated(UnauthenticatedPeer::new(envelope, peer.id, error)))
            }
        }
    }

    fn replace(
        &mut self,
        now: Millis,
        members: Vec<FleetMember>,
        ignored: Ignored,
        unauthenticated: Vec<UnauthenticatedPeer>,
    ) -> bool {
        let old = &self.view;
        let vanished = vanished(old, &members, now);
        // The local gateway's `updated_at` always advances, which is not a change.
        let same = |(one, two): (&FleetMember, &FleetMember)| {
            one.shape() == two.shape()
                && one.announcement == two.announcement
                && (one.own || one.updated_at == two.updated_at)
        };
        let alike = |same: &dyn Fn((&FleetMember, &FleetMember)) -> bool| {
            old.members.len() == members.len() && old.members.iter().zip(&members).all(same)
        };
        if alike(&same)
            && old.ignored == ignored
            && old.unauthenticated == unauthenticated
            && old.vanished == vanished
        {
            return false;
        }
        let shape_changed = !alike(&|(one, two)| one.shape() == two.shape());
        self.view = Arc::new(FleetView {
            version: old.version + 1,
            shape: old.shape + u64::from(shape_changed),
            cluster_id: self.cluster_id.clone(),
            members,
            ignored,
            unauthenticated,
            vanished,
        });
        true
    }
}

impl UnauthenticatedPeer {
    fn new(Envelope { member_id, grpc, .. }: Envelope, id: &MemberId, error: SealError) -> Self {
        let reason = match error {
            SealError::Mac => AuthenticationFailure::Secret,
            SealError::Time(_) => AuthenticationFailure::Time,
        };
        Self { member_id, gossip_id: id.clone(), grpc, reason }
    }
}

/// The vanished gateways once `members` have replaced those of `old`, the latest first.
fn vanished(old: &FleetView, members: &[FleetMember], now: Millis) -> Vec<VanishedGateway> {
    let mut vanished = old.vanished.clone();
    for FleetMember { announcement, suspect, .. } in &old.members {
        // One that leaves in order is removed without a suspicion, unless that message is lost.
        if *suspect && !announcement.draining {
            let (member_id, grpc) = (announcement.member_id.clone(), announcement.grpc.clone());
            vanished.insert(0, VanishedGateway { member_id, grpc, since: now });
        }
    }
    let is_member = |name: &str| members.iter().any(|member| member.announcement.member_id == name);
    vanished
        .retain(|gateway| !is_member(&gateway.member_id) && now - gateway.since < REMEMBERED_FOR);
    vanished.truncate(MEMBERS_MAX);
    vanished
}

/// Adds a member. Of two with the same id the reachable one wins, then the authenticated one, then
/// the one that started last, since the other is left over from before a restart. The local gateway
/// always wins.
fn insert(members: &mut BTreeMap<String, FleetMember>, new: FleetMember, ignored: &mut Ignored) {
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
                context: seal_context(id, &"host:1"),
            })
        }
    }

    fn names(fleet: &Fleet) -> Vec<&str> {
        fleet.view().members.iter().map(|m| m.announcement.member_id.as_str()).collect()
    }

    #[test]
    fn only_gateways_of_this_fleet_are_members() {
        use MemberState::{Alive, Suspect};
        let (own_id, own) = (MemberId::new("g-0"), announcement("a", 0));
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
        let mut fleet = Fleet::new("blue");
        fleet.update(Millis(1), None, gossip.peers());
        assert_eq!(fleet.view().member("b").map(|b| b.gossip_id.as_str()), Some("g-3"));
        assert_eq!(fleet.view().ignored.duplicate, 2);
    }

    #[test]
    fn peers_without_a_valid_mac_are_listed_as_unauthenticated() {
        let secret = Secret::new("0123456789abcdef", false);
        let (id, replayer) = (MemberId::new("g-1"), MemberId::new("g-2"));
        let sealed = announcement("b", 1).to_sealed_property(
            &secret,
            &seal_context(&id, &"host:1"),
            Millis(0),
        );
        let mut gossip = Gossip::default();
        gossip.0.insert(id, (MemberState::Alive, sealed.clone().ok()));
        // Another member replays the announcement.
        gossip.0.insert(replayer, (MemberState::Alive, sealed.ok()));
        gossip.set("g-3", MemberState::Alive, &announcement("c", 1));
        let foreign = Announcement { cluster_id: "red".to_owned(), ..announcement("d", 1) };
        gossip.set("g-4", MemberState::Alive, &foreign);
        let mut fleet = Fleet::with_secret("blue", secret);
        fleet.update(Millis(1), None, gossip.peers());
        assert_eq!((names(&fleet), fleet.view().ignored.foreign), (vec!["b"], 1));
        let listed = &fleet.view().unauthenticated[1];
        assert_eq!((listed.member_id.as_str(), listed.grpc.as_str()), ("c", "c:26500"));
        let unauthenticated = |fleet: &Fleet| -> Vec<String> {
            fleet
                .view()
                .unauthenticated
                .iter()
                .map(|one| one.gossip_id.as_str().to_owned())
                .collect()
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
        let sealed = announcement("b", 1).to_sealed_property(
            &secret,
            &seal_context(&id, &"host:1"),
            Millis(0),
        );
        let mut gossip = Gossip::default();
        gossip.0.insert(id, (MemberState::Alive, sealed.ok()));
        gossip.set("g-2", MemberState::Alive, &Announcement { started: 9, ..announcement("b", 1) });
        gossip.set("g-3", MemberState::Alive, &announcement("c", 1));
        let mut fleet = Fleet::with_secret("blue", secret);
        fleet.update(Millis(1), None, gossip.peers());
        let members = fleet.view().members.iter().map(|m| (m.gossip_id.as_str(), m.authenticated));
        assert_eq!(members.collect::<Vec<_>>(), [("g-1", true), ("g-3", false)]);
        assert!(fleet.view().unauthenticated.is_empty());
    }

    #[test]
    fn without_an_id_a_gateway_stays_alone() {
        let mut gossip = Gossip::default();
        gossip.set("g-1", MemberState::Alive, &announcement("b", 1));
        let (own_id, own) = (MemberId::new("g-0"), announcement("a", 0));
        let own = Announcement { cluster_id: String::new(), ..own };
        let mut fleet = Fleet::new("");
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
        let (own_id, own) = (MemberId::new("own"), announcement("z", 0));
        let mut fleet = Fleet::new("blue");
        fleet.update(Millis(1), Some((&own_id, &own)), gossip.peers());
        assert_eq!((fleet.view().members.len(), fleet.view().ignored.surplus), (256, 45));
        assert!(fleet.view().own().is_some());
    }
}
