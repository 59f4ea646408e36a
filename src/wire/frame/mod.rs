//! Framing of the TCP messaging transport: handshake, sender address, request and reply frames.
//!
//! Lowest layer of every connection, outbound (to brokers) and inbound (from brokers and other
//! gateways). Bytes in, frames out; sockets, timeouts and request tables are elsewhere.
//! Source: cluster-protocol §1. States: `src/wire/LIFECYCLE.md`.
//!
//! Invariants: any split of a byte stream gives the same frames; nothing is allocated by an
//! announced length; payloads are views of the input buffer.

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
