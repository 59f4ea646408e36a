//! What workers see of a cluster and its gateways.

use std::time::Duration;

use beegate_model::Key;
use tokio::sync::mpsc;

/// The retries of a new job.
pub const RETRIES: i32 = 3;
/// Gateways 0 and 1 are a fleet. This one is not part of it.
pub const OUTSIDER: usize = 2;
/// How long a restarting gateway is away.
pub const DOWNTIME: Duration = Duration::from_secs(1);

#[derive(Clone, Copy, Debug)]
pub struct Job {
    pub key: Key,
    /// Its index in the workload.
    pub number: usize,
    pub retries: i32,
}

/// A poll or stream. All replicas use one name.
#[derive(Clone, Copy, Debug)]
pub struct Call {
    pub gateway: usize,
    pub job_timeout: Duration,
    pub token_lifetime: Option<Duration>,
    /// Whether its user agent names an official library.
    pub is_official: bool,
}

#[derive(Clone, Copy, Debug)]
pub enum Update {
    Complete,
    Fail,
    Extend(Duration),
}

pub trait Cluster: 'static {
    /// Creates an instance with one job, and returns its key.
    async fn create(&self, number: usize) -> Key;
    async fn cancel(&self, instance: Key);
    /// A `wait` of `None` turns long polling off.
    async fn poll(&self, call: Call, max_jobs: usize, wait: Option<Duration>) -> Vec<Job>;
    /// The capacity of `connection` stands for the buffers of HTTP/2 and TCP. Returns when the
    /// stream ends.
    async fn stream(&self, call: Call, connection: mpsc::Sender<Job>);
    async fn update(&self, gateway: usize, job: Job, update: Update);
    /// Restarts gateway 0.
    async fn restart(&self);
    /// Keeps the broker from responding for this time.
    async fn pause_broker(&self, time: Duration);
}
