//! The points at which the partitions and the coordinator of a purge wait for each other.

use tokio::sync::Barrier;

/// Every partition and the coordinator call each method once, in the order below.
#[derive(Debug)]
pub struct PurgeBarrier(Barrier);

impl PurgeBarrier {
    /// A barrier for this many partitions and one coordinator.
    pub fn new(partitions: usize) -> Self {
        Self(Barrier::new(partitions + 1))
    }

    /// Waits until no partition processes inputs, so that none receives a message from before the
    /// purge.
    pub async fn all_paused(&self) {
        self.0.wait().await;
    }

    /// Waits until every partition has purged its state and its log.
    pub async fn all_purged(&self) {
        self.0.wait().await;
    }

    /// Waits until the coordinator has deleted the rest, and lets the partitions continue.
    pub async fn resume(&self) {
        self.0.wait().await;
    }
}
