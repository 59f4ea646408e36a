//! Stub brokers that keep jobs by type and partition, respond after a delay, and count activations.

use std::collections::{HashMap, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;

use anyhow::{Context as _, Result};
use beegate_model::{RecordType, RejectionType, ValueType};
use beegate_net::{Handlers, Message, Messenger, Responder};
use beegate_wire::events::{JOBS_AVAILABLE, encode_jobs_available};
use beegate_wire::record::{JobBatchRecord, JobRecord, Record as _};
use beegate_wire::sbe::{ExecuteCommandRequest, ExecuteCommandResponse, Message as _};
use beegate_wire::{Address, DecodeError};
use bytes::Bytes;

use super::request::order;
use super::stub::{Seat, encoded, job, reply, serve};

/// The brokers. They stop with their runtime, and do not slow down under load.
pub struct Cluster {
    /// The number of partitions.
    pub partitions: u16,
    /// How long each response takes.
    pub round_trip: Duration,
    job: JobRecord,
    brokers: OnceLock<Vec<Messenger>>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    jobs: HashMap<(String, u16), VecDeque<i64>>,
    types: HashMap<i64, String>,
    activations: HashMap<String, usize>,
}

impl Cluster {
    /// Starts brokers whose jobs have this many bytes of variables.
    pub async fn start(
        brokers: u16,
        partitions: u16,
        round_trip: Duration,
        variables: usize,
    ) -> Result<Arc<Self>> {
        let job = job(&order(variables))?;
        let cluster = Arc::new(Self {
            partitions,
            round_trip,
            job,
            brokers: OnceLock::new(),
            state: Mutex::default(),
        });
        let mut started = Vec::new();
        for seat in (0..brokers).map(|node| Seat { node, brokers, partitions }) {
            let mut handlers = Handlers::new();
            for partition in seat.led() {
                let cluster = Arc::clone(&cluster);
                let handler = move |message: Message, responder: Responder| {
                    let response = Arc::clone(&cluster).respond(partition, message.payload);
                    tokio::spawn(async move { reply(responder, response.await) });
                };
                handlers.on(&format!("command-api-{partition}"), handler);
            }
            started.push(serve(seat, handlers).await?);
        }
        cluster.brokers.get_or_init(|| started);
        Ok(cluster)
    }

    /// The brokers' addresses.
    pub fn contact_points(&self) -> Vec<String> {
        let brokers = self.brokers.get().into_iter().flatten();
        brokers.map(|broker| broker.endpoint().advertised().to_string()).collect()
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Creates a job, and returns its key.
    pub fn create(&self, job_type: &str, partition: u16) -> i64 {
        let mut state = self.state();
        let key = (i64::from(partition) << 51) + state.types.len() as i64 + 1;
        state.types.insert(key, job_type.to_owned());
        state.jobs.entry((job_type.to_owned(), partition)).or_default().push_back(key);
        key
    }

    /// Has the partition's leader notify the gateway with this internal port.
    pub fn announce(&self, job_type: &str, partition: u16, port: u16) -> Result<()> {
        let brokers = self.brokers.get().context("the brokers have not started")?;
        let leader = &brokers[usize::from(partition - 1) % brokers.len()];
        let event = Bytes::from(encode_jobs_available(job_type));
        Ok(leader.send(&Address::new("127.0.0.1", port), JOBS_AVAILABLE, event)?)
    }

    /// Activates jobs in one round trip, and returns their keys.
    pub async fn activate(&self, job_type: &str, partition: u16, max_jobs: usize) -> Vec<i64> {
        let keys = {
            let mut state = self.state();
            *state.activations.entry(job_type.to_owned()).or_default() += 1;
            let jobs = state.jobs.entry((job_type.to_owned(), partition)).or_default();
            jobs.drain(..max_jobs.min(jobs.len())).collect()
        };
        tokio::time::sleep(self.round_trip).await;
        keys
    }

    /// The activation commands for this type so far.
    pub fn activations(&self, job_type: &str) -> usize {
        self.state().activations.get(job_type).copied().unwrap_or(0)
    }

    async fn respond(
        self: Arc<Self>,
        partition: u16,
        command: Bytes,
    ) -> Result<Bytes, DecodeError> {
        let command = ExecuteCommandRequest::decode(&command)?;
        let value_type = ValueType::from_wire(command.value_type);
        let value = if value_type == ValueType::JobBatch {
            let mut batch = JobBatchRecord::from_bytes(&command.value)?;
            let max_jobs = batch.max_jobs_to_activate.max(0) as usize;
            batch.job_keys = self.activate(&batch.job_type, partition, max_jobs).await;
            batch.jobs = vec![self.job.clone(); batch.job_keys.len()];
            batch.to_bytes()
        } else {
            // The gateway returns a job.
            let State { jobs, types, .. } = &mut *self.state();
            let queue = (types[&command.key].clone(), partition);
            jobs.entry(queue).or_default().push_back(command.key);
            command.value
        };
        Ok(encoded(&ExecuteCommandResponse {
            partition: command.partition,
            key: 1,
            record_type: RecordType::Event,
            value_type,
            intent: command.intent + 1,
            rejection_type: RejectionType::NullVal,
            value,
            rejection_reason: String::new(),
        }))
    }
}
