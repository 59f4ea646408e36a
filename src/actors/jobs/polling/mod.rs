//! Long polling for jobs.
//!
//! Session → **job-activation** → dispatcher → leader connections.
//! [`LongPolls`](beegate_jobs::long_poll::LongPolls) decides which partition to query and which
//! poll to serve. The actor holds the rest: the requests, the clients' queues, and the jobs in
//! transit. Each data thread has one actor for its share of the job types. Activations are sent,
//! and their responses decoded, on the thread of the poll's client.
//!
//! Invariant: an activated job is delivered, returned, or left to its timeout. The response owns the jobs until
//! they reach the actor, and a delivery from there to the client; dropping either returns them.

mod activated;
mod actor;
mod admitted;
mod batch;
mod delivery;
mod gauges;
mod keys;
mod shards;
mod wait;

pub use activated::{PolledJob, StreamPoller};
pub use actor::{Activate, JobActivation, JobsAvailable, KIND, Poller, Reconfigured};
pub use admitted::Admitted;
pub use gauges::PollStatus;
pub use shards::Shards;
