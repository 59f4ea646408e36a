//! Assignment of idempotency keys to gateways by rendezvous hashing.
//!
//! Invariants: gateways that see the same members compute the same order; when a member joins or
//! leaves, only its own keys move.

use sha2::{Digest, Sha256};

use super::view::{FleetMember, FleetView};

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
    use beegate_model::{MemberId, Millis};

    fn view(names: &[&str]) -> FleetView {
        let member = |name: &&str| FleetMember {
            announcement: Announcement { member_id: (*name).to_owned(), ..Announcement::default() },
            gossip_id: MemberId::new(*name),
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
        let (all, fewer) = (view(&["a", "b", "c"]), view(&["a", "c"]));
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

    /// Gateways of different releases must agree during an upgrade. The order is from Python's
    /// hashlib: descending SHA-256 of the id's length (8 bytes, little-endian), the id and the key.
    #[test]
    fn the_order_of_owners_never_changes() {
        let view = view(&["a", "b", "c", "d", "e", "f"]);
        let order = owners(&view, b"order-1");
        assert_eq!(String::from_iter(order.iter().map(|it| &*it.gossip_id.0)), "bacefd");
    }
}
