//! The thread of an exporter: delivers queued records and retries until they are accepted.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, mpsc};
use std::time::{Duration, Instant};

use parking_lot::{Mutex, MutexGuard};
use tokio::sync::oneshot;

use super::mode::CurrentMode;
use super::progress::{self, Exported, Progress};
use super::target::Target;
use crate::backlog::{self, Backlog};
use beegate_config::SecretUrl;
use beegate_engine::Record;
use beegate_model::{PartitionId, event};
use beegate_runtime::os;

/// Delay between attempts.
const PAUSE: Duration = Duration::from_millis(500);
/// How often a lasting failure is logged.
const LOG_INTERVAL: Duration = Duration::from_secs(60);
/// Number of queued engine records that are exported together.
const BATCH: usize = 1000;
/// Size of the records that are converted to JSON at a time. In the queue they share their variables.
const BATCH_BYTES: usize = 8 << 20;

/// Work for an exporter.
pub enum Queued {
    /// Records of one partition.
    Records(PartitionId, Vec<Record>),
    /// All records of a partition up to a position are queued. The sender is notified when the
    /// saved progress includes them.
    Checkpoint(PartitionId, u64, oneshot::Sender<()>),
}

impl Queued {
    fn records(&self) -> &[Record] {
        match self {
            Self::Records(_, records) => records,
            Self::Checkpoint(..) => &[],
        }
    }
}

/// The state that an exporter shares with the broker.
#[derive(Debug, Default)]
pub struct Shared {
    /// Records that are queued and not exported yet.
    pub backlog: Backlog,
    /// Set when the broker shuts down.
    pub closing: AtomicBool,
    /// Records that the target can never accept, since the start.
    pub skipped: AtomicU64,
    failure: Mutex<Option<String>>,
}

impl Shared {
    /// Why delivery fails at the moment, if it does.
    pub fn failure(&self) -> MutexGuard<'_, Option<String>> {
        self.failure.lock()
    }
}

/// An exporter.
pub struct Worker {
    /// Its entry in the configuration.
    pub name: SecretUrl,
    /// Its one-based index in the configuration.
    pub number: usize,
    /// The target.
    pub target: Target,
    /// Its progress.
    pub progress: Progress,
    /// The directory in which the progress is saved.
    pub directory: Option<PathBuf>,
    /// Whether exporting is paused.
    pub mode: Arc<CurrentMode>,
    /// The state shared with the broker.
    pub shared: Arc<Shared>,
}

impl Worker {
    /// Runs until the queue is closed and drained, or until delivery fails during shutdown.
    pub fn run(mut self, queue: &mpsc::Receiver<Queued>) {
        // Persist the base of the numbers before any record uses it.
        self.save(false);
        let mut checkpoints = Vec::new();
        while let Ok(first) = queue.recv() {
            let mut count = first.records().len();
            let mut all = vec![first];
            while count < BATCH
                && let Ok(more) = queue.try_recv()
            {
                count += more.records().len();
                all.push(more);
            }
            let Some(progress) = self.export_with_restarts(&all) else { return };
            all.iter().for_each(|queued| self.shared.backlog.remove(queued.records()));
            checkpoints.extend(all.into_iter().filter_map(|queued| match queued {
                Queued::Checkpoint(_, _, done) if !done.is_closed() => Some(done),
                _ => None,
            }));
            let has_changed = progress != self.progress;
            self.progress = progress;
            let is_awaited = !checkpoints.is_empty();
            if (has_changed || is_awaited) && self.save(is_awaited) {
                // The partition may have stopped.
                checkpoints.drain(..).for_each(|done| done.send(()).unwrap_or_default());
            }
        }
    }

    /// After a panic, reopens the target and exports the same records again.
    fn export_with_restarts(&mut self, all: &[Queued]) -> Option<Progress> {
        loop {
            if let Ok(progress) = catch_unwind(AssertUnwindSafe(|| self.export(all))) {
                return progress;
            }
            if self.shared.failure().replace("the exporter panicked".to_owned()).is_none() {
                event!(Error, "exporter_panicked", to = self.name.origin());
            }
            if self.shared.closing.load(Ordering::Relaxed) {
                return None;
            }
            std::thread::sleep(PAUSE);
            match Target::open(self.name.expose()) {
                Ok(target) => self.target = target,
                Err(cause) => {
                    event!(Warn, "export_failed", to = self.name.origin(), cause = quoted(cause))
                }
            }
        }
    }

    /// Delivers the records and returns the new progress; `None` if the broker shuts down first.
    fn export(&mut self, all: &[Queued]) -> Option<Progress> {
        let mut progress = self.progress.clone();
        let mut exported = Vec::new();
        let mut bytes = 0;
        for queued in all {
            match queued {
                Queued::Records(partition, records) => {
                    for of_event in records.chunk_by(|one, next| one.position == next.position) {
                        exported.extend(progress.number(*partition, of_event));
                        bytes += of_event.iter().map(backlog::size).sum::<usize>();
                        bytes += of_event.iter().map(backlog::shared_size).sum::<usize>();
                        if bytes > BATCH_BYTES {
                            self.deliver(&std::mem::take(&mut exported)).then_some(())?;
                            bytes = 0;
                        }
                    }
                }
                Queued::Checkpoint(partition, position, _) => {
                    progress.advance(*partition, *position)
                }
            }
        }
        self.deliver(&exported).then_some(progress)
    }

    /// Retries until the records are accepted or the broker shuts down.
    fn deliver(&mut self, mut records: &[Exported]) -> bool {
        let mut logged: Option<Instant> = None;
        while !records.is_empty() {
            let closing = self.shared.closing.load(Ordering::Relaxed);
            if !self.mode.is_paused() {
                match self.target.export(records) {
                    Ok(taken) => {
                        records = &records[taken..];
                        self.shared
                            .skipped
                            .fetch_add(self.target.take_skipped(), Ordering::Relaxed);
                        if self.shared.failure().take().is_some() {
                            logged = None;
                            event!(Info, "export_goes_on", to = self.name.origin());
                        }
                        continue;
                    }
                    Err(failure) => {
                        *self.shared.failure() = Some(failure.summary());
                        // Only the log has a server's response, which may change.
                        if logged.is_none_or(|at| at.elapsed() >= LOG_INTERVAL) {
                            logged = Some(Instant::now());
                            event!(
                                Warn,
                                "export_failed",
                                to = self.name.origin(),
                                cause = quoted(failure.cause)
                            );
                        }
                    }
                }
            }
            if closing {
                return false;
            }
            std::thread::sleep(PAUSE);
        }
        true
    }

    /// Saves the progress, with `sync` so that it survives a crash of the machine. Returns false
    /// if that failed.
    fn save(&self, sync: bool) -> bool {
        let Some(dir) = &self.directory else { return true };
        let mut saved = self.progress.save(dir, self.number, self.name.expose());
        if sync {
            for path in [&progress::path(dir, self.number), dir] {
                saved = saved.and_then(|()| os::sync(path));
            }
        }
        let warn = |error| {
            event!(Warn, "exporter_forgets", to = self.name.origin(), cause = quoted(error))
        };
        saved.map_err(warn).is_ok()
    }
}
