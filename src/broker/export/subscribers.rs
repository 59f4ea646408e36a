//! The live event stream: each record as a line of JSON.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use futures::stream::{self, Stream};
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::mpsc;

use super::json::records;
use super::progress::first_position;
use super::values::line;
use crate::backlog;
use beegate_engine::Record;
use beegate_model::PartitionId;
use beegate_runtime::clock::Clock;

/// Records buffered per subscriber. A slower one misses some and receives their count.
const WAITING_MAX: usize = 10_000;
/// Their total size. A healthy reader can be far behind while an instance maps large variables.
const WAITING_BYTES: usize = 256 << 20;
/// The largest output collection that is sent after each result. Partitions wait for its conversion.
const COLLECTION_BYTES: usize = 64 << 10;

/// The subscribers of the event stream. Without any, publishing is free.
#[derive(Debug)]
pub struct Subscribers {
    all: Mutex<Vec<Subscriber>>,
    next_position: AtomicU64,
}

#[derive(Debug)]
struct Subscriber {
    waiting: Arc<Mutex<Waiting>>,
    /// Wakes its stream, and is closed when that is dropped.
    wake: mpsc::Sender<()>,
}

/// The newest lines that a subscriber has not read.
#[derive(Debug, Default)]
struct Waiting {
    lines: VecDeque<Arc<str>>,
    bytes: usize,
    lost: u64,
}

impl Waiting {
    fn push(&mut self, line: Arc<str>) {
        while self.lines.len() >= WAITING_MAX || self.bytes > WAITING_BYTES {
            self.pop();
            self.lost += 1;
        }
        self.bytes += line.len();
        self.lines.push_back(line);
    }

    fn pop(&mut self) -> Option<Arc<str>> {
        self.lines.pop_front().inspect(|line| self.bytes -= line.len())
    }

    fn next(&mut self) -> Option<String> {
        match std::mem::take(&mut self.lost) {
            0 => self.pop().map(|line| line.to_string()),
            count => Some(format!("{{\"lost\":{count}}}\n")),
        }
    }
}

impl Default for Subscribers {
    fn default() -> Self {
        let next_position = first_position(Clock::system().now()).into();
        Self { all: Mutex::default(), next_position }
    }
}

impl Subscribers {
    /// Whether there is none.
    pub fn is_empty(&self) -> bool {
        self.current().is_empty()
    }

    /// The subscribers that have not left.
    fn current(&self) -> MutexGuard<'_, Vec<Subscriber>> {
        let mut all = self.all.lock();
        all.retain(|subscriber| !subscriber.wake.is_closed());
        all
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
            self.send(&line(&record).into());
        }
    }

    fn send(&self, line: &Arc<str>) {
        for Subscriber { waiting, wake } in &*self.all.lock() {
            waiting.lock().push(Arc::clone(line));
            // An error means that it is woken already, or has left.
            wake.try_send(()).ok();
        }
    }

    /// Subscribes to all future lines.
    pub fn lines(&self) -> impl Stream<Item = String> + Send + 'static {
        let waiting = Arc::<Mutex<Waiting>>::default();
        let (wake, woken) = mpsc::channel(1);
        self.current().push(Subscriber { waiting: Arc::clone(&waiting), wake });
        stream::unfold((waiting, woken), |(waiting, mut woken)| async {
            loop {
                let next = waiting.lock().next();
                if let Some(line) = next {
                    return Some((line, (waiting, woken)));
                }
                woken.recv().await?;
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use futures::StreamExt as _;

    use super::*;

    #[tokio::test]
    async fn only_a_stalled_subscriber_loses_the_lines_beyond_its_bytes() {
        let subscribers = Subscribers::default();
        let stalled = subscribers.lines();
        let mut reading = Box::pin(subscribers.lines());
        let line: Arc<str> = "x".repeat(WAITING_BYTES / 32).into();
        for _ in 0..40 {
            subscribers.send(&line);
            assert_eq!(reading.next().await.as_deref(), Some(&*line));
        }
        drop(subscribers);
        let lines: Vec<String> = stalled.collect().await;
        assert_eq!((lines[0].as_str(), lines.len()), ("{\"lost\":7}\n", 1 + 33));
    }
}
