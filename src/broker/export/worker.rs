//! The thread of an exporter: hands over what waits, until it is taken.

use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, mpsc};
use std::time::Duration;

use super::mode::ExportingMode;
use super::progress::{Exported, Progress};
use super::target::Target;
use beegate_engine::Record;
use beegate_model::PartitionId;

/// Time before something is tried again.
const PAUSE: Duration = Duration::from_millis(500);
/// Engine's records that are handed over together, if so many wait.
const TOGETHER: usize = 1000;

/// What happened at a partition.
pub type Told = (PartitionId, Vec<Record>);

/// What the broker sees of it.
#[derive(Debug, Default)]
pub struct Shared {
    /// Records that were told and not taken.
    pub waiting: AtomicUsize,
    /// Nothing more will be told.
    pub closing: AtomicBool,
}

/// An exporter.
pub struct Worker {
    /// What the configuration calls it.
    pub name: String,
    /// Its place in the configuration.
    pub number: usize,
    /// Who takes records.
    pub target: Target,
    /// How far it is.
    pub progress: Progress,
    /// The folder where it remembers that.
    pub memory: Option<PathBuf>,
    /// Whether it may.
    pub mode: Arc<ExportingMode>,
    /// What the broker sees of it.
    pub shared: Arc<Shared>,
}

impl Worker {
    /// Works until nothing more is told, or until the broker stops and nobody takes what is left.
    pub fn run(mut self, told: &mpsc::Receiver<Told>) {
        // Also where numbers begin, before anybody gets one.
        self.remember();
        while let Ok(first) = told.recv() {
            let mut count = first.1.len();
            let mut all = vec![first];
            while count < TOGETHER
                && let Ok(more) = told.try_recv()
            {
                count += more.1.len();
                all.push(more);
            }
            let mut progress = self.progress.clone();
            let number = |(partition, records): &Told| progress.number(*partition, records);
            let records: Vec<Exported> = all.iter().flat_map(number).collect();
            if !records.is_empty() {
                if !self.deliver(&records) {
                    return;
                }
                self.progress = progress;
                self.remember();
            }
            self.shared.waiting.fetch_sub(count, Ordering::Relaxed);
        }
    }

    /// Tries until the records are taken, or the broker is being stopped.
    fn deliver(&mut self, mut records: &[Exported]) -> bool {
        let mut told = false;
        while !records.is_empty() {
            let closing = self.shared.closing.load(Ordering::Relaxed);
            if !self.mode.is_paused() {
                match self.target.take(records) {
                    Ok(taken) => {
                        records = &records[taken..];
                        if std::mem::take(&mut told) {
                            log::info!("event=export_goes_on to={}", self.name);
                        }
                        continue;
                    }
                    Err(cause) if !std::mem::replace(&mut told, true) => {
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

    fn remember(&self) {
        let Some(folder) = &self.memory else { return };
        if let Err(error) = self.progress.remember(folder, self.number, &self.name) {
            log::warn!("event=exporter_forgets to={} cause=\"{error}\"", self.name);
        }
    }
}
