//! Exporters, which send all events out as records like Zeebe's.
//!
//! `broker.export_to` lists the targets: `file:events.jsonl` gets one line per record, `http://…`
//! the same lines in requests, and `opensearch:http://…` bulk requests with the index names of
//! Zeebe's own exporter. Each target has a thread. Delivery is in order and at least once.

mod deployed;
mod file;
pub(crate) mod json;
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
use worker::{Queued, Shared, Worker};

/// Maximum number of queued records before partitions pause.
const WAITING_MAX: usize = 100_000;

/// The reason why an exporter cannot start.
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
    queue: Mutex<Option<mpsc::Sender<Queued>>>,
    shared: Arc<Shared>,
    thread: Mutex<Option<JoinHandle<()>>>,
}

impl Exporters {
    /// Starts the exporters. With a data directory they persist their progress there.
    ///
    /// # Errors
    /// A target is invalid or cannot be opened.
    pub fn start(
        targets: &[String],
        data: Option<&Path>,
        mode: &Arc<ExportingMode>,
    ) -> Result<Self, ExportError> {
        // One time for all exporters, so that a record has the same position in each.
        let now = Clock::system().now();
        let start = |(number, name): (usize, &String)| {
            let invalid = |cause: String| ExportError { target: name.clone(), cause };
            let number = number + 1;
            let shared = Arc::new(Shared::default());
            let worker = Worker {
                name: name.clone(),
                number,
                target: Target::open(name).map_err(invalid)?,
                progress: match data {
                    Some(dir) => Progress::load(dir, number, name, now),
                    None => Progress::new(now),
                },
                directory: data.map(Path::to_owned),
                mode: Arc::clone(mode),
                shared: Arc::clone(&shared),
            };
            let (queue, queued) = mpsc::channel();
            let thread = std::thread::Builder::new()
                .name(format!("exporter-{number}"))
                .spawn(move || worker.run(&queued))
                .map_err(|error| invalid(error.to_string()))?;
            Ok(Exporter {
                queue: Mutex::new(Some(queue)),
                shared,
                thread: Mutex::new(Some(thread)),
            })
        };
        targets.iter().enumerate().map(start).collect::<Result<_, _>>().map(Self)
    }

    /// Queues the records of a partition for every exporter.
    pub fn publish(&self, partition: PartitionId, records: &[Record]) {
        for exporter in &self.0 {
            exporter.shared.waiting.fetch_add(records.len(), Ordering::Relaxed);
            let queue = exporter.queue.lock().unwrap_or_else(PoisonError::into_inner);
            let queued = (partition, records.to_vec());
            if queue.as_ref().is_none_or(|queue| queue.send(queued).is_err()) {
                log::debug!("event=exporter_ended");
            }
        }
    }

    /// Whether so many records are queued that partitions should pause.
    #[must_use]
    pub fn is_behind(&self) -> bool {
        self.max_waiting() > WAITING_MAX
    }

    /// Whether all queued records were exported.
    #[must_use]
    pub fn is_done(&self) -> bool {
        self.max_waiting() == 0
    }

    fn max_waiting(&self) -> usize {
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
