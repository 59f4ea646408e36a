//! Encoding and decoding of the Zeebe protocols, without IO, clocks or actors.
//!
//! There are two layers. *Values* are the contents of commands ([`record`] and [`msgpack`]), and
//! the frontends use them directly. *Protocol* is their transport (framing, SBE envelopes, gossip
//! messages), which only the connections, the topology and the embedded broker use.

pub mod broker_info;
pub mod configuration;
pub mod error;
pub mod events;
pub mod frame;
pub mod heartbeat;
pub mod kryo;
mod little_endian;
pub mod msgpack;
pub mod record;
pub mod sbe;
pub mod swim;
pub mod varint;

pub use beegate_model::address::{self, Address};
pub use error::DecodeError;
