//! The handle of a partition: admits inputs to its queue and exposes its status.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicUsize, Ordering, fence};

use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot};

use super::entry::Entry;
use super::log::Content;
use super::purge::PurgeBarrier;
use super::store::StoredState;
use crate::limits::Limits;
use crate::reply;
use beegate_engine::{ClusterWide, CommandInput, EngineStats, JobStream, PartitionMessage};
use beegate_model::intent::{deployment, job, process_instance};
use beegate_model::{
    BrokerId, ErrorCode, Key, Millis, PartitionHealth, PartitionId, ValueType, event,
};
use beegate_net::Responder;

/// A received command that has no request id yet.
#[derive(Debug)]
pub struct Submission {
    /// The command; its `request` is set by the partition.
    pub input: CommandInput,
    /// Receives the response.
    pub responder: Responder,
}

#[derive(Debug)]
pub(super) enum Request {
    Command(Box<Submission>),
    Remote { from: PartitionId, message: PartitionMessage },
    PushFailed { key: Key, deadline: Millis },
    Streams(Vec<JobStream>),
    ClusterWide(Arc<ClusterWide>),
    Lead(Vec<JobStream>),
    HandOver(BrokerId),
    Wake,
    Purge(Arc<PurgeBarrier>),
    Store(Arc<[Entry]>, oneshot::Sender<Result<(), String>>),
    Read(Content),
}

/// The handle through which the rest of the broker reaches a partition. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Partition {
    id: PartitionId,
    limits: Limits,
    work: mpsc::UnboundedSender<Request>,
    shared: Arc<Shared>,
}

#[derive(Debug, Default)]
pub(super) struct Shared {
    /// Maximum number of queued commands.
    pub(super) command_limit: AtomicUsize,
    pub(super) queued_commands: AtomicUsize,
    pub(super) queued_bytes: AtomicUsize,
    pub(super) queued_messages: AtomicUsize,
    pub(super) dead: AtomicBool,
    /// When it has work even without an input, in milliseconds; `i64::MAX` if never.
    pub(super) due: AtomicI64,
    pub(super) pinned_clock: Mutex<Option<Millis>>,
    /// Why its log cannot be written at the moment.
    pub(super) write_failure: Mutex<Option<String>>,
    /// The term in which this broker leads it; 0 when it does not.
    pub(super) term: AtomicI64,
    pub(super) stats: Mutex<PartitionStats>,
}

/// The published statistics of a partition.
#[derive(Clone, Debug, Default, serde::Serialize)]
pub struct PartitionStats {
    /// Commands accepted since the start.
    pub commands: u64,
    /// Commands refused because of a limit, or for the reason in `refusal`.
    pub refused: u64,
    /// Requests whose response waits for an event.
    pub held_requests: usize,
    /// The cause of the engine's failure, if it failed.
    pub failure: Option<String>,
    /// Why it refuses all commands at the moment, if it does.
    pub refusal: Option<String>,
    /// The engine's statistics, at most 100 ms old.
    pub engine: EngineStats,
}

impl PartitionStats {
    /// Replaces the engine's statistics, and logs when the partition becomes full or has room again.
    pub(super) fn update(&mut self, partition: PartitionId, engine: EngineStats) {
        match (&self.engine.full, &engine.full) {
            (None, Some(cause)) => {
                event!(Warn, "partition_full", partition, cause = quoted(cause));
            }
            (Some(_), None) => event!(Info, "partition_has_room", partition),
            _ => {}
        }
        self.engine = engine;
    }
}

/// The receiving end of a partition's queue, from which its task is created.
pub struct Inbox {
    pub(super) id: PartitionId,
    pub(super) queue: mpsc::UnboundedReceiver<Request>,
    pub(super) shared: Arc<Shared>,
}

impl Partition {
    /// Creates the handle of a partition and the inbox for its task.
    pub fn new(id: PartitionId, limits: Limits) -> (Self, Inbox) {
        let (work, queue) = mpsc::unbounded_channel();
        let shared = Arc::new(Shared::default());
        shared.command_limit.store(limits.queued_commands, Ordering::Relaxed);
        (Self { id, limits, work, shared: Arc::clone(&shared) }, Inbox { id, queue, shared })
    }

    /// The partition's id.
    pub const fn id(&self) -> PartitionId {
        self.id
    }

    /// Dead if its engine has failed, and unhealthy while it refuses all commands.
    pub fn health(&self) -> PartitionHealth {
        if self.shared.dead.load(Ordering::Relaxed) {
            PartitionHealth::Dead
        } else if self.refusal().is_some() {
            PartitionHealth::Unhealthy
        } else {
            PartitionHealth::Healthy
        }
    }

    /// Why it refuses all commands at the moment, if it does.
    pub fn refusal(&self) -> Option<String> {
        self.shared.stats().refusal.clone()
    }

    /// Checks that its log can be written.
    ///
    /// # Errors
    /// The reason why it cannot.
    pub fn check_writable(&self) -> Result<(), String> {
        let failure = self.shared.stats().failure.clone();
        match failure.or_else(|| self.shared.write_failure().clone()) {
            Some(cause) => {
                Err(format!("the log of partition {} cannot be written: {cause}", self.id))
            }
            None => Ok(()),
        }
    }

    /// The term in which this broker leads it, if it does.
    pub fn term(&self) -> Option<i64> {
        Some(self.shared.term.load(Ordering::Relaxed)).filter(|term| *term > 0)
    }

    /// The number of queued commands.
    pub fn queued_commands(&self) -> usize {
        self.shared.queued_commands.load(Ordering::Relaxed)
    }

