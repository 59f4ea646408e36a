//! A broker's jobs and job streams.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;

use beegate_model::{Key, PartitionId};
use beegate_net::{Handlers, Message as Inbound, Messenger, RequestError, Responder};
use beegate_wire::Address;
use beegate_wire::record::{JobBatchRecord, JobPush, JobRecord, Record as _};
use beegate_wire::sbe::Message as _;
use beegate_wire::sbe::stream::{
    AddStreamRequest, AddStreamResponse, PushStreamRequest, RemoveStreamRequest,
    RemoveStreamResponse,
};
use bytes::Bytes;
use uuid::Uuid;

use super::encoded;

/// A job type and a partition.
type Queue = (String, u16);

/// The jobs of any number of partitions. Their locks never expire.
#[derive(Default)]
pub struct Jobs {
    /// A batch is truncated before its variables exceed this size.
    pub batch_bytes_max: Option<usize>,
    all: HashMap<i64, (Queue, Arc<JobRecord>)>,
    activatable: HashMap<Queue, VecDeque<i64>>,
}

impl Jobs {
    /// Creates a job that polls can activate, and returns its key.
    pub fn create(&mut self, job_type: &str, partition: u16, job: Arc<JobRecord>) -> i64 {
        let key = self.create_locked(job_type, partition, job);
        self.unlock(key);
        key
    }

    /// Creates a job that is about to be pushed, and returns its key.
    pub fn create_locked(&mut self, job_type: &str, partition: u16, job: Arc<JobRecord>) -> i64 {
        let Key(key) = Key::new(PartitionId(partition), self.all.len() as u64 + 1);
        self.all.insert(key, ((job_type.to_owned(), partition), job));
        key
    }

    /// Lets polls activate a job, and returns its type.
    pub fn unlock(&mut self, key: i64) -> &str {
        let (queue, _) = &self.all[&key];
        self.activatable.entry(queue.clone()).or_default().push_back(key);
        &queue.0
    }

    /// Locks the jobs that an activation asks for, and adds them to its record.
    pub fn activate(&mut self, partition: u16, mut batch: JobBatchRecord) -> JobBatchRecord {
        let keys = self.activatable.entry((batch.job_type.clone(), partition)).or_default();
        let mut bytes = 0;
        for key in keys.iter().take(batch.max_jobs_to_activate.max(0) as usize) {
            let (_, job) = &self.all[key];
            bytes += job.variables.as_msgpack().len();
            batch.truncated = self.batch_bytes_max.is_some_and(|max| bytes > max);
            if batch.truncated {
                break;
            }
            batch.jobs.push(JobRecord::clone(job));
        }
        batch.job_keys = keys.drain(..batch.jobs.len()).collect();
        batch
    }
}

/// What a gateway sends to a broker about its job streams.
pub enum StreamChange {
    /// The gateway at this address has a new stream.
    Added(Address, AddStreamRequest),
    /// It has closed one.
    Removed(RemoveStreamRequest),
    /// It has none.
    AllRemoved,
}

/// Passes each change of the streams to `script`, and confirms it. `prefix` precedes the subjects.
pub fn on_streams(
    handlers: &mut Handlers,
    prefix: &str,
    script: impl Fn(StreamChange) + Clone + Send + Sync + 'static,
) {
    let add = script.clone();
    let remove = script.clone();
    handlers.on(&format!("{prefix}stream-add"), move |message: Inbound, responder: Responder| {
        let request = AddStreamRequest::decode(&message.payload).expect("a stream");
        add(StreamChange::Added(message.sender, request));
        responder.reply(encoded(&AddStreamResponse));
    });
    handlers.on(
        &format!("{prefix}stream-remove"),
        move |message: Inbound, responder: Responder| {
            let request = RemoveStreamRequest::decode(&message.payload).expect("a stream's id");
            remove(StreamChange::Removed(request));
            responder.reply(encoded(&RemoveStreamResponse));
        },
    );
    handlers.on(&format!("{prefix}stream-remove-all"), move |_: Inbound, responder: Responder| {
        script(StreamChange::AllRemoved);
        responder.reply(Bytes::new());
    });
}

/// Pushes a job to a gateway's stream, and returns the gateway's response.
///
/// # Errors
/// The gateway does not respond.
pub async fn push(
    messenger: &Messenger,
    gateway: &Address,
    id: Uuid,
    job: JobPush,
) -> Result<Bytes, RequestError> {
    let request = encoded(&PushStreamRequest { id, payload: job.to_bytes() });
    messenger.request(gateway, "stream-push", request, crate::TEST_TIMEOUT).await
}
