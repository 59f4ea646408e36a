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
    JobBatchRecord, JobPush, JobRecord, ProcessInstanceResultRecord, Record as _, with_properties,
};
use beegate_wire::sbe::ExecuteCommandResponse;
use beegate_wire::sbe::stream::{PushStreamRequest, PushStreamResponse};
use bytes::Bytes;
use harness::TEST_TIMEOUT;
use harness::broker::{
    Arrived, CLUSTER, Joining, Member, StreamChange, encoded, info, on_commands, on_streams,
};
use tokio::sync::watch;

use super::Setup;
use super::records::{batch_of_8_9, job_of_8_9};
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
    pub(super) async fn start(setup: Setup<'_>) -> Result<Self> {
        let Setup { partitions, variables, is_older, .. } = setup;
        let (added, streams) = watch::channel(Streams::new());
        let stall = Stall::default();
        let responses = Responses::new(&variables.json(), is_older)?;
        let (member, mut joining) = Member::bind(CLUSTER).await;
        joining.handlers = handlers(partitions, responses, added, stall.clone());
        let version = if is_older { "8.6.0" } else { "8.9.0" };
        Seat { node: 0, brokers: 1, partitions, version }.take(&member, joining);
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
    pub version: &'static str,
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
            version: self.version.to_owned(),
            ..info(self.node.into(), &member.address, &self.led())
        };
        // A gateway under valgrind responds slowly.
        let config = SwimConfig { probe_timeout: TEST_TIMEOUT.into(), ..SwimConfig::default() };
        joining.join(&info, config, None);
    }
}

fn handlers(
    partitions: u16,
    responses: Responses,
    added: watch::Sender<Streams>,
    stall: Stall,
) -> Handlers {
    let mut handlers = Handlers::new();
    let payload = responses.push.clone();
    on_commands(&mut handlers, "", &Vec::from_iter(1..=partitions), move |arrived| {
        let response = encoded(&responses.event(&arrived));
        if arrived.partition == partitions
            && let Some(held) = stall.held().as_mut()
        {
            return held.push((arrived, response));
        }
        arrived.responder.reply(response);
    });
    on_streams(&mut handlers, "", move |change| {
        if let StreamChange::Added(gateway, stream) = change {
            let push = encoded(&PushStreamRequest { id: stream.id, payload: payload.clone() });
            added.send_modify(|streams| drop(streams.insert(stream.stream_type, (gateway, push))));
        }
    });
    handlers
}

/// The records that the stub pushes, or responds with instead of echoing a command's.
#[derive(Clone)]
struct Responses {
    batch: Bytes,
    push: Bytes,
    /// An instance's result, with as many variables as a batch.
    result: Bytes,
}

impl Responses {
    fn new(variables: &str, is_older: bool) -> Result<Self> {
        let job = job(variables)?;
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
        let push = JobPush { key: KEY.0, record: job.clone() }.to_bytes();
        if is_older {
            return Ok(Self { batch: batch.to_bytes(), push, result: result.to_bytes() });
        }
        let push = with_properties(&push, &[("record", job_of_8_9(&job)?)])?;
        Ok(Self { batch: batch_of_8_9(batch)?, push, result: result.to_bytes() })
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
        job_type: "charge-card".into(),
        worker: "worker".into(),
        retries: 3,
        deadline: 1_800_000_000_000,
        variables: document_from_json(variables, JsonDialect::Lenient)?,
        bpmn_process_id: "order".into(),
        element_id: "charge".into(),
        process_definition_version: 1,
        process_definition_key: KEY.0,
        process_instance_key: KEY.0,
        element_instance_key: KEY.0,
        ..Default::default()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_records_of_8_9_have_the_newer_properties() {
        let has_result = |record: &[u8]| record.windows(7).any(|name| name == b"\xa6result");
        for (is_older, root_key) in [(true, -1), (false, KEY.0)] {
            let Responses { batch, push, .. } = Responses::new("{}", is_older).unwrap();
            let expected = JobRecord { root_process_instance_key: root_key, ..job("{}").unwrap() };
            assert_eq!(JobPush::from_bytes(&push).unwrap().record, expected);
            assert_eq!(JobBatchRecord::from_bytes(&batch).unwrap().jobs, vec![expected; BATCH]);
            assert_eq!([has_result(&batch), has_result(&push)], [!is_older; 2]);
        }
    }
}
