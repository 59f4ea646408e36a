//! Framing of the TCP messaging transport: handshake, sender address, request and reply frames.
//!
//! This is the lowest layer of every connection, outbound (to brokers) and inbound (from brokers
//! and other gateways). It converts between bytes and frames; sockets, timeouts and request tables
//! are elsewhere. The source is cluster-protocol §1, and `src/wire/LIFECYCLE.md` lists the states.
//!
//! Invariants: any split of a byte stream yields the same frames; an announced length never
//! determines an allocation; payloads are views of the input buffer.

mod decode;
mod encode;
mod handshake;
mod message;
#[cfg(test)]
mod tests;

pub use super::address::Address;
pub use decode::FrameDecoder;
pub use encode::FrameEncoder;
pub use handshake::{Handshake, HandshakeError, ProtocolVersion, cluster_preamble};
pub use message::{Frame, FrameError, HOST_BYTES_MAX, SUBJECT_BYTES_MAX, Status, Subject};
