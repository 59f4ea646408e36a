//! The state of job streams, their clients and the jobs in flight.

use std::collections::{BTreeMap, BTreeSet, HashMap, VecDeque};

use uuid::Uuid;

use super::backlog::Backlog;
use beegate_model::{MemberId, Millis, StreamJobs};

/// A client that has taken none of its jobs for this long gets more only as a last resort.
pub(super) const STALLED_AFTER: Millis = Millis(250);

/// A client of a stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ClientId(pub u64);

/// A pushed job in flight.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct PushId(pub u64);

/// An action for the caller to perform.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Effect {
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
    /// Acknowledge the pushed job to the broker.
    Accept {
        /// The push.
        push: PushId,
    },
    /// Send a queued job to this client, then call [`JobStreams::settled`].
    Send {
        /// The push.
        push: PushId,
        /// The client.
        client: ClientId,
    },
    /// Reject the push, because no client took the job in time.
    Refuse {
        /// The push.
        push: PushId,
        /// The stream's number of clients.
        clients: usize,
    },
}

/// The routing decision for a pushed job.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Routed {
    /// To this client; report with [`JobStreams::settled`].
    To(ClientId, PushId),
    /// It is queued. An [`Effect::Send`] or an [`Effect::Refuse`] follows.
    Waits(PushId),
    /// The stream is unknown.
    Unknown,
    /// The windows of all clients, this many, are full.
    Blocked(usize),
}

/// A stream, shared by all clients with the same parameters.
#[derive(Debug)]
pub(super) struct Stream {
    pub(super) shape: StreamJobs,
    /// Zero while the stream is being removed.
    pub(super) clients: usize,
    /// Clients with spare capacity, in round-robin order.
    pub(super) turns: BTreeMap<u64, ClientId>,
    /// Jobs that wait for a client, oldest first.
    pub(super) waiting: VecDeque<PushId>,
    /// The last time a client took a job, or was assigned one while it had none.
    pub(super) last_progress: Millis,
    pub(super) brokers: BTreeMap<MemberId, Registration>,
}

/// The registry of all job streams.
#[derive(Debug, Default)]
pub struct JobStreams {
    pub(super) streams: BTreeMap<Uuid, Stream>,
    pub(super) by_params: HashMap<StreamJobs, Uuid>,
    pub(super) clients: BTreeMap<ClientId, Client>,
    /// Known brokers, and whether each is ready for registrations.
    pub(super) brokers: BTreeMap<MemberId, bool>,
    /// Scheduled retries and refreshes. Some may be obsolete.
    pub(super) retries: BTreeSet<(Millis, Uuid, MemberId)>,
    pub(super) pushes: BTreeMap<PushId, Push>,
    /// Response deadlines of pushes, oldest first. Some may be obsolete.
    pub(super) deadlines: VecDeque<(Millis, PushId)>,
    pub(super) backlog: Backlog,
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
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Window {
    /// Maximum number of jobs.
    pub jobs: usize,
    /// Maximum total size of the jobs, as the brokers encode them.
    pub bytes: usize,
}

/// A client and its jobs in flight.
#[derive(Debug)]
pub(super) struct Client {
    pub(super) stream: Uuid,
    window: Window,
    /// Its key in [`Stream::turns`], if it has spare capacity.
    pub(super) turn: Option<u64>,
    pub(super) jobs: usize,
    pub(super) bytes: usize,
    /// The last time it took a job, or was assigned one while it had none.
    pub(super) last_progress: Millis,
}

impl Client {
    pub(super) fn new(stream: Uuid, window: Window) -> Self {
        Self { stream, window, turn: None, jobs: 0, bytes: 0, last_progress: Millis(0) }
    }

    pub(super) fn has_capacity(&self) -> bool {
        self.jobs == 0 || (self.jobs < self.window.jobs && self.bytes < self.window.bytes)
    }

    /// Whether it is likely to take the next job soon.
    pub(super) fn reads(&self, now: Millis) -> bool {
        self.jobs == 0 || now < self.last_progress + STALLED_AFTER
    }
}

/// A job that a broker pushed.
#[derive(Clone, Copy, Debug)]
pub(super) struct Push {
    pub(super) stream: Uuid,
    /// `None` while the job is queued.
    pub(super) client: Option<ClientId>,
    pub(super) bytes: usize,
    pub(super) accepted: bool,
}
