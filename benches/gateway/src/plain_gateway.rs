//! A model of the JVM gateway's long polling for one job type (command-api §4.1, §4.4).
//!
//! Each poll asks the partitions one after the other, and a notification wakes all waiting polls.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

use tokio::sync::{Notify, watch};
use tokio::time::{Instant, sleep, timeout_at};
use xtask::load::Cluster;

/// Newer versions handle at most one notification of a type in a configurable window.
const NOTIFICATION_WINDOW: Duration = Duration::from_millis(100);
/// After this many empty passes, a notification during a pass no longer repeats it.
const MIN_EMPTY_RESPONSES: usize = 3;

#[derive(Default)]
pub struct PlainGateway {
    pub notifications: Notify,
    wake_ups: watch::Sender<()>,
    empty_passes: AtomicUsize,
    cursor: AtomicUsize,
}

impl PlainGateway {
    pub fn start() -> Arc<Self> {
        let gateway = Arc::new(Self::default());
        let throttled = Arc::clone(&gateway);
        tokio::spawn(async move {
            loop {
                throttled.notifications.notified().await;
                throttled.wake();
                sleep(NOTIFICATION_WINDOW).await;
            }
        });
        gateway
    }

    fn wake(&self) {
        self.empty_passes.store(0, Relaxed);
        self.wake_ups.send_replace(());
    }

    /// Returns the key of each job, and when it was sent: as soon as its partition had responded.
    pub async fn poll(
        &self,
        cluster: &Cluster,
        job_type: &str,
        max_jobs: usize,
        wait: Duration,
    ) -> Vec<(i64, Instant)> {
        let mut wake_ups = self.wake_ups.subscribe();
        let mut deadline = None;
        let mut jobs = Vec::new();
        loop {
            let start = self.cursor.fetch_add(1, Relaxed);
            for partition in
                (1..=cluster.partitions).cycle().skip(start).take(cluster.partitions.into())
            {
                if deadline.is_some_and(|deadline| Instant::now() >= deadline) {
                    return jobs;
                }
                for key in cluster.activate(job_type, partition, max_jobs - jobs.len()).await {
                    jobs.push((key, Instant::now()));
                }
                if jobs.len() == max_jobs {
                    break;
                }
            }
            if !jobs.is_empty() {
                self.wake();
                return jobs;
            }
            if self.empty_passes.fetch_add(1, Relaxed) + 1 >= MIN_EMPTY_RESPONSES {
                wake_ups.mark_unchanged();
            }
            let deadline = *deadline.get_or_insert(Instant::now() + wait);
            if timeout_at(deadline, wake_ups.changed()).await.is_err() {
                return jobs;
            }
        }
    }
}
