//! Jobs for a client that disconnects are always either delivered or returned.

mod breaking;
mod large;
mod limits;
mod memory;
mod sessions;
pub mod streams;