    /// When it next has work without a new input. The earliest time of all while it is at work.
    pub fn next_due(&self) -> Option<Millis> {
        let messages = self.shared.queued_messages.load(Ordering::Relaxed);
        let is_busy = self.queued_commands() + messages > 0;
        fence(Ordering::Acquire);
        let due = if is_busy { i64::MIN } else { self.shared.due.load(Ordering::Acquire) };
        (due != i64::MAX).then_some(Millis(due))
    }

    /// The time at which a command has stopped its clock.
    pub fn pinned_clock(&self) -> Option<Millis> {
        *self.shared.pinned_clock.lock()
    }

    /// The maximum number of queued commands.
    pub fn command_limit(&self) -> usize {
        self.shared.command_limit.load(Ordering::Relaxed)
    }

    /// Sets [`Partition::command_limit`]; `None` restores the default.
    pub fn limit_commands(&self, limit: Option<usize>) {
        let limit = limit.unwrap_or(self.limits.queued_commands);
        self.shared.command_limit.store(limit, Ordering::Relaxed);
    }

    /// Its statistics.
    pub fn stats(&self) -> PartitionStats {
        self.shared.stats().clone()
    }

    /// Queues a command, or refuses it immediately if a limit is reached.
    pub fn submit(&self, submission: Submission) {
        let bytes = submission.input.value.len();
        let commands = self.shared.queued_commands.load(Ordering::Relaxed);
        let queued = self.shared.queued_bytes.load(Ordering::Relaxed);
        let limit = if queued.saturating_add(bytes) > self.limits.queued_bytes {
            "write"
        } else if commands >= self.command_limit() && !finishes_work(&submission.input) {
            "request"
        } else {
            self.shared.queued_commands.fetch_add(1, Ordering::Relaxed);
            self.shared.queued_bytes.fetch_add(bytes, Ordering::Relaxed);
            self.send(Request::Command(Box::new(submission)));
            return;
        };
        self.shared.stats().refused += 1;
        submission.responder.reply(exhausted(self.id, limit));
    }

    /// Reads its log. That has the events of all records that the sinks received before this call.
    ///
    /// # Errors
    /// The reason why the log cannot be read.
    pub async fn read_log(&self) -> Result<StoredState, String> {
        let (done, content) = oneshot::channel();
        self.send(Request::Read(done));
        let content = content.await.map_err(|_| format!("partition {} has failed", self.id))?;
        content.map_err(|error| error.to_string())
    }

    /// Queues a message from another partition, or drops it if the queue is full.
    pub fn deliver(&self, from: PartitionId, message: PartitionMessage) {
        if self.shared.queued_messages.load(Ordering::Relaxed) >= self.limits.queued_messages {
            event!(Warn, "partition_message_dropped", partition = self.id, from);
            return;
        }
        self.shared.queued_messages.fetch_add(1, Ordering::Relaxed);
        self.send(Request::Remote { from, message });
    }

    /// Reports that no stream accepted a job that was pushed with this deadline.
    pub fn push_failed(&self, key: Key, deadline: Millis) {
        self.send(Request::PushFailed { key, deadline });
    }

    /// Replaces the job streams.
    pub fn streams_changed(&self, streams: Vec<JobStream>) {
        self.send(Request::Streams(streams));
    }

    /// Replaces the cluster variables and global task listeners.
    pub fn cluster_wide_changed(&self, all: Arc<ClusterWide>) {
        self.send(Request::ClusterWide(all));
    }

    /// Makes this broker the leader, with these job streams.
    pub fn lead(&self, streams: Vec<JobStream>) {
        self.send(Request::Lead(streams));
    }

    /// Transfers the leadership to another broker.
    pub fn hand_over(&self, to: BrokerId) {
        self.send(Request::HandOver(to));
    }

    /// Wakes the task to check its deadlines.
    pub fn wake(&self) {
        self.send(Request::Wake);
    }

    /// Writes entries to its log.
    ///
    /// # Errors
    /// The reason why the log cannot be written. Nothing was written.
    pub async fn store(&self, entries: Arc<[Entry]>) -> Result<(), String> {
        let (done, stored) = oneshot::channel();
        self.send(Request::Store(entries, done));
        stored.await.unwrap_or_else(|_| Err(format!("partition {} has stopped", self.id)))
    }

    /// Deletes the partition's state, in step with the other partitions.
    pub fn purge(&self, barrier: Arc<PurgeBarrier>) {
        self.send(Request::Purge(barrier));
    }

    fn send(&self, work: Request) {
        if self.work.send(work).is_err() {
            event!(Debug, "partition_stopped", partition = self.id);
        }
    }
}

impl Shared {
    pub(super) fn write_failure(&self) -> parking_lot::MutexGuard<'_, Option<String>> {
        self.write_failure.lock()
    }

    pub(super) fn stats(&self) -> parking_lot::MutexGuard<'_, PartitionStats> {
        self.stats.lock()
    }
}

/// Commands that reduce load bypass the request limit (command-api §5.2).
pub(super) fn finishes_work(input: &CommandInput) -> bool {
    matches!(
        (input.value_type, input.intent),
        (ValueType::Job, job::COMPLETE | job::FAIL)
            | (ValueType::ProcessInstance, process_instance::CANCEL)
            | (ValueType::Deployment, deployment::CREATE)
    )
}

pub(super) fn exhausted(partition: PartitionId, limit: &str) -> bytes::Bytes {
    let message = format!(
        "Failed to write client request to partition '{partition}', because the {limit} limit is \
         exhausted."
    );
    reply::error(ErrorCode::ResourceExhausted, message)
}
