//! Asks all other gateways, and finds those that are missing from the response.

use futures::future::join_all;

use super::peers::{PeerError, Peers};
use beegate_fleet::{FleetMember, VanishedGateway};

/// The name of a gateway, with its response or why that is missing.
pub(super) type Response<T> = (String, Result<T, PeerError>);

/// One entry for each other gateway. Those that cannot be asked have one too: they may have served
/// clients, or still do.
pub(super) async fn ask<T, F>(peers: &Peers, request: impl Fn(FleetMember) -> F) -> Vec<Response<T>>
where
    F: Future<Output = Result<T, PeerError>>,
{
    let members = peers.others();
    let names = Vec::from_iter(members.iter().map(|one| one.announcement.member_id.clone()));
    let responses = join_all(members.into_iter().map(request)).await;
    let mut all = Vec::from_iter(names.into_iter().zip(responses));

    let fleet = peers.fleet.view();
    for peer in &fleet.unauthenticated {
        all.push((peer.member_id.clone(), Err(PeerError::Unauthenticated(peer.reason))));
    }
    for VanishedGateway { member_id, .. } in &fleet.vanished {
        // It may have vanished while it was asked.
        if all.iter().all(|(listed, _)| listed != member_id) {
            all.push((member_id.clone(), Err(PeerError::Vanished)));
        }
    }
    all
}
