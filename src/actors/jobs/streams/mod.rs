//! Job streams: keeps them registered at every broker and delivers pushed jobs to clients.
//!
//! Brokers → **job-streams** → frontends. [`JobStreams`](beegate_routing::job_streams::JobStreams)
//! makes the decisions. The actor sends its requests, and holds the clients' queues and the pushes
//! that have no response yet.
//!
//! Invariant: a push succeeds only once the client's transport has accepted the job, or the job is
//! in a delivery that returns it if the client goes away.

mod actor;
mod brokers;
mod clients;
mod delivery;
mod feed;
mod ids;
mod messages;
mod published;
mod shards;
mod status;

pub use actor::{JobStreamActor, KIND, Open, PUSH, Recreate};
pub use ids::is_of_group;
pub use published::{ListedStream, StreamsStatus};
pub use shards::Shards;
