//! A model of a broker behind a gateway that only forwards (cluster-protocol §8).
//!
//! A new or failed job is pushed to a random stream whose connection has room. Every other job,
//! including one that has timed out, waits for a poll. Streams outlive their tokens.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::time::Duration;

use beegate_model::Key;
use rand::SeedableRng as _;
use rand::rngs::StdRng;
use rand::seq::IteratorRandom as _;
use tokio::sync::{Notify, mpsc};
use tokio::time::{Instant, sleep, sleep_until};

use super::cluster::{Call, Cluster, DOWNTIME, Job, RETRIES, Update};

const ROUND_TRIP: Duration = Duration::from_millis(20);

pub struct Plain {
    /// Each with the end of its lock. A job has the key of its instance.
    jobs: RefCell<BTreeMap<Key, (Job, Instant)>>,
    streams: RefCell<Vec<(Call, mpsc::Sender<Job>)>>,
    rng: RefCell<StdRng>,
    paused_until: Cell<Instant>,
    restarts: Notify,
}

impl Plain {
    pub fn new(seed: u64) -> Self {
        let rng = StdRng::seed_from_u64(seed).into();
        Self {
            jobs: RefCell::default(),
            streams: RefCell::default(),
            rng,
            paused_until: Instant::now().into(),
            restarts: Notify::new(),
        }
    }

    async fn round_trip(&self) {
        sleep_until(self.paused_until.get().max(Instant::now()) + ROUND_TRIP).await;
    }

    fn publish(&self, job: Job) {
        let streams = self.streams.borrow();
        let ready = streams.iter().filter(|(_, connection)| connection.capacity() > 0);
        let mut locked_until = Instant::now();
        if let Some((call, connection)) = ready.choose(&mut self.rng.borrow_mut()) {
            connection.try_send(job).unwrap();
            locked_until += call.job_timeout;
        }
        self.jobs.borrow_mut().insert(job.key, (job, locked_until));
    }

    fn activate(&self, call: Call, max_jobs: usize) -> Vec<Job> {
        let now = Instant::now();
        let mut jobs = self.jobs.borrow_mut();
        let free = jobs.values_mut().filter(|(_, locked_until)| *locked_until <= now);
        let lock = |(job, locked_until): &mut (Job, Instant)| {
            *locked_until = now + call.job_timeout;
            *job
        };
        free.take(max_jobs).map(lock).collect()
    }
}

impl Cluster for Plain {
    async fn create(&self, number: usize) -> Key {
        self.round_trip().await;
        let key = Key(number as i64);
        self.publish(Job { key, number, retries: RETRIES });
        key
    }

    async fn cancel(&self, instance: Key) {
        self.jobs.borrow_mut().remove(&instance);
    }

    async fn poll(&self, call: Call, max_jobs: usize, wait: Option<Duration>) -> Vec<Job> {
        let end = Instant::now() + wait.unwrap_or_default();
        loop {
            self.round_trip().await;
            let jobs = self.activate(call, max_jobs);
            if !jobs.is_empty() || Instant::now() >= end {
                return jobs;
            }
        }
    }

    async fn stream(&self, call: Call, connection: mpsc::Sender<Job>) {
        self.streams.borrow_mut().push((call, connection));
        self.restarts.notified().await;
    }

    async fn restart(&self) {
        self.streams.take();
        self.pause_broker(DOWNTIME).await;
        self.restarts.notify_waiters();
    }

    async fn pause_broker(&self, time: Duration) {
        self.paused_until.set(Instant::now() + time);
        sleep(time).await;
    }

    async fn update(&self, _gateway: usize, job: Job, update: Update) {
        self.round_trip().await;
        let Some((stored, _)) = self.jobs.borrow_mut().remove(&job.key) else { return };
        match update {
            Update::Fail if job.retries > 1 => {
                self.publish(Job { retries: job.retries - 1, ..job })
            }
            Update::Complete | Update::Fail => {}
            Update::Extend(timeout) => {
                self.jobs.borrow_mut().insert(job.key, (stored, Instant::now() + timeout));
            }
        }
    }
}
