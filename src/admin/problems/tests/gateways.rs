//! The rules about other gateways.

use super::*;
use beegate_fleet::{AuthenticationFailure, UnauthenticatedPeer};

impl Stage<'_> {
    fn exclude_peer(&mut self, reason: AuthenticationFailure) {
        let (member_id, gossip_id, grpc) = ("c".into(), MemberId("c".into()), "c:1".into());
        let peer = UnauthenticatedPeer { member_id, gossip_id, grpc, reason };
        Arc::make_mut(&mut self.facts.fleet).unauthenticated.push(peer);
    }
}

#[test]
fn only_a_peers_wrong_time_is_a_problem_of_clocks() {
    let time = Gateway::new().after(60, |stage| stage.exclude_peer(AuthenticationFailure::Time));
    assert_eq!(kinds(&time), ["clock_skew"]);
    assert_eq!(time[0].evidence, "Cause: its announcement is old, or its clock differs from ours.");
    let secret =
        Gateway::new().after(60, |stage| stage.exclude_peer(AuthenticationFailure::Secret));
    assert_eq!(kinds(&secret), ["gateway_unreachable"]);
    assert_eq!(secret[0].evidence, "Cause: does not know fleet.secret.");
}
