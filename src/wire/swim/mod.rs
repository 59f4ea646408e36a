//! Membership messages: members, requests, replies and datagrams (cluster-protocol §3).
//!
//! The gossip core works with the types of this module, and the topology and the embedded broker
//! convert them to payloads and datagrams here. Encoding is byte-identical to the JVM's. Decoding
//! accepts any field order, unknown fields and any chunk boundaries.

mod datagram;
mod decode;
mod encode;
mod member;
mod message;
mod original;
mod version;

pub use datagram::{Datagram, DatagramError};
pub use member::{MEMBERS_MAX, Member, PROPERTIES_MAX, Properties};
pub use message::{
    GOSSIP_SUBJECT, PROBE_REQUEST_SUBJECT, PROBE_SUBJECT, Request, RequestKind, Response,
    SYNC_SUBJECT, decode_gossip, encode_gossip,
};
pub use original::Original;
pub use version::Version;

pub use super::address::Address;
