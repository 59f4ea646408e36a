//! The way of changes to the writer. It holds them back during `broker.search_lag`, and while
//! exporting is paused, so that searches lag as a cluster's do.
//!
//! Invariants: changes reach the writer in the order in which they came. A checkpoint waits behind
//! the held records, so no snapshot replaces their events, and a start finds them in the logs.

use std::collections::VecDeque;
use std::fmt;
use std::sync::{Arc, mpsc};
use std::thread::Thread;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use tokio::sync::Notify;

use super::mirror;
use super::writer::{ENOUGH, Shared, Task, Write};
use crate::backlog;
use crate::export::CurrentMode;
use crate::limits::Limits;
use crate::metadata::Mirror;
use crate::partition::entry::Entry;
use beegate_model::event;
use beegate_rest_model::tree::SearchStatus;

/// How often held changes are checked for those that are due.
const INTERVAL: Duration = Duration::from_millis(10);

/// What holds changes back, and how many.
#[derive(Debug, Default)]
pub struct Lag {
    /// `broker.search_lag`, in real time.
    pub duration: Duration,
    /// Whether exporting is paused.
    pub exporting: Arc<CurrentMode>,
    /// The limits on what is held.
    pub limits: Limits,
}

/// Sends changes to the writer, at once or when they are due.
pub struct Feed {
    queue: mpsc::Sender<Task>,
    writer: Thread,
    shared: Arc<Shared>,
    lag: Lag,
    /// Locked until a change is sent, so that no other can overtake it.
    held: Mutex<Held>,
    /// Signals that something is held.
    filled: Notify,
}

/// The tasks that wait, oldest first, each with the time at which it is due.
#[derive(Default)]
struct Held {
    tasks: VecDeque<(Instant, Task)>,
    records: usize,
    bytes: usize,
}

impl fmt::Debug for Feed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Feed").field("lag", &self.lag).finish_non_exhaustive()
    }
}

impl Feed {
    /// Creates the feed of a writer thread.
    pub fn new(queue: mpsc::Sender<Task>, writer: Thread, shared: Arc<Shared>, lag: Lag) -> Self {
        Self { queue, writer, shared, lag, held: Mutex::default(), filled: Notify::new() }
    }

    /// Passes on a change when it is due.
    pub fn publish(&self, write: Write) {
        let mut held = self.held.lock();
        if self.is_current(&held) {
            return self.send(Task::Write(write));
        }
        held.push(Instant::now() + self.lag.duration, Task::Write(write));
        self.filled.notify_one();
    }

    /// Passes on a task as soon as no earlier record is held.
    pub fn send_after_records(&self, task: Task) {
        let mut held = self.held.lock();
        if held.tasks.iter().any(|(_, task)| matches!(task, Task::Write(Write::Records(..)))) {
            held.push(Instant::now(), task);
        } else {
            self.send(task);
        }
    }

    /// Passes on a task at once, ahead of those that are held.
    pub fn send(&self, task: Task) {
        let backlog = &self.shared.backlog;
        let is_awaited = !matches!(task, Task::Write(_));
        backlog.add(task.records());
        if let Err(mpsc::SendError(task)) = self.queue.send(task) {
            // The writer has exited, and partitions must not wait for it.
            backlog.remove(task.records());
            event!(Debug, "search_ended");
        }
        if is_awaited || backlog.records() >= ENOUGH {
            self.writer.unpark();
        }
    }

    /// Passes on the held changes as they become due, until the future is dropped.
    pub async fn run(self: Arc<Self>) {
        loop {
            self.filled.notified().await;
            while !self.held.lock().tasks.is_empty() {
                tokio::time::sleep(INTERVAL).await;
                self.release_due();
            }
        }
    }

    /// Passes on the held changes that are due.
    pub fn release_due(&self) {
        // Commands would wait for a writer that gets the changes of a long pause all at once.
        let has_room = || self.shared.backlog.records() < self.lag.limits.unindexed * 3 / 4;
        let now = Instant::now();
        let mut held = self.held.lock();
        while !self.lag.exporting.is_paused()
            && has_room()
            && let Some(task) = held.pop_due(now)
        {
            self.send(task);
        }
    }

    /// Passes on all held changes, although they are not due.
    pub fn release_all(&self) {
        let mut held = self.held.lock();
        std::mem::take(&mut *held).tasks.into_iter().for_each(|(_, task)| self.send(task));
    }

    /// Drops the held changes, and has the writer delete all others.
    pub fn clear(&self) {
        let mut held = self.held.lock();
        *held = Held::default();
        self.send(Task::Write(Write::Clear));
    }

    /// The number of records that are held.
    pub fn held_records(&self) -> usize {
        self.held.lock().records
    }

    /// Whether searches lag, and by how much at least.
    pub fn status(&self) -> SearchStatus {
        SearchStatus {
            is_current: self.is_current(&self.held.lock()),
            is_paused: self.lag.exporting.is_paused(),
            lag_millis: self.lag.duration.as_millis() as u64,
        }
    }

    fn is_current(&self, held: &Held) -> bool {
        held.tasks.is_empty() && self.lag.duration.is_zero() && !self.lag.exporting.is_paused()
    }

    /// Why no more can be held, if that is so.
    pub fn refusal(&self) -> Option<String> {
        let Limits { held_records, held_bytes, .. } = self.lag.limits;
        let limit = match &*self.held.lock() {
            held if held.records > held_records => format!("{held_records} records"),
            held if held.bytes > held_bytes => format!("{held_bytes} bytes of records"),
            _ => return None,
        };
        let cause = match self.lag.duration {
            _ if self.lag.exporting.is_paused() => "exporting is paused".to_owned(),
            Duration::ZERO => "they are catching up after a pause".to_owned(),
            lag => format!("`broker.search_lag` is {lag:?}"),
        };
        Some(format!("more than {limit} wait for the searches: {cause}"))
    }
}

impl Mirror for Feed {
    fn write(&self, entries: Arc<[Entry]>) {
        if entries.iter().any(mirror::is_progress) {
            self.send(Task::Write(Write::Progress(Arc::clone(&entries))));
        }
        self.publish(Write::Entries(entries));
    }

    fn refusal(&self) -> Option<String> {
        Self::refusal(self)
    }
}

impl Held {
    fn push(&mut self, due: Instant, mut task: Task) {
        if let Task::Write(Write::Records(_, records)) = &mut task {
            records.shrink_to_fit();
        }
        let (records, bytes) = size(&task);
        self.records += records;
        self.bytes += bytes;
        self.tasks.push_back((due, task));
    }

    fn pop_due(&mut self, now: Instant) -> Option<Task> {
        let (_, task) = self.tasks.pop_front_if(|(due, _)| *due <= now)?;
        let (records, bytes) = size(&task);
        self.records -= records;
        self.bytes -= bytes;
        Some(task)
    }
}

/// The number of a task's records, and the size of their large parts. An entry counts as a record.
fn size(task: &Task) -> (usize, usize) {
    let Task::Write(Write::Entries(entries)) = task else {
        return (task.records().len(), task.records().iter().map(backlog::size).sum());
    };
    let fields = entries.iter().flat_map(|entry| entry.fields.iter().flatten());
    let bytes = fields.map(|(name, value)| name.len() + value.as_str().map_or(0, str::len));
    (entries.len(), bytes.sum())
}
