//! A broker that replays the replies of a real one, over the real transport on loopback.

use std::collections::{BTreeMap, VecDeque};
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard};

use beegate_model::{ClusterView, ErrorCode, RecordType, RejectionType, ValueType, intent};
use beegate_wire::record::{Document, JobBatchRecord, JobRecord, Record as _};
use beegate_wire::sbe::{ExecuteCommandRequest, ExecuteCommandResponse, Message as _};
use bytes::Bytes;
use harness::broker::{Arrived, FakeBroker, Jobs};
use serde_json::Value;

/// Identifies a recorded command: value type, intent and record.
type CommandId = (u8, u8, Bytes);

/// The broker's jobs, and the commands that it received.
#[derive(Default)]
pub struct State {
    replies: BTreeMap<CommandId, VecDeque<Bytes>>,
    pub jobs: Jobs,
    /// Jobs that were failed: key, retries, message.
    pub failed: Vec<(i64, i32, String)>,
    /// The retry back-off of each of them.
    pub pauses: Vec<i64>,
    /// The number of job activations received.
    pub activations: usize,
}

/// A running broker that leads partitions 1 to 3.
pub struct RecordedBroker {
    pub fake: FakeBroker,
    state: Arc<Mutex<State>>,
}

pub fn vectors() -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("tests/vectors/command")
}

/// All recorded exchanges.
pub fn exchanges() -> Vec<Value> {
    let text = std::fs::read_to_string(vectors().join("vectors.json")).unwrap();
    let index: Value = serde_json::from_str(&text).unwrap();
    index["exchanges"].as_array().unwrap().clone()
}

fn read_vector(file: &str) -> Bytes {
    harness::unhex(&std::fs::read_to_string(vectors().join(file)).unwrap()).into()
}

impl RecordedBroker {
    pub async fn start() -> Self {
        Self::new(FakeBroker::start(&[1, 2, 3]).await)
    }

    /// Starts a broker of a physical tenant other than the default one.
    pub async fn of_group(group: &str) -> Self {
        Self::new(FakeBroker::of_group(group, &[1, 2, 3]).await)
    }

    fn new(fake: FakeBroker) -> Self {
        let state = State { replies: recorded(), ..Default::default() };
        let broker = Self { fake, state: Arc::new(Mutex::new(state)) };
        broker.replay();
        broker
    }

    /// Responds to all further commands from its jobs and the recordings.
    pub fn replay(&self) {
        let state = Arc::clone(&self.state);
        self.fake.on_command(move |arrived| state.lock().unwrap().respond(arrived));
    }

    /// Responds to all further commands with this error.
    pub fn fail_with(&self, code: ErrorCode) {
        self.fake.on_command(move |arrived| arrived.fail(code, "injected by the test"));
    }

    pub fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap()
    }

    /// The cluster of this broker alone, which leads the first `led` of three partitions.
    pub fn view(&self, led: u16) -> ClusterView {
        let mut view = harness::views::led_by(&[1, 2, 3].map(|id| (id <= led).then_some(0)));
        view.brokers[0].command_address = self.fake.address.to_string();
        view.brokers[0].internal_address = self.fake.address.to_string();
        view
    }
}

/// The replies to the recorded gRPC commands, in the order they were given.
fn recorded() -> BTreeMap<CommandId, VecDeque<Bytes>> {
    let mut replies: BTreeMap<CommandId, VecDeque<Bytes>> = BTreeMap::new();
    for exchange in exchanges() {
        let (Some(request), Some(response)) =
            (exchange["requestFile"].as_str(), exchange["responseFile"].as_str())
        else {
            continue;
        };
        if !request.starts_with("grpc/") {
            continue;
        }
        let request = ExecuteCommandRequest::decode(&read_vector(request)).unwrap();
        let id = (request.value_type, request.intent, request.value);
        replies.entry(id).or_default().push_back(read_vector(response));
    }
    replies
}

impl State {
    pub fn respond(&mut self, arrived: Arrived) {
        if let Some(batch) = arrived.activation() {
            return self.activate(arrived, batch);
        }
        let request = &arrived.request;
        let id = (request.value_type, request.intent, request.value.clone());
        match self.replies.get_mut(&id) {
            // The last one is repeated.
            Some(replies) if replies.len() == 1 => arrived.responder.reply(replies[0].clone()),
            Some(replies) => arrived.responder.reply(replies.pop_front().unwrap()),
            None if (arrived.value_type(), request.intent)
                == (ValueType::Job, intent::job::FAIL) =>
            {
                let job = JobRecord::from_bytes(&request.value).unwrap();
                self.failed.push((request.key, job.retries, job.error_message));
                self.pauses.push(job.retry_backoff);
                arrived.complete();
            }
            None => arrived.fail(ErrorCode::InternalError, "nothing like this was recorded"),
        }
    }

    fn activate(&mut self, arrived: Arrived, batch: JobBatchRecord) {
        self.activations += 1;
        let response = if batch.timeout < 1 {
            ExecuteCommandResponse {
                record_type: RecordType::CommandRejection,
                intent: arrived.request.intent,
                rejection_type: RejectionType::InvalidArgument,
                rejection_reason: "Expected timeout to be greater than zero".to_owned(),
                ..arrived.event()
            }
        } else {
            let value = self.jobs.activate(arrived.partition, batch).to_bytes();
            ExecuteCommandResponse { key: 1, value, ..arrived.event() }
        };
        arrived.send(&response);
    }

    /// Adds a job of type `t` with these variables to a partition, and returns its key.
    pub fn add_job(&mut self, partition: u16, variables: &Bytes) -> i64 {
        let variables = Document::from_msgpack(variables.clone()).unwrap();
        let job = JobRecord { job_type: "t".into(), retries: 3, variables, ..Default::default() };
        self.jobs.create("t", partition, job.into())
    }
}
