//! Fleet membership and balancing: how gateways announce themselves, which gateway suits which
//! partition, and when to shed connections. Sans-IO: member properties and the time go in; views,
//! announcements and decisions come out.
//!
//! ```text
//!  local load ─▶ Pace ─▶ Announcement ─▶ gossip property ─▶ all members, including brokers
//!  gossip properties ─▶ Fleet ─▶ FleetView ─┬─▶ mapping ─▶ discovery responses
//!                                           └─▶ shedding ─▶ connections to close
//! ```
//!
//! Gateways with the same `fleet.cluster_id` form a fleet. They find each other through the Zeebe
//! cluster's gossip; brokers pass the property on without interpreting it (cluster-protocol §3.6).
//!
//! Invariants: announcements are size-checked and authenticated before they are decoded, and those
//! of other fleets are ignored; the same view and client yield the same mapping on every gateway;
//! the local gateway is in the view once it has announced itself.

mod announcement;
mod mapping;
mod pace;
mod seal;
mod shared_keys;
mod shedding;
#[cfg(test)]
mod tests;
mod view;

pub use announcement::{Announcement, AnnouncementError, Limit, Load, PROPERTY, is_listener};
pub use mapping::{BrokerRackOf, PartitionMapping, brokers, candidates, partitions, preferred};
pub use pace::Pace;
pub use seal::{SEAL, SealError, Secret};
pub use shared_keys::all_share_keys;
pub use shedding::Shedding;
pub use view::{
    AuthenticationFailure, Fleet, FleetMember, FleetView, Ignored, Peer, UnauthenticatedPeer,
    VanishedGateway, seal_context,
};
