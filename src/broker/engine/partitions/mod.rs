//! Work that involves other partitions.

pub mod backpressure;
pub mod deletion;
pub mod remote;
