//! The fleet's membership, derived from gossip.
//!
//! Invariant: apart from the departed gateways, the view depends only on the members' current
//! properties and on when each value was first seen.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde::{Serialize, Serializer};

use super::announcement::{Announcement, AnnouncementError, Envelope, PROPERTY, Rejection};
use super::pace::Pace;
use super::seal::{SealError, Secret};
use beegate_model::{MemberId, MemberState, Millis};
use beegate_wire::Address;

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
    /// Its gossip address.
    pub address: Option<Address>,
}

impl<'a> Peer<'a> {
    /// A member with these properties.
    pub fn new(
        id: &'a MemberId,
        state: Option<MemberState>,
        properties: &'a BTreeMap<String, String>,
    ) -> Self {
        let property = properties.get(PROPERTY).map(String::as_str);
        Self { id, state, property, address: None }
    }

    /// Sets its gossip address.
    pub fn at(self, address: &Address) -> Self {
        Self { address: Some(address.clone()), ..self }
    }
}

/// The context that the MAC of a gateway's announcement covers, so that another member cannot
/// replay it.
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
    /// Its address in gossip. `None` for this gateway.
    pub address: Option<Address>,
    /// Whether it is this gateway.
    pub own: bool,
    /// Whether gossip suspects that it has failed.
    pub suspect: bool,
    /// Whether its announcement has a valid MAC. Only such members share their responses.
    pub authenticated: bool,
    /// When its announcement last changed.
    pub updated_at: Millis,
}

impl FleetMember {
    /// Whether clients should be sent to it.
    pub fn is_usable(&self) -> bool {
        !self.suspect && !self.announcement.draining
    }

    /// Whether its load is too old to base decisions on.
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
    /// When a gateway last stopped, failed or was replaced by a restart.
    pub last_departure: Option<Millis>,
}

impl FleetView {
    /// This gateway.
    pub fn own(&self) -> Option<&FleetMember> {
        self.members.iter().find(|member| member.own)
    }

    /// The gateway with this member id.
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
    /// An empty fleet that authenticates its members with `secret`.
    pub fn new(cluster_id: &str, secret: Secret) -> Self {
        let view = FleetView { cluster_id: cluster_id.to_owned(), ..FleetView::default() };
        let known = BTreeMap::new();
        let view = Arc::new(view);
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
    pub fn view(&self) -> &Arc<FleetView> {
        &self.view
    }

    /// The number of distinct invalid values received so far.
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
        let mut ignored = Ignored::default();
        let mut unauthenticated = Vec::new();
        let mut members: BTreeMap<String, FleetMember> = BTreeMap::new();
        if let Some((id, announcement)) = own {
            let local = FleetMember {
                announcement: announcement.clone(),
                gossip_id: id.clone(),
                address: None,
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
        let context = peer.address.as_ref().map(|address| seal_context(peer.id, address));
        match envelope.decode(&self.secret, &context.unwrap_or_default(), now + self.wall_offset) {
            Ok((announcement, authenticated)) => Ok(FleetMember {
                announcement,
                gossip_id: peer.id.clone(),
                address: peer.address.clone(),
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
                && one.address == two.address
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
        let process = |one: &FleetMember| (one.gossip_id.clone(), one.announcement.started);
        let running = BTreeSet::from_iter(members.iter().map(process));
        let has_departure = old.members.iter().any(|it| !it.own && !running.contains(&process(it)));
        self.view = Arc::new(FleetView {
            last_departure: has_departure.then_some(now).or(old.last_departure),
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
            let member_id = announcement.member_id.clone();
            let grpc = announcement.grpc.clone();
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
mod tests;
