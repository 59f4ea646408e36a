//! The broker as a cluster member: membership, the cluster configuration and other brokers.

mod announcement;
pub mod configuration;
mod failover;
pub mod member;
mod node;
pub mod siblings;

pub use failover::Failover;
pub use node::Node;
