//! Exporters: everything that happens goes out, as records like Zeebe's.
//!
//! `broker.export_to` names who gets them: `file:events.jsonl` a line for each, `http://…` the same lines in
//! requests, `opensearch:http://…` bulk requests with the index names of Zeebe's own exporter. Each has a
//! thread. A record is sent until it is taken, so maybe twice, and never after a later one.

mod file;
mod json;
mod mode;
mod opensearch;
mod progress;
mod server;
mod subscribers;
mod target;
#[cfg(test)]
mod tests;
mod worker;

use std::path::Path;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex, PoisonError, mpsc};
use std::thread::JoinHandle;

use beegate_engine::Record;
use beegate_model::PartitionId;
use beegate_runtime::clock::Clock;
pub use mode::ExportingMode;
use progress::Progress;
pub use subscribers::Subscribers;
use target::Target;
use worker::{Shared, Told, Worker};

/// Records that may wait; partitions pause when there are more.
const WAITING_MAX: usize = 100_000;

/// Why there is no exporter.
#[derive(Debug, thiserror::Error)]
#[error("`broker.export_to` has `{target}`: {cause}")]
pub struct ExportError {
    target: String,
    cause: String,
}

/// All exporters of a broker.
#[derive(Debug, Default)]
pub struct Exporters(Vec<Exporter>);

#[derive(Debug)]
struct Exporter {
    queue: Mutex<Option<mpsc::Sender<Told>>>,
    shared: Arc<Shared>,
    thread: Mutex<Option<JoinHandle<()>>>,
}

impl Exporters {
    /// Starts them. With a folder for data they remember there what was taken.
    ///
    /// # Errors
    /// One of them cannot be.
    pub fn start(
        targets: &[String],
        data: Option<&Path>,
        mode: &Arc<ExportingMode>,
    ) -> Result<Self, ExportError> {
        // One for all, so that a record has the same position everywhere.
        let now = Clock::system().now();
        let start = |(number, name): (usize, &String)| {
            let wrong = |cause: String| ExportError { target: name.clone(), cause };
            let number = number + 1;
            let shared = Arc::new(Shared::default());
            let worker = Worker {
                name: name.clone(),
                number,
                target: Target::open(name).map_err(wrong)?,
                progress: match data {
                    Some(folder) => Progress::recall(folder, number, name, now),
                    None => Progress::new(now),
                },
                memory: data.map(Path::to_owned),
                mode: Arc::clone(mode),
                shared: Arc::clone(&shared),
            };
            let (queue, told) = mpsc::channel();
            let thread = std::thread::Builder::new()
                .name(format!("exporter-{number}"))
                .spawn(move || worker.run(&told))
                .map_err(|error| wrong(error.to_string()))?;
            Ok(Exporter {
                queue: Mutex::new(Some(queue)),
                shared,
                thread: Mutex::new(Some(thread)),
            })
        };
        targets.iter().enumerate().map(start).collect::<Result<_, _>>().map(Self)
    }

    /// Takes what happened at a partition.
    pub fn publish(&self, partition: PartitionId, records: &[Record]) {
        for exporter in &self.0 {
            exporter.shared.waiting.fetch_add(records.len(), Ordering::Relaxed);
            let queue = exporter.queue.lock().unwrap_or_else(PoisonError::into_inner);
            let told = (partition, records.to_vec());
            if queue.as_ref().is_none_or(|queue| queue.send(told).is_err()) {
                log::debug!("event=exporter_ended");
            }
        }
    }

    /// Whether so much waits that partitions should pause.
    #[must_use]
    pub fn is_behind(&self) -> bool {
        self.most_waiting() > WAITING_MAX
    }

    /// Whether all was taken that happened.
    #[must_use]
    pub fn is_done(&self) -> bool {
        self.most_waiting() == 0
    }

    fn most_waiting(&self) -> usize {
        let waiting = self.0.iter().map(|exporter| exporter.shared.waiting.load(Ordering::Relaxed));
        waiting.max().unwrap_or_default()
    }
}

impl Drop for Exporter {
    fn drop(&mut self) {
        self.shared.closing.store(true, Ordering::Relaxed);
        self.queue.lock().unwrap_or_else(PoisonError::into_inner).take();
        let thread = self.thread.lock().unwrap_or_else(PoisonError::into_inner).take();
        if thread.is_some_and(|thread| thread.join().is_err()) {
            log::error!("event=exporter_panicked");
        }
    }
}
