//! The broker as a cluster member: membership, the cluster configuration and other brokers.
//!
//! Partitions are assigned to the brokers in turn. Several brokers take no snapshots in a folder
//! that a single broker has used, because a snapshot would replace events that `search.db` has not
//! seen yet.

mod announcement;
pub mod configuration;
mod failover;
pub mod member;
mod node;
pub mod siblings;

pub use failover::Failover;
pub use node::Node;
