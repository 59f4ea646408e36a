//! Job activation: polls for jobs, and who they wait for.
//!
//! Frontend → **job-activation** → dispatcher → leader connections. What to ask and whom to serve is
//! decided by [`LongPolls`]; this actor holds what the scheduler does not know: the requests, the
//! clients' channels, and the jobs between a broker's answer and the client. Each data thread has one,
//! for its share of the job types. It only decides: a question goes out on the thread of its poll's client, and
//! the answer is read there.
//!
//! Invariant: an activated job is delivered or given back. An answer carries the duty from the
//! connection to this actor, a delivery from here to the client; dropping either gives back.

mod actor;
mod batch;
mod gauges;
mod shards;
mod wait;

pub use actor::{Activate, JobActivation, JobsAvailable, KIND};
pub use shards::Shards;
