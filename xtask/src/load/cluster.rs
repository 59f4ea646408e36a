//! Stub brokers of 8.9 that keep jobs by type and partition, respond after a delay, and count
//! activations.

use std::collections::HashMap;
use std::ops::Range;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use anyhow::Result;
use beegate_wire::Address;
use beegate_wire::events::{JOBS_AVAILABLE, encode_jobs_available};
use beegate_wire::record::{JobBatchRecord, JobRecord};
use beegate_wire::sbe::ExecuteCommandResponse;
use bytes::Bytes;
use harness::broker::{Arrived, CLUSTER, Jobs, Member, on_commands};

use super::records::batch_of_8_9;
use super::stub::{Seat, job};
use super::variables::Variables;

/// The brokers. They stop with their runtime, and do not slow down under load.
pub struct Cluster {
    /// The number of partitions.
    pub partitions: u16,
    round_trip: Range<Duration>,
    job: Arc<JobRecord>,
    brokers: Vec<Member>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    jobs: Jobs,
    activations: HashMap<String, usize>,
}

impl Cluster {
    /// Starts brokers whose jobs have this many bytes of variables.
    pub async fn start(
        brokers: u16,
        partitions: u16,
        round_trip: Range<Duration>,
        variables: usize,
    ) -> Result<Arc<Self>> {
        let job = job(&Variables::Order(variables).json())?.into();
        let state = Mutex::default();
        let mut bound = Vec::new();
        for _ in 0..brokers {
            bound.push(Member::bind(CLUSTER).await);
        }
        let members = bound.iter().map(|(member, _)| member.clone()).collect();
        let cluster = Arc::new(Self { partitions, round_trip, job, brokers: members, state });
        for (node, (member, mut joining)) in (0..).zip(bound) {
            let seat = Seat { node, brokers, partitions, version: "8.9.0" };
            let cluster = Arc::clone(&cluster);
            on_commands(&mut joining.handlers, "", &seat.led(), move |arrived| {
                tokio::spawn(Arc::clone(&cluster).respond(arrived));
            });
            seat.take(&member, joining);
        }
        Ok(cluster)
    }

    /// The brokers' addresses.
    pub fn contact_points(&self) -> Vec<String> {
        self.brokers.iter().map(|broker| broker.address.to_string()).collect()
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Creates a job, and returns its key.
    pub fn create(&self, job_type: &str, partition: u16) -> i64 {
        self.state().jobs.create(job_type, partition, Arc::clone(&self.job))
    }

    /// Has the partition's leader notify the gateway with this internal port.
    pub fn announce(&self, job_type: &str, partition: u16, port: u16) -> Result<()> {
        let leader = &self.brokers[usize::from(partition - 1) % self.brokers.len()].messenger;
        let event = Bytes::from(encode_jobs_available(job_type));
        Ok(leader.send(&Address::new("127.0.0.1", port), JOBS_AVAILABLE, event)?)
    }

    /// Activates jobs in one round trip, and returns their keys.
    pub async fn activate(&self, job_type: &str, partition: u16, max_jobs: usize) -> Vec<i64> {
        let job_type = job_type.to_owned();
        let max_jobs_to_activate = max_jobs as i32;
        let request = JobBatchRecord { job_type, max_jobs_to_activate, ..Default::default() };
        self.fill(partition, request).await.job_keys
    }

    async fn fill(&self, partition: u16, request: JobBatchRecord) -> JobBatchRecord {
        *self.state().activations.entry(request.job_type.clone()).or_default() += 1;
        let batch = self.state().jobs.activate(partition, request);
        // Uniform on a logarithmic scale, so that most responses are quick.
        let Range { start, end } = self.round_trip;
        let factor = end.div_duration_f64(start).powf(rand::random());
        tokio::time::sleep(start.mul_f64(factor)).await;
        batch
    }

    /// The activation commands for this type so far.
    pub fn activations(&self, job_type: &str) -> usize {
        self.state().activations.get(job_type).copied().unwrap_or(0)
    }

    async fn respond(self: Arc<Self>, command: Arrived) {
        let mut event = ExecuteCommandResponse { key: 1, ..command.event() };
        if let Some(request) = command.activation() {
            event.value = batch_of_8_9(self.fill(command.partition, request).await)
                .expect("records are maps");
        } else {
            // The gateway returns a job.
            self.state().jobs.unlock(command.request.key);
        }
        command.send(&event);
    }
}
