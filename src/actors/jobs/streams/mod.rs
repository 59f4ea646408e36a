//! Job streams: keeps them registered at every broker, polls for their waiting jobs, and delivers
//! both kinds of jobs to clients.
//!
//! Brokers, job-activation → **job-streams** → frontends.
//! [`JobStreams`](beegate_jobs::job_streams::JobStreams) makes the decisions. The actor sends
//! its requests, holds the clients' queues, and learns from the ledger of workers when jobs end.
//!
//! Invariant: a pushed job reaches a client only after its push was accepted, and a push that a
//! stall of this gateway has delayed is refused (ADR 0008).

mod actor;
mod brokers;
mod delivery;
mod feed;
mod ids;
mod job;
mod messages;
mod published;
mod reports;
mod shards;
mod status;
mod warning;

pub use actor::{JobStreamActor, KIND, Open, PUSH, Recreate};
pub use ids::is_of_physical_tenant;
pub use published::{ListedStream, StreamsStatus};
pub use shards::Shards;
