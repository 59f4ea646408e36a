//! What happens at the partitions, for who looks on: each record as a line of JSON.

use std::sync::Arc;

use futures::stream::{self, Stream};
use tokio::sync::broadcast::{self, error::RecvError};

use super::json::records;
use beegate_engine::Record;
use beegate_model::PartitionId;

/// Records that wait for a reader; a slower one misses some, and is told how many.
const WAITING_MAX: usize = 10_000;

/// Who looks on. Costs nothing while nobody does.
#[derive(Clone, Debug)]
pub struct Subscribers(broadcast::Sender<Arc<str>>);

impl Default for Subscribers {
    fn default() -> Self {
        Self(broadcast::Sender::new(WAITING_MAX))
    }
}

impl Subscribers {
    /// Tells them what happened at a partition.
    pub fn publish(&self, partition: PartitionId, events: &[Record]) {
        if self.0.receiver_count() == 0 {
            return;
        }
        for record in events.iter().flat_map(|record| records(partition, record)) {
            // An error only means that the last one has gone.
            self.0.send(format!("{record}\n").into()).ok();
        }
    }

    /// The lines from now on.
    pub fn lines(&self) -> impl Stream<Item = String> + Send + 'static {
        stream::unfold(self.0.subscribe(), |mut told| async {
            match told.recv().await {
                Ok(line) => Some((line.to_string(), told)),
                Err(RecvError::Lagged(count)) => Some((format!("{{\"lost\":{count}}}\n"), told)),
                Err(RecvError::Closed) => None,
            }
        })
    }
}
