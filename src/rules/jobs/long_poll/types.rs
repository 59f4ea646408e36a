//! The inputs, outputs and settings of the scheduler.

use beegate_limits::budget::Budget;
use beegate_model::{Millis, PartitionId};

use super::ids::{ActivationId, PollId};
use super::queue::QueueKey;

/// The scheduler's settings.
#[derive(Clone, Copy, Debug)]
pub struct Settings {
    /// How long an empty response is trusted without a notification.
    pub probe_interval: Millis,
    /// Maximum number of polls in one queue.
    pub polls_per_queue: usize,
    /// Whether a poll fails if its pass found no job and the last partition to fail was overloaded,
    /// as on the JVM gateway (gateway-behaviour §8.2). Otherwise it waits and retries that
    /// partition.
    pub overload_ends_polls: bool,
}

/// How long a poll waits for jobs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Wait {
    /// Not at all: the poll makes one pass and queries every partition itself.
    Never,
    /// This long after its first empty pass.
    For(Millis),
}

impl Wait {
    /// Its duration, or `min` if that is longer.
    pub(super) fn at_least(self, min: Millis) -> Millis {
        match self {
            Self::Never => min,
            Self::For(wait) => wait.max(min),
        }
    }
}

/// A new poll.
#[derive(Clone, Debug)]
pub struct NewPoll {
    /// The jobs it wants.
    pub queue: QueueKey,
    /// Equal for polls of a queue whose activated jobs are interchangeable: same worker, job timeout
    /// and variables.
    pub params: u64,
    /// Maximum number of jobs. Below 1, the poll sends no requests and only waits.
    pub max_jobs: i32,
    /// How long it waits.
    pub wait: Wait,
    /// Counts the unread bytes of its connection.
    pub connection: Option<Budget>,
}

/// A partition's response to an activation request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PartitionResponse {
    /// It activated this many jobs.
    Jobs {
        /// The number of jobs.
        count: usize,
        /// Whether the broker left out jobs because of the message size limit.
        truncated: bool,
    },
    /// It rejected the request. The poll fails with its reason.
    Rejected,
    /// It did not respond, or responded with an error.
    Failed {
        /// Whether it is overloaded.
        exhausted: bool,
    },
    /// The request was not sent, because the poll's client is gone.
    NotSent,
}

/// A poll's share of the activated jobs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Share {
    /// The poll that receives them.
    pub poll: PollId,
    /// The number of jobs.
    pub count: usize,
}

/// An action for the caller to perform.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Output {
    /// Request at most `max_jobs` jobs from the partition with this poll's parameters, then call
    /// [`LongPolls::responded`](super::LongPolls::responded).
    Activate {
        /// Identifies the request.
        activation: ActivationId,
        /// The poll that it is sent for.
        poll: PollId,
        /// The partition to send it to.
        partition: PartitionId,
        /// The maximum number of jobs.
        max_jobs: i32,
    },
    /// The poll is complete.
    Complete {
        /// The poll.
        poll: PollId,
    },
    /// The poll ends without jobs because a partition is overloaded.
    Exhausted {
        /// The poll.
        poll: PollId,
    },
}
