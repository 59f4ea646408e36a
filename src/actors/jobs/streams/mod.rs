//! Streams of pushed jobs: keeps them registered at every broker and hands pushed jobs to clients.
//!
//! Brokers → **job-streams** → frontends. Decisions are [`JobStreams`]'s; this actor sends its
//! requests, and holds the clients' channels and the brokers' pushes that are not answered yet.
//!
//! Invariant: a push is answered with success only when the client's transport took the job, or when
//! the job is in a delivery that gives it back if the client goes away.

mod actor;
mod brokers;
mod delivery;
mod ids;
mod messages;
mod shards;
mod status;

pub use actor::{JobStreamActor, KIND, Open, PUSH, Recreate};
pub use ids::is_of_group;
pub use shards::Shards;
