//! Cluster membership: Zeebe's variant of the SWIM protocol, without IO and without a clock.
//!
//! [`Swim`] consumes requests, replies, datagrams and the time, and produces requests, replies,
//! datagrams and events. The gateway's topology and the embedded broker each drive one.
//! [`BrokerDirectory`] turns the events into the cluster view that commands are routed by, and
//! [`PhysicalTenants`] does so for each non-default physical tenant. The source is cluster-protocol
//! §3; `src/cluster/gossip/LIFECYCLE.md` lists the states and deviations.
//!
//! Invariants: the same seed and inputs produce the same outputs; every collection that peers can
//! grow has a limit; every request gets its response in the call that delivers it, except for
//! indirect probes.
//!
//! Gossip is sent only over UDP. Brokers that have switched UDP off miss the news that this member
//! has left, and find out later when their probes fail.

mod batches;
mod broker_directory;
mod config;
mod detector;
mod io;
mod members;
mod physical_tenants;
mod swim;
mod targets;
#[cfg(test)]
mod tests;
mod verdicts;

pub use broker_directory::{BrokerDirectory, Change, Configuration, SyncReply};
pub use config::{Limits, SwimConfig};
pub use io::{Event, Input, Output, ReplyToken, RequestToken, SwimIdentity};
pub use members::{Counters, KnownMember};
pub use physical_tenants::PhysicalTenants;
pub use swim::Swim;
pub use verdicts::Rival;
