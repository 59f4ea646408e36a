//! The gateways of one fleet: how they tell each other of themselves, who of them is best for which
//! partition, and who has too many clients. Pure: members' properties and the time come in, views,
//! announcements and decisions come out.
//!
//! ```text
//!  load of this gateway ─▶ Pace ─▶ Announcement ─▶ gossip property ─▶ everybody, brokers included
//!  gossip properties ─▶ Fleet ─▶ FleetView ─┬─▶ mapping ─▶ clients that ask
//!                                           └─▶ shedding ─▶ connections that should go elsewhere
//! ```
//!
//! Gateways with the same `fleet.cluster_id` are a fleet. They find each other in the gossip of the
//! Zeebe cluster, whose brokers carry the property without knowing it (cluster-protocol §3.6).
//!
//! Invariants: what others say is bounded before it is read, and never believed where it does not
//! concern this fleet; the same view and client give the same mapping on every gateway; ourselves are
//! always in the view once we announce something.

mod announcement;
mod keeper;
mod mapping;
mod pace;
mod seal;
mod shedding;
mod view;

pub use announcement::{Announcement, AnnouncementError, Limit, Load, PROPERTY, is_listener};
pub use keeper::owners;
pub use mapping::{BrokerRackOf, PartitionMapping, brokers, candidates, partitions, preferred};
pub use pace::Pace;
pub use seal::{SEAL, SealError, Secret};
pub use shedding::Shedding;
pub use view::{Fleet, FleetMember, FleetView, Ignored, Peer, UnauthenticatedPeer, seal_context};
