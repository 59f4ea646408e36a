//! Three stub brokers with one partition each. They keep, announce and push jobs of any size, and
//! the last one can be slow, stalled or dead.

use std::collections::{HashMap, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::{Duration, SystemTime};

use anyhow::Result;
use beegate_model::{RecordType, RejectionType, ValueType, intent};
use beegate_net::{Handlers, Message, Messenger, Responder};
use beegate_wire::events::{JOBS_AVAILABLE, encode_jobs_available};
use beegate_wire::record::{JobBatchRecord, JobPush, JobRecord, Record as _};
use beegate_wire::sbe::stream::{
    AddStreamRequest, AddStreamResponse, PushStreamRequest, PushStreamResponse,
    RemoveStreamResponse,
};
use beegate_wire::sbe::{ExecuteCommandRequest, ExecuteCommandResponse, Message as _};
use beegate_wire::{Address, DecodeError};
use bytes::Bytes;
use harness::TEST_TIMEOUT;

use crate::load::stub::{Seat, encoded, reply, replying, serve};

pub const PARTITIONS: u16 = 3;
/// Longer than a run, so a job that the gateway loses is missed.
pub const JOB_TIMEOUT_MS: i64 = 3_600_000;
/// A broker truncates a batch at about this size.
const BATCH_BYTES: usize = 4_100_000;

/// The leader of one partition. It stops with its runtime.
pub struct Broker {
    pub partition: u16,
    gateway: Address,
    messenger: OnceLock<Messenger>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    jobs: HashMap<i64, JobRecord>,
    activatable: HashMap<String, VecDeque<i64>>,
    /// The newest stream of each job type.
    streams: HashMap<Bytes, AddStreamRequest>,
    delay: Duration,
}

impl Broker {
    /// `gateway` is the internal port that it announces and pushes jobs to.
    pub async fn start(partition: u16, gateway: u16) -> Result<Arc<Self>> {
        let broker = Arc::new(Self {
            partition,
            gateway: Address::new("127.0.0.1", gateway),
            messenger: OnceLock::new(),
            state: Mutex::default(),
        });
        let mut handlers = Handlers::new();
        let this = Arc::clone(&broker);
        let command = move |message: Message, responder: Responder| {
            let (response, delay) = (this.execute(&message.payload), this.state().delay);
            tokio::spawn(async move {
                tokio::time::sleep(delay).await;
                reply(responder, response);
            });
        };
        handlers.on(&format!("command-api-{partition}"), command);
        let this = Arc::clone(&broker);
        let add = move |message: Message| {
            let stream = AddStreamRequest::decode(&message.payload)?;
            this.state().streams.insert(stream.stream_type.clone(), stream);
            Ok(encoded(&AddStreamResponse))
        };
        handlers.on("stream-add", replying(add));
        // The gateway rejects a push to a stream that it has removed.
        handlers.on("stream-remove", replying(|_| Ok(encoded(&RemoveStreamResponse))));
        handlers.on("stream-remove-all", replying(|_| Ok(Bytes::new())));
        let seat = Seat { node: partition - 1, brokers: PARTITIONS, partitions: PARTITIONS };
        let messenger = serve(seat, handlers).await?;
        broker.messenger.get_or_init(|| messenger);
        Ok(broker)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn messenger(&self) -> &Messenger {
        self.messenger.get().expect("the broker has started")
    }

    pub fn address(&self) -> String {
        self.messenger().endpoint().advertised().to_string()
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
        let (key, stream) = {
            let mut state = self.state();
            let key = (i64::from(self.partition) << 51) + state.jobs.len() as i64 + 1;
            state.jobs.insert(key, job.clone());
            (key, state.streams.get(job.job_type.as_bytes()).map(|stream| stream.id))
        };
        if let Some(id) = stream {
            let payload = JobPush { key, record: activated(&job) }.to_bytes();
            let push = encoded(&PushStreamRequest { id, payload });
            let response =
                self.messenger().request(&self.gateway, "stream-push", push, TEST_TIMEOUT);
            if response.await.is_ok_and(|response| response == encoded(&PushStreamResponse)) {
                return;
            }
        }
        self.offer(key);
    }

    fn offer(&self, key: i64) {
        let mut state = self.state();
        let job_type = state.jobs[&key].job_type.clone();
        let event = Bytes::from(encode_jobs_available(&job_type));
        state.activatable.entry(job_type).or_default().push_back(key);
        // As in a cluster, an announcement may be lost. The gateway's probes then find the job.
        self.messenger().send(&self.gateway, JOBS_AVAILABLE, event).ok();
    }

    fn activate(&self, mut batch: JobBatchRecord) -> JobBatchRecord {
        let State { jobs, activatable, .. } = &mut *self.state();
        let keys = activatable.entry(batch.job_type.clone()).or_default();
        let mut bytes = 0;
        for key in keys.iter().take(batch.max_jobs_to_activate.max(0) as usize) {
            bytes += jobs[key].variables.as_msgpack().len();
            batch.truncated = bytes > BATCH_BYTES;
            if batch.truncated {
                break;
            }
            batch.jobs.push(activated(&jobs[key]));
        }
        batch.job_keys = keys.drain(..batch.jobs.len()).collect();
        batch
    }

    fn execute(&self, command: &Bytes) -> Result<Bytes, DecodeError> {
        let command = ExecuteCommandRequest::decode(command)?;
        let value_type = ValueType::from_wire(command.value_type);
        if value_type == ValueType::Job && command.intent == intent::job::FAIL {
            self.offer(command.key);
        }
        let value = match value_type {
            ValueType::JobBatch => {
                self.activate(JobBatchRecord::from_bytes(&command.value)?).to_bytes()
            }
            // A broker's response repeats the variables.
            _ => command.value,
        };
        Ok(encoded(&ExecuteCommandResponse {
            partition: command.partition,
            key: command.key.max(1),
            record_type: RecordType::Event,
            value_type,
            intent: command.intent + 1,
            rejection_type: RejectionType::NullVal,
            value,
            rejection_reason: String::new(),
        }))
    }
}

fn activated(job: &JobRecord) -> JobRecord {
    let now = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_millis() as i64;
    JobRecord { deadline: now + JOB_TIMEOUT_MS, ..job.clone() }
}
