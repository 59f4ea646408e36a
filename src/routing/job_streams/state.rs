//! The state of job streams, their clients and the jobs in flight.

use std::collections::{BTreeMap, BTreeSet, HashMap, VecDeque};

use uuid::Uuid;

use super::pace::Pace;
use super::waiting_bytes::WaitingBytes;
use crate::workers::{Assignment, JobEnd};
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
    /// Start a long poll with the stream's parameters. Pass its jobs to [`JobStreams::polled`], and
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
    /// Send the job to this client, and later pass each [`Report`] to [`JobStreams::reported`].
    Send {
        /// The job.
        job: J,
        /// The client.
        client: ClientId,
        /// For [`Report::Ended`].
        assignment: Assignment,
    },
    /// Leave the job to its broker, because no client takes it.
    Refuse {
        /// The job.
        job: J,
        /// The stream's number of clients.
        clients: usize,
    },
}

/// What became of a job that was sent to a client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Report {
    /// A job of this many bytes has left the client's buffer, delivered or not.
    Settled(usize),
    /// It is no longer in progress.
    Ended(JobEnd, Assignment),
}

/// Where a stream's new jobs come from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Source {
    /// Brokers push them.
    Pushes,
    /// They are polled in turn with the backlog. Holds the last time at which there were more jobs
    /// than its clients could take.
    Backlog(Millis),
    /// They are polled, because a rule covers the stream.
    Rule,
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
    pub(super) until: Millis,
}

/// A client's place among those that take a job: its jobs in progress, and its turn.
pub(super) type Rank = (usize, u64);

/// A stream, shared by all clients with the same parameters.
#[derive(Debug)]
pub(super) struct Stream<J> {
    pub(super) shape: StreamJobs,
    /// Zero while the stream is being removed.
    pub(super) clients: usize,
    /// The clients that take a job, the least busy first.
    pub(super) ready: BTreeMap<Rank, ClientId>,
    /// Jobs that wait for a client, oldest first.
    pub(super) waiting: VecDeque<Waiting<J>>,
    pub(super) source: Source,
    pub(super) poll: Poll,
    /// The size of its latest job.
    pub(super) job_bytes: usize,
    pub(super) brokers: BTreeMap<MemberId, Registration>,
}

impl<J> Stream<J> {
    /// Whether it should be registered at the brokers.
    pub(super) fn wants_pushes(&self) -> bool {
        self.clients > 0 && self.source == Source::Pushes
    }
}

/// The registry of all job streams. `J` is the caller's type for a job.
#[derive(Debug)]
pub struct JobStreams<J> {
    pub(super) streams: BTreeMap<Uuid, Stream<J>>,
    pub(super) by_params: HashMap<StreamJobs, Uuid>,
    pub(super) clients: BTreeMap<ClientId, Client>,
    /// Known brokers, and whether each is ready for registrations.
    pub(super) brokers: BTreeMap<MemberId, bool>,
    /// Scheduled retries and refreshes. Some may be obsolete.
    pub(super) retries: BTreeSet<(Millis, Uuid, MemberId)>,
    /// `None` while all streams are idle.
    pub(super) next_review: Option<Millis>,
    pub(super) waiting_bytes: WaitingBytes,
    pub(super) next_id: u64,
}

/// The state of a stream at one broker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Registration {
    /// An add is in flight.
    Adding,
    /// The last add succeeded or failed; the next is due at this time.
    AddAt(Millis),
    /// A remove is in flight.
    Removing,
    /// A remove failed; the retry is due at this time.
    RemoveAt(Millis),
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
    pub(super) stream: Uuid,
    pub(super) capacity: Buffer,
    pub(super) buffered: Buffer,
    pub(super) pace: Pace,
    /// Its key in [`Stream::ready`], if it takes a job.
    pub(super) rank: Option<Rank>,
    /// Orders equally busy clients: the one that got a job least recently comes first.
    pub(super) turn: u64,
}

impl Client {
    pub(super) fn takes_job(&self) -> bool {
        let Buffer { jobs, bytes } = self.buffered;
        let has_space = jobs == 0 || (jobs < self.capacity.jobs && bytes < self.capacity.bytes);
        has_space && self.pace.takes_job()
    }

    /// Updates its place among the stream's `ready` clients.
    pub(super) fn rerank(&mut self, id: ClientId, ready: &mut BTreeMap<Rank, ClientId>) {
        let rank = self.takes_job().then_some((self.pace.in_progress(), self.turn));
        if rank == self.rank {
            return;
        }
        if let Some(old) = std::mem::replace(&mut self.rank, rank) {
            ready.remove(&old);
        }
        if let Some(rank) = rank {
            ready.insert(rank, id);
        }
    }
}
