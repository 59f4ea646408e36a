//! The state of job streams, their clients and the jobs in flight.

use std::collections::{BTreeMap, BTreeSet, HashMap, VecDeque};
use std::sync::Arc;

use uuid::Uuid;

use crate::job_rules::Coverage;
use crate::workers::{PollSize, PollerId, Pollers};
use beegate_limits::budget::{Budget, Permit};
use beegate_model::{MemberId, Millis, StreamJobs};

/// A client of a stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ClientId(pub u64);

/// An action for the caller to perform. `J` is the caller's type for a job.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Effect<J> {
    /// Request that the broker remove all streams of this member id, then call
    /// [`JobStreams::cleaned`].
    RemoveAll {
        /// The broker.
        broker: MemberId,
    },
    /// Add the stream at the broker, then report with [`JobStreams::added`].
    Add {
        /// The stream.
        stream: Uuid,
        /// The broker.
        broker: MemberId,
    },
    /// Remove the stream at the broker, then report with [`JobStreams::removed`].
    Remove {
        /// The stream.
        stream: Uuid,
        /// The broker.
        broker: MemberId,
    },
    /// Start a long poll with the stream's parameters. Pass its jobs to [`JobStreams::offer`], and
    /// report its end with [`JobStreams::poll_ended`].
    Poll {
        /// The stream.
        stream: Uuid,
        /// The maximum number of jobs.
        max_jobs: usize,
    },
    /// End the stream's poll early.
    CancelPoll {
        /// The stream.
        stream: Uuid,
    },
    /// Send the job to this client, and later pass a [`Report`] to [`JobStreams::reported`].
    Send {
        /// The job.
        job: J,
        /// The client.
        client: ClientId,
    },
    /// Leave the job to its broker, because no client takes it.
    Refuse {
        /// The job.
        job: J,
        /// The stream's number of clients.
        clients: usize,
    },
}

/// What became of the jobs that were sent to a client.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Report {
    /// What has left its buffer, delivered or not.
    pub freed: Buffer,
    /// How many are no longer in progress.
    pub ended: usize,
    /// Whether one of those has timed out.
    pub timed_out: bool,
}

/// The gateway polls for a client while it has fewer jobs in progress than this.
#[derive(Clone, Copy, Debug, Default)]
pub struct PollLimits {
    /// `limits.polled_jobs`.
    pub any: usize,
    /// `limits.library_polled_jobs`.
    pub library: usize,
}

/// How a job reached its stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Origin {
    /// A broker pushed it.
    Push,
    /// The stream's poll activated it.
    Poll,
}

/// The poll of a stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Poll {
    /// There is none. The next may start at this time.
    NotBefore(Millis),
    /// One is open.
    Open { since: Millis, asked: usize, received: usize },
    /// It was cancelled, and has not ended yet.
    Cancelled,
}

/// A job that waits for a client.
#[derive(Debug)]
pub(super) struct Waiting<J> {
    pub(super) job: J,
    pub(super) bytes: usize,
    pub(super) origin: Origin,
    pub(super) until: Millis,
    pub(super) _permit: Permit,
}

/// A stream, shared by all clients with the same parameters.
#[derive(Debug)]
pub(super) struct Stream<J> {
    pub(super) params: StreamJobs,
    /// Empty while the stream is being removed.
    pub(super) clients: BTreeMap<ClientId, Client>,
    pub(super) last_pushed_to: ClientId,
    pub(super) last_polled_for: ClientId,
    /// Jobs that wait for a client, oldest first.
    pub(super) waiting: VecDeque<Waiting<J>>,
    /// Whether a job has waited in vain, so that the next ones should not.
    pub(super) is_stalled: bool,
    pub(super) coverage: Coverage,
    /// Identifies its worker's own polls, of which those since `polls_count_since` count.
    pub(super) poller: PollerId,
    pub(super) polls_count_since: Millis,
    /// The size of the latest; `None` if the worker was not seen to poll.
    pub(super) own_polls: Option<PollSize>,
    /// Until when the worker counts as polling, if it does now.
    pub(super) polls_until: Option<Millis>,
    pub(super) poll: Poll,
    /// False after a poll that got fewer jobs than it asked for.
    pub(super) may_have_backlog: bool,
    /// The size of its latest job.
    pub(super) job_bytes: usize,
    pub(super) brokers: BTreeMap<MemberId, Registration>,
}

impl<J> Stream<J> {
    pub(super) fn has_clients(&self) -> bool {
        !self.clients.is_empty()
    }

    /// Whether it should be registered at the brokers.
    pub(super) fn wants_pushes(&self) -> bool {
        self.has_clients() && self.coverage == Coverage::None
    }
}

/// The registry of all job streams. `J` is the caller's type for a job.
#[derive(Debug)]
pub struct JobStreams<J> {
    pub(super) streams: BTreeMap<Uuid, Stream<J>>,
    pub(super) by_params: HashMap<StreamJobs, Uuid>,
    pub(super) stream_of: BTreeMap<ClientId, Uuid>,
    /// Known brokers, and whether each is ready for registrations.
    pub(super) brokers: BTreeMap<MemberId, bool>,
    /// Scheduled retries. Some may be obsolete.
    pub(super) retries: BTreeSet<(Millis, Uuid, MemberId)>,
    /// When a stream may poll, or one of its jobs has waited too long. Some may be obsolete.
    pub(super) timers: BTreeSet<(Millis, Uuid)>,
    /// The job types that each broker has announced instead of pushing them, since the last review.
    pub(super) announced: BTreeMap<MemberId, BTreeSet<String>>,
    /// When the registrations are next reviewed.
    pub(super) review_at: Option<Millis>,
    pub(super) polled_jobs: PollLimits,
    pub(super) pollers: Arc<Pollers>,
    pub(super) waiting_bytes: Budget,
    pub(super) next_id: u64,
}

/// The state of a stream at one broker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Registration {
    /// An add is in flight.
    Adding,
    /// The broker has it; a refresh is due at this time.
    Confirmed(Millis),
    /// An add failed; the retry is due at this time.
    AddAt(Millis),
    /// A remove is in flight.
    Removing,
    /// A remove failed; the retry is due at this time.
    RemoveAt(Millis),
    /// The broker left, and may still have the stream when it returns.
    Unknown,
}

/// Limits on the jobs sent to a client that its connection has not taken yet. A single job may
/// exceed them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Buffer {
    /// Maximum number of jobs.
    pub jobs: usize,
    /// Maximum total size of the jobs, as the brokers encode them.
    pub bytes: usize,
}

/// A client and its jobs.
#[derive(Debug)]
pub(super) struct Client {
    pub(super) capacity: Buffer,
    pub(super) buffered: Buffer,
    pub(super) in_progress: usize,
    pub(super) library_polls: bool,
    /// Set once one of its jobs has timed out.
    pub(super) proven: Option<Proven>,
}

/// How many jobs a client has ended within half a job timeout, since its last job timed out. Even a
/// worker with one thread finishes that many in time.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Proven {
    pub(super) most: usize,
    count: usize,
    counted_until: Millis,
}

impl Proven {
    pub(super) fn record(&mut self, ended: usize, job_timeout: Millis, now: Millis) {
        if now >= self.counted_until {
            (self.count, self.counted_until) = (0, now + Millis(job_timeout.0 / 2));
        }
        self.count += ended;
        self.most = self.most.max(self.count);
    }
}

impl Client {
    pub(super) fn has_room(&self) -> bool {
        let Buffer { jobs, bytes } = self.buffered;
        jobs == 0 || (jobs < self.capacity.jobs && bytes < self.capacity.bytes)
    }
}
