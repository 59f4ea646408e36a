//! The writer of a partition's log. It has its own thread, because disk writes block.
//!
//! Batches that arrive during a write are committed together. A failed write is retried, and the
//! partition refuses commands meanwhile.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, mpsc};
use std::thread::JoinHandle;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::oneshot;

use super::store::{Store, StoreError, StoredState, Write};
use beegate_model::{PartitionId, event};
use beegate_runtime::subsystem::{Fatal, Subsystem};

/// Delay between write attempts.
const PAUSE: Duration = Duration::from_millis(250);
/// Maximum number of attempts during shutdown.
const LAST_ATTEMPTS: u32 = 8;

/// A change that waits to be written.
pub struct Batch {
    /// The change; `None` only waits for the earlier ones.
    pub write: Option<Write>,
    /// Called once the batch is on disk.
    pub written: Written,
}

/// The callback of a batch.
pub type Written = Box<dyn FnOnce(&Store) + Send>;
/// Receives the content of a log.
pub type Content = oneshot::Sender<Result<StoredState, StoreError>>;

/// The handle of the writer thread. Dropping it waits until everything is written.
#[derive(Debug)]
pub struct LogWriter {
    batches: Option<mpsc::Sender<Batch>>,
    writer: Option<JoinHandle<()>>,
    shared: Arc<Shared>,
}

#[derive(Debug, Default)]
struct Shared {
    failure: Mutex<Option<String>>,
    wants_snapshot: AtomicBool,
    closing: AtomicBool,
}

impl LogWriter {
    /// Starts the writer, which asks for a snapshot when the events exceed `log_bytes`.
    ///
    /// # Errors
    /// The thread cannot be spawned.
    pub fn start(partition: PartitionId, store: Store, log_bytes: usize) -> std::io::Result<Self> {
        let (batches, queue) = mpsc::channel();
        let shared = Arc::new(Shared::default());
        let writer = Writer { partition, store, log_bytes, shared: Arc::clone(&shared) };
        let subsystem =
            Subsystem::essential(format!("the log of partition {partition}"), Fatal::of_process());
        let thread =
            subsystem.start_thread(format!("journal-{partition}"), move || writer.run(&queue))?;
        Ok(Self { batches: Some(batches), writer: Some(thread), shared })
    }

    /// Queues a batch.
    pub fn write(&self, batch: Batch) {
        if self.batches.as_ref().is_none_or(|batches| batches.send(batch).is_err()) {
            event!(Error, "journal_ended");
        }
    }

    /// Reads the log on its thread, after the queued batches are written.
    pub fn read(&self, done: Content) {
        // The caller may have gone away.
        let read = move |store: &Store| drop(done.send(store.read()));
        self.write(Batch { write: None, written: Box::new(read) });
    }

    /// The current write error, if any.
    pub fn failure(&self) -> Option<String> {
        self.shared.failure().clone()
    }

    /// Whether a snapshot is due.
    pub fn wants_snapshot(&self) -> bool {
        self.shared.wants_snapshot.load(Ordering::Relaxed)
    }

    /// Blocks until all queued batches are written.
    pub fn flush(&self) {
        let (done, written) = mpsc::sync_channel(1);
        let notify = Box::new(move |_: &Store| done.send(()).unwrap_or_default());
        self.write(Batch { write: None, written: notify });
        // An error means that the writer has exited, which it has logged.
        written.recv().unwrap_or_default();
    }
}

impl Drop for LogWriter {
    fn drop(&mut self) {
        self.shared.closing.store(true, Ordering::Relaxed);
        self.batches = None;
        if self.writer.take().is_some_and(|writer| writer.join().is_err()) {
            event!(Error, "journal_panicked");
        }
    }
}

impl Shared {
    fn failure(&self) -> parking_lot::MutexGuard<'_, Option<String>> {
        self.failure.lock()
    }
}

struct Writer {
    partition: PartitionId,
    store: Store,
    log_bytes: usize,
    shared: Arc<Shared>,
}

impl Writer {
    fn run(mut self, queue: &mpsc::Receiver<Batch>) {
        while let Ok(first) = queue.recv() {
            let batches: Vec<Batch> = std::iter::once(first).chain(queue.try_iter()).collect();
            if !self.write(&batches) {
                event!(Error, "journal_not_written", partition = self.partition);
                return;
            }
            let is_long = self.store.is_longer_than(self.log_bytes);
            self.shared.wants_snapshot.store(is_long, Ordering::Relaxed);
            batches.into_iter().for_each(|batch| (batch.written)(&self.store));
        }
    }

    /// Retries until the write succeeds, or gives up during shutdown.
    fn write(&mut self, batches: &[Batch]) -> bool {
        let mut attempts = 0;
        loop {
            let writes = batches.iter().filter_map(|batch| batch.write.as_ref());
            let error = match self.store.write(writes) {
                Ok(()) => {
                    if self.shared.failure().take().is_some() {
                        event!(Info, "journal_recovered", partition = self.partition);
                    }
                    return true;
                }
                Err(error) => error.to_string(),
            };
            if self.shared.failure().replace(error.clone()).is_none() {
                let partition = self.partition;
                event!(Error, "journal_refused", partition, cause = quoted(error));
            }
            if self.shared.closing.load(Ordering::Relaxed) {
                attempts += 1;
                if attempts == LAST_ATTEMPTS {
                    return false;
                }
            }
            std::thread::sleep(PAUSE);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_disk_is_reported_and_loses_nothing() {
        const ONE: PartitionId = PartitionId(1);
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("partition-1.db");
        Store::create(&path, ONE, 1).unwrap();
        let (store, _) = Store::open(&path, ONE, 1).unwrap();
        let disk = Arc::clone(&store.disk);
        disk.store(8, Ordering::Relaxed);
        let log = LogWriter::start(ONE, store, usize::MAX).unwrap();
        let (sender, written) = mpsc::channel();
        for number in 0..3 {
            let sender = sender.clone();
            let written = Box::new(move |_: &Store| sender.send(number).unwrap());
            log.write(Batch { write: Some(Write::Events(vec![number; 30_000])), written });
        }
        while log.failure().is_none() {
            std::thread::yield_now();
        }
        let reason = log.failure().unwrap_or_default();
        assert!(reason.contains("disk is full"), "{reason}");
        disk.store(u32::MAX, Ordering::Relaxed);
        log.flush();
        assert_eq!(written.try_iter().collect::<Vec<_>>(), [0, 1, 2]);
        assert_eq!(log.failure(), None);
        drop(log);
        let (_, stored) = Store::open(&path, ONE, 1).unwrap();
        assert_eq!(stored.history, [0, 1, 2].map(|number| vec![number; 30_000]));
    }
}
