//! The cluster's messaging transport, client and server side, and the driver of the gossip core.
//!
//! This crate sits above [`beegate_wire::frame`] and [`beegate_gossip`], and below the actors and
//! the embedded broker. Gateways and brokers are the same kind of peer at this level.
//!
//! ```text
//! Endpoint ─┬─ dial ───▶ Connection (reader + writer)   one per leader, driven by its owner
//!           ├─ Messenger ─▶ pooled connections           internal API: streams, events, topology
//!           └─ listen ◀── Handlers by subject            all incoming requests
//! ```
//!
//! Invariants: each [`Endpoint`] has one message-id counter and one sender address; every queue,
//! buffer and connection count that peers can grow has a limit; an announced length never
//! determines an allocation.

mod compression;
pub mod connection;
pub mod dial;
pub mod endpoint;
pub mod handlers;
pub mod keep_alive;
pub mod listen;
pub mod membership;
pub mod messaging;
mod peer;
mod reply;
mod resolve;
mod silence;
pub mod sockets;
pub mod stream;
pub mod transport;

#[cfg(test)]
mod tests;

pub use connection::{Connection, ConnectionError, FramedReader, FramedWriter};
pub use dial::DialError;
pub use endpoint::{Endpoint, EndpointOptions};
pub use handlers::{Handler, HandlerReply, Handlers, Message, Responder};
pub use keep_alive::{HEARTBEAT_SUBJECT, KeepAlive};
pub use listen::{Listener, ServeOptions};
pub use membership::{Candidate, Members, Membership, MembershipOptions, bind};
pub use messaging::Messenger;
pub use peer::MessengerOptions;
pub use reply::{RequestError, counted_as};
pub use stream::Stream;
pub use transport::Transport;
