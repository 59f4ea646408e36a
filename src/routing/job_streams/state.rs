//! What is known of streams, their clients and the jobs on their way.

use std::collections::{BTreeMap, BTreeSet, HashMap, VecDeque};

use uuid::Uuid;

use super::room::WaitingRoom;
use beegate_model::{MemberId, Millis, StreamJobs};

/// A client that took none of its jobs for so long gets more only if no other takes them.
pub(super) const PROMPT: Millis = Millis(250);

/// A client of a stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ClientId(pub u64);

/// A pushed job on its way to a client.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct PushId(pub u64);

/// What the caller has to do.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Effect {
    /// Ask the broker to forget every stream of this member id, then report with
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
    /// Tell the broker that the pushed job is taken.
    Accept {
        /// The push.
        push: PushId,
    },
    /// Send the job that waited to this client; report with [`JobStreams::settled`].
    Send {
        /// The push.
        push: PushId,
        /// The client.
        client: ClientId,
    },
    /// Tell the broker that the job waited in vain for one of this many clients.
    Refuse {
        /// The push.
        push: PushId,
        /// How many.
        clients: usize,
    },
}

/// Where a pushed job goes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Routed {
    /// To this client; report with [`JobStreams::settled`].
    To(ClientId, PushId),
    /// Nowhere yet: an [`Effect::Send`] or an [`Effect::Refuse`] follows.
    Waits(PushId),
    /// Nobody knows the stream.
    Unknown,
    /// This many clients, whose windows are full.
    Blocked(usize),
}

/// One for each set of jobs that somebody asks for.
#[derive(Debug)]
pub(super) struct Stream {
    pub(super) shape: StreamJobs,
    /// None: the stream is being removed.
    pub(super) clients: usize,
    /// Clients whose windows have room, by their turn.
    pub(super) turns: BTreeMap<u64, ClientId>,
    /// Jobs that wait for a client, oldest first.
    pub(super) waiting: VecDeque<PushId>,
    /// When a client last took a job, or got one while it had none.
    pub(super) moved: Millis,
    pub(super) brokers: BTreeMap<MemberId, Registration>,
}

/// All streams. See the module.
#[derive(Debug, Default)]
pub struct JobStreams {
    pub(super) streams: BTreeMap<Uuid, Stream>,
    pub(super) by_shape: HashMap<StreamJobs, Uuid>,
    pub(super) clients: BTreeMap<ClientId, Client>,
    /// Known brokers, and whether they may be told of streams yet.
    pub(super) brokers: BTreeMap<MemberId, bool>,
    /// When registrations are tried again. Some may be settled meanwhile.
    pub(super) tries: BTreeSet<(Millis, Uuid, MemberId)>,
    pub(super) pushes: BTreeMap<PushId, Push>,
    /// When pushes must be answered, oldest first. Some may be answered already.
    pub(super) answers: VecDeque<(Millis, PushId)>,
    pub(super) room: WaitingRoom,
    pub(super) next_id: u64,
}

/// What a broker knows of a stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Registration {
    /// An add is under way.
    Adding,
    /// Added, or failed to: next add at this time.
    AddAt(Millis),
    /// A remove is under way.
    Removing,
    /// A remove failed: next try at this time.
    RemoveAt(Millis),
}

/// What may be on its way to one client before its connection takes some of it. A single job may be
/// larger.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Window {
    /// Most jobs.
    pub jobs: usize,
    /// Most bytes of jobs, as brokers send them.
    pub bytes: usize,
}

/// A client, and what is on its way to it.
#[derive(Debug)]
pub(super) struct Client {
    pub(super) stream: Uuid,
    window: Window,
    /// Its place among those whose windows have room.
    pub(super) turn: Option<u64>,
    pub(super) jobs: usize,
    pub(super) bytes: usize,
    /// When it last took a job, or got one while it had none.
    pub(super) moved: Millis,
}

impl Client {
    pub(super) fn new(stream: Uuid, window: Window) -> Self {
        Self { stream, window, turn: None, jobs: 0, bytes: 0, moved: Millis(0) }
    }

    pub(super) fn has_room(&self) -> bool {
        self.jobs == 0 || (self.jobs < self.window.jobs && self.bytes < self.window.bytes)
    }

    /// Whether it is likely to take the next job soon.
    pub(super) fn reads(&self, now: Millis) -> bool {
        self.jobs == 0 || now < self.moved + PROMPT
    }
}

/// A job that a broker pushed.
#[derive(Clone, Copy, Debug)]
pub(super) struct Push {
    pub(super) stream: Uuid,
    /// None while it waits for one.
    pub(super) client: Option<ClientId>,
    pub(super) bytes: usize,
    pub(super) accepted: bool,
}
