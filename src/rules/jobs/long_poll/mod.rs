//! The scheduler behind ActivateJobs: it decides when to send activation requests, to which
//! partition and for which poll.
//!
//! This is a sans-IO state machine. Its inputs are polls, responses, notifications and the time,
//! and it returns [`Output`]s. It stores no jobs, only counts.
//!
//! A poll makes *passes* over the partitions. A pass that finds jobs completes the poll, and the
//! timeout starts after the first empty one (command-api §4). Equal polls share what they learn in
//! a *queue*. A response is *full* if it has all the jobs that were asked for, or is truncated.
//!
//! # Rules
//!
//! This is the only list of the rules. ADR 0017 has their reasons and costs.
//!
//! How a poll searches, in `selection.rs`:
//!
//! 1. **A poll finishes its pass while it is the only open one** of its queue, until its timeout.
//!    It leaves out the partitions that are assumed to be empty, except in the first pass of a poll
//!    that arrives alone on up to three partitions. A poll without a timeout always asks them all.
//! 2. **While another poll is open,** a poll that has jobs asks only partitions whose last response
//!    was full.
//! 3. **One request at a time is free, and more spend savings,** which a queue gains while it is
//!    quiet (`savings.rs`). Due probes and partitions of which nothing is known are free too.
//! 4. **Partitions take turns.** Full ones come first, except for a poll's first request. Probes
//!    come last.
//! 5. **Concurrent requests share the poll's demand.** A full partition gets all of it. So does a
//!    poll's first request, if nothing is known about its partition.
//! 6. **A poll has up to [`FAN_OUT`] requests in flight,** or three under backpressure. It adds none
//!    while its client has jobs to take, or if the jobs that it expects would fill a response.
//!
//! When a partition can be asked, in `queue.rs`:
//!
//! 7. **A partition that had no jobs left is assumed to be empty** until its leader announces jobs
//!    or changes, or a probe is due. A notification counts even if it overtakes the response.
//! 8. **A partition gets one request of a queue at a time,** and more while its responses are full.
//!    After a failure, it gets none during a backoff. Polls without a timeout ignore both.
//!
//! When a poll waits, continues and ends:
//!
//! 9. **The oldest waiting poll begins another pass** when a partition may have jobs (`pass.rs`).
//! 10. **Overload is not emptiness.** A poll that ends without jobs fails if a partition is still
//!     overloaded (`pass.rs`).
//! 11. **Every request passes the [`Gate`](crate::job_rules::Gate)** of the job rules. Polls that it
//!     holds back wait as if there were no jobs (`pass.rs`), and their queues take turns
//!     (`scheduler.rs`). Even a poll without a timeout waits while its gateway asks the fleet for
//!     a first slot. If a [breaker](crate::breaker) holds jobs of a full response, the poll asks
//!     again until it has other jobs or its time is up.
//! 12. **Every request reserves [memory](beegate_limits::response_bytes),** or its poll waits. While
//!     the size of a queue's jobs is unknown, it sends few requests, and may ask for a single job
//!     to learn it (`pass.rs`).
//! 13. **A broker beyond its share of that memory** gets smaller requests, and then none
//!     (`memory.rs`).
//! 14. **A poll waits for a slow partition, but leaves a stuck one** (`overdue.rs`), which is then
//!     asked for only one job at a time (`pass.rs`).
//! 15. **Jobs whose poll has left** go to the oldest waiting polls with the same parameters, or back
//!     to the broker (`scheduler.rs`).
//!
//! Two effects follow. A poll can miss the jobs of a partition that has not yet responded to a poll
//! that was just cancelled. And if all partitions of a broker stop responding under load, a poll
//! can be delayed twice: by the partition that it is asking, and then by that broker's others.

mod ids;
mod memory;
mod overdue;
mod pass;
mod poll;
mod queue;
mod savings;
mod scheduler;
mod selection;
#[cfg(test)]
mod simulation;
#[cfg(test)]
mod tests;
mod types;

pub use ids::{ActivationId, PollId};
pub use memory::Leader;
pub use poll::FAN_OUT;
pub use queue::QueueKey;
pub use scheduler::{LongPolls, TooManyPolls};
pub use types::{NewPoll, Output, PartitionResponse, Settings, Share, Wait};
