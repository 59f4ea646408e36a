//! A stub broker without an engine.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use anyhow::Result;
use beegate_gossip::SwimConfig;
use beegate_model::intent::process_instance_creation::CREATE_WITH_AWAITING_RESULT;
use beegate_model::{
    BrokerId, Key, MemberId, PartitionHealth, PartitionId, PartitionRole, RecordType,
    RejectionType, ValueType,
};
use beegate_net::{
    self as net, Candidate, Endpoint, EndpointOptions, Handlers, MembershipOptions, Messenger,
    Responder,
};
use beegate_wire::broker_info::{BrokerInfo, COMMAND_API, PROPERTY};
use beegate_wire::msgpack::json::{JsonDialect, document_from_json};
use beegate_wire::record::{
    JobBatchRecord, JobPush, JobRecord, ProcessInstanceResultRecord, Record as _,
};
use beegate_wire::sbe::stream::{
    AddStreamRequest, AddStreamResponse, PushStreamRequest, PushStreamResponse,
    RemoveStreamResponse,
};
use beegate_wire::sbe::{ExecuteCommandRequest, ExecuteCommandResponse, Message};
use beegate_wire::swim::Version;
use beegate_wire::{Address, DecodeError};
use bytes::{Bytes, BytesMut};
use harness::TEST_TIMEOUT;
use tokio::sync::{mpsc, watch};
use tokio_util::sync::CancellationToken;

use super::request::PUSHED_PREFIX;

/// Number of jobs in the response to a poll.
pub const BATCH: usize = 32;
/// The key of every created entity.
const KEY: Key = Key((1 << 51) + 1);

/// Leads all partitions, responds to each command immediately and always has jobs. It stops with
/// its runtime.
#[derive(Clone)]
pub struct Stub {
    /// Its address for gossip and commands.
    pub address: Address,
    stall: Stall,
    messenger: Messenger,
    streams: watch::Receiver<Streams>,
}

/// For each job type, the gateway with the newest stream and a push for that stream.
type Streams = HashMap<Bytes, (Address, Bytes)>;

/// The responses that the last partition holds back, while it stalls.
#[derive(Clone, Default)]
struct Stall(Arc<Mutex<Option<Held>>>);

type Held = Vec<(Responder, Result<Bytes, DecodeError>)>;

impl Stall {
    fn held(&self) -> MutexGuard<'_, Option<Held>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Stub {
    /// Starts a broker whose jobs have these variables.
    pub(super) async fn start(partitions: u16, variables: &str) -> Result<Self> {
        let (added, streams) = watch::channel(Streams::new());
        let stall = Stall::default();
        let job = job(variables)?;
        let responses = Responses::new(&job, variables)?;
        let handlers = handlers(partitions, job, responses, added, stall.clone());
        let messenger = serve(Seat { node: 0, brokers: 1, partitions }, handlers).await?;
        let address = messenger.endpoint().advertised().clone();
        Ok(Self { address, stall, messenger, streams })
    }

    /// Makes the last partition stop responding while the broker stays alive, like a leader that
    /// has lost its quorum.
    pub fn stall(&self) {
        self.stall.held().get_or_insert_default();
    }

    /// Ends the stall, responds to the commands that it delayed, and returns their number.
    pub fn resume(&self) -> usize {
        let held = self.stall.held().take().unwrap_or_default();
        let count = held.len();
        for (responder, response) in held {
            reply(responder, response);
        }
        count
    }

    /// Returns a copy that pushes over a separate connection, as another broker would.
    pub(super) fn with_new_connection(&self) -> Self {
        let messenger = Messenger::new(self.messenger.endpoint().clone(), Default::default());
        Self { messenger, ..self.clone() }
    }

