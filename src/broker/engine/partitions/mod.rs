//! Work that involves other partitions.

pub mod deletion;
pub mod remote;
