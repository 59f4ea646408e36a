//! The live event stream: each record as a line of JSON.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use futures::stream::{self, Stream};
use tokio::sync::broadcast::{self, error::RecvError};

use super::json::records;
use super::progress::first_position;
use super::values::line;
use crate::backlog;
use beegate_engine::Record;
use beegate_model::PartitionId;
use beegate_runtime::clock::Clock;

/// Records buffered per subscriber. A slower one misses some and receives their count.
const WAITING_MAX: usize = 10_000;
/// The largest output collection that is sent after each result. Partitions wait for its conversion.
const COLLECTION_BYTES: usize = 64 << 10;

/// The subscribers of the event stream. Without any, publishing is free.
#[derive(Debug)]
pub struct Subscribers {
    lines: broadcast::Sender<Arc<str>>,
    next_position: AtomicU64,
}

impl Default for Subscribers {
    fn default() -> Self {
        let next_position = first_position(Clock::system().now()).into();
        Self { lines: broadcast::Sender::new(WAITING_MAX), next_position }
    }
}

impl Subscribers {
    /// Whether there is none.
    pub fn is_empty(&self) -> bool {
        self.lines.receiver_count() == 0
    }

    /// Sends the records of a partition to all subscribers.
    pub fn publish<'a>(
        &self,
        partition: PartitionId,
        events: impl IntoIterator<Item = &'a Record>,
    ) {
        if self.is_empty() {
            return;
        }
        let events =
            events.into_iter().filter(|record| backlog::shared_size(record) <= COLLECTION_BYTES);
        for mut record in events.flat_map(|record| records(partition, record)) {
            record["position"] = self.next_position.fetch_add(1, Relaxed).into();
            // An error means that the last subscriber has left.
            self.lines.send(line(&record).into()).ok();
        }
    }

    /// Subscribes to all future lines.
    pub fn lines(&self) -> impl Stream<Item = String> + Send + 'static {
        stream::unfold(self.lines.subscribe(), |mut queued| async {
            match queued.recv().await {
                Ok(line) => Some((line.to_string(), queued)),
                Err(RecvError::Lagged(count)) => Some((format!("{{\"lost\":{count}}}\n"), queued)),
                Err(RecvError::Closed) => None,
            }
        })
    }
}
