//! Three stub brokers with one partition each. They keep, announce and push jobs of any size, and
//! the last one can be slow, stalled or dead.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, SystemTime};

use beegate_model::{ValueType, intent};
use beegate_wire::Address;
use beegate_wire::events::{JOBS_AVAILABLE, encode_jobs_available};
use beegate_wire::record::{JobPush, JobRecord, Record as _};
use beegate_wire::sbe::ExecuteCommandResponse;
use beegate_wire::sbe::stream::{AddStreamRequest, PushStreamResponse};
use bytes::Bytes;
use harness::broker::{
    Arrived, CLUSTER, Jobs, Member, StreamChange, encoded, on_commands, on_streams, push,
};

use crate::load::stub::Seat;

pub const PARTITIONS: u16 = 3;
/// Longer than a run, so a job that the gateway loses is missed.
pub const JOB_TIMEOUT_MS: i64 = 3_600_000;
/// A broker truncates a batch at about this size.
const BATCH_BYTES: usize = 4_100_000;

/// The leader of one partition. It stops with its runtime.
pub struct Broker {
    pub partition: u16,
    gateway: Address,
    member: Member,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    jobs: Jobs,
    /// The newest stream of each job type.
    streams: HashMap<Bytes, AddStreamRequest>,
    delay: Duration,
}

impl Broker {
    /// `gateway` is the internal port that it announces and pushes jobs to.
    pub async fn start(partition: u16, gateway: u16) -> Arc<Self> {
        let (member, mut joining) = Member::bind(CLUSTER).await;
        let gateway = Address::new("127.0.0.1", gateway);
        let broker = Arc::new(Self { partition, gateway, member, state: Mutex::default() });
        broker.state().jobs.batch_bytes_max = Some(BATCH_BYTES);
        let this = Arc::clone(&broker);
        on_commands(&mut joining.handlers, "", &[partition], move |command| {
            let event = this.execute(&command);
            let delay = this.state().delay;
            tokio::spawn(async move {
                tokio::time::sleep(delay).await;
                command.send(&event);
            });
        });
        let this = Arc::clone(&broker);
        // It forgets no stream: the gateway rejects a push to one that it has removed.
        on_streams(&mut joining.handlers, "", move |change| {
            if let StreamChange::Added(_, stream) = change {
                this.state().streams.insert(stream.stream_type.clone(), stream);
            }
        });
        let seat = Seat {
            node: partition - 1,
            brokers: PARTITIONS,
            partitions: PARTITIONS,
            version: "8.6.0",
        };
        seat.take(&broker.member, joining);
        broker
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn address(&self) -> String {
        self.member.address.to_string()
    }

    /// Delays the responses to all further commands.
    pub fn delay(&self, delay: Duration) {
        self.state().delay = delay;
    }

    pub fn has_stream(&self, job_type: &str) -> bool {
        self.state().streams.contains_key(job_type.as_bytes())
    }

    /// Creates a job. It is left to polls unless a stream accepts it.
    pub async fn create(self: Arc<Self>, job: JobRecord) {
        let key =
            self.state().jobs.create_locked(&job.job_type, self.partition, job.clone().into());
        let stream = self.state().streams.get(job.job_type.as_bytes()).map(|stream| stream.id);
        if let Some(id) = stream {
            let job = JobPush { key, record: JobRecord { deadline: deadline(), ..job } };
            let response = push(&self.member.messenger, &self.gateway, id, job);
            if response.await.is_ok_and(|response| response == encoded(&PushStreamResponse)) {
                return;
            }
        }
        self.offer(key);
    }

    fn offer(&self, key: i64) {
        let event = Bytes::from(encode_jobs_available(self.state().jobs.unlock(key)));
        // As in a cluster, an announcement may be lost. The gateway's probes then find the job.
        self.member.messenger.send(&self.gateway, JOBS_AVAILABLE, event).ok();
    }

    fn execute(&self, command: &Arrived) -> ExecuteCommandResponse {
        let request = &command.request;
        // As a broker's does, the response repeats the variables.
        let mut event = ExecuteCommandResponse { key: request.key.max(1), ..command.event() };
        if let Some(activation) = command.activation() {
            let mut batch = self.state().jobs.activate(self.partition, activation);
            batch.jobs.iter_mut().for_each(|job| job.deadline = deadline());
            event.value = batch.to_bytes();
        } else if (event.value_type, request.intent) == (ValueType::Job, intent::job::FAIL) {
            self.offer(request.key);
        }
        event
    }
}

/// The deadline of a job that is activated now.
fn deadline() -> i64 {
    SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_millis() as i64 + JOB_TIMEOUT_MS
}
