//! The topology actor, which turns gossip into an immutable view of the cluster.
//!
//! It receives membership events, cluster configurations and hints from leader connections, and
//! publishes a new [`ClusterView`](beegate_model::ClusterView) after each change. Other actors read
//! the view without sending a message. The rules are in
//! [`BrokerDirectory`](beegate_gossip::BrokerDirectory).
//!
//! The view depends only on the members and the configurations, so it is the same after a restart.

mod actor;
mod configuration;
mod discovery;
mod join;
mod observe;
mod physical_tenants;

pub use actor::Topology;
pub(crate) use actor::start;
pub(crate) use discovery::failures;
pub use join::{Joined, MemberOptions, StartError, join, serve};
pub use observe::{GossipCounts, TopologyStatus};
