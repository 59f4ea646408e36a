//! The thread of an exporter: delivers queued records and retries until they are accepted.

use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, mpsc};
use std::time::Duration;

use super::mode::ExportingMode;
use super::progress::{Exported, Progress};
use super::target::Target;
use beegate_engine::Record;
use beegate_model::PartitionId;

/// Delay between attempts.
const PAUSE: Duration = Duration::from_millis(500);
/// Number of queued engine records that are exported together.
const BATCH: usize = 1000;

/// Records of one partition.
pub type Queued = (PartitionId, Vec<Record>);

/// The state that an exporter shares with the broker.
#[derive(Debug, Default)]
pub struct Shared {
    /// Records that are queued and not exported yet.
    pub waiting: AtomicUsize,
    /// Set when the broker shuts down.
    pub closing: AtomicBool,
}

/// An exporter.
pub struct Worker {
    /// Its entry in the configuration.
    pub name: String,
    /// Its one-based index in the configuration.
    pub number: usize,
    /// The target.
    pub target: Target,
    /// Its progress.
    pub progress: Progress,
    /// The directory in which the progress is saved.
    pub directory: Option<PathBuf>,
    /// Whether exporting is paused.
    pub mode: Arc<ExportingMode>,
    /// The state shared with the broker.
    pub shared: Arc<Shared>,
}

impl Worker {
    /// Runs until the queue is closed and drained, or until delivery fails during shutdown.
    pub fn run(mut self, queue: &mpsc::Receiver<Queued>) {
        // Persist the base of the numbers before any record uses it.
        self.save();
        while let Ok(first) = queue.recv() {
            let mut count = first.1.len();
            let mut all = vec![first];
            while count < BATCH
                && let Ok(more) = queue.try_recv()
            {
                count += more.1.len();
                all.push(more);
            }
            let mut progress = self.progress.clone();
            let number = |(partition, records): &Queued| progress.number(*partition, records);
            let records: Vec<Exported> = all.iter().flat_map(number).collect();
            if !records.is_empty() {
                if !self.deliver(&records) {
                    return;
                }
                self.progress = progress;
                self.save();
            }
            self.shared.waiting.fetch_sub(count, Ordering::Relaxed);
        }
    }

    /// Retries until the records are accepted or the broker shuts down.
    fn deliver(&mut self, mut records: &[Exported]) -> bool {
        let mut failing = false;
        while !records.is_empty() {
            let closing = self.shared.closing.load(Ordering::Relaxed);
            if !self.mode.is_paused() {
                match self.target.export(records) {
                    Ok(taken) => {
                        records = &records[taken..];
                        if std::mem::take(&mut failing) {
                            log::info!("event=export_goes_on to={}", self.name);
                        }
                        continue;
                    }
                    Err(cause) if !std::mem::replace(&mut failing, true) => {
                        log::warn!("event=export_failed to={} cause=\"{cause}\"", self.name);
                    }
                    Err(_) => {}
                }
            }
            if closing {
                return false;
            }
            std::thread::sleep(PAUSE);
        }
        true
    }

    fn save(&self) {
        let Some(dir) = &self.directory else { return };
        if let Err(error) = self.progress.save(dir, self.number, &self.name) {
            log::warn!("event=exporter_forgets to={} cause=\"{error}\"", self.name);
        }
    }
}
