//! The benchmarks' stub broker. It prepares its jobs once and keeps none, so that it is fast.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use anyhow::Result;
use beegate_gossip::SwimConfig;
use beegate_model::intent::process_instance_creation::CREATE_WITH_AWAITING_RESULT;
use beegate_model::{Key, ValueType};
use beegate_net::{Handlers, Messenger};
use beegate_wire::Address;
use beegate_wire::broker_info::BrokerInfo;
use beegate_wire::msgpack::json::{JsonDialect, document_from_json};
use beegate_wire::record::{
    JobBatchRecord, JobPush, JobRecord, ProcessInstanceResultRecord, Record as _,
};
use beegate_wire::sbe::ExecuteCommandResponse;
use beegate_wire::sbe::stream::{PushStreamRequest, PushStreamResponse};
use bytes::Bytes;
use harness::TEST_TIMEOUT;
use harness::broker::{
    Arrived, CLUSTER, Joining, Member, StreamChange, encoded, info, on_commands, on_streams,
};
use tokio::sync::watch;

use super::request::PUSHED_PREFIX;

/// Number of jobs in the response to a poll.
pub const BATCH: usize = 32;
/// The key of every created entity.
const KEY: Key = Key((1 << 51) + 1);

/// Leads all partitions, responds to each command immediately and always has jobs. It stops with
/// its runtime or its last clone.
#[derive(Clone)]
pub struct Stub {
    /// Its address for gossip and commands.
    pub address: Address,
    stall: Stall,
    messenger: Messenger,
    streams: watch::Receiver<Streams>,
    _member: Member,
}

/// For each job type, the gateway with the newest stream and a push for that stream.
type Streams = HashMap<Bytes, (Address, Bytes)>;

/// The responses that the last partition holds back, while it stalls.
#[derive(Clone, Default)]
struct Stall(Arc<Mutex<Option<Held>>>);

type Held = Vec<(Arrived, Bytes)>;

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
        let (member, mut joining) = Member::bind(CLUSTER).await;
        joining.handlers = handlers(partitions, job, responses, added, stall.clone());
        Seat { node: 0, brokers: 1, partitions }.take(&member, joining);
        let Member { address, messenger, .. } = member.clone();
        Ok(Self { address, stall, messenger, streams, _member: member })
    }

    /// Makes the last partition stop responding while the broker stays alive, like a leader that
    /// has lost its quorum.
    pub fn stall(&self) {
        self.stall.held().get_or_insert_default();
    }

    /// Ends the stall, responds to the commands that it delayed, and returns the number of those
    /// that came from clients.
    pub fn resume(&self) -> usize {
        let held = self.stall.held().take().unwrap_or_default();
        let count = held.iter().filter(|(command, _)| !command.is_probe()).count();
        for (command, response) in held {
            command.responder.reply(response);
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
    pub fn led(self) -> Vec<u16> {
        (self.node + 1..=self.partitions).step_by(self.brokers.into()).collect()
    }

    /// Starts a member that gossips this seat.
    pub fn take(self, member: &Member, joining: Joining) {
        let info = BrokerInfo {
            partitions_count: self.partitions.into(),
            cluster_size: self.brokers.into(),
            ..info(self.node.into(), &member.address, &self.led())
        };
        // A gateway under valgrind responds slowly.
        let config = SwimConfig { probe_timeout: TEST_TIMEOUT.into(), ..SwimConfig::default() };
        joining.join(&info, config, None);
    }
}

fn handlers(
    partitions: u16,
    job: JobRecord,
    responses: Responses,
    added: watch::Sender<Streams>,
    stall: Stall,
) -> Handlers {
    let mut handlers = Handlers::new();
    on_commands(&mut handlers, "", &Vec::from_iter(1..=partitions), move |arrived| {
        let response = encoded(&responses.event(&arrived));
        if arrived.partition == partitions
            && let Some(held) = stall.held().as_mut()
        {
            return held.push((arrived, response));
        }
        arrived.responder.reply(response);
    });
    let payload = JobPush { key: KEY.0, record: job }.to_bytes();
    on_streams(&mut handlers, "", move |change| {
        if let StreamChange::Added(gateway, stream) = change {
            let push = encoded(&PushStreamRequest { id: stream.id, payload: payload.clone() });
            added.send_modify(|streams| drop(streams.insert(stream.stream_type, (gateway, push))));
        }
    });
    handlers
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
    fn event(&self, command: &Arrived) -> ExecuteCommandResponse {
        let mut event = ExecuteCommandResponse { key: KEY.0, ..command.event() };
        if command.activation().is_some_and(|batch| !batch.job_type.starts_with(PUSHED_PREFIX)) {
            event.value = self.batch.clone();
        } else if event.value_type == ValueType::ProcessInstanceCreation
            && command.request.intent == CREATE_WITH_AWAITING_RESULT
        {
            event.value_type = ValueType::ProcessInstanceResult;
            event.intent = 0;
            event.value = self.result.clone();
        }
        event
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