    /// Pushes a job as soon as its type has a stream, and waits until it is accepted.
    pub(super) async fn push(&mut self, job_type: &str) -> Result<()> {
        let known = self.streams.wait_for(|streams| streams.contains_key(job_type.as_bytes()));
        let (gateway, push) =
            tokio::time::timeout(TEST_TIMEOUT, known).await??[job_type.as_bytes()].clone();
        let request =
            || self.messenger.request(&gateway, "stream-push", push.clone(), TEST_TIMEOUT);
        let mut response = request().await?;
        // All jobs have one deadline, as with a pinned clock. The gateway refuses them as late
        // until that has lasted for a second.
        if response != encoded(&PushStreamResponse) {
            tokio::time::sleep(std::time::Duration::from_millis(1_100)).await;
            response = request().await?;
        }
        anyhow::ensure!(
            response == encoded(&PushStreamResponse),
            "a push is refused: {response:?}"
        );
        Ok(())
    }
}

/// A broker's place in its cluster.
#[derive(Clone, Copy)]
pub(super) struct Seat {
    pub node: u16,
    pub brokers: u16,
    pub partitions: u16,
}

impl Seat {
    /// The partitions that it leads.
    pub fn led(self) -> impl Iterator<Item = u16> {
        (self.node + 1..=self.partitions).step_by(self.brokers.into())
    }
}

/// Starts a member that gossips its seat, and serves `handlers`.
pub(super) async fn serve(seat: Seat, mut handlers: Handlers) -> Result<Messenger> {
    let (listener, udp) = net::bind("127.0.0.1", 0).await?;
    let address = Address::new("127.0.0.1", listener.local_addr()?.port());
    let options =
        EndpointOptions { connect_timeout: Duration::from_secs(5), frame_bytes_max: 32 << 20 };
    let endpoint = Endpoint::new("zeebe-cluster", address.clone(), options);
    let messenger = Messenger::new(endpoint.clone(), Default::default());
    let candidate = Candidate::new();
    candidate.register(&mut handlers);
    tokio::spawn(listener.serve(
        endpoint,
        handlers.into(),
        Default::default(),
        CancellationToken::new(),
    ));
    let member = MembershipOptions {
        id: MemberId::new(seat.node.to_string()),
        version: Version::new(8, 6, 0),
        properties: [(PROPERTY.to_owned(), info(&address, seat).to_property()?)].into(),
        // A gateway under valgrind responds slowly.
        config: SwimConfig { probe_timeout: TEST_TIMEOUT.into(), ..SwimConfig::default() },
        contact_points: Vec::new(),
        seed: 1,
    };
    let ((events, mut seen), membership) = (mpsc::channel(64), candidate.membership());
    tokio::spawn(candidate.run(member, messenger.clone(), udp, events));
    tokio::spawn(async move {
        while seen.recv().await.is_some() {}
        drop(membership);
    });
    Ok(messenger)
}

fn handlers(
    partitions: u16,
    job: JobRecord,
    responses: Responses,
    added: watch::Sender<Streams>,
    stall: Stall,
) -> Handlers {
    let mut handlers = Handlers::new();
    for partition in 1..partitions {
        let responses = responses.clone();
        handlers.on(
            &format!("command-api-{partition}"),
            replying(move |message| responses.event(&message.payload)),
        );
    }
    let last = move |message: net::Message, responder: Responder| {
        let response = responses.event(&message.payload);
        match stall.held().as_mut() {
            Some(held) => held.push((responder, response)),
            None => reply(responder, response),
        }
    };
    handlers.on(&format!("command-api-{partitions}"), last);
    let payload = JobPush { key: KEY.0, record: job }.to_bytes();
    let add = move |message: net::Message| {
        let AddStreamRequest { id, stream_type, .. } = AddStreamRequest::decode(&message.payload)?;
        let push = encoded(&PushStreamRequest { id, payload: payload.clone() });
        added.send_modify(|streams| drop(streams.insert(stream_type, (message.sender, push))));
        Ok(encoded(&AddStreamResponse))
    };
    handlers.on("stream-add", replying(add));
    handlers.on("stream-remove", replying(|_| Ok(encoded(&RemoveStreamResponse))));
    handlers.on("stream-remove-all", replying(|_| Ok(Bytes::new())));
    handlers
}

