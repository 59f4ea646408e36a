//! How the official libraries take jobs with streaming enabled, according to their sources.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use tokio::sync::{Semaphore, mpsc};
use tokio::task::spawn_local;
use tokio::time::sleep;

use super::cluster::{Call, Cluster, Job};

/// How many small jobs fit into a connection that is not read.
const CONNECTION_JOBS: usize = 1_000;
pub const NODE_POLL_MS: u64 = 30_000;
const LONG_POLL: Option<Duration> = Some(Duration::from_secs(10));

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Library {
    /// camunda-client-java 8.9.0 runs no more than its maximum, and stops reading at that. It polls
    /// when 30 % of its polled jobs are left.
    Java,
    /// pyzeebe 4.7.0 starts every job at once, and polls for what is missing to its maximum.
    Python,
    /// @camunda8/sdk 8.8.13 starts every job at once, and polls every 30 s without waiting.
    Node,
    /// A generated client, which only streams.
    Generated,
}

impl Library {
    pub const OFFICIAL: [Self; 3] = [Self::Java, Self::Python, Self::Node];
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Via {
    Poll,
    Stream,
}

pub struct Settings {
    pub library: Library,
    pub max_jobs: usize,
    pub stream: Option<Call>,
    /// Counts the streams that have ended. Each is opened again at once.
    pub ended_streams: Rc<Cell<usize>>,
    pub poll: Call,
}

struct Worker<H> {
    settings: Settings,
    handler: H,
    threads: Semaphore,
    /// The jobs that count against the maximum of its polls.
    counted: Cell<usize>,
}

/// Runs a worker for ever.
pub async fn run(
    cluster: &impl Cluster,
    settings: Settings,
    handler: impl AsyncFn(Job, Via) + 'static,
) {
    let threads =
        if settings.library == Library::Java { settings.max_jobs } else { Semaphore::MAX_PERMITS };
    let worker = Rc::new(Worker {
        settings,
        handler,
        threads: Semaphore::new(threads),
        counted: Cell::new(0),
    });
    let (connection, mut streamed) = mpsc::channel(CONNECTION_JOBS);
    let read = async {
        while let Some(job) = streamed.recv().await {
            worker.start(job, Via::Stream).await;
        }
    };
    let stream = async {
        let Some(call) = worker.settings.stream else { return };
        loop {
            cluster.stream(call, connection.clone()).await;
            worker.settings.ended_streams.update(|count| count + 1);
        }
    };
    tokio::join!(stream, read, worker.poll(cluster));
}

impl<H: AsyncFn(Job, Via) + 'static> Worker<H> {
    async fn poll(self: &Rc<Self>, cluster: &impl Cluster) {
        let Settings { library, max_jobs, poll, .. } = self.settings;
        loop {
            let free = max_jobs.saturating_sub(self.counted.get());
            let (wanted, wait, pause_ms) = match library {
                Library::Java if free * 10 < max_jobs * 7 => (0, None, 100),
                Library::Python if free == 0 => (0, None, 5_000),
                Library::Java | Library::Python => (free, LONG_POLL, 0),
                Library::Node => (32, None, NODE_POLL_MS),
                Library::Generated => return,
            };
            if wanted > 0 {
                let jobs = cluster.poll(poll, wanted, wait).await;
                assert!(jobs.len() <= wanted, "a poll for {wanted} got {}", jobs.len());
                for job in jobs {
                    self.start(job, Via::Poll).await;
                }
            }
            sleep(Duration::from_millis(pause_ms)).await;
        }
    }

    async fn start(self: &Rc<Self>, job: Job, via: Via) {
        let counts = usize::from(via == Via::Poll || self.settings.library == Library::Python);
        self.counted.update(|jobs| jobs + counts);
        self.threads.acquire().await.unwrap().forget();
        let worker = Rc::clone(self);
        spawn_local(async move {
            (worker.handler)(job, via).await;
            worker.counted.update(|jobs| jobs - counts);
            worker.threads.add_permits(1);
        });
    }
}
