//! Which gateway of a fleet keeps what: rendezvous hashing of keys.
//!
//! Invariants: all gateways that see the same members give the same order; when a member comes or goes,
//! only the keys that it keeps move.

use sha2::{Digest, Sha256};

use super::view::{FleetMember, FleetView};

/// The gateways that answer just now and proved that they are of the fleet, the one that keeps this key
/// first. Draining ones still keep what they kept: their memory is worth having until they are gone.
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

    fn keeper(view: &FleetView, key: u32) -> Option<String> {
        owners(view, &key.to_le_bytes()).first().map(|member| member.announcement.member_id.clone())
    }

    #[test]
    fn keys_are_spread_and_only_those_of_who_leaves_move() {
        let (all, fewer) = (view(&["a", "b", "c"]), view(&["a", "c"]));
        let mut kept = std::collections::BTreeMap::<String, u32>::new();
        for key in 0..3000 {
            let keeper_of_all = keeper(&all, key).expect("there are three");
            *kept.entry(keeper_of_all.clone()).or_default() += 1;
            if keeper_of_all != "b" {
                assert_eq!(keeper(&fewer, key), Some(keeper_of_all));
            }
        }
        assert!(kept.len() == 3 && kept.values().all(|count| *count > 850), "{kept:?}");
    }

    #[test]
    fn who_does_not_answer_or_is_unproven_keeps_nothing_and_who_drains_still_does() {
        let mut fleet = view(&["a", "b", "c"]);
        fleet.members[0].suspect = true;
        fleet.members[1].announcement.draining = true;
        fleet.members[2].authenticated = false;
        assert!((0..100).all(|key| keeper(&fleet, key).as_deref() == Some("b")));
        assert_eq!(keeper(&view(&[]), 1), None);
    }
}
