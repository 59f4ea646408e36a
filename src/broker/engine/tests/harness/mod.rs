//! What the engine's tests share.

mod cluster;
mod commands;
mod records;

pub use cluster::{Cluster, Network, START};
pub use records::{
    creation, deployment, document, done, json, partition_of, rejected, with_property, write,
};
