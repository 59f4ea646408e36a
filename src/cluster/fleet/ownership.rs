//! Assignment of idempotency keys to gateways by rendezvous hashing.
//!
//! Invariants: gateways that see the same members compute the same order; when a member joins or
//! leaves, only its own keys move.

use std::cell::OnceCell;

use sha2::{Digest, Sha256};

use super::view::{FleetMember, FleetView, Ignored};

/// The reachable, authenticated gateways in order of preference for this key. Draining gateways are
/// included, because their cached results stay useful until they exit.
#[must_use]
pub fn owners<'v>(view: &'v FleetView, key: &[u8]) -> Vec<&'v FleetMember> {
    let mut members: Vec<_> = view
        .members
        .iter()
        .filter(|member| !member.suspect && member.authenticated)
        .map(|member| (weight(&member.announcement.member_id, key), member))
        .collect();
    members.sort_by(|(a, x), (b, y)| {
        b.cmp(a).then(x.announcement.member_id.cmp(&y.announcement.member_id))
    });
    members.into_iter().map(|(_, member)| member).collect()
}

/// Whether a retry finds its key at whichever gateway of the fleet it arrives. Any gateway that is
/// stopping, silent or not understood may have a key that the others cannot get.
#[must_use]
pub fn all_share_keys(view: &FleetView) -> bool {
    let shares =
        |one: &FleetMember| one.authenticated && one.is_usable() && one.announcement.shares_keys;
    let ignored_of_this_fleet = Ignored { foreign: 0, ..view.ignored };
    view.own().is_some()
        && view.members.iter().all(shares)
        && ignored_of_this_fleet == Ignored::default()
        && view.vanished.is_empty()
}

/// This gateway's rank among the owners of a key. It depends only on the names, so two gateways
/// agree on their order whichever others they see.
#[derive(Debug)]
pub struct Rank<'a> {
    name: Option<&'a str>,
    pub(crate) key: &'a [u8; 32],
    weight: OnceCell<[u8; 32]>,
}

impl<'a> Rank<'a> {
    /// A gateway that has no name in the fleet yet ranks above none.
    #[must_use]
    pub fn new(name: Option<&'a str>, key: &'a [u8; 32]) -> Self {
        Self { name, key, weight: OnceCell::new() }
    }

    pub(crate) fn is_above(&self, other: &str) -> bool {
        let Some(name) = self.name else { return false };
        *self.weight.get_or_init(|| weight(name, self.key)) > weight(other, self.key)
    }
}

fn weight(member_id: &str, key: &[u8]) -> [u8; 32] {
    let mut hash = Sha256::new();
    hash.update((member_id.len() as u64).to_le_bytes());
    hash.update(member_id);
    hash.update(key);
    hash.finalize().into()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Announcement;
    use crate::view::VanishedGateway;
    use beegate_model::{MemberId, Millis};

    fn view(names: &[&str]) -> FleetView {
        let member = |name: &&str| FleetMember {
            announcement: Announcement { member_id: (*name).to_owned(), ..Announcement::default() },
            gossip_id: MemberId::new(*name),
            address: None,
            own: false,
            suspect: false,
            authenticated: true,
            updated_at: Millis(0),
        };
        FleetView { members: names.iter().map(member).collect(), ..FleetView::default() }
    }

    fn owner(view: &FleetView, key: u32) -> Option<String> {
        owners(view, &key.to_le_bytes()).first().map(|member| member.announcement.member_id.clone())
    }

    #[test]
    fn keys_are_spread_and_only_those_of_a_leaving_member_move() {
        let all = view(&["a", "b", "c"]);
        let fewer = view(&["a", "c"]);
        let mut owned = std::collections::BTreeMap::<String, u32>::new();
        for key in 0..3000 {
            let first_owner = owner(&all, key).expect("there are three");
            *owned.entry(first_owner.clone()).or_default() += 1;
            if first_owner != "b" {
                assert_eq!(owner(&fewer, key), Some(first_owner));
            }
        }
        assert!(owned.len() == 3 && owned.values().all(|count| *count > 850), "{owned:?}");
    }

    #[test]
    fn suspect_and_unauthenticated_members_own_no_keys_but_draining_ones_do() {
        let mut fleet = view(&["a", "b", "c"]);
        fleet.members[0].suspect = true;
        fleet.members[1].announcement.draining = true;
        fleet.members[2].authenticated = false;
        assert!((0..100).all(|key| owner(&fleet, key).as_deref() == Some("b")));
        assert_eq!(owner(&view(&[]), 1), None);
    }

    #[test]
    fn keys_are_shared_only_if_every_gateway_says_so_and_stays() {
        let shared_after = |change: fn(&mut FleetView)| {
            let mut fleet = view(&["a", "b"]);
            fleet.members[0].own = true;
            fleet.members.iter_mut().for_each(|member| member.announcement.shares_keys = true);
            change(&mut fleet);
            all_share_keys(&fleet)
        };
        assert!(shared_after(|_| ()));
        assert!(shared_after(|fleet| fleet.ignored.foreign = 1));
        assert!(!shared_after(|fleet| fleet.members.clear()));
        assert!(!shared_after(|fleet| fleet.members[0].announcement.shares_keys = false));
        assert!(!shared_after(|fleet| fleet.members[1].announcement.shares_keys = false));
        assert!(!shared_after(|fleet| fleet.members[1].announcement.draining = true));
        assert!(!shared_after(|fleet| fleet.members[1].suspect = true));
        assert!(!shared_after(|fleet| fleet.members[1].authenticated = false));
        assert!(!shared_after(|fleet| fleet.ignored.unauthenticated = 1));
        assert!(!shared_after(|fleet| {
            let member_id = "c".to_owned();
            let failed = VanishedGateway { member_id, grpc: String::new(), since: Millis(0) };
            fleet.vanished.push(failed);
        }));
    }

    /// Gateways of different releases must agree during an upgrade. The order is from Python's
    /// hashlib: descending SHA-256 of the id's length (8 bytes, little-endian), the id and the key.
    #[test]
    fn the_order_of_owners_never_changes() {
        let view = view(&["a", "b", "c", "d", "e", "f"]);
        let order = owners(&view, b"order-1");
        assert_eq!(String::from_iter(order.iter().map(|it| &*it.gossip_id.0)), "bacefd");
    }
}
