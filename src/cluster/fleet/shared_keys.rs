//! Whether the fleet shares the responses for idempotency keys.

use super::view::{FleetMember, FleetView, Ignored};

/// Whether a retry gets the first response at whichever gateway of the fleet it arrives. Any gateway
/// that is stopping, silent or not understood may have a response that the others cannot get.
pub fn all_share_keys(view: &FleetView) -> bool {
    let shares =
        |one: &FleetMember| one.authenticated && one.is_usable() && one.announcement.shares_keys;
    let ignored_of_this_fleet = Ignored { foreign: 0, ..view.ignored };
    view.own().is_some()
        && view.members.iter().all(shares)
        && ignored_of_this_fleet == Ignored::default()
        && view.vanished.is_empty()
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
}