pub(super) fn replying(
    handler: impl Fn(net::Message) -> Result<Bytes, DecodeError> + Send + Sync + 'static,
) -> impl net::Handler {
    move |message, responder| reply(responder, handler(message))
}

pub(super) fn reply(responder: Responder, response: Result<Bytes, DecodeError>) {
    match response {
        Ok(payload) => responder.reply(payload),
        Err(error) => responder.error(error.to_string()),
    }
}

/// The records that the stub responds with, instead of echoing a command's.
#[derive(Clone)]
struct Responses {
    batch: Bytes,
    /// An instance's result, with as many variables as a batch.
    result: Bytes,
}

impl Responses {
    fn new(job: &JobRecord, variables: &str) -> Result<Self> {
        let batch = JobBatchRecord {
            job_keys: vec![KEY.0; BATCH],
            jobs: vec![job.clone(); BATCH],
            ..Default::default()
        };
        let orders = format!(r#"{{"orders":[{}]}}"#, [variables; BATCH].join(","));
        let result = ProcessInstanceResultRecord {
            variables: document_from_json(&orders, JsonDialect::Lenient)?,
            ..Default::default()
        };
        Ok(Self { batch: batch.to_bytes(), result: result.to_bytes() })
    }

    /// The event that follows a command.
    fn event(&self, command: &Bytes) -> Result<Bytes, DecodeError> {
        let command = ExecuteCommandRequest::decode(command)?;
        let mut value_type = ValueType::from_wire(command.value_type);
        let mut intent = command.intent + 1;
        let value = match value_type {
            ValueType::JobBatch
                if !JobBatchRecord::from_bytes(&command.value)?
                    .job_type
                    .starts_with(PUSHED_PREFIX) =>
            {
                self.batch.clone()
            }
            ValueType::ProcessInstanceCreation if command.intent == CREATE_WITH_AWAITING_RESULT => {
                value_type = ValueType::ProcessInstanceResult;
                intent = 0;
                self.result.clone()
            }
            _ => command.value,
        };
        Ok(encoded(&ExecuteCommandResponse {
            partition: command.partition,
            key: KEY.0,
            record_type: RecordType::Event,
            value_type,
            intent,
            rejection_type: RejectionType::NullVal,
            value,
            rejection_reason: String::new(),
        }))
    }
}

pub(super) fn job(variables: &str) -> Result<JobRecord> {
    Ok(JobRecord {
        job_type: "charge-card".to_owned(),
        worker: "worker".to_owned(),
        retries: 3,
        deadline: 1_800_000_000_000,
        variables: document_from_json(variables, JsonDialect::Lenient)?,
        bpmn_process_id: "order".to_owned(),
        element_id: "charge".to_owned(),
        process_definition_version: 1,
        process_definition_key: KEY.0,
        process_instance_key: KEY.0,
        element_instance_key: KEY.0,
        ..Default::default()
    })
}

fn info(address: &Address, seat: Seat) -> BrokerInfo {
    let all = || seat.led().map(PartitionId);
    BrokerInfo {
        node_id: BrokerId(seat.node.into()),
        partitions_count: seat.partitions.into(),
        cluster_size: seat.brokers.into(),
        replication_factor: 1,
        addresses: vec![(COMMAND_API.to_owned(), address.to_string())],
        roles: all().map(|id| (id, PartitionRole::Leader)).collect(),
        leader_terms: all().map(|id| (id, 1)).collect(),
        version: "8.6.0".to_owned(),
        health: all().map(|id| (id, PartitionHealth::Healthy)).collect(),
    }
}

pub(super) fn encoded(message: &impl Message) -> Bytes {
    let mut out = BytesMut::new();
    message.encode(&mut out);
    out.freeze()
}
