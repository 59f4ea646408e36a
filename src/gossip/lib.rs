//! Who is in the cluster: the SWIM protocol as Zeebe speaks it, without IO and without a clock.
//!
//! [`Swim`] takes requests, replies, datagrams and the time, and gives requests, replies, datagrams
//! and events. The topology drives one for the gateway, the embedded broker one for itself.
//! [`BrokerDirectory`] turns the events into the cluster view that commands are routed by; [`Groups`] does
//! so for each partition group besides the default one.
//! Source: cluster-protocol §3; states and deviations: `src/gossip/LIFECYCLE.md`.
//!
//! Invariants: same seed and inputs give the same outputs; every collection fed from outside has a
//! limit; every request is answered within the call that brings it, except probes on behalf.

mod broker_directory;
mod config;
mod detector;
mod groups;
mod io;
mod members;
mod swim;
mod targets;
#[cfg(test)]
mod tests;

pub use broker_directory::{BrokerDirectory, Change, Configuration};
pub use config::{Limits, SwimConfig};
pub use groups::Groups;
pub use io::{Event, Input, Output, ReplyToken, RequestToken, SwimIdentity};
pub use members::{Counters, KnownMember};
pub use swim::Swim;
